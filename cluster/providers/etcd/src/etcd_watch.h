// One watch: a list, then a stream of the changes after its revision. A stream that ends is resumed
// at the revision of the last event, and repeated events are dropped. The watch lists again and
// reports a gap if etcd is far beyond that revision, has lost writes or cancels the stream, as after
// a compaction, or if a response is too large or malformed.
//
// I/O thread only, except for Silence().

#ifndef QUERN_CLUSTER_SRC_ETCD_WATCH_H_
#define QUERN_CLUSTER_SRC_ETCD_WATCH_H_

#include <cstdint>
#include <memory>
#include <string>

#include "etcd_listing.h"
#include "quern/cluster/callback_gate.h"

namespace quern::cluster {

// It is shared with its handle, and with its own callbacks.
class EtcdWatch : public std::enable_shared_from_this<EtcdWatch> {
 public:
  EtcdWatch(Executor& executor, EtcdLink& link, EtcdCalls& calls, EtcdRange range,
            ControlPlane::WatchCallback on_event);

  // Takes the next step, if one is due. Call it at the start, and when the link has become ready.
  void Advance();

  // Ends the callbacks, and waits for one that runs. Thread-safe.
  void Silence() { gate_.Close(); }

  // Releases the stream and the timer. Idempotent.
  void Stop();

 private:
  void OnListed(const StatusOr<EtcdListing>& listing);
  bool IsFarBehind() const;
  void OpenStream();
  void OnResponse(const std::string& bytes);
  void EndStream();
  void AdvanceLater();
  void Report(WatchEvent::Kind kind, Record record = {});

  Executor& executor_;
  EtcdLink& link_;
  EtcdCalls& calls_;
  const EtcdRange range_;
  const ControlPlane::WatchCallback on_event_;
  CallbackGate gate_;

  int64_t revision_ = 0;  // all changes up to it have been reported; 0: a list is needed
  uint64_t losses_ = 0;   // of the link, when the last list began
  int32_t stream_ = 0;
  Executor::TimerId timer_ = 0;
  int failures_ = 0;
  bool interrupted_ = false;  // its stream has ended
  bool listing_ = false;
  bool listed_before_ = false;
  bool stopped_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_ETCD_WATCH_H_
