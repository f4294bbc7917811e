#include "quern/runtime/state.h"

#include <absl/strings/str_cat.h>

#include "record/record.h"
#include "scheduler/output_gate.h"

namespace quern::internal {

Status TypedValue::Replay(uint64_t count) {
  return absl::FailedPreconditionError(
      absl::StrCat("a Journal has saved its state, which lacks the last ", count,
                   " events: keep the Journal until each grain has saved a snapshot"));
}

StateBase::StateBase(GrainBase* grain, uint32_t schema_version) : record_(Record::Of(*grain)) {
  record_.AddValue(*this, schema_version);
}

StateBase::~StateBase() = default;

bool StateBase::exists() const { return record_.value().exists(); }
uint32_t StateBase::stored_schema_version() const { return record_.value().stored_version(); }
uint32_t StateBase::schema_version() const { return record_.value().version(); }

uint64_t StateBase::mark(std::string_view source) const {
  return record_.parts().marks().Get(source);
}

void StateBase::set_mark(std::string_view source, uint64_t sequence) {
  record_.parts().marks().Set(source, sequence);
}

const SourceMarks::Map& StateBase::marks() const { return record_.parts().marks().all(); }

Status StateBase::Save() { return record_.Save(/*clears=*/false, WriteMode::kWait); }
Status StateBase::SaveSoon() { return record_.Save(/*clears=*/false, WriteMode::kHold); }
Status StateBase::Clear() { return record_.Save(/*clears=*/true, WriteMode::kWait); }

Status StateBase::AwaitSaved() {
  if (record_.transaction() != nullptr) return OutputGate::WaitInTransaction();
  return record_.host() == nullptr ? Status() : record_.host()->AwaitHeldSaves();
}

StatusOr<bool> StateBase::AddLayout() { return record_.AddLayout(); }

Status StateBase::BeginUpdate() {
  Status begun = record_.parts().BeginUpdate();
  if (begun.ok()) record_.NoteUpdate();
  return begun;
}
void StateBase::EndUpdate(bool undo) { record_.parts().EndUpdate(undo); }

}  // namespace quern::internal
