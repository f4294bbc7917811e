list(APPEND actor_hdrs include/quern/channels.h include/quern/channel/feed.h include/quern/channel/metric_names.h
     include/quern/channel/system_channels.h)
list(APPEND actor_srcs src/system/feed.cc src/system/feed_gate.cc src/system/feed_restart.cc src/system/feed_watch.cc
     src/system/system_channels.cc)
