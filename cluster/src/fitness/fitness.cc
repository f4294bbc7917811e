#include "quern/cluster/internal/fitness.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <string>

namespace quern::cluster::internal {
namespace {

// A busy machine delays timers as well, so a shorter delay is no pause, however short the lease is.
constexpr Duration kCountedPauseMin = std::chrono::milliseconds(500);
// Nodes notice a common outage of their database at different times: each tries it four times per lease, and
// then waits for a timeout. They differ by less than a third of a lease and this time.
constexpr Duration kNoticeMargin = std::chrono::seconds(5);
// A probation doubles with each relapse. One that has been over for the maximum is forgotten.
constexpr int kProbationLeasesMin = 2;
constexpr int kProbationLeasesMax = 16;
constexpr int kFitnessRoundsPerLease = 10;
constexpr size_t kHostsAskedPerKind = 3;

Duration TimeToNotice(Duration lease) { return lease / 3 + kNoticeMargin; }

}  // namespace

std::string DescribeImpairments(Impairments impairments) {
  std::string text;
  const auto add = [&](Impairments bit, const char* words) {
    if ((impairments & bit) != 0) text.append(text.empty() ? "" : ", ").append(words);
  };
  add(kStandsStill, "pauses of its process");
  add(kLacksOwnDatabase, "no access to its database");
  add(kLacksGlobalDatabase, "no access to the global database");
  add(kLacksGlobalPlane, "no access to the global control plane");
  return text;
}

// The longest pause is not enough, because one pause says nothing about the next.
void PauseMeter::Add(Duration ran, Duration paused, Duration lease) {
  level_ -= ran;
  if (level_ <= Duration::zero()) *this = {};
  level_ = std::min(level_ + paused, lease);
  sum_ += paused;
  longest_ = std::max(longest_, paused);
  if (level_ >= lease / 4 * 3 && sum_ - longest_ >= lease / 4) stands_still_ = true;
}

void Fitness::Begin(const remoting::ProcessId& self, Duration lease) {
  self_ = self;
  lease_ = lease;
  answers_.clear();
  drained_for_ = (drained_for_ | (present_ & kStandsStill)) & OnProbation();
}

void Fitness::Advance(Duration ran, Duration late, Impairments found) {
  const Duration paused = late >= std::max(lease_ / 20, kCountedPauseMin) ? late : Duration::zero();
  ran += late - paused;
  now_ += ran;
  pauses_.Add(ran, paused, lease_);
  if (paused > Duration::zero()) {
    answers_.clear();
    ask_at_ = now_;
  }
  const bool pauses_again = (drained_for_ & kStandsStill) != 0 && paused >= lease_ / 4;
  if (pauses_.stands_still() || pauses_again) found |= kStandsStill;
  const Impairments changed = present_ ^ found;
  present_ = found;
  for (Course& course : courses_) {
    if ((changed & course.bit) != 0) course.changed = now_;
    UpdateProbation(course);
  }
  std::erase_if(answers_, [this](const auto& one) { return now_ - one.second.at > lease_ / 2; });
  std::erase_if(standing_still_, [this](const auto& one) { return now_ - one.second > lease_; });
}

bool Fitness::HasSettled(const Course& course) const {
  // Pauses count at once, because a node that stands still has little running time.
  return (course.bit & present_) == kStandsStill || course.changed <= now_ - TimeToNotice(lease_);
}

void Fitness::UpdateProbation(Course& course) const {
  const Duration longest = lease_ * kProbationLeasesMax;
  if ((present_ & course.bit) == 0) {
    if (course.changed <= now_ - course.probation) course.on_probation = false;
    if (course.changed <= now_ - course.probation - longest) course.probation = Duration::zero();
  } else if (!course.on_probation && HasSettled(course)) {
    course.on_probation = true;
    course.probation = std::clamp(course.probation * 2, lease_ * kProbationLeasesMin, longest);
  }
}

Impairments Fitness::Settled() const {
  Impairments settled = 0;
  for (const Course& course : courses_) settled |= HasSettled(course) ? course.bit : 0;
  return settled;
}

Impairments Fitness::OnProbation() const {
  Impairments bits = 0;
  for (const Course& course : courses_) bits |= course.on_probation ? course.bit : 0;
  return bits;
}

// ---- Other members

std::vector<std::vector<const Member*>> Fitness::Substitutes(const View& view) const {
  std::vector<const Member*> active;
  for (const Member& member : view.members) {
    if (member.state == MemberState::kActive && member.process_id != self_)
      active.push_back(&member);
  }
  std::vector<std::vector<const Member*>> groups = {active};
  const Member* const self = view.Find(self_);
  if (self == nullptr) return groups;
  for (const std::string& kind : self->kinds) {
    std::ranges::copy_if(active, std::back_inserter(groups.emplace_back()),
                         [&](const Member* member) { return member->Hosts(kind); });
  }
  return groups;
}

// Each member begins at another place, so that an outage for all does not send them all to the same few.
std::vector<const Member*> Fitness::NextToAsk(const View& view) {
  const Member* const self = view.Find(self_);
  if (self == nullptr || OnProbation() == 0 || now_ < ask_at_) return {};
  ask_at_ = TimeAfter(now_, lease_ / kFitnessRoundsPerLease);
  const size_t first =
      static_cast<size_t>(self - view.members.data()) + rounds_++ * kHostsAskedPerKind;
  std::vector<const Member*> asked;
  for (const auto& group : Substitutes(view)) {
    for (size_t i = 0; i < std::min(group.size(), kHostsAskedPerKind); ++i) {
      const Member* const member = group[(first + i) % group.size()];
      if (std::ranges::count(asked, member) == 0) asked.push_back(member);
    }
  }
  return asked;
}

void Fitness::OnAnswer(const remoting::ProcessId& member, const Answer& answer) {
  answers_[member] = {answer, now_};
}

void Fitness::OnRequest(const remoting::ProcessId& member, Impairments its) {
  standing_still_.erase(member);
  if ((its & kStandsStill) != 0) standing_still_[member] = now_;
}

bool Fitness::StandsStill(const remoting::ProcessId& member) const {
  return member == self_ ? (present_ & kStandsStill) != 0 : standing_still_.contains(member);
}

Impairments Fitness::NotShared() const {
  Impairments bits = 0;
  for (const auto& [member, heard] : answers_)
    bits |= heard.answer.free_of & heard.answer.asked_about;
  return bits & Lasting();
}

// It leaves time for two rounds of requests, and for the other datacenters to write that they lack it too.
bool Fitness::AllLackGlobalDatabase(Duration wait) const {
  if ((present_ & kLacksGlobalDatabase) == 0) return false;
  const Time since = std::ranges::find(courses_, kLacksGlobalDatabase, &Course::bit)->changed;
  if (now_ - since - TimeToNotice(lease_) - lease_ / kFitnessRoundsPerLease * 2 < wait)
    return false;
  const auto lacks_it = [](const auto& one) {
    return (one.second.answer.has & kLacksGlobalDatabase) != 0;
  };
  return is_alone_ || (!answers_.empty() && std::ranges::all_of(answers_, lacks_it));
}

// A member with another impairment is no relief. Otherwise two members could each give way to the other.
Impairments Fitness::RelievedBy(const Member& member) const {
  const auto heard = answers_.find(member.process_id);
  if (heard == answers_.end()) return 0;
  const Answer& answer = heard->second.answer;
  return (answer.has & ~present_) != 0 ? 0 : answer.free_of & answer.asked_about;
}

bool Fitness::IsFitterThan(const std::vector<const Member*>& members) const {
  bool has_answer = false;
  for (const Member* member : members) {
    const auto heard = answers_.find(member->process_id);
    if (heard == answers_.end()) continue;
    const Answer& answer = heard->second.answer;
    if ((answer.lasting & FreeOf()) == 0 || (present_ & ~answer.has) != 0) return false;
    has_answer = true;
  }
  return has_answer;
}

void Fitness::Decide(const View& view) {
  drained_for_ = (drained_for_ & OnProbation()) | (present_ & kLacksGlobalPlane);
  if ((present_ | drained_for_) == 0) return;
  const auto groups = Substitutes(view);
  is_alone_ = groups.front().empty();
  Impairments for_all_kinds = Lasting();
  for (const auto& group : groups) {
    // A drained node activates nothing, so it would take a kind out of service that only it hosts.
    if (group.empty() || IsFitterThan(group)) drained_for_ = 0;
    Impairments relieved = 0;
    for (const Member* member : group) relieved |= RelievedBy(*member);
    for_all_kinds &= relieved;
  }
  drained_for_ |= for_all_kinds;
}

}  // namespace quern::cluster::internal
