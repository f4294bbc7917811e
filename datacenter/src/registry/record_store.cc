#include "registry/record_store.h"

#include <utility>

#include "quern/cluster/internal/typed_records.h"
#include "quern/datacenter/v1/datacenter.pb.h"
#include "quern/runtime/check.h"

namespace quern::datacenter {
namespace {

using cluster::Table;
using cluster::WatchEvent;

constexpr char kKeyType[] = "datacenter";

}  // namespace

void RecordStore::Open() {
  if (std::exchange(opening_, true)) return;
  // The control plane may call back, and retry on the executor, after the registry has ended.
  const auto executor = context_.executor;
  cluster::OpenStoreIncarnation(global_, *executor,
                                {.cluster = context_.options.cluster_id,
                                 .timeout = SaturatingMultiply(context_.options.try_timeout, 10),
                                 .clock = &context_.clock,
                                 .random = &context_.random},
                                executor->Wrap<StatusOr<cluster::StoreIdentity>>(
                                    [this](const auto& identity) { OnIdentity(identity); }));
}

void RecordStore::Reopen(uint64_t era) {
  context_.table.SetEra(era);
  context_.table.ForgetRevisions();
  ++watch_number_;
  opening_ = false;
  Open();
}

void RecordStore::OnIdentity(const StatusOr<cluster::StoreIdentity>& identity) {
  if (!identity.ok()) {
    context_.logger.Log(LogLevel::kWarn, "the global control plane does not answer; trying again",
                        {{"error", identity.status().ToString()}});
    context_.executor->PostAfter(context_.options.try_timeout, [this] {
      opening_ = false;
      Open();
    });
    return;
  }
  if (is_open()) context_.table.ForgetRevisions();
  ++watch_number_;
  keys_.emplace(context_.options.cluster_id, identity->id);
  context_.table.SetOrigin(identity->id);
  if (watching_) Watch();
  for (const auto& opened : opened_) opened();
}

void RecordStore::SetWatching(bool watching) {
  if (std::exchange(watching_, watching) == watching) return;
  ++watch_number_;
  watch_.reset();
  if (watching) is_open() ? Watch() : Open();
}

void RecordStore::Watch() {
  context_.table.ForgetCounters();
  ExpectListing();
  watch_ = global_.Watch(
      Table::kControl, keys_->Prefix(kKeyType),
      context_.executor->Wrap<WatchEvent>([this, number = watch_number_](const WatchEvent& event) {
        if (number == watch_number_) OnEvent(event);
      }));
}

void RecordStore::OnEvent(const WatchEvent& event) {
  using enum WatchEvent::Kind;
  if (event.kind == kGap) ExpectListing();
  if (event.kind == kInitialDone) listing_ = false;
  if (event.kind == kPut) Adopt(event.record);
  if (event.kind == kPut || event.kind == kDeleted) {
    const StatusOr<std::string> id = keys_->IdOf(kKeyType, event.record.key);
    if (id.ok()) unlisted_.erase(*id);
    if (id.ok() && event.kind == kDeleted) context_.table.Remove(*id);
  }
  if (!listing_) RemoveUnlisted();
  context_.table.Notify();
}

void RecordStore::ExpectListing() {
  listing_ = true;
  unlisted_.clear();
  for (const auto& [id, entry] : context_.table.entries()) unlisted_[id] = entry.revision;
}

// A record that is missing from a listing was deleted while no watch saw it. It stays until it is stale,
// because the store may have lost it, and a running datacenter then writes it again.
void RecordStore::RemoveUnlisted() {
  std::erase_if(unlisted_, [this](const auto& unlisted) {
    const auto& [id, revision] = unlisted;
    const RecordTable::Entry* entry = context_.table.EntryOf(id);
    if (entry == nullptr || entry->revision != revision) return true;
    if (!context_.table.IsStale(*entry)) return false;
    context_.table.Remove(id);
    return true;
  });
}

bool RecordStore::Adopt(const cluster::Record& record) {
  v1::Datacenter parsed;
  if (!parsed.ParseFromString(record.value) || parsed.id().empty() ||
      keys_->Key(kKeyType, parsed.id()) != record.key) {
    context_.logger.Log(LogLevel::kError, "ignored a datacenter record that cannot be parsed",
                        {{"key", record.key}});
    return false;
  }
  context_.table.Adopt(parsed, record.revision);
  if (watching_) context_.table.Count(parsed, record.revision);
  return true;
}

void RecordStore::Read(const std::string& id, ReadDone done) {
  const auto on_read = [this, id, done = std::move(done)](const StatusOr<cluster::Record>& read) {
    if (read.ok() && !Adopt(*read)) {
      return done(absl::DataLossError("datacenter " + id + ": its record cannot be parsed"));
    }
    context_.table.Notify();
    done(read);
  };
  global_.Get(Table::kControl, keys_->Key(kKeyType, id), context_.options.try_timeout,
              context_.executor->Wrap<StatusOr<cluster::Record>>(on_read));
}

void RecordStore::Write(v1::Datacenter record, uint64_t expected, WriteDone done) {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  record.set_nonce(context_.random.Next());
  const std::string key = keys_->Key(kKeyType, record.id());
  const std::string value = record.SerializeAsString();
  auto on_written = context_.executor->Wrap<cluster::CasResult>(
      [this, key, value, done = std::move(done)](const cluster::CasResult& result) {
        const bool is_of_this_store = keys_->IdOf(kKeyType, key).ok();
        if (result.outcome == cluster::CasOutcome::kApplied && is_of_this_store) {
          Adopt({key, value, result.revision});
        }
        context_.table.Notify();
        done(result);
      });
  cluster::internal::WriteRecord(global_, Table::kControl, key, value, expected,
                                 context_.options.try_timeout, std::move(on_written));
}

}  // namespace quern::datacenter
