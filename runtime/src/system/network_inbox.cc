#include "quern/runtime/network_inbox.h"

#include <array>
#include <charconv>
#include <optional>
#include <utility>
#include <vector>

#include <xxhash.h>

#include <absl/container/inlined_vector.h>

#include "grain/grain_host.h"
#include "memory/magazine.h"
#include "network/sender_fence.h"
#include "quern/runtime/internal/short_text.h"
#include "scheduler/scheduler.h"
#include "system/actor_refs.h"
#include "system/inbound_message.h"
#include "system/system_core.h"
#include "system/system_network_port.h"

namespace quern {

namespace internal {
namespace {

// Keeps the memory of a system, and with it the depot of blocks.
class CoreHold {
 public:
  explicit CoreHold(SystemCore& core) : core_(core) { core_.AddRef(); }
  ~CoreHold() { core_.Release(); }
  CoreHold(const CoreHold&) = delete;
  CoreHold& operator=(const CoreHold&) = delete;

 private:
  SystemCore& core_;
};

class SystemInbox final : public NetworkInbox {
 public:
  explicit SystemInbox(SystemNetworkPort& port) : port_(port) {
    if (BlockCache::OfThread() == nullptr) BlockCache::SetOfThread(&blocks_);
  }
  ~SystemInbox() override {
    if (BlockCache::OfThread() == &blocks_) BlockCache::SetOfThread(nullptr);
  }

  void Expect(std::span<const ExpectedGrains> messages) override {
    ActivationTable& table = core_.grain_host().table();
    absl::InlinedVector<GrainKey, 16> keys;
    for (const auto& [receiver, sender] : messages) {
      if (!receiver->kind.empty()) table.PrefetchEntry(keys.emplace_back(*receiver));
      if (!sender->kind.empty()) core_.sender_epochs().Prefetch(*sender);
    }
    for (const GrainKey& key : keys) table.PrefetchActivation(key);
  }

  StatusOr<RemoteMessage> Decode(ArrivedMessage& message) override {
    const bool is_tell = !message.on_reply;
    StatusOr<RemoteMessage> decoded = TryToDecode(message);
    if (!decoded.ok() && is_tell) [[unlikely]] {
      const std::string why(decoded.status().message());
      core_.dead_letters().Add({.reason = DeadLetterReasonOf(decoded.status()),
                                .target = message.kind,
                                .message = message.type_name,
                                .why = why});
    }
    return decoded;
  }

  TellResult DeliverToActor(std::string_view path, RemoteMessage message) override {
    Cell* const cell = core_.stopping() ? nullptr : Find(path);
    if (cell == nullptr) return port_.DeliverToActor(path, std::move(message));
    return PostFenced(core_.sender_epochs(), *cell, std::move(message));
  }

 private:
  StatusOr<RemoteMessage> TryToDecode(ArrivedMessage& message) {
    for (const InboundType& type : types_) {
      if (type.entry != nullptr && IsSameText(type.kind, message.kind) &&
          IsSameText(type.entry->type_name(), message.type_name)) {
        return DecodeInbound(core_, type, message);
      }
    }
    const StatusOr<InboundType> type = FindInboundType(core_, message.kind, message.type_name);
    if (!type.ok()) return type.status();
    types_[types_found_++ % types_.size()] = *type;
    return DecodeInbound(core_, *type, message);
  }

  struct KnownActor {
    uint64_t path_hash = 0;  // a string would cost another cache miss per message
    CellPtr<Cell> cell;
  };

  static constexpr size_t kActorsKept = 4096;

  // Only a path with an id (".17/room") is remembered, because it means the same actor for ever. The
  // cell of one that has stopped refuses messages as it does for a local Ref.
  Cell* Find(std::string_view path) {
    if (last_ != nullptr && IsSameText(path, last_path_)) return last_;
    Overwrite(path, &last_path_);
    return last_ = LookUp(path);
  }

  [[gnu::noinline]] Cell* LookUp(std::string_view path) {
    uint64_t id = 0;
    if (path.starts_with('.')) std::from_chars(path.data() + 1, path.data() + path.size(), id);
    if (id == 0) return nullptr;
    if (actors_.empty()) actors_.resize(kActorsKept);
    KnownActor& known = actors_[id % kActorsKept];
    const uint64_t path_hash = XXH3_64bits(path.data(), path.size());
    if (!known.cell || known.path_hash != path_hash) {
      const std::optional<LocalActor> actor = LocalActor::Parse(path);
      known.cell = actor.has_value() ? FindLocal(core_, *actor) : CellPtr<Cell>();
      known.path_hash = path_hash;
    }
    return known.cell.get();
  }

  SystemNetworkPort& port_;
  SystemCore& core_ = port_.core();
  const CoreHold hold_{core_};
  BlockCache blocks_{&core_.scheduler().depot()};
  std::array<InboundType, 16> types_;
  size_t types_found_ = 0;
  std::vector<KnownActor> actors_;  // by id; ids are consecutive
  std::string last_path_;
  Cell* last_ = nullptr;  // one of `actors_`
};

}  // namespace
}  // namespace internal

std::unique_ptr<NetworkInbox> NetworkInbox::For(NetworkPort& port) {
  return std::make_unique<internal::SystemInbox>(static_cast<internal::SystemNetworkPort&>(port));
}

}  // namespace quern
