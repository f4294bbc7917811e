// A Lookout is the part of a datacenter's shard that knows which other places may hold schedules of a receiver.
// A stray is a schedule in the shard of a datacenter to which its receiver is not tied. The shards with the same
// number report the kinds of their strays to each other, and store those reports. So a request asks only the places
// that may have some of its kind, and fails only if one of those cannot answer (docs/internals/durable-work.md).
//
// If two shards ask each other about one receiver, the first by name answers only when it has
// finished, and the other looks again (wound-wait).
//
// Owner only: the turn of the shard. Nothing suspends.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_LOOKOUT_H_
#define QUERN_DURABLE_SRC_SCHEDULE_LOOKOUT_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/internal/grain_access.h"
#include "quern/support/schedule_peers.h"
#include "schedule/answer_box.h"
#include "schedule/schedule_table.h"

namespace quern::schedule {

class Lookout {
 public:
  using Kinds = std::set<std::string>;

  struct Findings {
    Status failure = {};      // UNAVAILABLE: a place that may hold some has not answered
    std::string holder = {};  // the last datacenter by name that holds schedules of the receiver
    std::string home = {};    // a home that does
    std::string older = {};   // a datacenter that an older version keeps from answering
  };

  // `peers` and `table` must outlive this object. The table keeps the reports.
  Lookout(internal::OwnActivation shard, const support::SchedulePeers& peers, ScheduleTable& table);
  ~Lookout() { answers_->Close(); }
  Lookout(const Lookout&) = delete;
  Lookout& operator=(const Lookout&) = delete;

  // Returns true if Look() would ask nothing, and find nothing.
  bool IsClear(const GrainId& receiver, bool is_open) const;

  // Begins a search for the schedules of a receiver. Returns the findings if it needs no answer; otherwise
  // TakeFindings() has them later. `is_open`: they have no place, so any shard may hold or create them.
  std::optional<Findings> Look(const GrainId& receiver, bool is_open);
  std::vector<std::pair<GrainId, Findings>> TakeFindings();

  // Takes the report in the request of a peer, and returns an answer with that of this shard.
  void Hear(const LookRequest& request);
  Looked Answer(bool holds) const;

  // Exchanges the reports that are due. Returns when it should be called again, if that is soon.
  Time Exchange();

  // A sweep counts the kinds of strays anew. The report has those that were noted since it began.
  void BeginCount() { counted_.clear(); }
  void NoteStray(const std::string& kind);
  void EndCount();

  // The kinds that another place has newly reported, so a schedule of them may exist twice.
  Kinds& kinds_to_merge() { return kinds_to_merge_; }
  const Kinds& kinds_to_merge() const { return kinds_to_merge_; }

 private:
  struct Contact {
    uint64_t activation = 0;  // of the last report, with its version
    uint64_t version = 0;
    uint64_t told = 0;       // the version of the own report that was last sent
    bool was_heard = false;  // in this activation; likewise the next
    bool was_tried = false;
    bool is_older =
        false;  // it may be unavailable for its upgrade, and has had no chance to report
    Time ask_at = Time::min();
  };
  struct Search {
    bool is_open = false;
    std::vector<PlaceId> peers = {};
    std::vector<PlaceId> homes = {};  // they are asked last, because schedules move there
    size_t asking = 0;
    Findings findings = {};
  };
  struct Reply {
    PlaceId place;
    GrainId receiver;  // empty in an exchange
    StatusOr<Looked> looked;
  };

  Search Plan(const GrainId& receiver, bool is_open) const;
  bool MayHold(const PlaceId& place, const std::string& kind) const;
  bool IsOlder(const PlaceId& place) const;
  bool IsWorthAsking(const PlaceId& place, const std::string& kind) const;
  // Asks the next places. Returns false if none is left.
  bool Continue(const GrainId& receiver, Search& search);
  void Ask(const PlaceId& place, const GrainId& receiver);
  void Judge(const Reply& reply, Search& search) const;
  void Note(const PlaceId& place, const Report& report);
  std::optional<Report> OwnReport() const;
  Time Now() const { return shard_.system().clock().Now(); }

  const internal::OwnActivation shard_;
  const support::SchedulePeers& peers_;
  ScheduleTable& table_;
  const std::shared_ptr<AnswerBox<Reply>> answers_;
  const uint64_t activation_;
  const Time began_ = Now();
  std::map<PlaceId, Contact> contacts_;
  std::map<GrainId, Search> searches_;
  Kinds strays_;
  Kinds counted_;
  uint64_t version_ = 0;  // of `strays_`; 0 until the first count has ended
  Kinds kinds_to_merge_;
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_LOOKOUT_H_
