#include "state_store/first_choice.h"

#include <algorithm>
#include <utility>

#include "control_plane/consent.h"
#include "options/environment.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/random.h"

namespace quern::internal {

// Stored. The fields are numbered by their order.
struct FirstChoiceRecord {
  uint64_t store_id = 0;
  std::string name = {};
  uint64_t incarnation = 0;  // 0 only in a record that is missing or damaged
  uint64_t view_version = 0;
  uint64_t start_id = 0;  // of the only node that relies on it; 0: several do
};

namespace {

FirstChoiceRecord FirstChoiceIn(const cluster::Record& record) {
  FirstChoiceRecord first;
  return Codec<FirstChoiceRecord>::Decode(record.value, &first).ok() ? first : FirstChoiceRecord();
}

}  // namespace

FirstChoice::FirstChoice(const ClusterNodeOptions& options, cluster::ControlPlane& plane,
                         Duration timeout)
    : options_(options),
      plane_(plane),
      timeout_(timeout),
      key_(cluster::EscapeKeyToken(options.cluster) + ".store_choice"),
      start_id_(std::max<uint64_t>(SystemRandom().Next(), 1)) {}

Status FirstChoice::Settle(uint64_t store_id, const std::string& name,
                           const PlaneEpochs::Sight& sight) {
  if (sight.may_have_members) return absl::OkStatus();
  StatusOr<cluster::Record> record = ReadControl(plane_, key_, timeout_);
  if (!record.ok()) return record.status();
  const FirstChoiceRecord first = FirstChoiceIn(*record);
  // A control plane without an identity gets the first incarnation.
  FirstChoiceRecord next{store_id, name, std::max<uint64_t>(sight.mark.number, 1),
                         sight.mark.view_version, start_id_};
  const bool counts = std::pair(first.incarnation, first.view_version) >=
                      std::pair(next.incarnation, next.view_version);
  if (counts && first.store_id == store_id) {
    if (first.start_id == start_id_ || first.start_id == 0) return absl::OkStatus();
    next = first;
    next.start_id = 0;
  } else if (counts) {
    Status alone = RefuseUnlessGone(options_,
                                    OptionName("state_store") +
                                        ": another node has begun to start with the states in " +
                                        first.name + ", and this one would keep them in " + name +
                                        ". Give all nodes the same setting; if that node has ended",
                                    {record->key, record->value, std::to_string(store_id)});
    if (!alone.ok()) return alone;
  }
  record->value.clear();
  Codec<FirstChoiceRecord>::Encode(next, &record->value);
  may_have_written_ = true;
  return WriteControl(plane_, *record, timeout_);
}

// After a failure the record stays, as after a crash.
void FirstChoice::Withdraw() {
  if (!std::exchange(may_have_written_, false)) return;
  const StatusOr<cluster::Record> record = ReadControl(plane_, key_, timeout_);
  if (!record.ok() || FirstChoiceIn(*record).start_id != start_id_) return;
  WriteControl(plane_, {key_, "", record->revision}, timeout_).IgnoreError();
}

}  // namespace quern::internal
