quern_sample(NAME channels_fan_out SRCS fan_out.cc DEPS quern::channel_actors EXPECTED expected/fan_out.txt)
quern_sample(NAME channels_basics SRCS basics.cc DEPS quern::channel EXPECTED expected/basics.txt)
