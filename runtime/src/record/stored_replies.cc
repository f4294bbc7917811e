#include "record/stored_replies.h"

#include <xxhash.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

#include "quern/runtime/call_headers.h"
#include "quern/runtime/internal/step_calls.h"
#include "record/record.h"
#include "record/reply_text.h"

namespace quern::internal {
namespace {

constexpr size_t kRepliesInRecordBytesMax = 1024;  // with a store that keeps rows
// An activation that gets more calls than this reads the ids of all its rows, a page per call.
constexpr int kLookupsWithoutFilter = 8;
// Replies for derived keys let no record grow beyond this, so that they do not fail its saves on NATS.
constexpr size_t kRecordWithDerivedBytesMax = 768 << 10;
// The id of the entry that expires at dropped_until().
constexpr std::string_view kIdOfDropped = "~~~~~~~~~~~~~~~~~~~~";
static_assert(kIdOfDropped.size() == kReplyIdLetters);
// A reply to a step is usually forgotten soon. It becomes a row only if it is older, or the record has so many bytes
// of them. Without rows, a full grain refuses further steps, unless it can drop replies that are a day old.
constexpr Duration kStepReplyInRecord = std::chrono::minutes(1);
constexpr size_t kStepRepliesBytesMax = 256 << 10;
constexpr Duration kStepReplyKeptMin = std::chrono::hours(24);
// The id of the first entry for steps, if some were dropped. It has the expiry of the last of those.
constexpr std::string_view kIdOfDroppedSteps = "~~~~~~~~~~~~~~~~~~~-";
// The clocks of a step's node and of the grain's are assumed to differ by less.
constexpr Duration kStepClockSkewMax = std::chrono::minutes(10);
// The time for the removal of replies rises in steps of this share of keep_replies, so few saves change it.
constexpr int kExpiryStepsPerKeep = 8;
constexpr Duration kExpiryStepMin = std::chrono::seconds(1);
constexpr Duration kExpiryStepMax = std::chrono::minutes(1);

std::optional<WallTime> RemovalTime(WallTime expiry, Duration keep_replies) {
  const Duration step =
      std::clamp(keep_replies / kExpiryStepsPerKeep, kExpiryStepMin, kExpiryStepMax);
  if (expiry >= WallTime::max() - step) return std::nullopt;
  return WallTime((std::max(expiry, WallTime()).time_since_epoch() / step + 1) * step);
}

size_t BytesBesideReplies(const RecordContent& content) {
  size_t bytes = content.value.bytes.size() + (content.outbox ? content.outbox->size() : 0);
  for (const auto& [source, mark] : content.marks) bytes += source.size() + sizeof mark;
  for (const auto& [name, part] : content.parts) {
    for (const auto& [key, row] : part.recent)
      bytes += key.size() + (row.data ? row.data->size() : 0);
  }
  return bytes;
}

}  // namespace

std::string StoredReplies::IdOf(std::string_view caller, std::string_view type,
                                std::string_view key) {
  std::string all = absl::StrCat(caller.size(), ",", type.size(), ",");
  all.append(caller).append(type).append(key);
  XXH128_canonical_t hash;
  XXH128_canonicalFromHash(&hash, XXH3_128bits(all.data(), all.size()));
  return absl::WebSafeBase64Escape({reinterpret_cast<const char*>(hash.digest), kReplyIdBytes});
}

Status StoredReplies::Load() {
  const std::string all = std::exchange(content().replies, {});
  for (std::string_view rest = all; !rest.empty(); rest.remove_prefix(rest.find(',') + 1)) {
    if (rest.starts_with(kIdOfDropped)) {
      dropped_until_ = std::max(dropped_until_, ExpiryOfFirstReply(rest));
    } else {
      TextOf(rest) += rest.substr(0, rest.find(',') + 1);
      last_expiry_ = std::max(last_expiry_, ExpiryOfFirstReply(rest));
    }
  }
  UpdateDue(WallTime::min());
  if (row_count() != 0) {
    unknown_from_.emplace();
    first_due_ = WallTime::min();
  }
  return absl::OkStatus();
}

std::string& StoredReplies::TextOf(std::string_view id) {
  return id.starts_with(kStepIdMark) ? steps_ : id.starts_with(kDerivedIdMark) ? derived_ : text_;
}

// The value that is saved now may have the changes of each running call, even if that ends before the write.
StatusOr<PartChange> StoredReplies::Collect(bool /*clears*/) {
  if (!running_.empty()) record().KeepValue();  // the reply commits alone
  for (Running& call : running_) {
    if (call.has_begun && !std::exchange(call.was_written, true)) call.is_in_image = false;
  }
  return PartChange();
}

RecordPart::OnStored StoredReplies::BeforeWrite() {
  const WallTime now = record().host()->ExpiryNow();
  Expire(now);
  const bool moves = text_.size() + derived_.size() > kRepliesInRecordBytesMax && keeps_rows();
  RecordImage& image = record().image();
  if (row_count() != 0 && (moves ? first_due_ < now : image.part(name()).last_due < now)) {
    image.ExpireRows(name(), now);
  }
  if (moves) MoveToRows(std::exchange(text_, {}) + std::exchange(derived_, {}));
  if (steps_.size() > kRepliesInRecordBytesMax && keeps_rows()) MoveOldStepsToRows(now);
  if (!derived_.empty() && !keeps_rows()) TrimDerived();
  UpdateDue(now);
  std::string& written = content().replies = text_;
  written.append(derived_).append(steps_);
  if (dropped_until_ >= now) {
    written +=
        EntryOfReply({std::string(kIdOfDropped), 0, dropped_until_}, StoredReply::kInterrupted, "");
  }
  for (Running& call : running_) {
    if (call.was_written || call.note.has_value()) written += EntryOfBegun(call);
    call.is_in_image = true;
  }
  return nullptr;
}

// Each write removes the expired entries of the texts, so only the last one needs a write of its own. The
// same holds for the rows.
void StoredReplies::UpdateDue(WallTime now) {
  WallTime first = WallTime::max();
  if (!text_.empty() || !derived_.empty() || !steps_.empty()) {
    first = last_expiry_;
  } else if (dropped_until_ != WallTime::min() && dropped_until_ >= now) {
    first = dropped_until_;
  }
  if (row_count() != 0) {
    first = std::min(first, record().image().part(name()).last_due.value_or(WallTime()));
  }
  due_ = RemovalTime(first, record().host()->options().keep_replies);
}

std::optional<WallTime> StoredReplies::DueIn(const RecordContent& content, Duration keep_replies) {
  if (content.replies.empty()) return std::nullopt;
  WallTime last = WallTime::min();
  for (std::string_view rest = content.replies; !rest.empty();
       rest.remove_prefix(rest.find(',') + 1))
    last = std::max(last, ExpiryOfFirstReply(rest));
  return RemovalTime(last, keep_replies);
}

// A write removes at most kRowsPerSweep rows.
Status StoredReplies::RemoveExpired() {
  const WallTime now = record().host()->ExpiryNow();
  while (due_.has_value() && *due_ <= now && now <= record().host()->ExpiryNow()) {
    if (Status written = Commit({[this] { record().image().Scrub(); }}); !written.ok())
      return written;
  }
  return absl::OkStatus();
}

void StoredReplies::EraseRecent(const Envelope* eraser) {
  for (Running& call : running_) {
    if (call.envelope == eraser) continue;
    call.is_erased = true;
    call.request.digest = 0;
    call.request.expires =
        WallTime(Duration(call.request.expires.time_since_epoch().count() | kDigestBitsOfExpiry));
  }
  for (std::string* text : {&text_, &derived_, &steps_}) {
    const std::string all = std::exchange(*text, {});
    for (std::string_view rest = all; !rest.empty(); rest.remove_prefix(rest.find(',') + 1)) {
      const std::string data = DataOfFirstReply(rest, kReplyHeadLetters);
      if (data.empty()) continue;
      const std::string erased = ErasedReply(data);
      last_expiry_ = std::max(last_expiry_, ExpiryOfReply(erased));
      *text += ReplyEntry(rest.substr(0, kReplyIdLetters), erased);
    }
  }
}

Status StoredReplies::EraseRows() {
  RowRange range;
  for (bool has_more = row_count() != 0; has_more;) {
    StatusOr<RowPage> page = ReadRows(range);
    if (!page.ok()) return page.status();
    has_more = page->has_more;
    if (has_more) range.from = page->rows.back().key + '\0';
    std::erase_if(page->rows,
                  [](const StoredRow& row) { return *row.data == ErasedReply(*row.data); });
    if (page->rows.empty()) continue;
    const auto replace = [&] {
      if (row_count() == 0) return;  // all have expired since the read
      for (StoredRow& row : page->rows) {
        row.data = ErasedReply(*row.data);
        row.due = ExpiryOfReply(*row.data);
        record().image().PutRow(std::move(row), /*is_new=*/false);
      }
      record().image().Scrub();
    };
    if (Status written = Commit({std::cref(replace)}); !written.ok()) return written;
  }
  return absl::OkStatus();
}

void StoredReplies::TrimDerived() {
  const size_t taken = BytesBesideReplies(content()) + text_.size() + steps_.size();
  std::string_view rest = derived_;
  while (!rest.empty() && (rest.size() > kDerivedRepliesBytesMax ||
                           taken + rest.size() > kRecordWithDerivedBytesMax)) {
    dropped_until_ = std::max(dropped_until_, ExpiryOfFirstReply(rest));
    rest.remove_prefix(rest.find(',') + 1);
  }
  derived_.erase(0, derived_.size() - rest.size());
}

void StoredReplies::MoveToRows(std::string_view text) {
  for (std::string_view rest = text; !rest.empty(); rest.remove_prefix(rest.find(',') + 1)) {
    std::string data = DataOfFirstReply(rest);
    if (data.empty()) continue;
    const WallTime expires = ExpiryOfReply(data);
    const std::string_view id = rest.substr(0, kReplyIdLetters);
    if (!id.starts_with(kStepIdMark)) filter_.Add(id, expires);
    first_due_ = std::min(first_due_, expires);
    record().image().PutRow({name(), std::string(id), std::move(data), expires}, /*is_new=*/true);
  }
}

void StoredReplies::MoveOldStepsToRows(WallTime now) {
  const size_t bytes =
      steps_.size() > kStepRepliesBytesMax
          ? steps_.size()
          : BytesExpiringBefore(steps_, now + kStepRepliesKept - kStepReplyInRecord);
  const size_t kept = steps_.starts_with(kIdOfDroppedSteps) ? steps_.find(',') + 1 : 0;
  if (bytes <= kept) return;
  MoveToRows(std::string_view(steps_).substr(kept, bytes - kept));
  steps_.erase(kept, bytes - kept);
}

bool StoredReplies::MakeRoomForStep(WallTime now) {
  const auto has_room = [this] {
    const size_t others = BytesBesideReplies(content()) + text_.size() + derived_.size();
    return steps_.size() < kRepliesInRecordBytesMax ||
           (steps_.size() < kStepRepliesBytesMax &&
            others + steps_.size() < kRecordWithDerivedBytesMax);
  };
  if (has_room()) return true;
  const WallTime old = now + kStepRepliesKept - kStepReplyKeptMin;
  if (const size_t bytes = BytesExpiringBefore(steps_, old); bytes != 0) {
    steps_.replace(
        0, bytes,
        EntryOfReply({std::string(kIdOfDroppedSteps), 0, old}, StoredReply::kInterrupted, ""));
  }
  return has_room();
}

bool StoredReplies::MayHaveForgottenStep(WallTime since) const {
  WallTime gone = record().host()->WallNow();
  if (steps_.starts_with(kIdOfDroppedSteps)) gone = std::max(gone, ExpiryOfFirstReply(steps_));
  return since <= gone - kStepRepliesKept + kStepClockSkewMax;
}

void StoredReplies::ForgetSteps(const std::vector<std::string>& ids) {
  if (steps_.empty()) return;
  const auto remove = [&] {
    const std::set<std::string_view> forgotten(ids.begin(), ids.end());
    const std::string all = std::exchange(steps_, {});
    for (std::string_view rest = all; !rest.empty(); rest.remove_prefix(rest.find(',') + 1)) {
      if (!forgotten.contains(rest.substr(0, kReplyIdLetters)))
        steps_ += rest.substr(0, rest.find(',') + 1);
    }
  };
  record().Commit(*this, {std::cref(remove)}, WriteMode::kHold).IgnoreError();
}

void StoredReplies::Expire(WallTime now) {
  for (std::string* text : {&text_, &derived_, &steps_})
    text->erase(0, BytesExpiringBefore(*text, now));
  filter_.Expire(now);
}

std::optional<StoredReply> StoredReplies::FindInText(const KeyedRequest& request, WallTime now) {
  const std::string_view text = TextOf(request.id);
  const size_t place = PlaceOfReply(text, request.id);
  if (place == std::string_view::npos) return std::nullopt;
  StoredReply stored = ReplyOfData(DataOfFirstReply(text.substr(place)));
  // Derived keys expire with those of their senders, and so in any order.
  if (request.is_derived() && stored.expires < now) return std::nullopt;
  return stored;
}

Status StoredReplies::LearnRows() {
  const StatusOr<RowPage> page = ReadRows({.from = *unknown_from_});
  if (!page.ok()) return page.status();
  for (const StoredRow& row : page->rows) filter_.Add(row.key, ExpiryOfReply(*row.data));
  unknown_from_.reset();
  if (page->has_more) unknown_from_ = page->rows.back().key + '\0';
  return absl::OkStatus();
}

StatusOr<std::optional<StoredReply>> StoredReplies::FindInRows(const std::string& id,
                                                               WallTime now) {
  if (record().image().part(name()).last_due < now) return std::nullopt;
  if (unknown_from_.has_value() && ++lookups_ > kLookupsWithoutFilter) {
    if (Status learned = LearnRows(); !learned.ok()) return learned;
  }
  const bool is_unknown = unknown_from_.has_value() && id >= *unknown_from_;
  if (!is_unknown && !id.starts_with(kStepIdMark) && !filter_.MayContain(id)) return std::nullopt;
  const StatusOr<std::optional<StoredRow>> row = FindRow(id);
  if (!row.ok()) return row.status();
  if (!row->has_value() || ExpiryOfReply(*(*row)->data) < now) return std::nullopt;
  return ReplyOfData(*(*row)->data);
}

StatusOr<std::optional<StoredReply>> StoredReplies::FindOrBegin(const Envelope* envelope,
                                                                const KeyedRequest& request) {
  const WallTime now = record().host()->ExpiryNow();
  Expire(now);
  if (std::optional<StoredReply> stored = FindInText(request, now)) return stored;
  running_.push_back({envelope, request});  // a duplicate waits for it during the read
  StatusOr<std::optional<StoredReply>> stored = std::nullopt;
  if (!request.is_first_attempt) stored = FindInRows(request.id, now);
  if (stored.ok() && !stored->has_value()) {
    const bool has_room = request.is_of_step()
                              ? keeps_rows() || MakeRoomForStep(now)
                              : text_.size() < kStoredRepliesBytesMax || request.is_derived();
    if (has_room || keeps_rows()) {
      CallOf(envelope).has_begun = true;
      return stored;
    }
    stored = absl::ResourceExhaustedError(absl::StrCat(
        record().queue().id().ToString(), " keeps ", TextOf(request.id).size(),
        " bytes of replies: try again later, or lower keep_replies; a store with rows has no such "
        "limit"));
  }
  Forget(envelope);
  return stored;
}

void StoredReplies::BeginAgain(const Envelope* envelope, const KeyedRequest& request) {
  running_.push_back(
      {.envelope = envelope, .request = request, .has_begun = true, .replaces = true});
}

StoredReplies::Running& StoredReplies::CallOf(const Envelope* envelope) {
  return *std::ranges::find(running_, envelope, &Running::envelope);
}

std::string StoredReplies::EntryOfBegun(const Running& call) {
  const bool may_resume =
      !call.was_written && !call.is_erased && call.note.has_value() && !call.note->empty();
  return may_resume ? EntryOfReply(call.request, StoredReply::kResumable, *call.note)
                    : EntryOfReply(call.request, StoredReply::kInterrupted, "");
}

Status StoredReplies::Note(const Envelope* envelope, std::string calls) {
  // The commit of a transaction marks the call, and what a write itself sends may be repeated.
  if (record().transaction() != nullptr || record().queue().CallerIsAtFront() ||
      CurrentTurn()->output == nullptr || CallOf(envelope).needs_no_note) {
    return absl::OkStatus();
  }
  if (Running& call = CallOf(envelope);
      !call.was_written && call.note != "" && call.note != calls) {
    call.note = std::move(calls);
    call.is_in_image = false;
  }
  // The write of another fiber may have the entry, and not be stored yet.
  const WriteQueue::Front front(record().queue());
  if (!CallOf(envelope).is_in_image) {
    const HarmlessCalls harmless;
    record().WriteImage(WriteMode::kHoldForReply).IgnoreError();
  }
  if (const Status& lost = record().host()->state_lost(); !lost.ok()) return lost;
  Running& call = CallOf(envelope);
  call.needs_no_note = call.is_in_image && (call.was_written || call.note == "");
  return absl::OkStatus();
}

void StoredReplies::Withdraw(const Envelope* envelope) {
  if (!CallOf(envelope).note.has_value()) return;
  const auto remove = [&] {
    CallOf(envelope).note.reset();
    Forget(envelope);
  };
  const HarmlessCalls harmless;
  record().Commit(*this, {std::cref(remove)}, WriteMode::kHold).IgnoreError();
}

void StoredReplies::Retract(const Envelope* envelope) {
  const auto remove = [&] {
    CallOf(envelope).was_written = false;
    Forget(envelope);
  };
  record().Commit(*this, {std::cref(remove)}, WriteMode::kHold).IgnoreError();
}

bool StoredReplies::WasWritten(const Envelope* envelope) const {
  return std::ranges::find(running_, envelope, &Running::envelope)->was_written;
}

// The reply may reflect saves that still wait for their turn, so it waits behind them. A failure reaches the
// caller through the host.
void StoredReplies::End(const Envelope* envelope, uint8_t outcome, std::string_view bytes) {
  const auto add_reply = [&] { Remove(envelope, outcome, bytes); };
  record().Commit(*this, {std::cref(add_reply)}, WriteMode::kHold).IgnoreError();
}

void StoredReplies::Forget(const Envelope* envelope) { Remove(envelope, std::nullopt, ""); }

void StoredReplies::Remove(const Envelope* envelope, std::optional<uint8_t> outcome,
                           std::string_view bytes) {
  const auto call = std::ranges::find(running_, envelope, &Running::envelope);
  if (call == running_.end()) return;
  if (outcome.has_value() || call->was_written || call->note.has_value()) {
    std::string& text = TextOf(call->request.id);
    const size_t former = call->replaces ? PlaceOfReply(text, call->request.id) : std::string::npos;
    if (former != std::string::npos) text.erase(former, text.find(',', former) + 1 - former);
    if (call->is_erased) {
      text += EntryOfReply(call->request, StoredReply::kErased, "");
    } else {
      text +=
          outcome.has_value() ? EntryOfReply(call->request, *outcome, bytes) : EntryOfBegun(*call);
    }
    last_expiry_ = std::max(last_expiry_, call->request.expires);
  }
  running_.erase(call);
  ended_.NotifyAll();
}

bool StoredReplies::Runs(const Envelope* envelope) const {
  return std::ranges::find(running_, envelope, &Running::envelope) != running_.end();
}

bool StoredReplies::HoldsSavesOf(const Envelope* envelope) const {
  const auto call = std::ranges::find(running_, envelope, &Running::envelope);
  if (call == running_.end()) return false;
  const bool has_chosen_keys = record().host()->options().keep_replies != Duration::zero();
  return !call->request.is_derived() || (call->request.is_of_step() && has_chosen_keys);
}

// The handlers of a grain that wait at the same time run on one worker, so no notification is missed.
bool StoredReplies::AwaitEnd(const std::string& id, Time deadline) {
  const auto has_id = [&id](const Running& call) { return call.request.id == id; };
  if (std::ranges::none_of(running_, has_id)) return true;
  const FiberMutexLock lock(mutex_);
  while (std::ranges::any_of(running_, has_id)) {
    if (!ended_.WaitUntil(mutex_, deadline)) return false;
  }
  return true;
}

}  // namespace quern::internal
