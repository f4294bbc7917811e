#include "registry/record_editor.h"

#include <utility>

#include "quern/cluster/option_text.h"
#include "registry/labels.h"
#include "registry/record_format.h"

namespace quern::datacenter {
namespace {

// An edit may take as long as so many requests.
constexpr int kTries = 10;

}  // namespace

struct RecordEditor::Edit {
  std::string id;
  std::string heir;  // another datacenter whose record has to be found first, or empty
  std::function<void(v1::Datacenter&)> change;
  Done done;               // empty once it has finished
  int unknown_writes = 0;  // those under way, and those without an answer
  bool waits_for_store = false;
};

RecordEditor::RecordEditor(RegistryContext& context, RecordStore& store)
    : context_(context), store_(store) {
  store_.OnOpen([this] {
    for (const EditPtr& edit : Unfinished()) {
      if (edit->waits_for_store) Try(edit);
    }
  });
}

void RecordEditor::SetDrained(const std::string& id, bool drained, const std::string& to,
                              Done done) {
  Status valid = cluster::CheckName("drain: the datacenter that takes over", to);
  if (valid.ok() && !to.empty() && (to == id || !drained)) {
    valid = absl::InvalidArgumentError(
        drained ? "drain " + to + ": it cannot take over from itself; name another one, or none"
                : "end the drain: no datacenter takes over then, so do not name " + to);
  }
  Submit({.id = id,
          .heir = to,
          .change = [drained, to](v1::Datacenter& record) { ApplyDrain(drained, to, record); },
          .done = std::move(done)},
         valid);
}

void RecordEditor::SetLabels(const std::string& id, std::vector<std::string> labels, Done done) {
  const Status valid = CheckLabels("label a datacenter", labels);
  Submit({.id = id,
          .heir = {},
          .change = [labels = std::move(labels)](auto& record) { ApplyLabels(labels, record); },
          .done = std::move(done)},
         valid);
}

void RecordEditor::Refresh(const std::string& id, Done done) {
  Submit({.id = id, .heir = {}, .change = [](v1::Datacenter&) {}, .done = std::move(done)},
         absl::OkStatus());
}

void RecordEditor::Submit(Edit edit, Status valid) {
  if (valid.ok()) valid = cluster::CheckName("the name of the datacenter", edit.id);
  if (valid.ok() && edit.id.empty()) {
    valid = absl::InvalidArgumentError("the name of the datacenter is empty");
  }
  if (!edit.done) edit.done = [](const Status&) {};
  const auto shared = std::make_shared<Edit>(std::move(edit));
  {
    absl::MutexLock lock(&mutex_);
    unfinished_.push_back(shared);
  }
  context_.executor->Post([this, edit = shared, valid] {
    if (!valid.ok()) return Finish(edit, valid);
    context_.executor->PostAfter(
        SaturatingMultiply(context_.options.try_timeout, kTries), [this, edit] {
          const std::string text =
              "change the record of " + edit->id + ": the global control plane does not answer; ";
          Finish(edit, edit->unknown_writes > 0
                           ? absl::DeadlineExceededError(text + "the change may have been made")
                           : absl::UnavailableError(text + "nothing has changed"));
        });
    Try(edit);
  });
}

void RecordEditor::Try(const EditPtr& edit) {
  if (!edit->done) return;
  edit->waits_for_store = !store_.is_open();
  if (edit->waits_for_store) return store_.Open();
  const std::string id = edit->heir.empty() ? edit->id : edit->heir;
  store_.Read(id, [this, edit, id](const auto& read) { OnRead(edit, id, read); });
}

// The record is written even if it says the same already, because a read may be out of date.
void RecordEditor::OnRead(const EditPtr& edit, const std::string& id,
                          const StatusOr<cluster::Record>& read) {
  if (!edit->done) return;
  if (absl::IsNotFound(read.status())) return Finish(edit, context_.table.Unknown(id));
  if (absl::IsDataLoss(read.status())) return Finish(edit, read.status());
  if (!read.ok()) return TryLater(edit);
  if (!std::exchange(edit->heir, {}).empty()) return Try(edit);
  v1::Datacenter record;
  static_cast<void>(record.ParseFromString(read->value));
  edit->change(record);
  ++edit->unknown_writes;
  store_.Write(std::move(record), read->revision, [this, edit](const cluster::CasResult& result) {
    if (result.outcome == cluster::CasOutcome::kApplied) return Finish(edit, absl::OkStatus());
    if (result.outcome != cluster::CasOutcome::kUnknown) --edit->unknown_writes;
    if (!result.permanent) return TryLater(edit);
    Finish(edit,
           absl::InvalidArgumentError("change the record of " + edit->id + ": " + result.detail));
  });
}

// The pause is random, so that the edit does not meet the same renewal again.
void RecordEditor::TryLater(const EditPtr& edit) {
  const Duration step = context_.options.try_timeout / 100;
  context_.executor->PostAfter(step * static_cast<int>(1 + context_.random.Next() % 20),
                               [this, edit] { Try(edit); });
}

void RecordEditor::Finish(const EditPtr& edit, const Status& status) {
  if (!edit->done) return;
  {
    absl::MutexLock lock(&mutex_);
    std::erase(unfinished_, edit);
  }
  std::exchange(edit->done, nullptr)(status);
}

std::vector<RecordEditor::EditPtr> RecordEditor::Unfinished() const {
  absl::MutexLock lock(&mutex_);
  return unfinished_;
}

void RecordEditor::Cancel() {
  for (const EditPtr& edit : Unfinished()) {
    Finish(edit, absl::CancelledError("change the record of " + edit->id +
                                      ": this process has left; the change may have been made"));
  }
}

}  // namespace quern::datacenter
