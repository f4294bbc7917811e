// A Probe is an actor that belongs to a test. It records the messages that it receives, and the
// test states what it expects. A failed expectation is a GoogleTest failure at the caller's line.
//
//   StepSystem system;  // or a System with a FakeClock
//   Probe<InvoiceApi> invoices(system);
//   auto order = system.Spawn<Order>("order", invoices.ref()).value();
//   order.Tell(Pay{5});
//   invoices.Expect<Bill>(Field(&Bill::amount, 5));  // the next message, and nothing else
//   invoices.Answer<IsOpen>(true);                   // every ask of it from now on
//   invoices.ExpectNothing(1s);
//   auto audit = invoices.ExpectChildSpawned<AuditApi>(order, "audit");
//   order.Stop();
//   invoices.ExpectTerminated(order);
//
// Expectations take messages in the order of their arrival. Each waits for at most kProbePatience
// (or Within()), measured on the system's clock:
//   StepSystem                 steps, and moves its clock
//   System with a FakeClock    waits until the system is quiet; time stands still
//   System with a real clock   waits in real time
//
// An ask is recorded like a tell, and answered as set by Answer(). Without that its handler waits
// for Reply(), and the probe takes no further message until then.
//
// A probe can also replace the grains of a kind, whatever their key:
//
//   Probe<CustomerApi> customers(system, AsGrain{});  // instead of system.Host<Customer>()
//   customers.Answer<Charge>(true);
//
// Everything belongs to the test's thread. The System must outlive the last use of the probe.

#ifndef QUERN_TESTING_PROBE_H_
#define QUERN_TESTING_PROBE_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <source_location>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/runtime/actor.h"
#include "quern/runtime/context.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/internal/signature.h"
#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/status.h"
#include "quern/runtime/system.h"
#include "quern/testing/internal/probe_log.h"
#include "quern/testing/internal/test_failure.h"

namespace quern::testing {

inline constexpr Duration kProbePatience = std::chrono::seconds(3);

// Options of a probe that is hosted as a kind of grains.
struct AsGrain {
  std::string kind = {};  // empty: the kind of the Api
};

namespace internal {

// One On() per message of the Api. The log decides what it answers.
template <typename Signature>
class ProbeHandler;
template <typename Declared, typename M>
class ProbeHandler<Declared(M)> {
  using R = typename quern::internal::SignatureParts<Declared(M)>::Reply;

 public:
  explicit ProbeHandler(ProbeLog* log) : log_(log) {}

  quern::internal::ReplySlot<R> On(M&& message, Context& context) {
    using Slot = quern::internal::ReplySlot<R>;
    const std::string_view name = quern::internal::TypeName<M>();
    auto kept = std::make_shared<M>(std::move(message));
    const auto print = [](const void* m) {
      return ::testing::PrintToString(*static_cast<const M*>(m));
    };
    std::optional<Slot> slot;
    const auto answer = [&](const void* function) {
      slot.emplace((*static_cast<const std::function<Slot(const M&)>*>(function))(*kept));
    };
    constexpr bool kAnswersItself = std::is_void_v<R>;
    Status status = log_->Take(context, {name, kept, print}, &slot, answer, !kAnswersItself);
    if (slot.has_value()) return *std::move(slot);
    return Slot(std::move(status));
  }

