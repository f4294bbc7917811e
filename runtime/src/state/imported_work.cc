#include "quern/runtime/internal/imported_work.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "quern/runtime/codec.h"
#include "state/audit_calls.h"

namespace quern::internal {
namespace {

constexpr size_t kGrainsPerWorkList = 256;
// A shard that claims a record between the steps of a change makes that change begin again.
constexpr int kWorkListTriesMax = 10;

// Returns true if it has changed the record.
using WorkChange = std::function<bool(ImportedWork&)>;

Status TryWorkChange(StateCatalog& to, const GrainId& id, Duration timeout,
                     const WorkChange& change) {
  const AuditCalls calls{.store = to.store(), .catalog = &to, .timeout = timeout};
  const StatusOr<StoredState> found = calls.Find(id);
  if (!found.ok()) return found.status();
  const StatusOr<ClaimedState> claimed = calls.Claim(id, found->epoch);
  if (!claimed.ok()) return claimed.status();
  ImportedWork work;
  Status read = DerivedCodec<ImportedWork>::Decode(claimed->snapshot.data, &work);
  if (!read.ok() || !change(work)) return read;
  return calls.Save(claimed->claim, AuditCalls::Encode(work)).status();
}

Status ChangeWork(StateCatalog& to, uint32_t number, Duration timeout, const WorkChange& change) {
  for (int tries = 1;; ++tries) {
    Status changed = TryWorkChange(to, ImportedWorkId(number), timeout, change);
    if (!absl::IsAborted(changed) || tries == kWorkListTriesMax) return changed;
  }
}

// Puts the items into lists that are empty, by calls of add(list, item).
template <typename Item, typename Add>
Status AppendLists(StateCatalog& to, std::span<const Item> items, size_t per_list, Duration timeout,
                   Add add) {
  if (items.empty()) return absl::OkStatus();
  uint32_t last = 0;
  Status status = ChangeWork(to, 0, timeout, [&](const ImportedWork& head) {
    last = head.lists;
    return false;
  });
  while (status.ok() && !items.empty()) {
    size_t taken = 0;
    status = ChangeWork(to, ++last, timeout, [&](ImportedWork& list) {
      taken = list.empty() ? std::min(items.size(), per_list) : 0;
      for (const Item& item : items.first(taken)) add(list, item);
      return taken != 0;
    });
    items = items.subspan(taken);
  }
  if (!status.ok()) return status;
  return ChangeWork(to, 0, timeout, [&](ImportedWork& head) {
    head.lists = std::max(head.lists, last);
    return true;
  });
}

}  // namespace

Status NoteImportedWork(StateCatalog& to, std::span<const GrainId> grains, Duration timeout) {
  return AppendLists(
      to, grains, kGrainsPerWorkList, timeout,
      [](ImportedWork& list, const GrainId& id) { list.grains.push_back({id.kind, id.key}); });
}

Status NoteImportedPages(StateCatalog& to, std::span<const ImportedWork::Page> pages,
                         Duration timeout) {
  return AppendLists(to, pages, /*per_list=*/1, timeout,
                     [](ImportedWork& list, const auto& page) { list.pages.push_back(page); });
}

}  // namespace quern::internal
