// The newest known state of one record that several processes change, with at most one call to the
// control plane under way. It never repeats a write: after a failure it reads the record, pauses if that
// does not help, and lets its owner plan again.
//
// Executor only. While it is busy, it may only be destroyed together with all others of its node. No
// callback runs after that.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_CACHED_RECORD_H_
#define QUERN_CLUSTER_SRC_COORDINATION_CACHED_RECORD_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include <google/protobuf/message_lite.h>

#include "coordination/lock_context.h"
#include "quern/support/lifetime.h"

namespace quern::cluster {

class CachedRecord {
 public:
  enum class Cause : uint8_t {
    kApplied,  // a write was applied
    kTried,    // a write was not, or may have been
    kOther,
  };
  // Called when the record is no longer busy, or a watch has changed it.
  using Changed = std::function<void(Cause)>;

  // `value` receives each newer state, and must outlive this object.
  CachedRecord(LockContext& context, std::string key, google::protobuf::MessageLite& value,
               Changed changed);
  ~CachedRecord() { StopWatching(); }

  // Neither may be called while busy().
  void Read();
  void Write(const google::protobuf::MessageLite& next);

  // Creates the missing record with the value that is known. If that request is applied late, after the
  // record was retired, it thus adds nothing of this process.
  void Create() { Write(value_); }

  // Takes the record for one that has never existed. It has to be read again.
  void Forget();

  // Keeps the record busy for a few round trips. A process that writes without a pause always knows the
  // revision first, and would never let the others in.
  void Yield();

  // Begins to watch the record, unless the node has kElectionWatchesMax watches. Idempotent.
  void Watch();
  void StopWatching();

  const std::string& key() const { return key_; }
  uint64_t revision() const { return revision_; }  // 0: there is no record
  bool busy() const { return busy_; }
  bool is_missing() const { return revision_ == 0 || seems_deleted_; }  // for the next write
  // Returns true if the last read has not found the record, although it was there at seen_at().
  bool has_vanished() const { return has_vanished_; }
  Time seen_at() const { return seen_at_; }
  bool corrupt() const { return corrupt_; }  // the value is empty then

  // Returns LockContext::last_number as of the latest call that has told the record's state; 0 before.
  uint64_t fresh_through() const { return fresh_through_; }
  Time fresh_at() const { return fresh_at_; }
  Duration round_trip() const { return round_trip_; }  // of the latest write

  // Returns true while a write with an unknown outcome may still be applied. Another write ends that.
  bool unsettled() const { return unsettled_at_.has_value(); }

  // Returns why the latest call has failed, or an empty string.
  const std::string& trouble() const { return trouble_; }

 private:
  struct Sent {
    uint64_t number = 0;
    Time at{};
  };

  template <typename Handler>
  auto Posted(Handler handler);

  Sent Stamp() const { return {context_.last_number, context_.node.clock.Now()}; }
  void Get(std::optional<uint64_t> failed_at);
  void OnRead(const Sent& sent, std::optional<uint64_t> failed_at, const StatusOr<Record>& read);
  void OnWritten(const Sent& sent, uint64_t expected, const Record& written,
                 const CasResult& result);
  void Learn(const Record& record);
  void Succeed(const Sent& sent, Cause cause);
  void Fail(std::string trouble, Cause cause);
  Duration RandomPause(int round_trips_max) const;
  void After(Duration pause, std::function<void()> closure);

  LockContext& context_;
  const std::string key_;
  google::protobuf::MessageLite& value_;
  const Changed changed_;
  uint64_t revision_ = 0;
  uint64_t fresh_through_ = 0;
  Time fresh_at_ = Time::min();
  Duration round_trip_{};
  std::optional<uint64_t> unsettled_at_;  // the revision that the unknown write expected
  bool busy_ = false;
  bool corrupt_ = false;
  bool seems_deleted_ = false;
  bool has_vanished_ = false;
  Time seen_at_ = Time::min();
  int failures_ = 0;   // in a row
  int conflicts_ = 0;  // writes in a row that were not applied
  std::string trouble_;
  std::unique_ptr<WatchHandle> watch_;
  support::Lifetime lifetime_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_CACHED_RECORD_H_
