// The part of named actors that a network layer needs (quern/named_actors.h). Each name is a grain
// of an internal kind, whose activation owns the actor. Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_NAMED_KIND_H_
#define QUERN_RUNTIME_INTERNAL_NAMED_KIND_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern {
class System;
}

namespace quern::internal {

// The kind of the grains is this, followed by the kind of the actors.
inline constexpr std::string_view kNamedKindPrefix = "quern.named.";

inline bool IsNamedKind(std::string_view kind) { return kind.starts_with(kNamedKindPrefix); }
// Returns any other kind unchanged.
inline std::string_view ActorKindOf(std::string_view kind) {
  return IsNamedKind(kind) ? kind.substr(kNamedKindPrefix.size()) : kind;
}

// The names on the wire of the messages that these grains handle themselves.
inline constexpr std::string_view kSpawnNamedType = "quern.named.Spawn";
inline constexpr std::string_view kFindNamedType = "quern.named.Find";
inline constexpr std::string_view kStopNamedType = "quern.named.Stop";
inline constexpr std::string_view kOrderNamedType = "quern.named.Order";

// A NameKeeper makes sure that a name is activated again whenever its activation has ended.
// Thread-safe. Never blocks, never suspends.
class NameKeeper {
 public:
  virtual ~NameKeeper() = default;

  // Keeps the name of the activation with this epoch. Calls `done` at most once, on any thread: with
  // true when that also holds after a crash of this process, with false if the name is new and this
  // node has relocation disabled. An eager grain is kept likewise, but only until it ends by itself,
  // and with false if it must not move.
  virtual void Keep(const GrainId& id, const Epoch& epoch, bool is_new,
                    std::function<void(bool kept)> done) = 0;

  virtual void Release(const GrainId& id) = 0;

  // Returns true if it also finds names, and the notes of eager grains, in the system's state store.
  virtual bool ReadsStateStore() const { return false; }
};

// Replaces the keeper of a system. Without one, a name is activated by its next call.
void SetNameKeeper(System& system, std::shared_ptr<NameKeeper> keeper);

// Calls NameKeeper::Keep() for the calling grain, and returns its answer; true without a keeper. `title`
// stands for the grain in the error. Suspends.
//   UNAVAILABLE  There was no answer within the kind's state_timeout.
StatusOr<bool> KeepOwnName(const std::string& title, bool is_new);

// Calls NameKeeper::Release() for the calling grain.
void ReleaseOwnName();

// While an eager grain has to return, the state store has a note with its key and this derived kind.
inline constexpr std::string_view kEagerNotePrefix = "quern.eager.";

// Returns `prefix` and `kind` as one kind. If that is too long, a hash stands for `kind`. The result is
// stored, so this function must not change.
inline std::string DerivedKind(std::string_view prefix, std::string_view kind) {
  std::string derived = std::string(prefix).append(kind);
  if (GrainId(derived, "key").Validate().ok()) return derived;
  return std::string(prefix) + std::to_string(StableHash(GrainId(kind, ""), 0));
}

// Returns false for Quern's own kinds, which have other ways to return than eager grains have.
inline bool IsProgramKind(std::string_view kind) { return !kind.starts_with("quern."); }

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_NAMED_KIND_H_
