#include "transport_trial.h"

#include <algorithm>
#include <utility>

#include <absl/synchronization/notification.h>

#include "quern/runtime/check.h"

namespace quern::testing {

using remoting::Stream;
using remoting::StreamEnd;

void TrialVerdict::Require(bool condition, std::string_view failure) {
  const absl::MutexLock lock(&mutex_);
  if (!condition && failure_.empty()) failure_ = failure;
}

std::string TrialVerdict::failure() const {
  const absl::MutexLock lock(&mutex_);
  return failure_;
}

TrialSide::TrialSide(const TransportUnderTest& subject, TransportUnderTest::Side side,
                     TrialVerdict& verdict)
    : side_(side), time_(subject.time), patience_(subject.patience), verdict_(verdict) {
  Run([this] { thread_ = std::this_thread::get_id(); });
}

void TrialSide::Block(const std::function<void(std::function<void()>)>& begin) {
  absl::Notification finished;
  side_.executor->Post([begin, &finished] { begin([&finished] { finished.Notify(); }); });
  while (time_ != nullptr && !finished.HasBeenNotified()) QUERN_CHECK(time_->Step());
  finished.WaitForNotification();
}

void TrialSide::Run(const std::function<void()>& action) {
  Block([&](const std::function<void()>& finish) {
    in_rule_ = true;
    action();
    in_rule_ = false;
    finish();
  });
}

void TrialSide::Do(const std::function<void()>& action) {
  if (verdict_.failure().empty()) Run(action);
}

void TrialSide::Await(const std::string& event, const std::function<bool()>& has_come) {
  Block([&](const std::function<void()>& finish) {
    if (!verdict_.failure().empty() || has_come()) return finish();
    const Executor::TimerId timer = side_.executor->PostAfter(patience_, [&, finish] {
      end_wait_ = nullptr;
      verdict_.Require(false, event + " did not come");
      finish();
    });
    end_wait_ = [&, finish, timer] {
      if (verdict_.failure().empty() && !has_come()) return false;
      side_.executor->Cancel(timer);
      side_.executor->Post(finish);
      return true;
    };
  });
}

void TrialSide::PauseDuring(const TrialSide& other, const std::function<void()>& action) {
  if (other.thread_ == thread_) return action();
  absl::Notification resume;
  Block([&resume](const std::function<void()>& finish) {
    finish();
    resume.WaitForNotification();
  });
  action();
  resume.Notify();
  Run([] {});  // The executor no longer uses `resume`.
}

void TrialSide::OnCallback(const std::string& name, const std::function<void()>& body) {
  if (std::this_thread::get_id() != thread_) {
    return verdict_.Require(false, name + " came on another thread than the executor's");
  }
  if (in_rule_) return verdict_.Require(false, name + " came inside a call to the transport");
  in_rule_ = true;
  body();
  in_rule_ = false;
  if (end_wait_ && end_wait_()) end_wait_ = nullptr;
}

TrialEnd::TrialEnd(TrialSide& side, Reactions reactions)
    : side_(side), reactions_(std::move(reactions)) {}

void TrialEnd::Write(const std::string& bytes) {
  side_.Do([&] { stream_->Write(bytes); });
}

Status TrialEnd::AwaitOutcome() {
  Status outcome;
  side_.Await("the callback of Connect() or Listen()", [this] { return outcome_.has_value(); });
  side_.Do([&] { outcome = *outcome_; });
  return outcome;
}

void TrialEnd::AwaitStream() {
  const Status outcome = AwaitOutcome();
  side_.verdict().Require(outcome.ok(), "Connect() failed with " + outcome.ToString());
}

void TrialEnd::AwaitBytes(const std::string& expected) {
  AwaitStream();
  const std::string size = std::to_string(expected.size());
  side_.Await("some of " + size + " bytes",
              [&] { return received_.size() >= expected.size() || end_.has_value(); });
  side_.Do([&] {
    const std::string received = TakeReceived();
    const auto right = std::ranges::mismatch(received, expected).in1 - received.begin();
    side_.verdict().Require(received == expected,
                            size + " bytes were written, " + std::to_string(received.size()) +
                                " came, and the first " + std::to_string(right) + " are right");
  });
}

void TrialEnd::AwaitWritable() {
  side_.Await("OnWritable() with an empty queue", [this] { return writable_; });
}

std::optional<StreamEnd> TrialEnd::AwaitEnd() {
  std::optional<StreamEnd> end;
  if (AwaitOutcome().ok()) side_.Await("OnEnd()", [this] { return end_.has_value(); });
  side_.Do([&] { end = end_; });
  return end;
}

void TrialEnd::OnOutcome(StatusOr<std::unique_ptr<Stream>> stream) {
  side_.verdict().Require(!outcome_.has_value(), "the callback of Connect() came twice");
  side_.verdict().Require(!stream.ok() || *stream != nullptr, "a stream is null");
  outcome_ = stream.status();
  if (!stream.ok() || !side_.verdict().failure().empty()) return;
  stream_ = *std::move(stream);
  silent_.clear();
  if (reactions_.on_stream) reactions_.on_stream(*this);
}

std::string TrialEnd::TakeReceived() { return std::exchange(received_, {}); }

void TrialEnd::Close() {
  silent_ = "after Close()";
  stream_->Close();
}

void TrialEnd::Destroy() {
  silent_ = "after the stream was destroyed";
  stream_.reset();
}

void TrialEnd::OnBytes(std::string_view bytes) {
  OnEvent("OnBytes()", reactions_.on_bytes, [&] { received_.append(bytes); });
}

void TrialEnd::OnWritable() {
  OnEvent("OnWritable()", reactions_.on_writable,
          [this] { writable_ = stream_->unsent_bytes() == 0; });
}

void TrialEnd::OnEnd(StreamEnd end) {
  OnEvent("OnEnd()", reactions_.on_end, [&] {
    end_ = end;
    silent_ = "after OnEnd()";
  });
}

void TrialEnd::OnEvent(const std::string& name, const Reaction& reaction,
                       const std::function<void()>& record) {
  side_.OnCallback(name, [&] {
    if (!silent_.empty()) return side_.verdict().Require(false, name + " came " + silent_);
    record();
    if (reaction) reaction(*this);
  });
}

TransportTrial::TransportTrial(const TransportUnderTest& subject)
    : subject_(subject),
      listening_(subject, subject.listener, verdict_),
      dialling_(subject, subject.dialler, verdict_) {}

std::string TransportTrial::Run(const std::function<void(TransportTrial&)>& rule) {
  const Status listens = Listen(subject_.listen_address);
  Require(listens.ok(), "Listen() failed with " + listens.ToString());
  rule(*this);
  // The transport has to work afterwards. This also gives forbidden events the time to come.
  Dial({.on_stream = [](TrialEnd& end) { end.stream()->Write("again"); }}).AwaitBytes("again");
  StopListening();
  listening_.Run([this] { std::ranges::for_each(accepted_, &TrialEnd::Destroy); });
  dialling_.Run([this] { std::ranges::for_each(dialled_, &TrialEnd::Destroy); });
  return verdict_.failure();
}

Status TransportTrial::Listen(const std::string& address) {
  Status status;
  listening_.Do([&] {
    auto listener = listening_.transport().Listen(
        address, std::bind_front(&TransportTrial::OnAccept, shared_from_this()));
    status = listener.status();
    if (!listener.ok()) return;
    listener_ = *std::move(listener);
    address_ = listener_->reachable_address();
  });
  return status;
}

void TransportTrial::StopListening() {
  listening_.Run([this] { listener_.reset(); });
}

remoting::StreamEvents* TransportTrial::OnAccept(std::unique_ptr<Stream> stream) {
  const auto echo = [](TrialEnd& end) { end.stream()->Write(end.TakeReceived()); };
  TrialEnd* end = nullptr;
  listening_.OnCallback("the callback of Listen()", [&] {
    Require(listener_ != nullptr, "a connection was accepted after the listener was destroyed");
    end = std::exchange(expected_, nullptr);
    if (end == nullptr) end = NewAccepted({.on_bytes = echo});
    end->OnOutcome(std::move(stream));
  });
  return end != nullptr && end->stream() != nullptr ? end : nullptr;
}

TrialEnd* TransportTrial::NewAccepted(TrialEnd::Reactions reactions) {
  return accepted_.emplace_back(std::make_unique<TrialEnd>(listening_, std::move(reactions))).get();
}

TrialEnd& TransportTrial::Expect(TrialEnd::Reactions reactions) {
  TrialEnd* end = nullptr;
  listening_.Run([&] { end = expected_ = NewAccepted(std::move(reactions)); });
  return *end;
}

TrialEnd& TransportTrial::Dial(const std::string& address, TrialEnd::Reactions reactions) {
  TrialEnd& end =
      *dialled_.emplace_back(std::make_unique<TrialEnd>(dialling_, std::move(reactions)));
  const auto done = [self = shared_from_this(), &end](StatusOr<std::unique_ptr<Stream>> stream) {
    end.side().OnCallback("the callback of Connect()", [&] { end.OnOutcome(std::move(stream)); });
  };
  // The timeout is shorter than the patience, so that a dial without an answer is reported in time.
  dialling_.Do([&] { dialling_.transport().Connect(address, subject_.patience / 2, &end, done); });
  return end;
}

TransportTrial::Pair TransportTrial::Connect(TrialEnd::Reactions dialled) {
  TrialEnd& accepted = Expect();
  const Pair pair{.dialled = Dial(std::move(dialled)), .accepted = accepted};
  pair.dialled.AwaitStream();
  pair.accepted.AwaitStream();
  return pair;
}

}  // namespace quern::testing