 private:
  ProbeLog* const log_;
};

// `Base` is Actor<Api> or Grain<Api>.
template <typename Base, typename List>
class ProbeOf;
template <typename Base, typename... Signatures>
class ProbeOf<Base, quern::internal::SignatureList<Signatures...>>
    : public Base, public ProbeHandler<Signatures>... {
 public:
  explicit ProbeOf(std::shared_ptr<ProbeLog> log)
      : ProbeHandler<Signatures>(log.get())..., log_(std::move(log)) {}
  using ProbeHandler<Signatures>::On...;

 private:
  const std::shared_ptr<ProbeLog> log_;
};

template <typename Api>
using ProbeActor = ProbeOf<Actor<Api>, quern::internal::SignaturesOf<Api>>;
template <typename Api>
using ProbeGrain = ProbeOf<Grain<Api>, quern::internal::SignaturesOf<Api>>;

}  // namespace internal

template <typename Api>
class Probe {
 public:
  // Spawns the probe under the root. If the name is taken, the test fails and ref() is empty.
  explicit Probe(System& system, std::string_view name = "probe",
                 std::source_location where = std::source_location::current())
      : log_(std::make_shared<internal::ProbeLog>(system)) {
    auto ref = system.Spawn<internal::ProbeActor<Api>>(name, log_);
    if (ref.ok()) {
      ref_ = *std::move(ref);
    } else {
      internal::TestFailure(where) << ref.status();
    }
  }
  // Hosts the probe instead of a grain class; ref() is one of its grains. If the kind is hosted
  // already, the test fails and ref() is empty.
  Probe(System& system, const AsGrain& as,
        std::source_location where = std::source_location::current())
    requires quern::internal::kCanBeRemote<Api>
      : log_(std::make_shared<internal::ProbeLog>(system)) {
    const Status hosted = system.Host<internal::ProbeGrain<Api>>({.kind = as.kind}, log_);
    if (hosted.ok()) {
      ref_ = system.Grain<Api>("probe", as.kind);
    } else {
      internal::TestFailure(where) << hosted;
    }
  }
  Probe(const Probe&) = delete;
  Probe& operator=(const Probe&) = delete;

  const Ref<Api>& ref() const { return ref_; }

  // Sets how long the next expectation waits, and only that one: `probe.Within(1h).Expect<Bill>()`.
  Probe& Within(Duration patience) {
    within_ = patience;
    return *this;
  }

  // Expects the next message to be an M that `matcher` (a matcher, a value, or a predicate over
  // const M&) accepts. Removes and returns it. Returns nullopt after a failure: no message came, or
  // a different one, which stays the next. May step and move time. Blocks the thread.
  template <typename M>
    requires Accepts<Api, M>
  std::optional<M> Expect(std::source_location where = std::source_location::current()) {
    return Take<M>(::testing::Matcher<const M&>(::testing::_), where);
  }
  template <typename M, typename Matching>
    requires Accepts<Api, M>
  std::optional<M> Expect(Matching matcher,
                          std::source_location where = std::source_location::current()) {
    if constexpr (std::is_invocable_r_v<bool, Matching, const M&>) {
      return Take<M>(::testing::Matcher<const M&>(::testing::Truly(std::move(matcher))), where);
    } else {
      return Take<M>(::testing::SafeMatcherCast<const M&>(std::move(matcher)), where);
    }
  }

  // Expects that no message is there and that none comes while `duration` passes. Moves the clock
  // of a System with a FakeClock. Returns false after a failure. Blocks the thread.
  bool ExpectNothing(Duration duration = Duration::zero(),
                     std::source_location where = std::source_location::current()) {
    log_->Pass(duration);
    const std::string waiting = log_->Describe();
    if (waiting.empty()) return true;
    internal::TestFailure(where) << "expected no message at " << ref_.path() << ", but there is "
                                 << waiting;
    return false;
  }

  // Expects `target` to stop: its last handler and OnStop have ended, and it takes no more
  // messages. Returns false after a failure. Blocks the thread.
  template <typename Other>
  bool ExpectTerminated(const Ref<Other>& target,
                        std::source_location where = std::source_location::current()) {
    const bool stopped =
        target && log_->Await([&] { return internal::HasStopped(*target.cell()); }, Patience());
    if (!stopped)
      internal::TestFailure(where) << "expected " << target.path() << " to stop, but it still runs";
    return stopped;
  }

