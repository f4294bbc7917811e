// Everything about channels (docs/use/channels/README.md). A program that uses no System needs to link
// only quern::channel.
//
//   quern::System system("shop");
//   auto orders = system.Receive<Order>("orders", {.buffer = 10}).value();
//   auto sender = system.Send<Order>("orders").value();
//   sender.Send(Order{"tea"});
//   std::cout << orders.Receive().value().item << "\n";

#ifndef QUERN_CHANNELS_H_
#define QUERN_CHANNELS_H_

// IWYU pragma: begin_exports
#include "quern/channel/channel.h"
#include "quern/channel/feed.h"
#include "quern/channel/hub.h"
#include "quern/channel/metric_names.h"
#include "quern/channel/select.h"
#include "quern/channel/stream_channel.h"
#include "quern/channel/system_channels.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"
// IWYU pragma: end_exports

#endif  // QUERN_CHANNELS_H_
