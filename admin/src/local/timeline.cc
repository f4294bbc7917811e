#include "local/timeline.h"

#include <chrono>
#include <ranges>
#include <utility>

#include <absl/strings/str_cat.h>

#include "base/text.h"
#include "quern/admin/limits.h"
#include "quern/cluster/events.h"
#include "quern/runtime/internal/actor_given_up.h"
#include "quern/runtime/lifecycle_events.h"
#include "quern/runtime/system.h"
#include "quern/support/cause.h"

namespace quern::admin {
namespace {

constexpr Duration kGroupSpan = std::chrono::seconds(5);
constexpr size_t kEventTextBytesMax = 512;

std::string WhyMoved(cluster::MoveCause cause) {
  switch (cause) {
    case cluster::MoveCause::kJoin:
      return "moved to a node that has joined";
    case cluster::MoveCause::kDrain:
      return "moved away from a drained node";
    case cluster::MoveCause::kLeave:
      return "moved away from a node that leaves";
    default:
      return "activated again after the loss of a node, or a change of datacenter";
  }
}

}  // namespace

std::string FullName(std::string_view datacenter, std::string_view node) {
  return std::string(datacenter).append(datacenter.empty() ? "" : "/").append(node);
}

Timeline::Timeline(System& system, const NodeFacts& facts)
    : system_(system), datacenter_(facts.datacenter), node_(facts.node) {
  SubscribeToMembers();
  SubscribeToFailures();
}

template <typename E, typename Callback>
void Timeline::On(Callback callback) {
  auto subscription = system_.events().Subscribe<E>(std::move(callback));
  if (subscription.ok()) subscriptions_.push_back(*std::move(subscription));
}

void Timeline::SubscribeToMembers() {
  On<cluster::MemberJoined>([this](const auto& e) { OnMember("joined", e.node, "is active"); });
  On<cluster::MemberDrained>(
      [this](const auto& e) { OnMember("drained", e.node, "gives up its grains"); });
  On<cluster::MemberLeft>(
      [this](const auto& e) { OnMember("left", e.node, "has left on purpose"); });
  On<cluster::MemberEvicted>([this](const auto& e) {
    OnMember("evicted", e.node, "has exited, was silent or partitioned, or was taken down");
  });
  On<cluster::CoordinatorChanged>([this](const auto& e) {
    if (e.is_this_node) OnMember("coordinator", e.node, "is the coordinator");
  });
  On<cluster::GrainMoved>([this](const auto& e) {
    AddFrequent(
        {"grains_moved", e.grain.kind, WhyMoved(e.cause), e.grain.kind + WhyMoved(e.cause)});
  });
}

void Timeline::SubscribeToFailures() {
  On<cluster::GrainMoveFailed>([this](const auto& e) {
    AddFrequent({"move_failed", e.grain.ToString(), support::WithoutCauses(e.why).ToString(),
                 e.grain.kind});
  });
  On<GrainActivationFailed>([this](const auto& e) {
    AddFrequent({"activation_failed", e.id.ToString(), support::WithoutCauses(e.why).ToString(),
                 e.id.kind});
  });
  On<ActorFailed>([this](const auto& e) {
    AddFrequent({"actor_failed", e.path, support::WithoutCauses(e.why).ToString(), e.actor_class});
  });
  On<quern::internal::ActorGivenUp>(
      [this](const auto& e) { AddFrequent({"actor_given_up", e.path, e.because, e.actor_class}); });
  On<WorkerHeld>([this](const auto& e) {
    AddFrequent(
        {"worker_held", e.path,
         absl::StrCat("holds worker ", e.worker, " in ", e.message.empty() ? "a hook" : e.message),
         e.path});
  });
}

// A node that joins also reports the members that it finds, before itself. These have not joined now.
void Timeline::OnMember(std::string_view type, const std::string& node, std::string text) {
  const absl::MutexLock lock(&mutex_);
  bool is_news = has_joined_ || node == node_;
  if (type == "joined") {
    is_news &= active_.insert(node).second || node == node_;
    has_joined_ |= node == node_;
  } else if (type != "coordinator") {
    active_.erase(node);
  }
  if (is_news) Add({type, FullName(datacenter_, node), std::move(text)}, of_members_);
}

void Timeline::AddChange(const std::string& subject, const std::string& text) {
  AddFrequent({"change", subject, text, subject + text});
}

void Timeline::AddFrequent(Event event) {
  const absl::MutexLock lock(&mutex_);
  const WallTime since = SystemClock().WallNow() - kGroupSpan;
  for (Event& earlier : std::views::reverse(frequent_)) {
    if (earlier.time < since) break;
    if (earlier.type != event.type || earlier.group != event.group) continue;
    ++earlier.count;
    return;
  }
  Add(std::move(event), frequent_);
}

void Timeline::Add(Event event, std::deque<Event>& to) {
  event.time = SystemClock().WallNow();
  event.subject = CleanText(event.subject, kEventTextBytesMax);
  event.text = CleanText(event.text, kEventTextBytesMax);
  if (to.size() == kEventsKeptMax) to.pop_front();
  to.push_back(std::move(event));
}

std::vector<Timeline::Event> Timeline::Events() const {
  const absl::MutexLock lock(&mutex_);
  std::vector<Event> events(of_members_.begin(), of_members_.end());
  events.insert(events.end(), frequent_.begin(), frequent_.end());
  return events;
}

}  // namespace quern::admin
