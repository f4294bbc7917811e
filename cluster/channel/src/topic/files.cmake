list(APPEND hdrs
     include/quern/channel/internal/name_claim.h
     include/quern/channel/internal/plain_data.h
     include/quern/channel/internal/topic_type.h
     include/quern/channel/topic_limits.h
     include/quern/channel/topic_options.h
     include/quern/channel/topic_stats.h
     include/quern/channel/topics.h)
list(APPEND srcs
     src/topic/bridge_network.cc
     src/topic/broker.cc
     src/topic/chain.cc
     src/topic/cursor.cc
     src/topic/datacenter_links.cc
     src/topic/in_streams.cc
     src/topic/interests.cc
     src/topic/log_guard.cc
     src/topic/log_reader.cc
     src/topic/name_check.cc
     src/topic/out_stream.cc
     src/topic/routes.cc
     src/topic/shared_message.cc
     src/topic/spool.cc
     src/topic/subscribers.cc
     src/topic/subscription.cc
     src/topic/topic_log.cc
     src/topic/topic_network.cc
     src/topic/topic_stats.cc
     src/topic/topics.cc)
list(APPEND private_deps quern::topic_proto absl::time)
list(APPEND actor_hdrs include/quern/channel/internal/grain_subscriptions.h include/quern/channel/internal/subscription_moves.h
     include/quern/channel/system_topics.h include/quern/topics.h)
list(APPEND actor_srcs src/topic/actor_cursor.cc src/topic/grain_courier.cc src/topic/grain_feed.cc src/topic/remainder_sender.cc
     src/topic/subscription_grain.cc src/topic/subscription_kinds.cc src/topic/system_topics.cc)
