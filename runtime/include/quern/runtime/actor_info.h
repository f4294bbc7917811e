// ActorInfo describes an actor from the outside, for listings, dumps and tools.
//
//   for (std::string after;;) {
//     quern::ActorPage page = system.ListActors({.after = after});
//     for (const quern::ActorInfo& actor : page.actors) std::cout << actor.path << "\n";
//     if (page.next.empty()) break;
//     after = page.next;
//   }
//
// Value types. The system continues to run: each entry was true a moment ago.

#ifndef QUERN_RUNTIME_ACTOR_INFO_H_
#define QUERN_RUNTIME_ACTOR_INFO_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quern {

struct ActorInfo {
  static constexpr bool kQuernBorrows = true;  // only static text

  std::string path;
  std::string actor_class;
  std::string_view state;  // "starting", "running", "restarting", "stopping", ...
  bool waiting = false;    // a handler is suspended in a wait that a stop would cancel
  uint64_t id = 0;         // Ref::id()
  // The messages in its mailbox, at most kMailboxCountMax, if ListOptions::mailboxes asks for them.
  // Also empty if they cannot be counted because a handler holds the actor's worker.
  std::optional<size_t> queued = {};
};

struct ListOptions {
  std::string after = {};  // a path: only the actors after it
  std::string under = {};  // a path: only the actors below it
  size_t limit = 100;      // clamped to 1 to kListActorsMax
  // Also counts the messages in mailboxes. An actor that has messages counts them on its own turn:
  // the call blocks its thread until all have, for little more than a second if handlers hold their
  // workers. On a worker it does not wait for actors that are about to run, and their count stays
  // empty.
  bool mailboxes = false;
};

struct ActorPage {
  std::vector<ActorInfo> actors;  // parents before children, siblings by name
  std::string next;               // ListOptions::after of the next page; "": the last page
};

}  // namespace quern

#endif  // QUERN_RUNTIME_ACTOR_INFO_H_
