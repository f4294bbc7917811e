// A Flow is what the code of a workflow (quern/workflow.h) uses for all that has an effect, takes time or is not
// deterministic. Run() begins at its top again after each wait and each crash, and then these functions return
// their recorded results. A call whose name differs from the recorded one stalls the workflow.
//
// A wait leaves Run() by an exception that is no std::exception. From then on the Flow runs and records nothing,
// and returns CANCELLED. Do not wait in a destructor or another noexcept function.
//
// Owner only: Run() itself, and not its steps. All functions but version() and Restart() suspend.

#ifndef QUERN_WORKFLOW_FLOW_H_
#define QUERN_WORKFLOW_FLOW_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "quern/runtime/codec.h"
#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/retry_after.h"
#include "quern/runtime/system.h"
#include "quern/runtime/transaction.h"
#include "quern/workflow/internal/value.h"

namespace quern {

struct Attempt {
  std::string
      key;  // the same for all attempts of this step, and for no other: pass it on as an idempotency key
  int number = 1;  // an attempt that a crash has interrupted does not count
};

// A step is tried again after UNAVAILABLE, DEADLINE_EXCEEDED and RESOURCE_EXHAUSTED. So it is if its value has a
// ToStatus() with such a code, as a FetchResponse does. The pause is at least RetryAfterOf() the error.
// DATA_LOSS stalls the workflow, and so does an error of Quern's own that a release or a repair can end.
struct StepPolicy {
  int attempts_max = 0;  // then the last error is the result; 0: no limit
  Duration first_pause = std::chrono::seconds(1);
  Duration pause_max = std::chrono::minutes(5);  // of the exponential backoff
  bool cancellable = true;  // CancelWorkflow ends its retries; a compensation should say false
  // Each attempt runs its calls of grains again, instead of getting their first replies. They must be idempotent.
  bool repeats_calls = false;
};

namespace workflow {

class Replay;

// Returns an error that stalls the workflow if a step or Run() returns it.
Status Unstorable(const Status& why);

inline Bytes ToBytes(const Status& result) { return result.ok() ? Bytes(Value()) : result; }
template <typename T>
Bytes ValueToBytes(const T& value) {
  std::string bytes;
  if (Status encoded = internal::EncodeToStore(value, &bytes); !encoded.ok())
    return Unstorable(encoded);
  const internal::Sign sign = internal::SignBeside(internal::SignOf<T>(), bytes);
  return Value{std::move(bytes), sign};
}
template <typename T>
Bytes ToBytes(const StatusOr<T>& result) {
  return result.ok() ? ValueToBytes(*result) : result.status();
}

// `Result` is a Status or a StatusOr.
template <typename Result>
Result FromBytes(const Bytes& bytes) {
  if constexpr (!std::is_same_v<Result, Status>) {
    if (bytes.ok()) {
      typename Result::value_type value{};
      Status read =
          internal::CheckSign(bytes->sign, internal::SignOf<decltype(value)>(), bytes->bytes);
      if (read.ok()) read = Codec<decltype(value)>::Decode(bytes->bytes, &value);
      if (!read.ok()) return read;
      return Result(std::move(value));
    }
  }
  return bytes.status();
}

}  // namespace workflow

class Flow {
 public:
  Flow(const Flow&) = delete;
  Flow& operator=(const Flow&) = delete;

  // Returns WorkflowOptions::version of the program that has started this workflow.
  uint32_t version() const;
  const std::string& key() const;
  System& system() const;
  template <typename Api>
  Ref<Api> Grain(std::string_view grain_key) const {
    return system().Grain<Api>(grain_key);
  }

  // Runs `function(const Attempt&)` at least once, until it has a result, and records that. Its calls of grains with
  // a State take effect once. It returns a value with a Codec, a Status or a StatusOr; Step() returns one of the
  // latter two. An exception stalls the workflow.
  template <typename F>
  auto Step(std::string_view name, F&& function, const StepPolicy& policy = {}) {
    using Result = ResultOf<F, const Attempt&>;
    const auto run = [&](size_t, const Attempt& attempt, Status& verdict) {
      return Encode<Result>(function(attempt), verdict);
    };
    return Read<Result>(name, RunStep({name, FormOf<Result>(), policy}, run));
  }

