// The values that the runtime and a network layer exchange about actors on other nodes. Users never
// include this header.
//
//   quern::LocalActor reader{.path = "/reader", .id = 17};
//   const std::string address = process + reader.ToString();  // "127.0.0.1:40123#0a1b.17/reader"

#ifndef QUERN_RUNTIME_REMOTE_ACTOR_H_
#define QUERN_RUNTIME_REMOTE_ACTOR_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/datacenter_choice.h"
#include "quern/runtime/status.h"

namespace quern {

struct SpawnOptions;

// An actor, as its own process names it. Its text is the end of its address; the text before that
// names the process.
struct LocalActor {
  std::string path;  // "/parent/child"
  uint64_t id = 0;   // as Ref::id(); 0: any actor that has the path

  // Returns ".17/parent/child", or only the path if there is no id.
  std::string ToString() const;
  // Parses what ToString() returned. Returns nothing for every other text.
  static std::optional<LocalActor> Parse(std::string_view text);

  bool operator==(const LocalActor&) const = default;
};

// A request about an actor on another node. It is carried out at most once.
struct ActorRequest {
  enum class Order : uint8_t { kFind, kStop, kRestart, kSuspend, kResume };

  Order order = Order::kFind;
  // For a MessageRouter: the address of the actor, or "//NODE/path". For a NetworkPort:
  // LocalActor::ToString().
  std::string actor{};
  // For kFind: the types that the actor must take, by their names on the wire.
  std::vector<std::string> messages{};
};

// The answer to an ActorRequest.
struct FoundActor {
  std::string actor{};  // with its id, in the form of ActorRequest::actor
  std::string kind{};   // by which the actor's node decodes messages; only for kFind
};

// A watch of an actor on another node. `on_begun` is called once, with the reason if there is no
// watch. `on_ended` is called at most once, and only after on_begun(OK). Both on any thread.
struct ActorWatch {
  std::function<void(Status)> on_begun;
  std::function<void(bool node_lost)> on_ended;
};

// The spawn of an actor by its kind.
struct ActorSpawn {
  std::string datacenter{};  // empty: the own one
  std::string node{};        // empty: any
  std::string role{};        // empty: any
  std::string kind{};
  std::string name{};
  std::string arguments{};                   // encoded
  const SpawnOptions* options = nullptr;     // valid during the call; null: the defaults
  std::optional<DatacenterChoice> choice{};  // replaces `datacenter`
  // If set, a router that knows datacenters calls it before it reports success, on any thread.
  std::function<void(std::string datacenter, std::string why)> on_placed{};
};

// The part of a MessageRouter that concerns the life of actors on other nodes. The defaults are for
// routers that only deliver messages. Thread-safe. Never blocks, never suspends.
class ActorRouter {
 public:
  using FoundDone = std::function<void(StatusOr<FoundActor>)>;

  virtual ~ActorRouter() = default;

  // Sends a request to the node of the actor. `done` is called once, on any thread, with the answer
  // of NetworkPort::HandleRequest() there or with one of these codes.
  //   NOT_FOUND          There is no such node.
  //   UNAVAILABLE        The node cannot be reached; nothing has happened.
  //   DEADLINE_EXCEEDED  The outcome is unknown.
  //   UNIMPLEMENTED      The node or this router does not support such requests.
  virtual void RequestActor(ActorRequest request, Duration timeout, FoundDone done) {
    (void)request;
    (void)timeout;
    done(Unsupported());
  }

  // Watches an actor until it has ended, its node is lost, or UnwatchActor() is called with the
  // same object.
  virtual void WatchActor(const std::string& address, std::shared_ptr<const ActorWatch> watch) {
    (void)address;
    watch->on_begun(Unsupported());
  }
  virtual void UnwatchActor(const std::string& address, std::shared_ptr<const ActorWatch> watch) {
    (void)address;
    (void)watch;
  }

 protected:
  static Status Unsupported() {
    return absl::UnimplementedError("this network layer only delivers messages to actors");
  }
};

// The part of a NetworkPort that serves the requests of other nodes about actors here. Thread-safe.
// Nothing here blocks or suspends.
class ActorPort {
 public:
  virtual ~ActorPort() = default;

  // Sets the text that names this process in the address of an actor here: that text, followed by
  // LocalActor::ToString(). RouteActor() on other nodes gets such addresses from Refs that have
  // travelled. Call it before messages of other nodes arrive. Without it, other nodes cannot send
  // to the actors here. Refs with former addresses still lead to their actors here.
  virtual void SetProcessAddress(std::string process) { (void)process; }

  // Like NetworkPort::SpawnHosted(), with options. The place in `spawn` is ignored.
  virtual StatusOr<LocalActor> SpawnActor(const ActorSpawn& spawn) {
    (void)spawn;
    return Unsupported();
  }

  // Carries out a request of another node.
  //   INVALID_ARGUMENT     Malformed, or (kFind) the actor does not take all these messages.
  //   NOT_FOUND            There is no such actor.
  //   UNAVAILABLE          The actor that had this id has stopped; not for kFind and kStop.
  //   FAILED_PRECONDITION  kFind: other nodes cannot use the Api of the actor. kRestart: the
  //                        arguments of the actor cannot be copied.
  virtual StatusOr<FoundActor> HandleRequest(const ActorRequest& request) {
    (void)request;
    return Unsupported();
  }

  // Calls `on_end` once, on any thread, when the actor has ended. Returns false if it has ended
  // already, and then never calls. `watcher` is a number of the caller's choice, by which
  // ForgetEnd() finds the watch.
  //   INVALID_ARGUMENT     `actor` is not the text of a LocalActor with an id.
  //   FAILED_PRECONDITION  It is a router.
  virtual StatusOr<bool> AwaitEnd(std::string_view actor, uint64_t watcher,
                                  std::function<void()> on_end) {
    (void)actor;
    (void)watcher;
    (void)on_end;
    return Unsupported();
  }
  virtual void ForgetEnd(std::string_view actor, uint64_t watcher) {
    (void)actor;
    (void)watcher;
  }

 private:
  static Status Unsupported() {
    return absl::UnimplementedError("this system does not serve requests about actors");
  }
};

}  // namespace quern

#endif  // QUERN_RUNTIME_REMOTE_ACTOR_H_
