#include "schedule/import_reader.h"

#include <utility>

#include "quern/runtime/codec.h"
#include "quern/runtime/future.h"
#include "quern/runtime/internal/system_access.h"
#include "schedule/page_store.h"

namespace quern::schedule {

// The readers of all datacenters have the same epoch, so none keeps another out. Any term selects the
// global store.
ImportReader::ImportReader(System& system, Source source)
    : system_(system),
      store_(internal::StateStoreOf(system)),
      epoch_{.home_term = source == Source::kGlobalStore ? 1U : 0U, .counter = 1},
      answers_(ShardAt(system, kWakingShard)) {}

ImportReader::ImportReader(System& system, StateStore& store, Ref<PolledApi> owner)
    : system_(system),
      store_(store),
      catalog_(dynamic_cast<StateCatalog*>(&store)),
      epoch_{.counter = 1},
      answers_(std::move(owner)) {}

Time ImportReader::Advance() {
  answers_.Run();
  const Time now = system_.clock().Now();
  if (now < look_at_) return look_at_;
  look_at_ = TimeAfter(now, kImportCheckEvery);
  if (std::exchange(looking_, true)) return look_at_;
  if (catalog_ == nullptr) {
    ClaimHead();
    return look_at_;
  }
  const auto take = [this](const StatusOr<StoredState>& head) {
    head.ok() && head->exists ? ClaimHead() : NextList();
  };
  catalog_->Find(internal::ImportedWorkId(0), kScheduleShardCallEvery,
                 answers_.Then<StatusOr<StoredState>>(take));
  return look_at_;
}

void ImportReader::ClaimHead() {
  Claim(0, [this](const StateClaim& head, const internal::ImportedWork& work) {
    head_ = head;
    lists_left_ = work.lists;
    NextList();
  });
}

void ImportReader::Claim(uint32_t number, Use use) {
  const auto take = [this, use = std::move(use)](const StatusOr<ClaimedState>& claimed) {
    if (claimed.ok() && !claimed->exists) return NextList();
    internal::ImportedWork work;
    if (claimed.ok() &&
        DerivedCodec<internal::ImportedWork>::Decode(claimed->snapshot.data, &work).ok()) {
      return use(claimed->claim, work);
    }
    head_.reset();
    NextList();
  };
  store_.Claim(internal::ImportedWorkId(number), epoch_, kScheduleShardCallEvery,
               answers_.Then<StatusOr<ClaimedState>>(take));
}

// The head stays if an import has written it since its claim.
void ImportReader::NextList() {
  if (lists_left_ > 0) {
    return Claim(lists_left_--, std::bind_front(&ImportReader::SetEntries, this));
  }
  if (head_.has_value()) store_.Clear(*head_, kScheduleShardCallEvery, [](const auto&) {});
  head_.reset();
  looking_ = false;
}

void ImportReader::SetEntries(const StateClaim& list, const internal::ImportedWork& work) {
  if (work.empty()) return NextList();
  entries_left_ = work.grains.size() + work.pages.size();
  entries_status_ = absl::OkStatus();
  const auto finish = [this](const StatusOr<StateClaim>& cleared) {
    if (!cleared.ok()) head_.reset();
    NextList();
  };
  const auto count = answers_.Then<Status>([this, list, finish](const Status& set) {
    entries_status_.Update(set);
    if (--entries_left_ > 0) return;
    if (!entries_status_.ok()) return finish(entries_status_);
    store_.Clear(list, kScheduleShardCallEvery, answers_.Then<StatusOr<StateClaim>>(finish));
  });
  for (const auto& [kind, key] : work.grains) {
    AskThen(ShardAt(system_, ShardNumberOf({kind, key})), SetRequest{.id = {kind, key}},
            kImportCheckEvery, count);
  }
  for (const auto& [shard, version, data] : work.pages) {
    StatusOr<Page> page = DecodePage({.data = data, .schema_version = version, .marks = {}});
    if (!page.ok() || page->entries.empty()) {
      count(page.status());
      continue;
    }
    const size_t number = ShardNumberOf(page->entries.front().id.receiver());
    const std::string home = epoch_.home_term == 0 ? "" : internal::HomeOfShard(shard);
    AskThen(home.empty() ? ShardAt(system_, number)
                         : HomeShardAt(system_, home, std::to_string(number)),
            AdoptRequest{*std::move(page)}, kImportCheckEvery, count);
  }
}

}  // namespace quern::schedule
