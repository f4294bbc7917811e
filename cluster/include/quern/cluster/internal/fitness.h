// Fitness decides whether a node should give up its grains, because it has an impairment that other members
// do not have (docs/internals/cluster.md). A wrong decision costs moves, and never safety.
//
// A value type without I/O or a clock.

#ifndef QUERN_CLUSTER_INTERNAL_FITNESS_H_
#define QUERN_CLUSTER_INTERNAL_FITNESS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "quern/cluster/lease_times.h"
#include "quern/cluster/view.h"

namespace quern::cluster::internal {

// A set of the bits below, which are also those of fitness.proto.
using Impairments = uint32_t;
inline constexpr Impairments kStandsStill = 1;
inline constexpr Impairments kLacksOwnDatabase = 2;
inline constexpr Impairments kLacksGlobalDatabase = 4;
inline constexpr Impairments kLacksGlobalPlane = 8;  // the datacenter has timed and compared it

// Returns words for logs and health checks, such as "pauses of its process".
std::string DescribeImpairments(Impairments impairments);

// A leaky bucket that pauses of the process fill, and that its running time empties.
class PauseMeter {
 public:
  void Add(Duration ran, Duration paused, Duration lease);

  // Returns true from the time that several pauses have filled the bucket until it is empty.
  bool stands_still() const { return stands_still_; }

 private:
  Duration level_{};
  Duration sum_{};  // of the pauses since it was empty
  Duration longest_{};
  bool stands_still_ = false;
};

class Fitness {
 public:
  // The report of another member.
  struct Answer {
    Impairments has = 0;
    Impairments free_of = 0;
    Impairments lasting = 0;
    Impairments asked_about = 0;  // Lasting() when the request was sent
  };

  // Begins an incarnation of the node. After pauses or a drain, it begins drained.
  void Begin(const remoting::ProcessId& self, Duration lease);

  // Lets time pass: the node has waited for `ran`, and woken `late`. It has found the impairments `found`.
  void Advance(Duration ran, Duration late, Impairments found);

  // Returns the members to ask now: none while the node is well, and otherwise a few hosts of each kind.
  std::vector<const Member*> NextToAsk(const View& view);
  void OnAnswer(const remoting::ProcessId& member, const Answer& answer);
  void OnRequest(const remoting::ProcessId& member, Impairments its);

  // Brings drained_for() up to date.
  void Decide(const View& view);
  Impairments drained_for() const { return drained_for_; }

  Impairments present() const { return present_; }
  // Returns those that other members would have noticed by now, if they had them too.
  Impairments Lasting() const { return Settled() & present_; }
  // Returns those that have been absent for as long.
  Impairments FreeOf() const { return Settled() & ~present_; }
  // Returns those that have lasted, and have not been absent for their probation since.
  Impairments OnProbation() const;
  // Returns the present ones of which another member is free.
  Impairments NotShared() const;
  // Returns true if all members seem to lack the global database, and a further `wait` has passed.
  bool AllLackGlobalDatabase(Duration wait) const;
  // Returns true if a member has lately said that it stands still. It may be this one.
  bool StandsStill(const remoting::ProcessId& member) const;

 private:
  // The history of one impairment. Its times are those of `now_`.
  struct Course {
    Impairments bit = 0;
    Time changed = Time::min();
    Duration probation{};  // the latest; zero once it is forgotten
    bool on_probation = false;
  };
  struct Heard {
    Answer answer;
    Time at;
  };

  bool HasSettled(const Course& course) const;
  Impairments Settled() const;
  void UpdateProbation(Course& course) const;
  // Returns the other active members, and then those that host each kind of this one.
  std::vector<std::vector<const Member*>> Substitutes(const View& view) const;
  Impairments RelievedBy(const Member& member) const;
  bool IsFitterThan(const std::vector<const Member*>& members) const;

  remoting::ProcessId self_{};
  Duration lease_ = LeaseTimes().length;
  Time now_{};  // the time that the node was seen to run; pauses and evictions do not count
  Time ask_at_{};
  size_t rounds_ = 0;
  PauseMeter pauses_;
  Impairments present_ = 0;
  Impairments drained_for_ = 0;
  bool is_alone_ = false;
  std::array<Course, 3> courses_{{{kStandsStill}, {kLacksOwnDatabase}, {kLacksGlobalDatabase}}};
  std::map<remoting::ProcessId, Heard> answers_;
  std::map<remoting::ProcessId, Time> standing_still_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_FITNESS_H_
