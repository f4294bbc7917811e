// The grain of a workflow. Host does not depend on the program's types, and HostGrain converts those. Users never
// include this header. Owner only.

#ifndef QUERN_WORKFLOW_INTERNAL_HOST_H_
#define QUERN_WORKFLOW_INTERNAL_HOST_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/deferred.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/schedule/schedule_tick.h"
#include "quern/workflow/flow.h"
#include "quern/workflow/internal/record.h"

namespace quern::workflow {

// The code of a kind of workflows. Its grains and their actors share it.
struct Program {
  uint32_t version = 0;
  Duration keep_result = {};
  std::string_view input = {};
  std::vector<std::string_view> signals = {};
  std::function<Bytes(const Value& input, Flow&)> run = {};
  // Decodes a signal of that type, or the result if `type` is empty.
  Status (*try_decode)(std::string_view type, const Value& value) = nullptr;
};

// Completes the options of the kind.
StatusOr<GrainOptions> HostOptions(GrainOptions options, const Program& program);

// Lets the check of a release rehearse the stored workflows of a kind. It does nothing in any other System.
void OfferRehearsal(System& system, std::string_view kind, std::shared_ptr<const Program> program);

class Host {
 public:
  // The calls that need the grain's class.
  class Owner {
   public:
    virtual void ResumeAfter(Duration delay) = 0;
    virtual void AnswerAll(const Bytes& result) = 0;
    virtual void AnswerCancellations(const Status& result) = 0;

   protected:
    ~Owner() = default;
  };

  Host(GrainBase* grain, Owner& owner, std::shared_ptr<const Program> program);
  ~Host();

  // The handlers. They suspend.
  Status Start(Bytes input, uint64_t digest);
  Status AddSignal(std::string_view type, Bytes bytes);
  void Await();
  void Cancel();
  Status Retry();
  StatusOr<WorkflowInfo> Describe();
  StatusOr<Noted> On(const Note& note);
  Status On(const End& end);
  Status OnTick(const std::string& name);
  Status Resume();
  void OnDeactivate();

 private:
  class Impl;

  const std::unique_ptr<Impl> impl_;
};

template <typename Api, typename Messages = typename Api::Messages>
struct HostApi;
template <typename Api, typename R, typename I, typename... Signals>
struct HostApi<Api, WorkflowApi<R(I), Signals...>>
    : Protocol<void(I), R(AwaitResult), void(Signals)..., void(CancelWorkflow), void(RetryWorkflow),
               WorkflowInfo(DescribeWorkflow), Noted(Note), void(End), void(Resume),
               void(ScheduleTick)> {
  static constexpr std::string_view kKind = Api::kKind;
  static std::vector<std::string_view> SignalNames() { return {Codec<Signals>::kName...}; }
  static Status TryDecode(std::string_view type, const Value& value) {
    if (type.empty()) return internal::StatusOf(FromBytes<internal::ReplySlot<R>>(value));
    Status read;
    ((type == std::string_view(Codec<Signals>::kName)
          ? void(read = FromBytes<StatusOr<Signals>>(value).status())
          : void()),
     ...);
    return read;
  }
  template <typename M>
  static constexpr bool kIsSignal = (std::is_same_v<M, Signals> || ...);
};

template <typename Public>
class HostGrain final : public Grain<HostApi<Public>>, private Host::Owner {
 public:
  using Result = typename Public::Result;

  explicit HostGrain(std::shared_ptr<const Program> program)
      : host_(this, *this, std::move(program)) {}

  Status On(const typename Public::Input& input) {
    return host_.Start(
        ValueToBytes(input),
        internal::DigestOfMessage(internal::kWireTable<HostApi<Public>>.entries[0], &input));
  }
  template <typename M>
    requires HostApi<Public>::template
  kIsSignal<M> Status On(const M& signal) {
    return host_.AddSignal(Codec<M>::kName, ValueToBytes(signal));
  }
  void On(const AwaitResult&, Deferred<Result> reply) {
    std::erase_if(waiting_, [](const Deferred<Result>& one) { return !one.wanted(); });
    waiting_.push_back(std::move(reply));
    host_.Await();
  }
  void On(const CancelWorkflow&, Deferred<void> reply) {
    std::erase_if(cancelling_, [](const Deferred<void>& one) { return !one.wanted(); });
    cancelling_.push_back(std::move(reply));
    host_.Cancel();
  }
  Status On(const RetryWorkflow&) { return host_.Retry(); }
  StatusOr<WorkflowInfo> On(const DescribeWorkflow&) { return host_.Describe(); }
  StatusOr<Noted> On(const Note& note) { return host_.On(note); }
  Status On(const End& end) { return host_.On(end); }
  Status On(const Resume&) { return host_.Resume(); }
  Status On(const ScheduleTick& tick) { return host_.OnTick(tick.name); }
  void OnDeactivate(const Status& /*why*/) override { host_.OnDeactivate(); }

 private:
  void ResumeAfter(Duration delay) override { this->After(delay, Resume{}); }
  void AnswerAll(const Bytes& result) override {
    for (Deferred<Result>& reply : std::exchange(waiting_, {})) {
      if (reply.wanted()) reply.Answer(FromBytes<internal::ReplySlot<Result>>(result));
    }
  }
  void AnswerCancellations(const Status& result) override {
    for (Deferred<void>& reply : std::exchange(cancelling_, {})) {
      if (reply.wanted()) reply.Answer(result);
    }
  }

  std::vector<Deferred<Result>> waiting_;
  std::vector<Deferred<void>> cancelling_;
  Host host_;
};

}  // namespace quern::workflow

#endif  // QUERN_WORKFLOW_INTERNAL_HOST_H_
