#include "methods/prepared_message.h"

#include <array>
#include <chrono>
#include <cmath>
#include <cstddef>
#include <span>
#include <utility>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/synchronization/mutex.h>
#include <absl/time/time.h>

#include "json/plain_json.h"
#include "quern/cluster/wake_event.h"
#include "quern/runtime/codec.h"
#include "text/text.h"

namespace quern::admin {
namespace {

using internal::EncodedTarget;
using internal::WireEntry;
using internal::WireTable;

// Accepts "bank.Deposit", "bank::Deposit" and "deposit".
StatusOr<const WireEntry*> FindType(const WireTable& messages, const std::string& name) {
  if (const WireEntry* exact = messages.FindType(name)) return exact;
  const std::string wanted = "." + absl::StrReplaceAll(http::Normalized(name), {{"::", "."}});
  std::vector<std::string> short_names;
  std::vector<std::string> matching;
  for (const WireEntry& entry : std::span(messages.entries, messages.count)) {
    const std::string full(entry.type_name());
    // The argument of a template has dots of its own.
    const bool shortens = name.find('.') == std::string::npos && !full.ends_with('>');
    short_names.push_back(shortens ? full.substr(full.rfind('.') + 1) : full);
    if (("." + http::Normalized(full)).ends_with(wanted)) matching.push_back(full);
  }
  if (matching.size() == 1) return messages.FindType(matching.front());
  if (!matching.empty())
    return absl::InvalidArgumentError("\"" + name + "\" may be " + absl::StrJoin(matching, " or "));
  return absl::NotFoundError(std::string(messages.kind) + " has no message \"" + name +
                             "\": " + http::Choices(name, short_names));
}

// All integers travel as int64 and all reals as double, and their codec cuts off what does not fit the type.
bool FitsItsType(const WireEntry& type, const std::string& body) {
  using enum internal::WireForm::Kind;
  if (type.message_form.kind != kInteger && type.message_form.kind != kReal) return true;
  alignas(std::max_align_t) std::array<char, sizeof(std::max_align_t)> number{};
  std::string kept;
  if (type.decode(body, number.data()).ok()) type.encode(number.data(), &kept);
  if (type.message_form.kind == kInteger) return kept == body;
  double before = 0;
  double after = 0;
  return Codec<double>::Decode(body, &before).ok() && Codec<double>::Decode(kept, &after).ok() &&
         std::isinf(before) == std::isinf(after);
}

// The first fields of a ScheduleTick. The admin port does not link the module of schedules.
struct TickHead {
  std::string name;
  WallTime due;
};
constexpr std::string_view kTickType = "quern.ScheduleTick";
constexpr Duration kTickAheadMax = std::chrono::seconds(5);  // the operator's clock may be ahead

// A receiver's marks drop each tick that is not due later than the last one. So a tick from the future,
// such as the example of Describe, would switch its schedule off.
Status CheckTick(const WireEntry& type, const std::string& body, WallTime now) {
  TickHead tick;
  if (type.type_name() != kTickType || !Codec<TickHead>::Decode(body, &tick).ok() ||
      tick.due <= now + kTickAheadMax) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "the tick is due in the future, so ApplyOnce() would drop the ticks of its schedule until "
      "then; to run it now, set \"due\" to \"",
      absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixNanos(now.time_since_epoch().count()),
                       absl::UTCTimeZone()),
      "\""));
}

}  // namespace

StatusOr<const WireTable*> MessagesOf(System& system, const std::string& target) {
  if (const WireTable* of_kind = EncodedTarget::MessagesOfKind(system, target)) return of_kind;
  const StatusOr<EncodedTarget> found = EncodedTarget::Find(system, target);
  if (!found.ok()) return found.status();
  if (found->messages() != nullptr) return found->messages();
  return absl::FailedPreconditionError(target +
                                       " takes no messages from outside its process: its Api needs "
                                       "a kKind, and a Codec for each message");
}

StatusOr<PreparedMessage> PreparedMessage::Prepare(System& system, const std::string& target,
                                                   const std::string& name,
                                                   const std::string& json) {
  const StatusOr<const WireTable*> messages = MessagesOf(system, target);
  if (!messages.ok()) return messages.status();
  const StatusOr<const WireEntry*> type = FindType(**messages, name);
  if (!type.ok()) return type.status();
  StatusOr<std::string> body = http::EncodeTypedBody((*type)->message_form, json);
  if (body.ok() && !FitsItsType(**type, *body)) {
    body = absl::InvalidArgumentError("the number does not fit into a " +
                                      std::string((*type)->signature->message_name));
  }
  if (!body.ok()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the body is no ", std::string((*type)->type_name()), ": ", body.status().message()));
  }
  if (Status due = CheckTick(**type, *body, system.clock().WallNow()); !due.ok()) return due;
  return PreparedMessage{*type, *std::move(body)};
}

struct OpenAsks::Inbox {
  struct Reply {
    uint64_t number;
    Time at;
    StatusOr<std::string> body;
  };

  absl::Mutex mutex;
  std::vector<Reply> replies ABSL_GUARDED_BY(mutex);
  cluster::WakeEvent filled;
};

OpenAsks::OpenAsks(System& system, Duration timeout)
    : system_(system), timeout_(timeout), inbox_(std::make_shared<Inbox>()) {}

OpenAsks::~OpenAsks() {
  for (const auto& [number, ask] : open_) {
    if (const auto asker = ask.asker.lock()) asker->GiveUp();
  }
}

Status OpenAsks::Begin(const EncodedTarget& target, const PreparedMessage& message) {
  const uint64_t number = begun_++;
  Open ask{SystemClock().Now()};
  InboundMessage inbound;
  inbound.body = message.body;
  inbound.headers = message.headers;
  inbound.deadline = TimeAfter(system_.clock().Now(), timeout_);
  inbound.asker = &ask.asker;
  inbound.on_reply = [inbox = inbox_, number](EncodedReply reply) {
    {
      const absl::MutexLock lock(&inbox->mutex);
      auto& added = inbox->replies.emplace_back(
          Inbox::Reply{number, SystemClock().Now(), std::move(reply.body)});
      if (!reply.status.ok()) added.body = reply.status;
    }
    inbox->filled.Signal();
  };
  Status sent = target.Send(*message.type, std::move(inbound));
  if (sent.ok()) open_.emplace(number, std::move(ask));
  return sent;
}

std::vector<OpenAsks::Answer> OpenAsks::Next() {
  std::vector<Answer> answers;
  for (;;) {
    std::vector<Inbox::Reply> replies;
    {
      const absl::MutexLock lock(&inbox_->mutex);
      replies.swap(inbox_->replies);
    }
    for (Inbox::Reply& reply : replies) {
      if (const auto ask = open_.extract(reply.number))
        answers.push_back({std::move(reply.body), reply.at - ask.mapped().began});
    }
    if (!answers.empty()) return answers;
    const Open& oldest = open_.begin()->second;
    const Duration left = timeout_ - (SystemClock().Now() - oldest.began);
    if (left > Duration::zero()) {
      inbox_->filled.Wait(left);
      continue;
    }
    if (const auto asker = oldest.asker.lock()) asker->GiveUp();
    open_.erase(open_.begin());
    return {{absl::DeadlineExceededError(
                 absl::StrCat("no answer within ", http::Milliseconds(timeout_),
                              " ms; the handler may have run, or may still run")),
             timeout_}};
  }
}

}  // namespace quern::admin
