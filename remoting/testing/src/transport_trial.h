// The setting in which one rule of CheckTransport() runs: a listener, connections to it, and their
// ends, which record their events and report those that no transport may cause.
//
// A rule runs on the caller's thread, and touches an end only inside Do() and Await(), which run on
// that end's executor. After the first failure both do nothing, so a rule needs no early returns.

#ifndef QUERN_REMOTING_TESTING_SRC_TRANSPORT_TRIAL_H_
#define QUERN_REMOTING_TESTING_SRC_TRANSPORT_TRIAL_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/testing/transport_conformance.h"

namespace quern::testing {

// The first failure of a trial. Thread-safe.
class TrialVerdict {
 public:
  void Require(bool condition, std::string_view failure);
  std::string failure() const;  // empty if there is none

 private:
  mutable absl::Mutex mutex_;
  std::string failure_ ABSL_GUARDED_BY(mutex_);
};

// One of the two transports with its executor.
class TrialSide {
 public:
  TrialSide(const TransportUnderTest& subject, TransportUnderTest::Side side,
            TrialVerdict& verdict);

  // These run a function on the executor, and block. Only Run() works after a failure.
  void Run(const std::function<void()>& action);
  void Do(const std::function<void()>& action);
  void Await(const std::string& event, const std::function<bool()>& has_come);

  // Runs `action` on the caller's thread while this executor is busy, unless `other` needs it.
  void PauseDuring(const TrialSide& other, const std::function<void()>& action);

  // Runs `body` for a callback of the transport, if that may come now. Executor only.
  void OnCallback(const std::string& name, const std::function<void()>& body);

  remoting::Transport& transport() const { return *side_.transport; }
  TrialVerdict& verdict() const { return verdict_; }

 private:
  // Posts `begin`, and blocks until its argument has been called.
  void Block(const std::function<void(std::function<void()>)>& begin);

  const TransportUnderTest::Side side_;
  VirtualTime* const time_;
  const Duration patience_;
  TrialVerdict& verdict_;
  std::thread::id thread_;
  bool in_rule_ = false;            // code of a rule is on the executor's stack
  std::function<bool()> end_wait_;  // of Await(); returns true if it has ended the wait
};

class TrialEnd final : public remoting::StreamEvents {
 public:
  using Reaction = std::function<void(TrialEnd&)>;
  struct Reactions {
    Reaction on_stream{};
    Reaction on_bytes{};
    Reaction on_writable{};
    Reaction on_end{};
  };

  TrialEnd(TrialSide& side, Reactions reactions);

  // ---- On the thread of the rule
  TrialSide& side() const { return side_; }
  void Write(const std::string& bytes);
  Status AwaitOutcome();  // of the dial or the accept
  void AwaitStream();
  void AwaitBytes(const std::string& expected);  // all since the last call
  void AwaitWritable();
  std::optional<remoting::StreamEnd> AwaitEnd();  // nothing if the dial has failed

  // ---- On the executor
  void OnOutcome(StatusOr<std::unique_ptr<remoting::Stream>> stream);
  remoting::Stream* stream() const { return stream_.get(); }
  std::string TakeReceived();
  void ForgetWritable() { writable_ = false; }
  void Close();
  void Destroy();

 private:
  void OnBytes(std::string_view bytes) override;
  void OnWritable() override;
  void OnEnd(remoting::StreamEnd end) override;
  void OnEvent(const std::string& name, const Reaction& reaction,
               const std::function<void()>& record);

  TrialSide& side_;
  const Reactions reactions_;
  std::unique_ptr<remoting::Stream> stream_;
  std::optional<Status> outcome_;
  std::string received_;
  bool writable_ = false;
  std::optional<remoting::StreamEnd> end_;
  std::string silent_ = "before the stream was provided";  // why no event may come, or empty
};

// Callbacks share it, because a broken transport may call them after the rule has ended.
class TransportTrial : public std::enable_shared_from_this<TransportTrial> {
 public:
  struct Pair {
    TrialEnd& dialled;
    TrialEnd& accepted;
  };

  explicit TransportTrial(const TransportUnderTest& subject);

  // Listens, runs `rule` and closes everything. Returns the failure, or an empty string.
  std::string Run(const std::function<void(TransportTrial&)>& rule);

  Status Listen(const std::string& address);
  void StopListening();

  // Returns the end of the next accepted connection. Other connections get their bytes back.
  TrialEnd& Expect(TrialEnd::Reactions reactions = {});
  TrialEnd& Dial(TrialEnd::Reactions reactions = {}) {
    return Dial(address_, std::move(reactions));
  }
  TrialEnd& Dial(const std::string& address, TrialEnd::Reactions reactions);

  // Returns both ends of a new connection. The accepted one has no reactions.
  Pair Connect(TrialEnd::Reactions dialled = {});

  void Require(bool condition, std::string_view failure) { verdict_.Require(condition, failure); }
  const std::string& address() const { return address_; }
  const TransportUnderTest& subject() const { return subject_; }

 private:
  using Ends = std::vector<std::unique_ptr<TrialEnd>>;

  remoting::StreamEvents* OnAccept(std::unique_ptr<remoting::Stream> stream);
  TrialEnd* NewAccepted(TrialEnd::Reactions reactions);

  const TransportUnderTest subject_;
  TrialVerdict verdict_;
  TrialSide listening_;
  TrialSide dialling_;
  std::string address_;
  Ends dialled_;
  // ---- On the listener's executor
  std::unique_ptr<remoting::Listener> listener_;
  Ends accepted_;
  TrialEnd* expected_ = nullptr;
};

}  // namespace quern::testing

#endif  // QUERN_REMOTING_TESTING_SRC_TRANSPORT_TRIAL_H_
