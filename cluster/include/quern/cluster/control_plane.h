// The control plane: versioned records with compare-and-set (docs/internals/cluster.md). Everything that
// several nodes may contend for (ownership, leadership, leases) is decided by Create, Update and
// Delete. Reads, lists and watches are hints and never decide anything.
//
//   plane.Update(Table::kControl, "flights.9f2c.view.main", bytes, revision, 1s, [&](CasResult r) {
//     if (r.outcome == CasOutcome::kApplied) revision = r.revision;
//     if (r.outcome == CasOutcome::kUnknown) unknown = true;  // read it again: unknown_write.h
//   });
//
// Thread-safe. No call blocks or suspends. Each callback runs exactly once, on a thread of the
// provider: post to an Executor first. The destructor answers outstanding requests with kUnknown or
// CANCELLED and stops the provider's threads. One conformance suite,
// quern/testing/control_plane_conformance.h, runs on every provider.

#ifndef QUERN_CLUSTER_CONTROL_PLANE_H_
#define QUERN_CLUSTER_CONTROL_PLANE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

// A stored value. `revision` is unique within its table and grows with every applied mutation.
struct Record {
  std::string key;
  std::string value;
  uint64_t revision = 0;
};

enum class CasOutcome : uint8_t {
  kApplied,  // `revision` is the record's new revision
  kRefused,  // the record was not at the expected revision: guaranteed not applied
  kUnsent,   // the store could not be reached: guaranteed not applied
  kUnknown,  // no answer in time: applied, not applied, or applied later
};

struct CasResult {
  CasOutcome outcome = CasOutcome::kUnknown;
  uint64_t revision = 0;
  std::string detail;  // for logs
  // Only with kUnsent: retrying is pointless, because the store never takes this value (`detail`
  // names its size and the limit).
  bool permanent = false;
  bool store_full = false;   // the store lacks space, which usually lasts until an operator acts
  bool adds_record = false;  // a Create() has certainly raised the result of CountRecords() by one
};

// Records are kept in one table per lifetime.
enum class Table : uint8_t {
  kControl,  // views, incarnation, spawn records, datacenters: never expires
  kLease,    // leases: the store may drop what has not moved for ten lease lengths (garbage
             // collection only)
  kState,    // grain state: never expires
};

// The size of a table at one moment.
struct RecordCount {
  uint64_t records = 0;   // a provider may include the deleted ones
  uint64_t revision = 0;  // of the last write that the count includes
  // Counting is so expensive that the caller should not ask again within this time.
  Duration reuse_for = Duration::zero();
  bool includes_deleted = false;  // a Delete() is guaranteed not to lower `records`
};

// A part of a table.
struct RecordPage {
  std::vector<Record> records = {};
  std::string cursor = {};  // of the next page; empty after the last one
};

// A change of a record, or a marker in the stream of a watch.
struct WatchEvent {
  enum class Kind : uint8_t { kPut, kDeleted, kInitialDone, kGap };
  Kind kind = Kind::kPut;  // kGap: events may have been missed; the current records follow as kPut,
                           // then kInitialDone
  Record record;
};

// Ends the watch when destroyed: waits for a callback that runs, and no other begins.
class WatchHandle {
 public:
  virtual ~WatchHandle() = default;
};

class ControlPlane {
 public:
  using CasCallback = std::function<void(CasResult)>;
  using GetCallback = std::function<void(StatusOr<Record>)>;
  using ListCallback = std::function<void(StatusOr<std::vector<Record>>)>;
  using CountCallback = std::function<void(StatusOr<RecordCount>)>;
  using ScanCallback = std::function<void(StatusOr<RecordPage>)>;
  using WatchCallback = std::function<void(const WatchEvent&)>;

  virtual ~ControlPlane() = default;

