#include "projection/json_check.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "quern/runtime/internal/await_answer.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/home_marks.h"
#include "quern/runtime/internal/kind_upkeep.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/internal/record_format.h"

namespace quern::projection {
namespace {

constexpr size_t kSampledStates = 64;
constexpr Duration kRefreshWaitMax = std::chrono::seconds(1);
constexpr Duration kRefreshCheckEvery = std::chrono::milliseconds(50);
constexpr char kLacksJson[] = "some of its states have no JSON";

}  // namespace

std::string JsonCheck::FaultOf(const internal::JsonForm& form) const {
  if (form.is_missing()) return kLacksJson;
  const bool is_migrated = form.schema_version < reader_.migrates_below;
  if (!is_migrated && form.layout == layout_) return "";
  std::vector<const internal::JsonField*> named = {&query_.order};
  for (const internal::JsonTest& test : query_.tests) named.push_back(&test.field);
  for (const internal::JsonField* field : named) {
    if (field->path.empty() ||
        (!is_migrated && internal::HasSameJsonAt(form.layout, layout_, field->path)))
      continue;
    return "the field " + absl::StrJoin(field->path, ".") +
           " is not the same in the JSON of another version of the program";
  }
  return "";
}

std::string JsonCheck::FaultOf(const States& sample) const {
  std::set<uint64_t> seen;
  for (const internal::StoredRevision& row : sample) {
    const StatusOr<internal::RecordContent> record = internal::DecodeRecord(row.state);
    if (!record.ok() || !record->value.exists || internal::IsPlaceholder(row.state)) continue;
    if (!row.has_json || record->events.replay != 0) return kLacksJson;
    const internal::JsonForm form{record->value.version,
                                  std::string(internal::SplitLayout(record->value.bytes).layout)};
    if (form.is_missing() || !seen.insert(form.Id()).second) continue;
    if (std::string fault = FaultOf(form); !fault.empty()) return fault;
  }
  return "";
}

StatusOr<JsonCheck::States> JsonCheck::Read(internal::KindTables& tables, const std::string& after,
                                            size_t count_max) const {
  return internal::AwaitAnswer<States>(system_, timeout_, [&](auto done) {
    tables.ReadStates(query_.kind, after, count_max, timeout_, std::move(done));
  });
}

bool JsonCheck::HasNewIndexes(const internal::KindDescription& kind) const {
  if (hosted_ == nullptr || (hosted_->indexes.empty() && hosted_->unique.empty())) return false;
  return std::ranges::none_of(kind.releases, [this](const internal::KindRelease& release) {
    return release.indexes == hosted_->indexes && release.unique == hosted_->unique;
  });
}

// Until a refresh has seen all states, only a sample can show what wrote them. The upkeep needs the type of the state,
// so it begins with the first activation.
StatusOr<std::string> JsonCheck::Look(internal::KindTables& tables,
                                      const internal::KindDescription& kind) const {
  std::string fault;
  for (const internal::JsonForm& form : kind.json_forms) {
    if (fault.empty()) fault = FaultOf(form);
  }
  if (fault.empty() && kind.has_all_json_forms && kind.json_forms.size() == 1 &&
      !HasNewIndexes(kind))
    return fault;
  const StatusOr<States> first = Read(tables, "", 1);
  if (!first.ok()) return first.status();
  if (first->empty()) return "";
  if (fault.empty() && !kind.has_all_json_forms) {
    const StatusOr<States> sample = Read(tables, kind.refresh.after, kSampledStates);
    if (!sample.ok()) return sample.status();
    fault = FaultOf(*sample);
  }
  if (hosted_ != nullptr && !hosted_->keep_json) {
    return fault.empty()
               ? StatusOr<std::string>(fault)
               : absl::FailedPreconditionError(fault + ": host the kind with {.keep_json = true}");
  }
  internal::KindUpkeep& upkeep = system_.Service<internal::KindUpkeep>();
  const bool needs_upkeep = !fault.empty() || HasNewIndexes(kind) || kind.json_forms.size() > 1;
  if (needs_upkeep && !upkeep.Resume(query_.kind, &tables) &&
      upkeep.MayWakeGrain(query_.kind, &tables))
    system_.Grain<internal::WakeStateApi>(first->front().key, query_.kind)
        .Ask(internal::WakeState{}, std::min(timeout_ / 2, kRefreshWaitMax))
        .IgnoreError();
  return fault;
}

StatusOr<internal::KindDescription> JsonCheck::Await(internal::HistoryTables* tables) const {
  internal::KindTables* const kinds = internal::KindTables::Of(tables);
  const Time deadline = TimeAfter(system_.clock().Now(), std::min(timeout_ / 2, kRefreshWaitMax));
  for (;;) {
    StatusOr<internal::KindDescription> kind = Describe(system_, tables, query_.kind, timeout_);
    if (!kind.ok() || kinds == nullptr) return kind;
    const StatusOr<std::string> fault = Look(*kinds, *kind);
    if (!fault.ok()) return fault.status();
    if (fault->empty()) return kind;
    const Time now = system_.clock().Now();
    if (now >= deadline) {
      const Status error =
          system_.Service<internal::KindUpkeep>().ProgressOf(query_.kind, kinds).error;
      return absl::UnavailableError(
          absl::StrCat(*fault, ". A refresh has done ", kind->refresh.count,
                       " states, and ends once only one version runs: try again",
                       error.ok() ? "" : ". It is held up: ", error.message()));
    }
    if (!internal::AwaitCallIn(system_, now + kRefreshCheckEvery,
                               [](const std::function<void()>&) {}))
      return absl::CancelledError("the wait was cancelled");
  }
}

}  // namespace quern::projection
