#include "known_records.h"

namespace quern::postgres {

std::optional<KnownRecord> KnownRecords::Find(const StateClaim& claim) const {
  const uint64_t grain = StableHash(claim.id, 0);
  const absl::MutexLock lock(&mutex_);
  for (const Generation* const generation : {&recent_, &older_}) {
    const auto known = generation->find(grain);
    if (known != generation->end() && known->second.revision == claim.revision)
      return known->second;
  }
  return std::nullopt;
}

void KnownRecords::Note(const GrainId& id, const KnownRecord& record) {
  const uint64_t grain = StableHash(id, 0);
  Generation forgotten;  // it is freed after the lock
  const absl::MutexLock lock(&mutex_);
  if (recent_.size() == kKnownRecordsMax / 2) {
    forgotten.swap(older_);
    older_.swap(recent_);
  }
  recent_.insert_or_assign(grain, record);
}

}  // namespace quern::postgres
