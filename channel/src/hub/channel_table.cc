#include "hub/channel_table.h"

#include <bit>
#include <iterator>
#include <string_view>

#include <absl/strings/str_cat.h>

namespace quern::channel {
namespace {

// Follows RFC 3629: overlong forms, surrogates and values beyond U+10FFFF are refused.
bool IsUtf8(std::string_view text) {
  static constexpr uint32_t kSmallest[] = {0, 0, 0x80, 0x800, 0x10000};
  while (!text.empty()) {
    const auto first = static_cast<uint8_t>(text.front());
    const auto size = static_cast<size_t>(std::countl_one(first));
    if (size == 1 || size > 4 || size > text.size()) return false;
    uint32_t point = first & (0x7fu >> size);
    for (size_t i = 1; i < size; ++i) {
      if ((text[i] & 0xc0) != 0x80) return false;
      point = point << 6 | (static_cast<uint8_t>(text[i]) & 0x3fu);
    }
    if (point < kSmallest[size] || point > 0x10ffff || point >> 11 == 0x1b) return false;
    text.remove_prefix(size == 0 ? 1 : size);
  }
  return true;
}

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
  if (!IsUtf8(name)) {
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
