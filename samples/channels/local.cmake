quern_sample(NAME channels_fan_out SRCS fan_out.cc DEPS quern::channel_actors EXPECTED expected/fan_out.txt)
quern_sample(NAME channels_basics SRCS basics.cc DEPS quern::channel EXPECTED expected/basics.txt)
target_compile_options(quern_sample_channels_fan_out PRIVATE -O0)  # they run for moments
target_compile_options(quern_sample_channels_basics PRIVATE -O0)
