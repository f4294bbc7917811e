// The kinds of named actors that a system hosts. Each is a kind of grains that handles the messages of
// NameApi and those of the actors' Api.
//
// Thread-safe. Nothing suspends.

#ifndef QUERN_RUNTIME_SRC_NAMED_NAMED_KINDS_H_
#define QUERN_RUNTIME_SRC_NAMED_NAMED_KINDS_H_

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/named_actors.h"
#include "quern/runtime/internal/named_kind.h"

namespace quern::internal {

class NamedKind {
 public:
  // Implements HostNamed().
  static Status Host(System& system, const HostedActorKind& actors, NamedKindOptions options);

  NamedKind(const HostedActorKind& actors, NamedKindOptions options);

  const HostedActorKind& actors() const { return actors_; }
  Duration move_timeout() const { return move_timeout_; }

  // Returns true if the actor with this name must not move, by its own option or by those of the kind.
  bool IsPinned(std::string_view name) const;
  void Pin(const std::string& name);
  void Unpin(const std::string& name);

 private:
  const std::string kind_;  // of the grains
  const HostedActorKind actors_;
  const GrainPlacement placement_;
  const Duration move_timeout_;

  // The actors' messages come first, so that their index in the Api is that in these tables.
  std::vector<const Signature*> signatures_;
  std::vector<Thunk> thunks_;
  std::vector<WireEntry> wire_entries_;
  HandlerTable handlers_{};
  WireTable wire_{};

  mutable absl::Mutex mutex_;
  std::set<std::string, std::less<>> pinned_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_NAMED_NAMED_KINDS_H_
