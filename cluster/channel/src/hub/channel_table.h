// The ChannelTable maps names to the channels of one hub, and checks what is opened. A channel
// without ends stays, with its counts, until its name or its place is needed. Not thread-safe.

#ifndef QUERN_CHANNEL_SRC_HUB_CHANNEL_TABLE_H_
#define QUERN_CHANNEL_SRC_HUB_CHANNEL_TABLE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "local/channel_core.h"
#include "quern/channel/options.h"

namespace quern::channel {

// These return INVALID_ARGUMENT if such an end cannot be opened.
Status Check(const Identity& identity, const SendOptions& options);
Status Check(const Identity& identity, const ReceiveOptions& options);

class ChannelTable {
 public:
  struct Entry {
    std::shared_ptr<ChannelCore> core;
    bool durable = false;
    bool is_new = false;  // only in the result of Find()
  };

  // Returns the channel of this name, which it creates if necessary. Each durable end has a channel
  // of its own, because its values must pass through the store. Unused channels that it removes are appended to `removed`.
  //   INVALID_ARGUMENT    The name is in use with another type, or is durable for one end only.
  //   RESOURCE_EXHAUSTED  kChannelsMax channels are in use.
  StatusOr<Entry> Find(const Identity& identity, bool durable, uint64_t seed,
                       std::vector<Entry>* removed);

  // Returns the channels in the order of their names.
  std::vector<Entry> All() const;

 private:
  std::multimap<std::string, Entry> entries_;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_HUB_CHANNEL_TABLE_H_
