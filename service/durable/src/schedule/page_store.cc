#include "schedule/page_store.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <absl/strings/numbers.h>

#include "delivery/retry.h"
#include "quern/runtime/check.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/fiber_sync.h"
#include "quern/runtime/internal/row_store.h"
#include "quern/runtime/internal/system_access.h"

namespace quern::schedule {
namespace {

// All shards may start together, and each claim has to end within the timeout of the store.
constexpr size_t kClaimsAtOnce = 16;
constexpr char kIndexPart[] = "index";  // the key of a row is the number of its page

// Suspends.
StatusOr<internal::RowPage> AwaitIndexRows(internal::RowStore& store, const StateClaim& claim,
                                           std::string from) {
  // Shared, because the callback still unlocks the mutex when the wait ends.
  struct Wait {
    FiberMutex mutex;
    FiberCondVar answered;
    std::optional<StatusOr<internal::RowPage>> rows;
  };
  const auto wait = std::make_shared<Wait>();
  store.ReadRows(claim, {.part = kIndexPart, .from = std::move(from)}, kScheduleShardCallEvery,
                 [wait](StatusOr<internal::RowPage> rows) {
                   const FiberMutexLock lock(wait->mutex);
                   wait->rows = std::move(rows);
                   wait->answered.NotifyOne();
                 });
  const FiberMutexLock lock(wait->mutex);
  while (!wait->rows.has_value()) wait->answered.Wait(wait->mutex);
  return *std::move(wait->rows);
}

}  // namespace

StateSnapshot EncodePage(const Page& page) {
  StateSnapshot snapshot;
  snapshot.schema_version = kPageVersion;
  DerivedCodec<Page>::Encode(page, &snapshot.data);
  return snapshot;
}

StatusOr<Page> DecodePage(const StateSnapshot& snapshot) {
  if (snapshot.schema_version > kPageVersion) {
    return absl::FailedPreconditionError("it has format " +
                                         std::to_string(snapshot.schema_version) +
                                         ", which needs a newer version of Quern");
  }
  Page page;
  const Status read = DerivedCodec<Page>::Decode(snapshot.data, &page);
  if (read.ok()) return page;
  return Status(read.code(), std::string(read.message()) + "; set it aside with: quern repair");
}

StatusOr<PageSummaries> PageStore::Open(uint32_t count) {
  claims_.resize(count);
  if (count == 0) return PageSummaries();
  if (Status claimed = Claim(PageNumbers{0}).status(); !claimed.ok()) return claimed;
  if (has_index()) return ReadIndex();
  // A store in front of one with rows may hide an index, which would become outdated.
  if (keeps_rows_ && count > 1 && !missing_.contains(0)) {
    if (Status deleted = Write({{0, first_}}); !deleted.ok()) return deleted;
  }
  return PageSummaries();
}

// A page whose summary cannot be read is loaded.
StatusOr<PageSummaries> PageStore::ReadIndex() {
  PageSummaries summaries;
  std::vector<internal::StoredRow> useless;
  for (std::string from;;) {
    const StatusOr<internal::RowPage> read = AwaitIndexRows(*rows_, claims_[0], from);
    if (!read.ok()) return delivery::Prefixed("read " + IdOf(0).ToString(), read.status());
    for (const internal::StoredRow& row : read->rows) {
      uint32_t number = 0;
      PageSummary summary;
      if (absl::SimpleAtoi(row.key, &number) && number > 0 && number < claims_.size() &&
          DerivedCodec<PageSummary>::Decode(row.data.value_or(""), &summary).ok()) {
        indexed_.insert(number);
        summaries.emplace(number, std::move(summary));
      } else {
        useless.push_back({kIndexPart, row.key});
      }
    }
    if (!read->has_more) break;
    from = read->rows.back().key + '\0';
  }
  if (Status deleted = WriteIndex(std::move(useless)); !deleted.ok()) return deleted;
  return summaries;
}

StatusOr<std::vector<Page>> PageStore::Claim(std::span<const uint32_t> numbers) {
  std::vector<Page> pages;
  while (pages.size() < numbers.size()) {
    const auto some =
        numbers.subspan(pages.size(), std::min(kClaimsAtOnce, numbers.size() - pages.size()));
    std::vector<GrainId> ids;
    for (const uint32_t number : some) ids.push_back(IdOf(number));
    std::vector<StatusOr<ClaimedState>> claimed = shard_.ClaimAll(ids);
    for (size_t i = 0; i < ids.size(); ++i) {
      StatusOr<Page> page =
          claimed[i].ok() ? DecodePage(claimed[i]->snapshot) : claimed[i].status();
      if (!page.ok()) return delivery::Prefixed("read " + ids[i].ToString(), page.status());
      pages.push_back(*std::move(page));
      if (!claimed[i]->exists) missing_.insert(some[i]);
      claims_[some[i]] = std::move(claimed[i]->claim);
      if (some[i] != 0) continue;
      first_ = pages.back();
      keeps_rows_ = claimed[i]->keeps_rows;
      rows_ = keeps_rows_ ? internal::StateStoreOf(shard_.system()).row_store() : nullptr;
    }
  }
  return pages;
}

Status PageStore::GrowTo(uint32_t count) {
  PageNumbers added;
  for (auto number = static_cast<uint32_t>(claims_.size()); number < count; ++number) {
    added.push_back(number);
    claims_.emplace_back();
  }
  return Claim(added).status();
}

Status PageStore::Index(const PageSummaries& summaries, int64_t latest_sent) {
  std::vector<internal::StoredRow> added;
  for (const auto& [number, summary] : summaries) {
    if (!indexed_.insert(number).second) continue;
    added.push_back({kIndexPart, std::to_string(number)});
    DerivedCodec<PageSummary>::Encode(summary, &added.back().data.emplace());
  }
  first_.latest_sent = latest_sent;  // the next activation does not read it in those pages
  return WriteIndex(std::move(added));
}

Status PageStore::WriteIndex(std::vector<internal::StoredRow> changes) {
  if (changes.empty()) return absl::OkStatus();
  QUERN_DCHECK(has_index());
  std::vector<std::pair<StateClaim, StateSnapshot>> write;
  write.emplace_back(claims_[0], EncodePage(first_));
  write[0].second.rows.emplace().changes = std::move(changes);
  StatusOr<StateClaim> saved = std::move(shard_.SaveAll(std::move(write))[0]);
  if (!saved.ok()) return saved.status();
  claims_[0] = *std::move(saved);
  return absl::OkStatus();
}

Status PageStore::Write(const std::map<uint32_t, Page>& pages) {
  const bool keeps_index = !indexed_.empty();
  std::vector<internal::StoredRow> outdated;
  for (const auto& [number, page] : pages) {
    if (indexed_.erase(number) != 0) outdated.push_back({kIndexPart, std::to_string(number)});
  }
  if (const Status deleted = WriteIndex(std::move(outdated)); !deleted.ok()) {
    return WithReason(absl::UnavailableError("cannot change the index: " + deleted.ToString()),
                      Reason::kStorageUnavailable);
  }
  std::vector<std::pair<StateClaim, StateSnapshot>> writes;
  writes.reserve(pages.size());
  for (const auto& [number, page] : pages) {
    writes.emplace_back(claims_[number], EncodePage(page));
    if (number != 0) continue;
    first_ = page;
    if (keeps_index) writes.back().second.rows.emplace();
  }
  std::vector<StatusOr<StateClaim>> saved = shard_.SaveAll(std::move(writes));
  Status failure;
  bool written = false;
  auto result = saved.begin();
  for (const auto& [number, page] : pages) {
    failure.Update(result->status());
    written |= !absl::IsUnavailable(result->status());
    missing_.erase(number);
    if (result->ok()) claims_[number] = *std::move(*result);
    ++result;
  }
  if (failure.ok() || !written) return failure;
  return absl::DeadlineExceededError("the change may not have been stored: " + failure.ToString());
}

// A StateStore reads only by claiming. Unlike a save, that leaves a missing record missing, so an
// import still writes it.
bool PageStore::FindsImport(bool is_empty) {
  std::vector<uint32_t> numbers;
  if (is_empty && !missing_.contains(0)) numbers.push_back(0);
  for (auto it = missing_.begin(); it != missing_.end() && numbers.size() < kClaimsAtOnce; ++it) {
    numbers.push_back(*it);
  }
  if (numbers.empty()) return false;
  std::vector<GrainId> ids;
  for (const uint32_t number : numbers) ids.push_back(IdOf(number));
  std::vector<StatusOr<ClaimedState>> claimed = shard_.ClaimAll(ids);
  for (size_t i = 0; i < numbers.size(); ++i) {
    if (!claimed[i].ok()) continue;  // the next call tries again
    const StatusOr<Page> page = DecodePage(claimed[i]->snapshot);
    // The former claim stays, so this activation cannot overwrite what it has not loaded.
    if (!page.ok() || !page->entries.empty()) return true;
    if (numbers[i] < claims_.size()) claims_[numbers[i]] = std::move(claimed[i]->claim);
  }
  return false;
}

GrainId PageStore::IdOf(size_t page) const {
  return GrainId(kPageKind, shard_.id().key + "." + std::to_string(page));
}

}  // namespace quern::schedule
