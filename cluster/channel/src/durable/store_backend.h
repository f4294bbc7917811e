// The DurableBackend of a hub on a DurableStore. Each channel is the queue of its name.

#ifndef QUERN_CHANNEL_SRC_DURABLE_STORE_BACKEND_H_
#define QUERN_CHANNEL_SRC_DURABLE_STORE_BACKEND_H_

#include <functional>
#include <memory>
#include <string_view>

#include "local/durable_backend.h"
#include "quern/channel/durable_store.h"
#include "quern/runtime/logger.h"
#include "wait/parker.h"

namespace quern::durable {

// The types of HubHooks::on_stalled and has_quarantine.
using OnStalled = std::function<void(std::string_view queue, Duration lasting)>;
using HasQuarantine = std::function<bool()>;

std::shared_ptr<channel::DurableBackend> MakeStoreBackend(std::shared_ptr<DurableStore> store,
                                                          const channel::WaitContext& context,
                                                          Logger& logger, OnStalled on_stalled,
                                                          HasQuarantine has_quarantine);

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_SRC_DURABLE_STORE_BACKEND_H_
