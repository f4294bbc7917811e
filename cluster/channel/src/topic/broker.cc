#include "topic/broker.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/topic_name.h"
#include "quern/runtime/internal/cause.h"

namespace quern::topic {
namespace {

using channel::WaitEnd;
using durable::Quote;

Status Error(absl::StatusCode code, std::string_view topic, const std::string& text) {
  return {code, "topic " + Quote(topic) + ": " + text};
}

Status Stopped(std::string_view topic) {
  return internal::StopError("topic " + Quote(topic) + ": the hub has stopped");
}

template <typename Listener>
Status Conflict(std::string_view topic, std::string_view type, const Audience<Listener>& audience) {
  if (audience.conflict_type.empty()) return absl::OkStatus();
  const std::string where =
      audience.conflict_node.empty() ? "in this process" : "on " + Quote(audience.conflict_node);
  return Error(absl::StatusCode::kInvalidArgument, topic,
               "it is used here with the type " + Quote(type) + ", and has a subscriber " + where +
                   " with " + Quote(audience.conflict_type));
}

}  // namespace

void Broker::Reap() {
  for (const uint64_t id : signals_->TakeWoken()) subscribers_.RemoveIfEnded(id);
}

Broker::Listeners Broker::Find(std::string_view topic, std::string_view type) {
  Reap();
  return {subscribers_.Find(topic, type), routes_.Find(topic, type)};
}

// A subscriber with the wrong type must not take the topic away from those with the right one.
Status Broker::Refusal(const Publication& publication, const Listeners& listeners) const {
  const auto& [here, elsewhere] = listeners;
  if (stopped_) return Stopped(publication.topic);
  if (publication.value.size() > value_bytes_max_) {
    return WithReason(Error(absl::StatusCode::kInvalidArgument, publication.topic,
                            absl::StrCat("the value has ", publication.value.size(),
                                         " bytes, and the limit is ", value_bytes_max_)),
                      Reason::kMessageTooLarge);
  }
  if (!here.listeners.empty() || std::ranges::any_of(elsewhere.listeners, &Route::live)) return {};
  return durable::FirstError({Conflict(publication.topic, publication.type, here),
                              Conflict(publication.topic, publication.type, elsewhere)});
}

Status Broker::Check(const Publication& publication) {
  const absl::MutexLock lock(&mutex_);
  return Refusal(publication, Find(publication.topic, publication.type));
}

// Valid after Find() for this message.
Route* Broker::ExporterOf(const Publication& publication) {
  return publication.stays || links_.exports_own() ? nullptr : routes_.exporter().route;
}

size_t Broker::Export(Publication publication, Route* exporter) {
  if (exporter == nullptr && (publication.stays || !links_.exports())) return 0;
  publication.outbound = true;
  return exporter != nullptr ? routes_.PushToExporter(*exporter, publication)
                             : links_.Export(publication);
}

StatusOr<Published> Broker::TryPublish(Publication publication, bool force) {
  const absl::MutexLock lock(&mutex_);
  const Listeners listeners = Find(publication.topic, publication.type);
  if (Status refusal = Refusal(publication, listeners); !refusal.ok()) return refusal;
  const auto& [here, elsewhere] = listeners;
  if (const Subscription* full = Subscribers::Blocker(here); full != nullptr && !force) {
    return Error(absl::StatusCode::kResourceExhausted, publication.topic,
                 "the subscriber to " + Quote(full->interest().pattern) + " here is full");
  }
  Route* const exporter = ExporterOf(publication);
  const Route* const full =
      exporter != nullptr && exporter->blocks() ? exporter : Routes::Blocker(elsewhere);
  if (full != nullptr && !force) {
    return Error(absl::StatusCode::kResourceExhausted, publication.topic,
                 "member " + Quote(full->node) + " is too far behind");
  }
  publication.origin = origin_;
  publication.number = ++published_;
  if (const size_t others = here.other_types + elsewhere.other_types) totals_->other_type += others;
  const Published published{
      .subscribers = subscribers_.Deliver(here, publication),
      .members = routes_.Push(elsewhere, publication, exporter) + Export(publication, exporter)};
  if (published.members > 0 || !elsewhere.listeners.empty() || subscribers_.interests_changed())
    signals_->Poke();
  return published;
}

StatusOr<Published> Broker::Publish(const Publication& publication, Duration timeout, bool always) {
  StatusOr<Published> result = TryPublish(publication, /*force=*/false);
  if (!absl::IsResourceExhausted(result.status())) return result;
  const WaitEnd end = signals_->changes().Await(context_, context_.DeadlineAfter(timeout), [&] {
    if (absl::IsResourceExhausted(result.status())) result = TryPublish(publication, false);
    return !absl::IsResourceExhausted(result.status());
  });
  if (!absl::IsResourceExhausted(result.status())) return result;
  if (always) return TryPublish(publication, /*force=*/true);
  return end == WaitEnd::kCancelled ? channel::CancelledWait() : result.status();
}

Status Broker::Subscribe(std::unique_ptr<Subscription> subscription) {
  const Interest interest = subscription->interest();
  {
    const absl::MutexLock lock(&mutex_);
    if (stopped_) return Stopped(interest.pattern);
    Reap();
    if (subscribers_.size() >= topic_limits::kSubscriptionsMax) {
      return Error(
          absl::StatusCode::kResourceExhausted, interest.pattern,
          absl::StrCat("the hub has ", subscribers_.size(), " subscriptions, the maximum"));
    }
    // Subscriptions to one topic in this process agree, so only the first has to be checked here.
    if (!subscribers_.Has(interest) && ValidateTopic(interest.pattern).ok()) {
      const auto [here, elsewhere] = Find(interest.pattern, interest.type);
      Status same = durable::FirstError({Conflict(interest.pattern, interest.type, here),
                                         Conflict(interest.pattern, interest.type, elsewhere)});
      if (!same.ok()) return same;
    }
    const uint64_t id = ++last_subscription_;
    subscription->Bind([signals = signals_, id] { signals->Wake(id); });
    if (Cursor* cursor = subscription->cursor()) cursor->Bind(signals_, id);
    subscribers_.Add(id, std::move(subscription));
    if (subscribers_.interests_changed()) signals_->Poke();
  }
  signals_->changes().NotifyAll();
  return absl::OkStatus();
}

Status Broker::AwaitSubscribers(std::string_view topic, std::string_view type, size_t count,
                                Duration timeout) {
  size_t found = 0;
  Status refusal;
  const WaitEnd end = signals_->changes().Await(context_, context_.DeadlineAfter(timeout), [&] {
    const absl::MutexLock lock(&mutex_);
    const Listeners listeners = Find(topic, type);
    refusal = Refusal({.topic = topic, .type = type}, listeners);
    found = std::ranges::count_if(listeners.elsewhere.listeners, &Route::live) +
            (listeners.here.listeners.empty() ? 0 : 1) +
            (links_.exports_own() ? links_.CountSubscribers(topic, type)
                                  : routes_.exporter().processes);
    return found >= count || !refusal.ok();
  });
  if (end == WaitEnd::kWoken) return refusal;
  if (end == WaitEnd::kCancelled) return channel::CancelledWait();
  return Error(absl::StatusCode::kDeadlineExceeded, topic,
               absl::StrCat(found, " of ", count, " processes subscribe to it"));
}

Status Broker::Flush(Duration timeout, bool cancellable) {
  const auto flushed = [this] {
    const absl::MutexLock lock(&mutex_);
    return routes_.flushed();
  };
  const WaitEnd end =
      signals_->changes().Await(context_, context_.DeadlineAfter(timeout), flushed, cancellable);
  if (end == WaitEnd::kWoken) return absl::OkStatus();
  if (end == WaitEnd::kCancelled) return channel::CancelledWait();
  return absl::DeadlineExceededError("flush topics: a member has not acknowledged all messages");
}

TopicStats Broker::Stats() {
  TopicStats stats;
  stats.delivered = totals_->delivered;
  stats.lost = totals_->lost;
  stats.other_type = totals_->other_type;
  const absl::MutexLock lock(&mutex_);
  Reap();
  stats.published = published_;
  subscribers_.AddTo(&stats);
  routes_.AddTo(&stats);
  links_.AddTo(context_.Now(), &stats);
  return stats;
}

void Broker::Stop() {
  {
    const absl::MutexLock lock(&mutex_);
    stopped_ = true;
    Detach();
    subscribers_.EndAll({.cause = CloseCause::kStopped});
  }
  signals_->changes().NotifyAll();
}

void Broker::InterruptSubscribers() {
  ++totals_->interruptions;
  subscribers_.Interrupt();
}

void Broker::Detach() {
  ++attachment_;
  if (!std::exchange(attached_, false)) return;
  routes_.FailAll(context_.Now());
  InterruptSubscribers();
  links_.Interrupt();
}

uint64_t Broker::NextAttachment() {
  const absl::MutexLock lock(&mutex_);
  Detach();
  attached_ = true;
  return attachment_;
}

void Broker::EndAttachment(uint64_t attachment) {
  {
    const absl::MutexLock lock(&mutex_);
    if (attachment == attachment_) Detach();
  }
  signals_->changes().NotifyAll();
}

void Broker::ChooseOrigin(Random& random) {
  const absl::MutexLock lock(&mutex_);
  if (origin_ == 0) origin_ = random.Next() | 1;
}

void Broker::OnMember(uint64_t attachment, const gossip::Member& member, Random& random) {
  const absl::MutexLock lock(&mutex_);
  if (attachment != attachment_) return;
  if (member.state == gossip::MemberState::kFailed) ++totals_->interruptions;
  if (member.state == gossip::MemberState::kFailed && inbound_.HasStreamFrom(member.id)) {
    subscribers_.Interrupt();
    links_.Interrupt();
  }
  routes_.Update(member, random, context_.Now());
  if (!member.live()) routes_.Expire(context_.Now());
}

bool Broker::DeliverInbound(const Publication& publication) {
  if (publication.interrupted) {
    InterruptSubscribers();
    return true;
  }
  if (publication.topic.empty()) {
    subscribers_.LoseAnywhere(publication.lost);
    if (publication.outbound) links_.Export(publication);
    return true;
  }
  const auto& audience = subscribers_.Find(publication.topic, publication.type);
  if (publication.lost == 0 && Subscribers::Blocker(audience) != nullptr) return false;
  if (publication.outbound) links_.Export(publication);
  Publication delivered = publication;
  if (!publication.publisher.empty()) {
    if (last_bridge_ != publication.node) {
      if (!last_bridge_.empty()) InterruptSubscribers();
      last_bridge_ = publication.node;
    }
    if (!foreign_order_.Admit(publication.origin, publication.number)) return true;
    delivered.node = publication.publisher;
  }
  if (audience.other_types > 0) totals_->other_type += audience.other_types;
  subscribers_.Deliver(audience, delivered);
  return true;
}

void Broker::OnPacket(uint64_t attachment, const gossip::MemberId& from,
                      channel::v1::TopicPacket& packet, std::vector<PacketTo>* out) {
  const absl::MutexLock lock(&mutex_);
  if (attachment != attachment_) return;
  if (packet.has_ack()) return routes_.OnAck(from, packet, context_.Now());
  out->push_back(inbound_.OnPacket(from, packet, [this](const Publication& publication) {
    mutex_.AssertHeld();
    return DeliverInbound(publication);
  }));
}

std::optional<std::vector<Interest>> Broker::TakeInterests(bool always) {
  always |= std::exchange(announced_foreign_, links_.foreign_version()) != links_.foreign_version();
  std::optional<std::vector<Interest>> interests = subscribers_.TakeInterests(always);
  if (!interests.has_value()) return interests;
  std::ranges::move(links_.ForeignInterests(), std::back_inserter(*interests));
  std::ranges::sort(*interests);
  return interests;
}

Broker::Work Broker::Serve(const Round& round) {
  Work work;
  {
    const absl::MutexLock lock(&mutex_);
    if (round.attachment != attachment_) return work;
    signals_->Served();
    Reap();
    const Time now = context_.Now();
    const size_t room =
        round.packet_bytes - std::min(round.packet_bytes, topic_limits::kHeaderBytesMax);
    value_bytes_max_ = std::min(topic_limits::kValueBytesMax, room);
    inbound_.Resume(
        [this](const Publication& publication) {
          mutex_.AssertHeld();
          return DeliverInbound(publication);
        },
        &work.packets);
    routes_.Pump(round.node, std::min(round.packet_bytes, topic_limits::kPacketBytes), now,
                 &work.packets);
    if (round.tick) routes_.Tick(round.node, now, &work.packets);
    if (round.tick || round.first) routes_.Expire(now);
    work.interests = TakeInterests(round.first);
    work.busy = routes_.busy();
    work.flushed = routes_.flushed();
  }
  signals_->changes().NotifyAll();
  return work;
}

// ---- Other datacenters

void Broker::OpenBridge(const internal::BridgeHost& host) {
  const absl::MutexLock lock(&mutex_);
  links_.Open(host);
  if (origin_ == 0) origin_ = host.random.Next() | 1;
}

void Broker::CloseBridge() {
  const absl::MutexLock lock(&mutex_);
  links_.Close();
}

void Broker::SetLayout(const internal::BridgeLayout& layout) {
  const absl::MutexLock lock(&mutex_);
  links_.SetLayout(layout, context_.Now());
}

Duration Broker::ExportWait() {
  const absl::MutexLock lock(&mutex_);
  return links_.ExportWait(context_.Now());
}

// A member that is too far behind loses the message, because a wait would hold up all others.
bool Broker::Import(Publication publication) {
  publication.outbound = false;
  if (publication.value.size() > value_bytes_max_) {
    publication = {.topic = publication.topic, .type = publication.type, .lost = 1};
  }
  if (publication.interrupted || publication.topic.empty()) {
    routes_.NotifyAll(publication);
    imports_.Push(publication);
    return true;
  }
  const auto [here, elsewhere] = Find(publication.topic, publication.type);
  routes_.Push(elsewhere, publication);
  if (!here.listeners.empty()) imports_.Push(publication);
  return true;
}

DatacenterLinks::Packets Broker::OnBridgePacket(const std::string& datacenter,
                                                const std::string& from,
                                                channel::v1::BridgePacket& packet) {
  DatacenterLinks::Packets answers;
  const absl::MutexLock lock(&mutex_);
  SumInterests();
  const auto import = [this](const Publication& publication) {
    mutex_.AssertHeld();
    return Import(publication);
  };
  links_.OnPacket(datacenter, from, packet, import, context_.Now(), &answers);
  return answers;
}

void Broker::SumInterests() {
  Reap();
  const uint64_t version = subscribers_.interests_version() + routes_.version();
  if (!links_.is_bridge() || std::exchange(summed_interests_, version) == version) return;
  InterestSum sum;
  for (const Interest& interest : subscribers_.interests()) sum.Add(interest);
  routes_.AddInterests(&sum);
  links_.SetInterests(sum.Announced());
}

Broker::BridgeWork Broker::ServeBridge(bool tick) {
  BridgeWork work;
  {
    const absl::MutexLock lock(&mutex_);
    signals_->BridgeServed();
    SumInterests();
    const Time now = context_.Now();
    const auto import = [this](const Publication& publication) {
      mutex_.AssertHeld();
      return Import(publication);
    };
    if (links_.shifts()) links_.Shift(routes_.FindBridges(), now);
    if (tick) links_.Tick(import, now, &work.packets);
    links_.Pump(now, &work.packets);
    imports_.Pump(links_.node(), [this](const Publication& publication) {
      mutex_.AssertHeld();
      return DeliverInbound(publication);
    });
    work.busy = links_.busy() || !imports_.idle();
    if (routes_.busy() || announced_foreign_ != links_.foreign_version()) signals_->PokeNetwork();
  }
  signals_->changes().NotifyAll();
  return work;
}

}  // namespace quern::topic
