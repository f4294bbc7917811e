#include "schedule/page_store.h"

#include <string>
#include <utility>

#include "delivery/retry.h"
#include "quern/runtime/codec.h"

namespace quern::schedule {
namespace {

// All shards may start together, and each claim has to end within the timeout of the store.
constexpr size_t kClaimsAtOnce = 16;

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
  if (Status read = DerivedCodec<Page>::Decode(snapshot.data, &page); !read.ok()) return read;
  return page;
}

StatusOr<std::vector<Page>> PageStore::ClaimUpTo(uint32_t count) {
  std::vector<Page> pages;
  while (claims_.size() < count) {
    std::vector<GrainId> ids;
    for (size_t page = claims_.size(); page < count && ids.size() < kClaimsAtOnce; ++page) {
      ids.push_back(IdOf(page));
    }
    std::vector<StatusOr<ClaimedState>> claimed = shard_.ClaimAll(ids);
    for (size_t i = 0; i < ids.size(); ++i) {
      StatusOr<Page> page =
          claimed[i].ok() ? DecodePage(claimed[i]->snapshot) : claimed[i].status();
      if (!page.ok()) return delivery::Prefixed("read " + ids[i].ToString(), page.status());
      pages.push_back(*std::move(page));
      if (!claimed[i]->exists) missing_.insert(static_cast<uint32_t>(claims_.size()));
      claims_.push_back(std::move(claimed[i]->claim));
    }
  }
  return pages;
}

Status PageStore::Write(const std::map<uint32_t, Page>& pages) {
  std::vector<std::pair<StateClaim, StateSnapshot>> writes;
  writes.reserve(pages.size());
  for (const auto& [number, page] : pages) writes.emplace_back(claims_[number], EncodePage(page));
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
