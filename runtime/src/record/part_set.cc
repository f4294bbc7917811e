#include "record/part_set.h"

#include <algorithm>
#include <string>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/map_part.h"
#include "record/record.h"

namespace quern::internal {
namespace {

Status NeedsNewerProgram(const std::string& why) {
  return WithCause(absl::FailedPreconditionError(why), ErrorCause::kReceiverTooOld);
}

constexpr size_t kMemberNameBytesMax = 64 + kMapPartPrefix.size();
static_assert(kMemberNameBytesMax <= kPartNameBytesMax);

std::string DescribePart(const std::string& name) {
  if (name == kOutboxPart) return "an Outbox";
  const bool is_map = name.starts_with(kMapPartPrefix);
  return (is_map ? "the StoredMap \"" : "the part \"") +
         absl::CHexEscape(name.substr(is_map ? kMapPartPrefix.size() : 0, kPartNameBytesMax)) +
         "\"";
}

}  // namespace

bool PartSet::Has(std::string_view name) const {
  return std::ranges::any_of(all_, [name](const RecordPart* part) { return part->name() == name; });
}

void PartSet::AddMember(RecordPart& part) {
  const std::string& name = part.name();
  const auto refuse = [&](const char* why) {
    mistake_.Update(absl::FailedPreconditionError("its class has " + DescribePart(name) + why));
  };
  if (record_.host() != nullptr || updates_) {
    return refuse(", which was constructed after the grain: make it a member");
  }
  if (name.size() > kMemberNameBytesMax || !std::ranges::all_of(name, absl::ascii_isprint)) {
    return refuse(", whose name must be at most 64 printable ASCII characters");
  }
  if (Has(name)) return refuse(" twice");
  has_members_ = true;
  all_.push_back(&part);
}

void PartSet::RemoveMember(RecordPart& part) { std::erase(all_, &part); }

NewEvents& PartSet::events() { return Own(events_, record_.image()); }

Status PartSet::Load() {
  const RecordContent& content = record_.image().content();
  if (!content.marks.empty() || content.parts.contains(kMarksPart)) marks();
  if (!content.replies.empty() || content.parts.contains(kRepliesPart)) replies();
  if (content.parts.contains(kSendersPart)) senders();
  if (content.parts.contains(kRemindersPart)) reminders();
  if (content.outbox.has_value() && !Has(kOutboxPart)) {
    return NeedsNewerProgram(
        "its state was saved by a StateWithOutbox, and this program has a State without an Outbox: "
        "host the grain where the newer program runs; the stored record is unchanged");
  }
  for (const auto& [name, part] : content.parts) {
    if (!Has(name)) {
      return NeedsNewerProgram("its record has " + DescribePart(name) +
                               ", which its class lacks: only a program with that "
                               "member can open it; the stored record is unchanged");
    }
    if (part.has_rows && !record_.image().keeps_rows()) {
      return absl::FailedPreconditionError(
          "its record has " + DescribePart(name) +
          " in rows, which this store does not offer: use Quern's store directly, or copy the "
          "states with ExportStates() or \"quern migrate\"");
    }
  }
  for (RecordPart* part : std::vector(all_)) {
    if (Status loaded = part->Load(); !loaded.ok()) return loaded;
  }
  return absl::OkStatus();
}

void PartSet::OnHandlerEnd(const Envelope* message) {
  for (RecordPart* part : all_) {
    if (part->name().starts_with(kMapPartPrefix))
      static_cast<MapPart*>(part)->OnHandlerEnd(message);
  }
}

bool PartSet::FindChangedLoans() {
  bool has_any = false;
  for (RecordPart* part : all_) {
    if (part->name().starts_with(kMapPartPrefix))
      has_any |= static_cast<MapPart*>(part)->FindChangedLoans();
  }
  return has_any;
}

Status PartSet::BeginUpdate() ABSL_NO_THREAD_SAFETY_ANALYSIS {
  const Turn* const turn = CurrentTurn();
  // A fiber of a group may belong to the running update, which would wait for it.
  if (updates_ && (turn == update_turn_ || turn == nullptr ||
                   (turn->in_group && turn->envelope == update_turn_->envelope))) {
    return CheckNoUpdate();
  }
  one_update_.Lock();
  updates_ = true;
  update_turn_ = turn;
  if (turn != nullptr && turn->cell->reentrant() && record_.host() != nullptr)
    section_ = std::make_unique<ExclusiveSection>(*turn);
  changed_before_update_ = record_.unsaved().has_changed_part();
  for (RecordPart* part : all_) part->BeginUpdate();
  return absl::OkStatus();
}

void PartSet::EndUpdate(bool undo) ABSL_NO_THREAD_SAFETY_ANALYSIS {
  updates_ = false;
  for (RecordPart* part : all_) part->EndUpdate(undo);
  if (undo) record_.unsaved().set_has_changed_part(changed_before_update_);
  if (undo && section_ != nullptr && section_->is_broken()) {
    record_.host()->LoseState(
        absl::AbortedError("an Update() has failed after it had held up other handlers for a "
                           "minute, and may have undone their changes: wait before the Update()"));
  }
  section_.reset();
  one_update_.Unlock();
}

void PartSet::BeginTransaction() {
  transacts_ = true;
  changed_before_transaction_ = record_.unsaved().has_changed_part();
  for (RecordPart* part : all_) part->BeginUpdate();
}

void PartSet::EndTransaction(bool undo) {
  transacts_ = false;
  for (RecordPart* part : all_) part->EndUpdate(undo);
  if (undo) record_.unsaved().set_has_changed_part(changed_before_transaction_);
}

Status PartSet::CheckNoUpdate() const {
  if (!updates_) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the state cannot be written while the function of an Update() runs, which may still fail; "
      "Update() saves when that function has returned");
}

}  // namespace quern::internal
