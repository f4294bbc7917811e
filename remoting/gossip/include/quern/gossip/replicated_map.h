// A small map of which each member that opens it has a whole copy: for settings, routes or flags.
// Reads and writes are local, and work without peers. Writes are broadcast, and members compare
// digests to repair what they have missed, so all copies converge.
//
//   auto flags = gossip->OpenMap<bool>("flags").value();
//   quern::Status set = flags.Set("dark-mode", true);
//   bool dark = flags.Get("dark-mode").value_or(false);
//
// Among writes to one key, the last one by a hybrid logical clock wins, and the others are lost. A
// write always wins over one that its member had seen. The map is held in memory only.
//
// Thread-safe. Copies refer to the same map, which closes with the last. It may outlive its Gossip.

#ifndef QUERN_GOSSIP_REPLICATED_MAP_H_
#define QUERN_GOSSIP_REPLICATED_MAP_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/gossip/message.h"
#include "quern/gossip/registration.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

struct MapOptions {
  // How often this member compares its copy with that of a random peer.
  Duration sync_interval = std::chrono::seconds(5);
  // How long an erased key is remembered. A member that is cut off for longer brings it back.
  Duration tombstone_retention = std::chrono::hours(24);
};

class MapService;

// The part of a ReplicatedMap that does not depend on the type of its values.
class ReplicatedMapBase {
 public:
  explicit ReplicatedMapBase(std::shared_ptr<MapService> service) : service_(std::move(service)) {}

  // Removes a key on all members, also if this one does not have it yet. Fails as Set().
  Status Erase(std::string_view key);

  std::vector<std::string> Keys() const;  // sorted
  size_t size() const;

  // Fetches now what one peer has and this copy lacks. Without peers it does nothing. Waits.
  //   NOT_FOUND    None of the limits::kMapPeersAskedMax peers that were asked has opened the map.
  //   Other codes  As Gossip::Request().
  Status Sync(Duration timeout = std::chrono::seconds(5));

 protected:
  Status Write(std::string_view key, const Payload& value);
  StatusOr<Payload> Read(std::string_view key) const;
  Registration Watch(std::function<void(const std::string&, StatusOr<Payload>)> callback) const;

 private:
  std::shared_ptr<MapService> service_;
};

template <typename V = std::string>
class ReplicatedMap : public ReplicatedMapBase {
 public:
  explicit ReplicatedMap(ReplicatedMapBase base) : ReplicatedMapBase(std::move(base)) {}

  // Sets a key. Never waits.
  //   INVALID_ARGUMENT    The key is empty, or it or the value exceeds its limit (message_limits.h).
  //   RESOURCE_EXHAUSTED  The map would exceed limits::kMapBytesMax.
  //   UNAVAILABLE         The member has stopped.
  Status Set(std::string_view key, const V& value) { return Write(key, Payload::Of(value)); }

  // Returns the value of a key. Never waits.
  //   NOT_FOUND  There is no such key.
  //   DATA_LOSS  The value is not a V.
  StatusOr<V> Get(std::string_view key) const { return Decode(Read(key)); }

  // Calls `callback` as a handler, for each present key and then for each that changes, with the
  // result of Get(). Changes of one key that follow quickly may be reported as one.
  Registration OnChange(std::function<void(const std::string&, StatusOr<V>)> callback) const {
    return Watch([callback = std::move(callback)](const std::string& key, const auto& value) {
      callback(key, Decode(value));
    });
  }

 private:
  static StatusOr<V> Decode(const StatusOr<Payload>& value) {
    if (!value.ok()) return value.status();
    return value->As<V>();
  }
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_REPLICATED_MAP_H_