  // Expects `parent` to have a living child of that name, or to spawn one in time. Returns its Ref,
  // which is empty after a failure: there is no such child, or it does not take every message of
  // ChildApi. Blocks the thread.
  template <typename ChildApi, typename Other>
  Ref<ChildApi> ExpectChildSpawned(const Ref<Other>& parent, std::string_view name,
                                   std::source_location where = std::source_location::current()) {
    const std::string path = parent.path() + "/" + std::string(name);
    StatusOr<Ref<ChildApi>> child = absl::NotFoundError("");
    const auto found = [&] {
      child = log_->system().template Find<ChildApi>(path);
      return child.ok();
    };
    if (parent && log_->Await(found, Patience())) return *std::move(child);
    internal::TestFailure(where) << "expected " << (parent ? parent.path() : "an empty Ref")
                                 << " to spawn " << name << ", but "
                                 << (absl::IsNotFound(child.status())
                                         ? log_->DescribeChildren(parent.path())
                                         : child.status().ToString());
    return {};
  }

  // Sets the answer to all asks of M from now on: a value, or a function of the message, which runs
  // on the probe's turn. A value may also be a Status, with which the ask then fails.
  template <typename M>
    requires Accepts<Api, M>
  void Answer(quern::internal::ReplySlot<ReplyOf<Api, M>> always) {
    AnswerBy<M>([always = std::move(always)](const M&) { return always; });
  }
  template <typename M>
    requires Accepts<Api, M>
  void AnswerBy(std::function<quern::internal::ReplySlot<ReplyOf<Api, M>>(const M&)> function) {
    using Function = std::function<quern::internal::ReplySlot<ReplyOf<Api, M>>(const M&)>;
    log_->SetAnswer(quern::internal::TypeName<M>(),
                    std::make_shared<const Function>(std::move(function)));
  }

  // Answers the ask of an M that waits: with a value, or a Status. The test fails if there is no
  // such ask.
  template <typename M>
    requires Accepts<Api, M>
  bool Reply(quern::internal::ReplySlot<ReplyOf<Api, M>> reply,
             std::source_location where = std::source_location::current()) {
    using Slot = quern::internal::ReplySlot<ReplyOf<Api, M>>;
    const bool given = log_->Reply(quern::internal::TypeName<M>(), [&](void* slot) {
      static_cast<std::optional<Slot>*>(slot)->emplace(std::move(reply));
    });
    if (!given)
      internal::TestFailure(where) << "no ask of " << quern::internal::TypeName<M>() << " waits";
    return given;
  }

  // Removes all messages that have come and were not expected.
  void Clear() { log_->Clear(); }

  // Returns the number of messages that have come and were not expected yet.
  size_t size() const { return log_->size(); }

 private:
  Duration Patience() { return std::exchange(within_, kProbePatience); }

  template <typename M>
  std::optional<M> Take(const ::testing::Matcher<const M&>& matcher, std::source_location where) {
    const std::string_view name = quern::internal::TypeName<M>();
    const auto expected = [&] {
      std::string text(name);
      if (std::string how = ::testing::DescribeMatcher<const M&>(matcher); how != "is anything") {
        text += " that " + how;
      }
      return text;
    };
    const std::shared_ptr<void> next = log_->Next(name, Patience());
    if (next == nullptr) {
      const std::string waiting = log_->Describe();
      internal::TestFailure(where) << "expected " << expected() << " at " << ref_.path() << ", but "
                                   << (waiting.empty() ? "nothing came" : "the next is " + waiting);
      return std::nullopt;
    }
    M& message = *static_cast<M*>(next.get());
    ::testing::StringMatchResultListener why;
    if (!matcher.MatchAndExplain(message, &why)) {
      internal::TestFailure(where)
          << "expected " << expected() << " at " << ref_.path() << ", but it is "
          << ::testing::PrintToString(message) << (why.str().empty() ? "" : ", " + why.str());
      return std::nullopt;
    }
    log_->DropFirst();
    return std::move(message);
  }

  const std::shared_ptr<internal::ProbeLog> log_;
  Ref<Api> ref_;
  Duration within_ = kProbePatience;
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_PROBE_H_
