#include "hub/channel_table.h"

#include <iterator>
#include <string_view>

#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/utf8.h"

namespace quern::channel {
namespace {

Status Invalid(const Identity& identity, const std::string& text) {
  return identity.Error(absl::StatusCode::kInvalidArgument, text);
}

Status CheckEnd(const Identity& identity, size_t buffer, DeliveryMode delivery) {
  const std::string& name = identity.name;
  if (name.empty() || name.size() > kChannelNameBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("the name of a channel has 1 to ",
                                                   kChannelNameBytesMax,
                                                   " bytes, and this one has ", name.size()));
  }
  if (!quern::internal::IsUtf8(name)) {
    return absl::InvalidArgumentError("the name of a channel is UTF-8, and this one is not");
  }
  if (buffer > kChannelBufferMax) {
    return Invalid(identity, absl::StrCat("the buffer is ", buffer, ", and at most ",
                                          kChannelBufferMax, " values are allowed"));
  }
  if (delivery == DeliveryMode::kDurable && identity.type.wire_name == nullptr) {
    return Invalid(identity,
                   "a durable channel needs a Codec with a name for " + CppName(identity.type));
  }
  return absl::OkStatus();
}

}  // namespace

Status Check(const Identity& identity, const SendOptions& options) {
  if (Status status = CheckEnd(identity, options.buffer, options.delivery); !status.ok())
    return status;
  if (options.timeout <= Duration::zero()) {
    return Invalid(identity, "the timeout must be positive; Duration::max() means none");
  }
  if (options.choice == ReceiverChoice::kBroadcast && identity.type.copy == nullptr) {
    return Invalid(identity, absl::StrCat("cannot broadcast a ", CppName(identity.type),
                                          ": it must be copyable and have a Codec; or send a "
                                          "std::shared_ptr to it"));
  }
  return absl::OkStatus();
}

Status Check(const Identity& identity, const ReceiveOptions& options) {
  if (Status status = CheckEnd(identity, options.buffer, options.delivery); !status.ok())
    return status;
  return options.buffer_bytes > 0 ? absl::OkStatus()
                                  : Invalid(identity, "buffer_bytes must be positive");
}

StatusOr<ChannelTable::Entry> ChannelTable::Find(const Identity& identity, bool durable,
                                                 uint64_t seed, std::vector<Entry>* removed) {
  for (auto [at, end] = entries_.equal_range(identity.name); at != end;) {
    const Entry& entry = at->second;
    const ValueType& type = entry.core->identity().type;
    const bool same_type = *type.id == *identity.type.id;
    if (same_type && !durable && !entry.durable) return entry;
    if (entry.core->Unused()) {
      removed->push_back(entry);
      at = entries_.erase(at);
      continue;
    }
    if (!same_type) {
      return Invalid(identity, absl::StrCat("cannot open it for ", CppName(identity.type),
                                            ": it is open for ", CppName(type)));
    }
    if (durable != entry.durable) {
      return Invalid(identity,
                     "it is durable for one end and not for another, so they would never "
                     "meet; set DeliveryMode::kDurable for all of them");
    }
    ++at;
  }
  if (entries_.size() >= kChannelsMax) {
    std::erase_if(entries_, [removed](const auto& entry) {
      const bool unused = entry.second.core->Unused();
      if (unused) removed->push_back(entry.second);
      return unused;
    });
  }
  if (entries_.size() >= kChannelsMax) {
    return identity.Error(absl::StatusCode::kResourceExhausted,
                          absl::StrCat(kChannelsMax, " channels are open, the maximum"));
  }
  const auto core = std::make_shared<ChannelCore>(identity, seed);
  entries_.emplace(identity.name, Entry{core, durable});
  return Entry{core, durable, /*is_new=*/true};
}

std::vector<ChannelTable::Entry> ChannelTable::All() const {
  std::vector<Entry> all;
  all.reserve(entries_.size());
  for (const auto& [name, entry] : entries_) all.push_back(entry);
  return all;
}

}  // namespace quern::channel
