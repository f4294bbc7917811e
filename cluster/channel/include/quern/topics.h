// Everything about topics (docs/use/channels/topics.md). A program that uses no System needs to link only
// quern::channel.

#ifndef QUERN_TOPICS_H_
#define QUERN_TOPICS_H_

// IWYU pragma: begin_exports
#include "quern/channel/select.h"
#include "quern/channel/system_topics.h"
#include "quern/channel/topics.h"
#include "quern/runtime/system.h"
// IWYU pragma: end_exports

#endif  // QUERN_TOPICS_H_
