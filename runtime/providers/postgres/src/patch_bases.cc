#include "patch_bases.h"

#include <optional>
#include <utility>

#include "patch.h"
#include "quern/runtime/internal/scrub.h"

namespace quern::postgres {

void PatchBases::Shorten(Call& write) {
  if (write.data.size() < kPatchedBytesMin) return;
  absl::ReleasableMutexLock lock(&mutex_);
  Base base = Remove(write.claim.id);
  lock.Release();
  if (write.rows.has_value() && internal::Scrubs(*write.rows)) return;
  if (base.last_erasure != write.last_erasure) return;  // the erased bytes would stay in `data`
  if (base.data.empty() || base.revision != write.claim.revision) return;
  const std::optional<std::string> patch = MakePatch(base.data, write.data);
  if (!patch.has_value()) return;
  write.marks.insert(0, *patch);
  write.data = std::move(base.data);
  write.is_patch = true;
}

void PatchBases::Note(Call& write, uint64_t revision) {
  if (write.data.size() < kPatchedBytesMin || write.data.size() > kPatchBaseBytesMax) return;
  write.data.shrink_to_fit();
  const absl::MutexLock lock(&mutex_);
  Remove(write.claim.id);
  bytes_ += write.data.size();
  by_id_[write.claim.id] = bases_.insert(
      bases_.end(), {write.claim.id, revision, write.last_erasure, std::move(write.data)});
  while (bytes_ > kPatchBaseBytesMax) Remove(bases_.front().id);
}

PatchBases::Base PatchBases::Remove(const GrainId& id) {
  const auto entry = by_id_.extract(id);
  if (!entry) return {};
  Base base = std::move(*entry.mapped());
  bases_.erase(entry.mapped());
  bytes_ -= base.data.size();
  return base;
}

}  // namespace quern::postgres
