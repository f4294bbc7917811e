#include "quarantine/crash_store.h"

#include <chrono>
#include <optional>
#include <utility>

#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/store_notes.h"
#include "quern/cluster/internal/typed_records.h"

namespace quern::internal {
namespace {

using cluster::Record;
using cluster::Table;

constexpr Duration kCrashStoreTimeout = std::chrono::seconds(1);

class PlaneCrashStore final : public CrashStore {
 public:
  PlaneCrashStore(cluster::ControlPlane& plane, const std::string& cluster, const std::string& own)
      : plane_(plane),
        ledger_key_(cluster::EscapeKeyToken(cluster) + ".crashes.ledger"),
        processes_(cluster::EscapeKeyToken(cluster) + ".process"),
        own_key_(processes_ + "." + cluster::EscapeKeyToken(own)) {}

  StatusOr<Record> ReadLedger() override {
    return ReadControl(plane_, ledger_key_, kCrashStoreTimeout);
  }
  Status WriteLedger(const Record& ledger) override { return Write(ledger).status(); }

  std::unique_ptr<cluster::WatchHandle> WatchLedger(
      std::function<void(const std::string&)> on_change) override {
    using Kind = cluster::WatchEvent::Kind;
    // An empty ledger is a deleted record, of which a watch that begins or resumes later reports nothing.
    const auto on_event = [on_change = std::move(on_change),
                           exists = false](const cluster::WatchEvent& event) mutable {
      if (event.kind != Kind::kInitialDone) exists = event.kind == Kind::kPut;
      if (event.kind == Kind::kPut) on_change(event.record.value);
      if (event.kind != Kind::kGap && !exists) on_change("");
    };
    return plane_.Watch(Table::kControl, ledger_key_, on_event);
  }

  StatusOr<std::vector<Record>> ListProcesses() override {
    return ListControl(plane_, processes_, kCrashStoreTimeout);
  }

  Status DeleteProcess(const Record& record) override {
    return Write({record.key, "", record.revision}).status();
  }

  // Another node deletes the record if this one is evicted, so a refusal is followed by a read.
  Status WriteOwn(const std::string& value) override {
    if (own_revision_.has_value()) {
      Status written = WriteOwnAt(*own_revision_, value);
      if (!absl::IsAborted(written)) return written;
    }
    const StatusOr<Record> read = ReadControl(plane_, own_key_, kCrashStoreTimeout);
    return read.ok() ? WriteOwnAt(read->revision, value) : read.status();
  }

  bool is_shared() const override { return true; }

 private:
  Status WriteOwnAt(uint64_t revision, const std::string& value) {
    const StatusOr<uint64_t> written = Write({own_key_, value, revision});
    own_revision_ = written.ok() ? std::optional(*written) : std::nullopt;
    return written.status();
  }

  // Returns the new revision. An empty value deletes the record. A conflict is ABORTED.
  StatusOr<uint64_t> Write(const Record& record) {
    const bool deletes = record.value.empty();
    if (deletes && record.revision == 0) return uint64_t{0};
    if (plane_.store_recreated())
      return absl::UnavailableError("the control plane has lost writes");
    const auto result = BlockFor<cluster::CasResult>(kCrashStoreTimeout, [&](auto done) {
      if (deletes)
        return plane_.Delete(Table::kControl, record.key, record.revision, kCrashStoreTimeout,
                             done);
      cluster::internal::WriteRecord(plane_, Table::kControl, record.key, record.value,
                                     record.revision, kCrashStoreTimeout, done);
    });
    if (!result.ok()) return result.status();
    if (result->outcome == cluster::CasOutcome::kApplied) return deletes ? 0 : result->revision;
    const std::string text = "write " + record.key + ": " + result->detail;
    return result->outcome == cluster::CasOutcome::kRefused ? absl::AbortedError(text)
                                                            : absl::UnavailableError(text);
  }

  cluster::ControlPlane& plane_;
  const std::string ledger_key_;
  const std::string processes_;
  const std::string own_key_;
  std::optional<uint64_t> own_revision_ = 0;  // empty: unknown
};

class CatalogCrashStore final : public CrashStore {
 public:
  explicit CatalogCrashStore(StateCatalog& catalog) : catalog_(catalog) {}

  StatusOr<Record> ReadLedger() override { return Read("crashes"); }
  Status WriteLedger(const Record& ledger) override { return Write("crashes", ledger.value); }
  std::unique_ptr<cluster::WatchHandle> WatchLedger(
      std::function<void(const std::string&)> /*on_change*/) override {
    return nullptr;
  }

  StatusOr<std::vector<Record>> ListProcesses() override {
    const StatusOr<Record> last = Read("process");
    if (!last.ok()) return last.status();
    return last->value.empty() ? std::vector<Record>() : std::vector<Record>{*last};
  }
  // WriteOwn() replaces it.
  Status DeleteProcess(const Record& /*record*/) override { return absl::OkStatus(); }
  Status WriteOwn(const std::string& value) override { return Write("process", value); }

  bool is_shared() const override { return false; }

 private:
  StatusOr<Record> Read(const std::string& name) {
    return ReadStoreNote(catalog_, name, kCrashStoreTimeout);
  }
  Status Write(const std::string& name, const std::string& value) {
    return WriteStoreNote(catalog_, name, value, kCrashStoreTimeout);
  }

  StateCatalog& catalog_;
};

}  // namespace

std::unique_ptr<CrashStore> CrashStoreIn(cluster::ControlPlane& plane, const std::string& cluster,
                                         const std::string& own) {
  return std::make_unique<PlaneCrashStore>(plane, cluster, own);
}

std::unique_ptr<CrashStore> CrashStoreIn(StateCatalog& catalog) {
  return std::make_unique<CatalogCrashStore>(catalog);
}

}  // namespace quern::internal
