#include "schedule/lookout.h"

#include <algorithm>
#include <chrono>

#include "quern/runtime/future.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/random.h"
#include "schedule/shard_relay.h"

namespace quern::schedule {
namespace {

using support::Belonging;
using support::PeerState;

constexpr Duration kLookTimeout = std::chrono::seconds(3);
constexpr Duration kExchangeEvery = std::chrono::seconds(30);
constexpr Duration kExchangeRetryPause = std::chrono::milliseconds(500);
// For so long after its start, a shard does not wait for its next call to repeat an exchange.
constexpr Duration kEagerExchanges = std::chrono::seconds(10);

Status Unanswered(const PlaceId& place, const GrainId& receiver, const std::string& why) {
  return absl::UnavailableError(
      (place.is_home ? "the home " : "the datacenter ") + place.name + " may hold schedules of " +
      receiver.ToString() + ", and " + why +
      (place.is_home
           ? ""
           : "; it needs a node with SchedulesKind(), or a drain if it is gone for good"));
}

}  // namespace

Lookout::Lookout(internal::OwnActivation shard, const support::SchedulePeers& peers,
                 ScheduleTable& table)
    : shard_(shard),
      peers_(peers),
      table_(table),
      answers_(std::make_shared<AnswerBox<Reply>>(shard.system().Grain<ShardApi>(shard.id().key))),
      activation_(internal::RandomOf(shard.system()).Next() ^
                  static_cast<uint64_t>(Nanoseconds(shard.system().clock().WallNow()))) {}

// A datacenter without a report may hold anything. A home holds only kinds that were global.
bool Lookout::MayHold(const PlaceId& place, const std::string& kind) const {
  const std::vector<std::string>* const kinds = table_.KindsAt(place);
  return kinds == nullptr ? !place.is_home : std::ranges::count(*kinds, kind) > 0;
}

bool Lookout::IsOlder(const PlaceId& place) const {
  const auto contact = contacts_.find(place);
  return contact != contacts_.end() && contact->second.is_older;
}

// The stored report may be older than a change of the program.
bool Lookout::IsWorthAsking(const PlaceId& place, const std::string& kind) const {
  const auto contact = contacts_.find(place);
  return contact == contacts_.end() || !contact->second.was_tried || MayHold(place, kind);
}

Lookout::Search Lookout::Plan(const GrainId& receiver, bool is_open) const {
  const auto places = peers_.Places();
  const Belonging belonging = peers_.BelongingOf(receiver);
  Search search{.is_open = is_open};
  for (const std::string& name : places->homes) {
    const PlaceId home{name, /*is_home=*/true};
    const bool was_its_place = belonging == Belonging::kFixedHere ||
                               (belonging == Belonging::kLocal && name == places->own);
    if (is_open || (was_its_place && IsWorthAsking(home, receiver.kind)))
      search.homes.push_back(home);
  }
  if (belonging == Belonging::kLocal) return search;
  for (const auto& [name, state] : places->peers) {
    const PlaceId peer{name};
    if (state == PeerState::kWithoutShards && table_.KindsAt(peer) == nullptr) continue;
    const bool may_answer = state == PeerState::kRuns || state == PeerState::kWithoutShards;
    if (places->has_older_shards) {
      search.findings.older = places->own;
    } else if (state == PeerState::kOlder || (!may_answer && IsOlder(peer))) {
      search.findings.older = name;
    } else if (may_answer) {
      if (is_open || IsWorthAsking(peer, receiver.kind)) search.peers.push_back(peer);
    } else if (belonging == Belonging::kUnknown || MayHold(peer, receiver.kind)) {
      search.findings.failure =
          Unanswered(peer, receiver,
                     state == PeerState::kDrains ? "has not handed them over" : "runs no shard");
    }
  }
  return search;
}

bool Lookout::IsClear(const GrainId& receiver, bool is_open) const {
  const Search search = Plan(receiver, is_open);
  return search.peers.empty() && search.homes.empty() && search.findings.failure.ok() &&
         search.findings.older.empty();
}

std::optional<Lookout::Findings> Lookout::Look(const GrainId& receiver, bool is_open) {
  Search search = Plan(receiver, is_open);
  if (!Continue(receiver, search)) return std::move(search.findings);
  searches_.insert_or_assign(receiver, std::move(search));
  return std::nullopt;
}

bool Lookout::Continue(const GrainId& receiver, Search& search) {
  if (!search.findings.failure.ok()) return false;
  const std::vector<PlaceId> next =
      std::exchange(search.peers.empty() ? search.homes : search.peers, {});
  search.asking = next.size();
  for (const PlaceId& place : next) Ask(place, receiver);
  return !next.empty();
}

// The homes of older versions answer a listing, too.
void Lookout::Ask(const PlaceId& place, const GrainId& receiver) {
  const internal::HarmlessCalls harmless;
  const auto shard = shard_.system().Grain<ForwardedApi>(
      internal::HomeShardKey(place.name, shard_.id().key),
      place.is_home ? internal::kHomeShardKind : ForwardedApi::kKind);
  const auto put = [answers = answers_, place, receiver](StatusOr<Looked> looked) {
    answers->Put({place, receiver, std::move(looked)});
  };
  const ScheduleId id{receiver.kind, receiver.key};
  if (!place.is_home || receiver.kind.empty()) {
    AskThen(shard, LookRequest{peers_.Places()->own, id, OwnReport()}, kLookTimeout, put);
    return;
  }
  AskThen(shard, ListRequest{id, /*same_receiver=*/true}, kLookTimeout,
          [put](const StatusOr<Listing>& listing) {
            if (!listing.ok()) return put(listing.status());
            put(Looked{.holds = !listing->rows.empty()});
          });
}

std::vector<std::pair<GrainId, Lookout::Findings>> Lookout::TakeFindings() {
  std::vector<std::pair<GrainId, Findings>> all;
  for (const Reply& reply : answers_->Take()) {
    const bool has_report = reply.looked.ok() && reply.looked->report.has_value();
    if (has_report) Note(reply.place, *reply.looked->report);
    // The shard behind a relay may be of a version that does not know the request.
    const bool is_unknown = absl::IsNotFound(reply.looked.status()) && !reply.place.is_home &&
                            table_.KindsAt(reply.place) == nullptr;
    if (reply.looked.ok() ? reply.looked->is_older : is_unknown)
      contacts_[reply.place].is_older = true;
    if (reply.receiver.kind.empty()) {
      Contact& contact = contacts_[reply.place];
      contact.was_tried = true;
      contact.ask_at = TimeAfter(Now(), has_report ? kExchangeEvery : kExchangeRetryPause);
      continue;
    }
    Search& search = searches_.at(reply.receiver);
    Judge(reply, search);
    if (--search.asking > 0 || Continue(reply.receiver, search)) continue;
    all.emplace_back(reply.receiver, std::move(search.findings));
    searches_.erase(reply.receiver);
  }
  return all;
}

void Lookout::Judge(const Reply& reply, Search& search) const {
  const auto& [place, receiver, looked] = reply;
  Findings& findings = search.findings;
  if (looked.ok() ? looked->is_older : IsOlder(place)) {
    findings.older = place.name;
  } else if (!looked.ok()) {
    if (!search.is_open && !MayHold(place, receiver.kind)) return;
    findings.failure =
        Unanswered(place, receiver, "does not answer: " + std::string(looked.status().message()));
  } else if (looked->has_homes && peers_.Places()->awaits_homes) {
    findings.failure = absl::UnavailableError("the upgrade has just become final; try again");
  } else if (looked->holds) {
    std::string& found = place.is_home ? findings.home : findings.holder;
    found = std::max(found, place.name);
  }
}

void Lookout::Hear(const LookRequest& request) {
  const PlaceId peer{request.from};
  if (request.report.has_value()) return Note(peer, *request.report);
  // The peer has not counted its strays yet, and may be about to store one.
  if (request.receiver.kind.empty() || MayHold(peer, request.receiver.kind)) return;
  std::vector<std::string> kinds = *table_.KindsAt(peer);
  kinds.push_back(request.receiver.kind);
  table_.SetKindsAt(peer, std::move(kinds));
}

void Lookout::Note(const PlaceId& place, const Report& report) {
  Contact& contact = contacts_[place];
  if (report.activation == contact.activation && report.version < contact.version) return;
  for (const std::string& kind : report.kinds) {
    if (!contact.was_heard || !MayHold(place, kind)) kinds_to_merge_.insert(kind);
  }
  contact.activation = report.activation;
  contact.version = report.version;
  contact.was_heard = contact.was_tried = true;
  contact.is_older = false;
  if (!place.is_home || !report.kinds.empty() || table_.KindsAt(place) != nullptr)
    table_.SetKindsAt(place, report.kinds);
}

Looked Lookout::Answer(bool holds) const {
  const auto places = peers_.Places();
  return {holds, OwnReport(), places->has_older_shards, /*has_homes=*/!places->homes.empty()};
}

// An older member may run this shard next, and would report nothing.
std::optional<Report> Lookout::OwnReport() const {
  if (version_ == 0 || peers_.Places()->has_older_shards) return std::nullopt;
  return Report{{strays_.begin(), strays_.end()}, activation_, version_};
}

Time Lookout::Exchange() {
  const auto places = peers_.Places();
  bool lacks_reports = false;
  const auto exchange = [&](const PlaceId& place, bool can_ask) {
    Contact& contact = contacts_[place];
    lacks_reports |= !contact.was_heard;
    const bool has_news = !place.is_home && contact.told != version_;
    if (!can_ask || contact.ask_at == kNever || (Now() < contact.ask_at && !has_news)) return;
    contact.ask_at = kNever;
    contact.told = version_;
    Ask(place, GrainId());
  };
  for (const auto& [name, state] : places->peers) {
    if (state == PeerState::kOlder) contacts_[{name}].is_older = true;
    exchange({name}, state == PeerState::kRuns);
  }
  for (const std::string& name : places->homes) exchange({name, /*is_home=*/true}, true);
  const bool is_eager = lacks_reports && Now() - began_ < kEagerExchanges;
  return is_eager ? TimeAfter(Now(), kExchangeRetryPause) : kNever;
}

void Lookout::NoteStray(const std::string& kind) {
  counted_.insert(kind);
  if (strays_.insert(kind).second && version_ > 0) ++version_;
}

void Lookout::EndCount() {
  if (std::exchange(strays_, counted_) != counted_ || version_ == 0) ++version_;
}

}  // namespace quern::schedule
