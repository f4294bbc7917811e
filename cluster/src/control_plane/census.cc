#include "census.h"

#include <algorithm>
#include <string>

#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/store_guard.h"
#include "quern/runtime/internal/loss_id.h"

namespace quern::cluster::internal {
namespace {

// The nodes that follow the first one after a restore may remember later rounds than that one.
constexpr uint64_t kRoundsOfARestore = uint64_t{1} << 24U;

// The first sign of a loss stays.
void MarkLoss(v1::StateCensus& census, const std::string& sign) {
  if (census.loss().empty()) census.set_loss(sign);
}

// The census answers to the other id from now on, so that the loss has to be accepted only once.
void TakePlaceOf(uint64_t id, v1::StateCensus& census) {
  if (census.former_ids_size() >= kCensusFormerIdsMax) {
    census.mutable_former_ids()->erase(census.former_ids().begin());
  }
  census.add_former_ids(id);
  if (census.restored()) return;
  MarkLoss(census, "it is another store than expected: its id is " + CensusIdText(census.id()) +
                       ", not " + CensusIdText(id));
}

v1::StateCensus NewCensus(const CensusSight& sight, const v1::StateCensus& known,
                          uint64_t pinned_id, Random& random) {
  v1::StateCensus census = known;
  census.clear_loss();  // this is a further one
  if (census.id() == 0) census.set_id(pinned_id);
  if (census.id() != 0) {
    MarkLoss(census, "it was emptied or replaced: the census of store " +
                         CensusIdText(census.id()) + " is gone");
  }
  if (sight.revision != 0) MarkLoss(census, "its census is corrupt");
  if (sight.identity.has_recovery()) MarkLoss(census, kLostWrites);
  while (census.id() == 0) census.set_id(random.Next());
  census.set_round(std::max<uint64_t>(census.round(), 1));
  census.set_incarnation(sight.identity.number());
  return census;
}

void AddKnowledge(const v1::StateCensus& known, v1::StateCensus& census) {
  const bool is_foreign = !Answers(census, known.id());
  if (is_foreign) TakePlaceOf(known.id(), census);
  if (census.restored())
    return census.set_round(std::max(census.round(), known.round()) + kRoundsOfARestore);
  if (census.round() > known.round()) {
    // An acceptance covers all that is known, and a deletion only the count.
    if (census.accepted_revision() == known.accepted_revision()) MarkLoss(census, known.loss());
    return;
  }
  // The note of a loss in such a copy may have been accepted since, so it is replaced.
  if (census.round() < known.round() && !is_foreign)
    census.set_loss("it went back to an earlier state");
  census.set_round(known.round());
  MarkLoss(census, known.loss());
  if (!is_foreign) census.set_records(std::max(census.records(), known.records()));
}

}  // namespace

bool Answers(const v1::StateCensus& census, uint64_t id) {
  return id == 0 || census.id() == id || std::ranges::count(census.former_ids(), id) > 0;
}

v1::StateCensus ExpectedCensus(const CensusSight& sight, const v1::StateCensus& known,
                               uint64_t pinned_id, Random& random) {
  v1::StateCensus census = sight.census;
  if (census.id() == 0) {
    census = NewCensus(sight, known, pinned_id, random);
  } else {
    AddKnowledge(known, census);
  }
  if (!Answers(census, pinned_id)) TakePlaceOf(pinned_id, census);
  census.clear_restored();
  // Each recovery raises the number, also one that only older nodes have run.
  if (sight.identity.number() > std::max<uint64_t>(census.incarnation(), 1)) {
    MarkLoss(census, kLostWrites);
  }
  if (quern::internal::LacksLossId(census.loss()))
    census.set_loss(quern::internal::WithLossId(census.loss(), random.Next()));
  return census;
}

bool AgreesButForCount(v1::StateCensus a, const v1::StateCensus& b) {
  a.set_records(b.records());
  return a.SerializeAsString() == b.SerializeAsString();
}

}  // namespace quern::cluster::internal
