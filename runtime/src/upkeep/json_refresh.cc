#include "upkeep/json_refresh.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/await_answer.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/home_marks.h"
#include "quern/runtime/internal/json_writer.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/system_access.h"

namespace quern::internal {
namespace {

constexpr size_t kRefreshPageStates = 500;
constexpr int kRewritesMax = 8;
constexpr Duration kRefreshTimeout = std::chrono::seconds(20);
// Within this time, each process that writes another form notices the refresh.
constexpr Duration kWritersNoticeAfter = std::chrono::seconds(3);
constexpr Duration kPauseBesideOtherWriters = std::chrono::seconds(10);

}  // namespace

Status JsonRefresh::Change(DescriptionPlace::Edit edit) {
  StatusOr<KindDescription> stored =
      AwaitAnswer<KindDescription>(system_, kRefreshTimeout, [&](auto done) {
        work_.tables->descriptions().Change(work_.kind, std::move(edit), kRefreshTimeout,
                                            std::move(done));
      });
  if (!stored.ok()) return stored.status();
  description_ = *std::move(stored);
  return absl::OkStatus();
}

// It gives way for good once a refresh to another form has ended.
StatusOr<std::optional<Duration>> JsonRefresh::Join() {
  const auto join = [form = form_, attempt = RandomOf(system_).Next() | 1,
                     is_first = !has_joined_](KindDescription& kind) {
    if (kind.refresh.attempt != 0 && kind.refresh.form == form.Id()) return;
    if (!is_first && std::ranges::count(kind.json_forms, form.Id(), &JsonForm::Id) == 0) return;
    kind.Announce(form);
    if (!kind.NeedsRefresh(form)) return;
    for (JsonForm& other : kind.json_forms) other.is_closing = other.Id() != form.Id();
    kind.refresh = {.form = form.Id(), .attempt = attempt};
  };
  if (Status joined = Change(join); !joined.ok()) return joined;
  has_joined_ = true;
  if (description_.refresh.form != form_.Id()) return std::nullopt;
  attempt_ = description_.refresh.attempt;
  const bool has_writers = work_.tables->is_shared() && description_.json_forms.size() > 1;
  return has_writers ? kWritersNoticeAfter : Duration::zero();
}

StatusOr<std::optional<Duration>> JsonRefresh::Step() {
  if (attempt_ == 0) return Join();
  if (Status read = Change(nullptr); !read.ok()) return read;
  if (!description_.NeedsRefresh(form_)) return std::nullopt;
  if (description_.refresh.attempt != attempt_) {
    attempt_ = 0;
    return kPauseBesideOtherWriters;
  }
  StatusOr<std::vector<StoredRevision>> page = ReadPage();
  if (!page.ok()) return page.status();
  const auto advance = [form = form_, attempt = attempt_, from = description_.refresh.after,
                        count = page->size(),
                        last = page->empty() ? "" : page->back().key](KindDescription& kind) {
    if (kind.refresh.attempt != attempt || kind.refresh.after != from) return;
    kind.refresh.after = last;
    kind.refresh.count += count;
    if (count != 0) return;
    kind.json_forms = {form};
    kind.has_all_json_forms = true;
    kind.refresh = {};
  };
  // A record that was saved since the first read has the JSON of its layout. One that was only claimed has not.
  for (int round = 0; !page->empty(); ++round) {
    const auto missed =
        Rewrite(*page, /*trusts_layouts=*/round != 0 || description_.json_forms.size() == 1);
    if (!missed.ok()) return missed.status();
    if (missed->empty()) break;
    if (round == kRewritesMax)
      return absl::AbortedError("the record of " + missed->front() +
                                " keeps changing or is locked");
    page = ReadPage();
    if (!page.ok()) return page.status();
    // New or grown states have pushed it out of the page.
    if (page->empty() || page->back().key < std::ranges::max(*missed)) return Duration::zero();
    std::erase_if(*page, [&](const StoredRevision& row) {
      return std::ranges::count(*missed, row.key) == 0;
    });
  }
  if (Status advanced = Change(advance); !advanced.ok()) return advanced;
  return description_.NeedsRefresh(form_) ? std::optional(Duration::zero()) : std::nullopt;
}

StatusOr<std::vector<StoredRevision>> JsonRefresh::ReadPage() const {
  return AwaitAnswer<std::vector<StoredRevision>>(system_, kRefreshTimeout, [&](auto done) {
    work_.tables->ReadStates(work_.kind, description_.refresh.after, kRefreshPageStates,
                             kRefreshTimeout, std::move(done));
  });
}

// While no other form is known, a state that this program cannot read keeps its JSON, as it did before.
StatusOr<std::vector<std::string>> JsonRefresh::Rewrite(const std::vector<StoredRevision>& page,
                                                        bool trusts_layouts) {
  std::vector<NewJson> rows;
  for (const StoredRevision& row : page) {
    StatusOr<std::string> json = JsonFor(row, trusts_layouts);
    if (absl::IsDataLoss(json.status()) && description_.json_forms.size() == 1) continue;
    if (!json.ok()) {
      return Status(json.status().code(),
                    absl::StrCat("the state of ", row.key, ": ", json.status().message()));
    }
    if (!json->empty()) rows.push_back({row.key, row.revision, *std::move(json)});
  }
  if (rows.empty()) return std::vector<std::string>();
  return AwaitAnswer<std::vector<std::string>>(system_, kRefreshTimeout, [&](auto done) {
    work_.tables->ReplaceJson(work_.kind, std::move(rows), kRefreshTimeout, std::move(done));
  });
}

StatusOr<std::string> JsonRefresh::JsonFor(const StoredRevision& row, bool trusts_layouts) const {
  if (IsPlaceholder(row.state)) return "";
  StatusOr<RecordContent> record = DecodeRecord(row.state);
  if (!record.ok()) return record.status();
  StoredValue& value = record->value;
  const KindRelease& own = work_.release;
  const bool is_own =
      value.version == own.schema_version && SplitLayout(value.bytes).layout == own.layout;
  if (!value.exists || (trusts_layouts && is_own && row.has_json && record->events.replay == 0))
    return "";
  if (value.version > own.schema_version)
    return absl::DataLossError("a newer program has saved it");
  std::string bytes;
  Status read = description_.RestateValue(own, work_.type.schema, value.version, value.bytes);
  if (read.ok()) {
    const auto migration = value.version < own.schema_version ? work_.type.migration : nullptr;
    DecodeFor(system_,
              [&] { read = work_.type.reread(migration, value.version, value.bytes, &bytes); });
  }
  if (own.is_journal && (!read.ok() || record->events.replay != 0)) {
    const StatusOr<bool> saved =
        system_.Grain<WakeStateApi>(row.key, work_.kind).Ask(AddLayout{}, kRefreshTimeout);
    return saved.ok() ? StatusOr<std::string>("") : saved.status();
  }
  std::string json;
  if (read.ok())
    read = AppendJson(JsonShape::Of(*work_.type.schema), bytes, JsonStyle::kStored, &json);
  if (!read.ok()) return absl::DataLossError(read.message());
  return json;
}

}  // namespace quern::internal
