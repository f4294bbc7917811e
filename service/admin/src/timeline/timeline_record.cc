#include "timeline/timeline_record.h"

#include <algorithm>
#include <cstdlib>
#include <ranges>
#include <utility>

namespace quern::admin {
namespace {

using StoredEvents = google::protobuf::RepeatedPtrField<v1::StoredEvent>;

// Reports of different nodes that are this close are about the same change of a datacenter.
constexpr int64_t kSameChangeUs = 10'000'000;
// A datacenter that restarts has evicted its dead members within this time, even with peer leases.
constexpr int64_t kEvictionsAfterRestartUs = 15 * 60'000'000LL;

bool IsOfDatacenter(const v1::StoredEvent& event) {
  return event.type() == kDatacenterLost || event.type() == kDatacenterBack;
}

// Returns the event with which the outage began that a datacenter had at a time, or null.
const v1::StoredEvent* OutageAt(int64_t time_us, const std::string& datacenter,
                                const StoredEvents& events) {
  for (const v1::StoredEvent& event : std::views::reverse(events)) {
    if (event.time_unix_us() > time_us || !IsOfDatacenter(event)) continue;
    if (event.subject() == datacenter) return event.type() == kDatacenterLost ? &event : nullptr;
  }
  return nullptr;
}

bool IsNewsOfDatacenter(const v1::StoredEvent& event, const StoredEvents& events) {
  const auto is_same = [&](const v1::StoredEvent& other) {
    return other.type() == event.type() && other.subject() == event.subject() &&
           other.node() != event.node() &&
           std::abs(other.time_unix_us() - event.time_unix_us()) < kSameChangeUs;
  };
  const v1::StoredEvent* const outage = OutageAt(event.time_unix_us(), event.subject(), events);
  // A report of the same return may be stored with a later time.
  const auto is_same_return = [&](const v1::StoredEvent& other) {
    return is_same(other) && other.time_unix_us() >= event.time_unix_us();
  };
  if (event.type() == kDatacenterBack)
    return outage != nullptr && std::ranges::none_of(events, is_same_return);
  if (std::ranges::any_of(events, is_same)) return false;
  // The return may have had no witness, but the nodes of the datacenter have then reported since.
  return outage == nullptr || std::ranges::any_of(events, [&](const v1::StoredEvent& other) {
           return other.datacenter() == event.subject() && other.type() == "joined" &&
                  other.time_unix_us() > outage->time_unix_us() &&
                  other.time_unix_us() < event.time_unix_us();
         });
}

// The members of a lost datacenter are evicted only when one of its nodes runs again.
void DateAtOutage(int64_t found_at_us, const StoredEvents& events, v1::StoredEvent& eviction) {
  if (found_at_us == 0 || eviction.time_unix_us() - found_at_us > kEvictionsAfterRestartUs) return;
  // The others may have noticed the return just before the first view of the reporter.
  const v1::StoredEvent* outage = OutageAt(found_at_us, eviction.datacenter(), events);
  if (outage == nullptr)
    outage = OutageAt(found_at_us - kSameChangeUs, eviction.datacenter(), events);
  const auto has_joined_since = [&](const v1::StoredEvent& event) {
    return event.process() == eviction.process() && event.time_unix_us() > outage->time_unix_us();
  };
  if (outage == nullptr || std::ranges::any_of(events, has_joined_since)) return;
  eviction.set_time_unix_us(outage->time_unix_us() + 1);
  eviction.set_text("was lost with its datacenter");
}

bool AreAlike(const v1::LostNode& a, const v1::LostNode& b) {
  return a.datacenter() == b.datacenter() && a.sort() == b.sort();
}

void AddLoss(v1::LostNode loss, v1::StoredTimeline& record) {
  DismissLoss(FullName(loss.datacenter(), loss.node()), record);
  auto& lost = *record.mutable_lost();
  const auto earlier =
      std::ranges::count_if(lost, [&](const auto& one) { return AreAlike(one, loss); });
  loss.set_sort_size(loss.sort_size() + static_cast<uint32_t>(earlier) + 1);
  lost.Add(std::move(loss));
  if (lost.size() > kLostNodesMax) lost.DeleteSubrange(0, lost.size() - kLostNodesMax);
}

void InsertByTime(v1::StoredEvent event, StoredEvents& events) {
  events.Add(std::move(event));
  for (int i = events.size() - 1; i > 0; --i) {
    if (events[i - 1].time_unix_us() <= events[i].time_unix_us()) break;
    events.SwapElements(i - 1, i);
  }
  if (events.size() > kStoredEventsMax) events.DeleteSubrange(0, events.size() - kStoredEventsMax);
}

// The other events keep a share, so that long names of members do not displace them all.
void KeepWithinBytes(v1::StoredTimeline& record) {
  constexpr int kOthersKept = 16;
  while (record.ByteSizeLong() > kStoredTimelineBytesMax) {
    if (record.others_size() > (record.of_members().empty() ? 0 : kOthersKept)) {
      record.mutable_others()->DeleteSubrange(0, 1);
    } else if (!record.of_members().empty()) {
      record.mutable_of_members()->DeleteSubrange(0, 1);
    } else if (!record.lost().empty()) {
      record.mutable_lost()->DeleteSubrange(0, 1);
    } else {
      return;  // the rest are fields of a later version
    }
  }
}

}  // namespace

std::string FullName(std::string_view datacenter, std::string_view node) {
  return std::string(datacenter).append(datacenter.empty() ? "" : "/").append(node);
}

void AddNews(const News& news, const Roster& roster, v1::StoredTimeline& record) {
  StoredEvents& events = news.of_members ? *record.mutable_of_members() : *record.mutable_others();
  const auto known = std::ranges::find(events, news.event.id(), &v1::StoredEvent::id);
  if (known != events.end()) return known->set_count(std::max(known->count(), news.event.count()));
  if (IsOfDatacenter(news.event) && !IsNewsOfDatacenter(news.event, events)) return;

  v1::StoredEvent event = news.event;
  if (news.lost.has_value()) {
    DateAtOutage(news.found_at_us, events, event);
    v1::LostNode loss = *news.lost;
    loss.set_time_unix_us(event.time_unix_us());
    AddLoss(std::move(loss), record);
    EndLosses(roster, record);
  }
  InsertByTime(std::move(event), events);
  KeepWithinBytes(record);
}

void EndLosses(const Roster& roster, v1::StoredTimeline& record) {
  auto& lost = *record.mutable_lost();
  const auto has = [&](const std::string& value, auto field) {
    return std::ranges::count(roster.members, value, field) > 0;
  };
  // A roster that still has a lost process is older than the record.
  if (std::ranges::any_of(lost, [&](const v1::LostNode& one) {
        return one.datacenter() == roster.datacenter &&
               has(one.process(), &Roster::Member::process);
      })) {
    return;
  }
  const auto is_back = [&](const v1::LostNode& one) {
    return one.datacenter() == roster.datacenter &&
           (has(one.node(), &Roster::Member::node) || has(one.address(), &Roster::Member::address));
  };
  for (int i = lost.size() - 1; i >= 0; --i) {
    if (is_back(lost[i])) lost.DeleteSubrange(i, 1);
  }
  // A node with another name replaces the oldest loss of its sort.
  for (int i = 0; i < lost.size();) {
    int64_t open = 0;
    int64_t size = 0;
    for (const v1::LostNode& other : lost) {
      if (!AreAlike(other, lost[i])) continue;
      ++open;
      size = std::max<int64_t>(size, other.sort_size());
    }
    const int64_t present =
        std::ranges::count(roster.members, lost[i].sort(), &Roster::Member::sort);
    if (lost[i].datacenter() == roster.datacenter && present + open > size) {
      lost.DeleteSubrange(i, 1);
    } else {
      ++i;
    }
  }
}

bool DismissLoss(std::string_view name, v1::StoredTimeline& record) {
  auto& lost = *record.mutable_lost();
  const auto found = std::ranges::find(
      lost, name, [](const v1::LostNode& one) { return FullName(one.datacenter(), one.node()); });
  if (found == lost.end()) return false;
  for (v1::LostNode& other : lost) {
    if (AreAlike(other, *found) && other.sort_size() > 0)
      other.set_sort_size(other.sort_size() - 1);
  }
  lost.erase(found);
  return true;
}

}  // namespace quern::admin
