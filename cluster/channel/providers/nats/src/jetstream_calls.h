// The calls of a JetStreamStore that are in progress. A call makes attempts until one of them ends
// it, or until its deadline. It knows whether a write may have been applied, so that its error is
// true.
//
// For the client's loop.

#ifndef QUERN_CHANNEL_SRC_JETSTREAM_CALLS_H_
#define QUERN_CHANNEL_SRC_JETSTREAM_CALLS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "jetstream_format.h"
#include "jetstream_loss_check.h"
#include "jetstream_subjects.h"
#include "quern/cluster/internal/nats_client.h"
#include "quern/cluster/internal/replica_choice.h"

namespace quern::jetstream {

struct Call;
using CallPtr = std::shared_ptr<Call>;  // shared with the requests that it has made

struct Call {
  uint64_t id = 0;
  Time deadline{};
  std::vector<Resource> needs;                  // created before each attempt, in this order
  std::function<void(const CallPtr&)> attempt;  // it leads to Finish() or Failed()
  std::function<void(Status)> fail;
  std::function<void()> give_up;  // ends a call that waits for records, with none
  std::function<void()> release;  // frees what the present attempt holds

  Time cancel_from{};  // an earlier Cancel() takes effect then
  bool finished = false;
  bool writing = false;      // a write has not been answered yet
  bool may_be_done = false;  // an earlier write had no clear answer
  bool found_full = false;   // last_error says so, which explains later errors too
  bool pulls_one = false;    // the server has refused a pull for more
  Status last_error = absl::UnavailableError("the server does not answer");
  uint64_t deadline_timer = 0;
  uint64_t retry_timer = 0;
};

struct Request {
  std::string subject;
  std::string payload = {};
  bool writes = false;
  std::string id = {};          // by which the server drops duplicates
  std::set<int> expected = {};  // error codes that are answers, not failures
};

// Return the requests for the state of a stream, and for the message that the JSON `fields` select.
Request StreamInfo(const Resource& stream);
Request GetMessage(const Resource& stream, const std::string& fields);

class Calls {
 public:
  using OnAnswer = std::function<void(const Answer&)>;

  Calls(cluster::NatsClient& client, const Clock& clock, Logger& logger,
        cluster::ReplicaChoice::Options replicas, std::shared_ptr<durable::StreamWitness> witness,
        std::function<bool()> may_roll_back)
      : client_(client),
        clock_(clock),
        logger_(logger),
        replicas_(std::move(replicas), clock, logger),
        losses_(client, clock, std::move(witness)),
        may_roll_back_(std::move(may_roll_back)) {}

  void Start(const CallPtr& call);

  // Sends a request. Unless the call has ended, the answer goes to `then`, or the error to Failed().
  void Ask(const CallPtr& call, Request request, OnAnswer then);

  // Acts as Ask() for several reads at once. The answers have the order of the requests.
  void AskAll(const CallPtr& call, const std::vector<Request>& reads,
              const std::function<void(const std::vector<Answer>&)>& then);

  // Ends a call, whose result the caller then passes on.
  void Finish(const CallPtr& call);

  // Ends an attempt. The call is repeated if that can help.
  void Failed(const CallPtr& call, const Status& why);

  // Returns the call with this id if it is in progress, or null.
  CallPtr Find(uint64_t id) const;

  void OnConnectionChanged();
  Time connection_changed() const { return connection_changed_; }

  // Returns the number of records that one pull may ask for. A server with max_request_batch writes
  // that into the configuration of each consumer (server/consumer.go, setConsumerConfigDefaults).
  size_t batch_max() const { return batch_max_; }

  // Returns the time of the quickest answer on this connection, or zero before the first.
  Duration round_trip() const { return round_trip_.value_or(Duration::zero()); }

  // Ends all calls with an error, and refuses later ones.
  void Close();

 private:
  struct Prepared {
    uint64_t replicas = 0;
    Time until = kNever;
  };

  void Attempt(const CallPtr& call);
  void Prepare(const Resource& resource, bool suspects_twin = false);
  void CreateUnlessTwin(const Resource& stream, bool suspects_twin);
  void AdoptUnlessTwin(const Resource& stream, const Answer& found);
  void Create(const Resource& resource, std::optional<int> replicas);  // a consumer has none
  void Created(const Resource& resource, const Answer& answer);
  void LogRefusal(const std::string& stream, const Status& why);
  Status FailureOf(const Call& call, const Answer& answer) const;
  void Send(const Request& request, Duration timeout, OnAnswer then);
  void Abort(const CallPtr& call, const Status& why);

  cluster::NatsClient& client_;
  const Clock& clock_;
  Logger& logger_;
  cluster::ReplicaChoice replicas_;
  LossCheck losses_;
  const std::function<bool()> may_roll_back_;  // or null
  StreamRoots roots_;
  std::map<std::string, bool> has_twin_;  // per stream, at its last probe
  std::map<uint64_t, CallPtr> calls_;
  // These two are keyed by Resource::request, so other options prepare a resource anew.
  std::map<std::string, Prepared> prepared_;
  std::map<std::string, std::vector<std::weak_ptr<Call>>> preparing_;
  std::set<std::string> refused_;  // the streams whose refusal has been logged
  Time connection_changed_{};
  std::optional<Duration> round_trip_;
  size_t batch_max_ = durable_limits::kBatchMax;
  bool closed_ = false;
};

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_SRC_JETSTREAM_CALLS_H_
