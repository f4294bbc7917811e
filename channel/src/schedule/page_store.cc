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
      ids.emplace_back(kPageKind, shard_.id().key + "." + std::to_string(page));
    }
    std::vector<StatusOr<ClaimedState>> claimed = shard_.ClaimAll(ids);
    for (size_t i = 0; i < ids.size(); ++i) {
      StatusOr<Page> page =
          claimed[i].ok() ? DecodePage(claimed[i]->snapshot) : claimed[i].status();
      if (!page.ok()) return delivery::Prefixed("read " + ids[i].ToString(), page.status());
      pages.push_back(*std::move(page));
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
    if (result->ok()) claims_[number] = *std::move(*result);
    ++result;
  }
  if (failure.ok() || !written) return failure;
  return absl::DeadlineExceededError("the change may not have been stored: " + failure.ToString());
}

}  // namespace quern::schedule
