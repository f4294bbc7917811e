// Starts and stops the parts of one member in the right order, and owns those that live on the
// executor. It is shared with the closures that it posts.
//
// Thread-safe, after Start() has returned.

#ifndef QUERN_GOSSIP_SRC_NODE_LIFECYCLE_H_
#define QUERN_GOSSIP_SRC_NODE_LIFECYCLE_H_

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "node/engine.h"
#include "node/own_io.h"
#include "quern/remoting/internal/address_loss.h"

namespace quern::gossip {

// The thread-safe parts of a member. They are shared with the handles that may outlive it.
struct SharedParts {
  std::shared_ptr<Bridge> bridge;
  std::shared_ptr<Roster> roster{};
  std::shared_ptr<Sender> sender{};
  std::shared_ptr<Dispatcher> dispatcher{};
  remoting::Streams* streams = nullptr;
  bool secure = false;
};

class Lifecycle : public std::enable_shared_from_this<Lifecycle> {
 public:
  // `own_io` is null, or must outlive all closures on its executor.
  Lifecycle(std::shared_ptr<Bridge> bridge, OwnIo* own_io, Logger& logger)
      : shared_{.bridge = std::move(bridge)}, own_io_(own_io), logger_(logger) {}

  // Starts on `parts`, or on the own network if that is null. Waits.
  Status Start(const GossipOptions& options, const GossipParts* parts);

  // Stops the member, and waits for that. All callers get the result of the first.
  //   FAILED_PRECONDITION  It has a host, which has not stopped it.
  Status Stop(bool announce);

  // For the host: begins to stop the member, or cuts its leave short. Executor only.
  void StopSoon(bool announce, const Status& why);
  // Returns null once the member is stopping. Executor only.
  Engine* engine() { return stopping_ ? nullptr : engine_.get(); }

  // Runs `use` on the executor, and waits for its result; or returns why the member has stopped.
  template <typename Result>
  Result WithEngine(Bridge::WaitKind kind,
                    std::function<void(Engine&, std::function<void(Result)>)> use) {
    return shared_.bridge->Call<Result>(
        kind, [self = shared_from_this(), use = std::move(use)](std::function<void(Result)> done) {
          if (self->engine_ != nullptr && !self->stopping_) use(*self->engine_, std::move(done));
        });
  }

  void Rediscover();

  // Returns null if the member stops. Executor only.
  Extensions* extensions() { return engine_ && !stopping_ ? &engine_->extensions() : nullptr; }

  const SharedParts& shared() const { return shared_; }

 private:
  using Done = std::function<void(Status)>;

  Status StartEngine(const GossipOptions& options, const GossipParts& parts);
  // Returns false if the member has no peers, and so may continue.
  bool OnAddressLost(const Status& why);
  void BeginStop(bool announce, const Status& why);
  void FinishStop(const Status& result);

  SharedParts shared_;
  OwnIo* const own_io_;
  Logger& logger_;
  // Executor only.
  Host* host_ = nullptr;
  std::unique_ptr<Engine> engine_;
  std::optional<remoting::AddressLoss> address_loss_;  // on the own network
  bool stopping_ = false;
  std::optional<Status> result_;  // of the stop, once it is complete
  std::vector<Done> waiting_;     // for that
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_NODE_LIFECYCLE_H_