  // Runs `function(index, const Attempt&)` as `count` steps in parallel, and returns all their results.
  template <typename F>
  auto All(std::string_view name, size_t count, F&& function, const StepPolicy& policy = {}) {
    using Result = ResultOf<F, size_t, const Attempt&>;
    const auto run = [&](size_t index, const Attempt& attempt, Status& verdict) {
      return Encode<Result>(function(index, attempt), verdict);
    };
    std::vector<Result> results;
    const Call call{name, FormOf<Result>(), policy};
    for (const workflow::Bytes& bytes : RunSteps(call, count, SmallestBytes<Result>(), run))
      results.push_back(Read<Result>(name, bytes));
    return results;
  }

  // Runs quern::Transact() as a step. The commit records the step, so it takes effect exactly once. The workflow
  // counts among the grains, and needs their store.
  template <typename F>
  auto Transact(std::string_view name, std::vector<Participant> grains, F&& function,
                const StepPolicy& policy = {}) {
    using Result = ResultOf<F, Transaction&>;
    const auto run = [&](Transaction& transaction) {
      transaction.NoteRunsOnce();
      return workflow::ToBytes(Result(function(transaction)));
    };
    return Read<Result>(name,
                        RunTransaction({name, FormOf<Result>(), policy}, std::move(grains), run));
  }

  // Waits by the wall clock, without a fiber or an activation.
  //   CANCELLED  The workflow has got CancelWorkflow.
  Status Sleep(std::string_view name, AnyDuration duration) {
    return Wait(name, "", duration).status();
  }

  // Takes the oldest unread signal of this type, or waits for one as Sleep() does.
  //   DEADLINE_EXCEEDED  None has arrived in time.
  template <typename Signal>
  StatusOr<Signal> Await(std::string_view name, AnyDuration timeout = Duration::max()) {
    return Read<StatusOr<Signal>>(name, Wait(name, Codec<Signal>::kName, timeout));
  }

  // Forgets the steps, and begins anew with this input and the present version. Unread signals stay. Run() must
  // return its result.
  template <typename Input>
  [[nodiscard]] Status Restart(const Input& input) {
    return RestartWith(Codec<Input>::kName, workflow::ValueToBytes(input));
  }

 private:
  friend class workflow::Replay;

  template <typename F, typename... Args>
  using ResultOf =
      typename internal::ResultOr<std::decay_t<std::invoke_result_t<F&, Args...>>>::Type;
  using Work = std::function<workflow::Bytes(size_t index, const Attempt&, Status& verdict)>;
  struct Call {
    std::string_view name;
    char form;
    StepPolicy policy;
  };

  explicit Flow(workflow::Replay& replay) : replay_(replay) {}

  // Only structs are stored with a layout, so this letter keeps a number from being read as a text.
  template <typename Result>
  static char FormOf() {
    if constexpr (std::is_same_v<Result, Status>) {
      return 'a';
    } else {
      return 'a' + static_cast<char>(internal::WireFormOf<typename Result::value_type>().kind);
    }
  }
  template <typename Result>
  static size_t SmallestBytes() {
    if constexpr (std::is_same_v<Result, Status>) {
      return 0;
    } else {
      return workflow::ValueToBytes(typename Result::value_type{})
          .value_or(workflow::Value())
          .bytes.size();
    }
  }
  template <typename Result>
  static workflow::Bytes Encode(const Result& result, Status& verdict) {
    if constexpr (requires { result->ToStatus(); }) {
      if (result.ok()) verdict = result->ToStatus();
    }
    return workflow::ToBytes(result);
  }
  template <typename Result>
  Result Read(std::string_view name, const workflow::Bytes& bytes) {
    auto result = workflow::FromBytes<Result>(bytes);
    if (bytes.ok() && !result.ok()) return Unreadable(name, internal::StatusOf(result));
    return result;
  }

  workflow::Bytes RunStep(const Call& call, const Work& work);
  std::vector<workflow::Bytes> RunSteps(const Call& call, size_t count, size_t bytes_min,
                                        const Work& work);
  workflow::Bytes RunTransaction(const Call& call, std::vector<Participant> grains,
                                 const std::function<workflow::Bytes(Transaction&)>& work);
  workflow::Bytes Wait(std::string_view name, std::string_view signal, Duration duration);
  Status RestartWith(std::string_view type, workflow::Bytes input);
  Status Unreadable(std::string_view name, const Status& why);

  workflow::Replay& replay_;
};

}  // namespace quern

#endif  // QUERN_WORKFLOW_FLOW_H_
