list(APPEND hdrs include/quern/channel/stream_channel.h)
list(APPEND srcs src/stream/stream_channel.cc)