  // Reads a record. The value may be stale.
  //   NOT_FOUND          There is no such record, or it was deleted.
  //   UNAVAILABLE        The store could not be reached.
  //   DEADLINE_EXCEEDED  No answer came within `timeout`.
  virtual void Get(Table table, std::string_view key, Duration timeout, GetCallback done) = 0;

  // Creates the record. Refused if it exists; a deleted record does not count.
  virtual void Create(Table table, std::string_view key, std::string value, Duration timeout,
                      CasCallback done) = 0;

  // Replaces the value. Refused unless the record is at revision `expected`.
  virtual void Update(Table table, std::string_view key, std::string value, uint64_t expected,
                      Duration timeout, CasCallback done) = 0;

  // Deletes the record and leaves a tombstone. Refused unless it is at revision `expected`.
  virtual void Delete(Table table, std::string_view key, uint64_t expected, Duration timeout,
                      CasCallback done) = 0;

  // Lists the records whose key begins with `prefix` (whole dot-separated tokens), in no particular
  // order.
  virtual void List(Table table, std::string_view prefix, Duration timeout, ListCallback done) = 0;

  // Reports the current records as kPut, then kInitialDone, then every change; intermediate values
  // may be skipped. `on_event` is called by one thread at a time.
  virtual std::unique_ptr<WatchHandle> Watch(Table table, std::string_view prefix,
                                             WatchCallback on_event) = 0;

  // Returns the largest value that the store takes, in bytes, as far as is known now.
  virtual size_t value_bytes_max() const { return SIZE_MAX; }

  // Returns true once the store was found to have lost acknowledged writes, because it was rebuilt
  // or went back to an older state. From then on, claim nothing new on the basis of its records.
  virtual bool store_recreated() const { return false; }

  // Accepts the store as it is now: store_recreated() is false until further writes are lost. A node
  // calls it when it joins after a recovery (store_recovery.h).
  virtual void ForgetLostWrites() {}

  // Counts the records of a table, by which a StoreGuard notices that some have vanished. The count may
  // be stale, but never too high. Fails as Get().
  //   UNIMPLEMENTED  The provider cannot count.
  virtual void CountRecords(Table /*table*/, Duration /*timeout*/, CountCallback done) {
    done(absl::UnimplementedError("this control plane cannot count its records"));
  }

  // Reads a table in pages of a few MiB at most. The first `cursor` is empty. A record that changes
  // meanwhile may be missed. The default returns the whole table. Fails as Get().
  virtual void Scan(Table table, std::string_view /*cursor*/, Duration timeout, ScanCallback done) {
    List(table, "", timeout, [done = std::move(done)](StatusOr<std::vector<Record>> all) {
      all.ok() ? done(RecordPage{*std::move(all)}) : done(all.status());
    });
  }

  // Returns OK if the provider has UpdateAll(), as far as is known now. The error names what it lacks.
  virtual Status CheckUpdateAll() {
    return absl::UnimplementedError("this control plane does not override UpdateAll()");
  }

  // Replaces the values of distinct records of Table::kState at once. Refused as a whole unless each is at
  // its `revision`. With kApplied, `done` gets their new revisions in the same order; these may be equal.
  using UpdateAllCallback = std::function<void(CasResult, std::vector<uint64_t> revisions)>;
  virtual void UpdateAll(std::vector<Record> /*records*/, Duration /*timeout*/,
                         UpdateAllCallback done) {
    done({CasOutcome::kUnsent, 0, std::string(CheckUpdateAll().message()), /*permanent=*/true}, {});
  }
};

// Turns any bytes into one key token that every provider accepts: [A-Za-z0-9_-] stay, other bytes
// become =XX. Keys have the form <cluster>.<incarnation id>.<type>.<escaped id>; keys of grain
// state have no incarnation.
std::string EscapeKeyToken(std::string_view bytes);

// The inverse of EscapeKeyToken().
//   INVALID_ARGUMENT  `token` was not made by EscapeKeyToken().
StatusOr<std::string> UnescapeKeyToken(std::string_view token);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_CONTROL_PLANE_H_
