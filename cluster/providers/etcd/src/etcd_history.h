// The knowledge of etcd's history by which a plane notices that acknowledged writes are gone.
//
// A lower revision is not the only sign: other clients may have written a restored store beyond the
// revision that this plane knows. So the plane also remembers the newest record that it has seen,
// the witness, and reads it again at its revision. For a single thread.

#ifndef QUERN_CLUSTER_SRC_ETCD_HISTORY_H_
#define QUERN_CLUSTER_SRC_ETCD_HISTORY_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "etcd_error.h"
#include "quern/etcd/v1/etcd.pb.h"

namespace quern::cluster {

class EtcdHistory {
 public:
  void Saw(const etcd::v1::ResponseHeader& header) {
    if (cluster_id_ == 0) cluster_id_ = header.cluster_id();
    revision_ = std::max(revision_, header.revision());
  }

  uint64_t cluster_id() const { return cluster_id_; }  // 0 before the first answer
  int64_t revision() const { return revision_; }       // the highest that etcd has shown

  void SawRecord(std::string_view key, int64_t revision) {
    if (revision <= witness_revision_) return;
    witness_ = key;
    witness_revision_ = revision;
    witness_compacted_ = false;
  }

  // Makes Question() ask for the current state of the witness, if that is still the one of `asked`.
  void WasCompacted(const EtcdHistory& asked) {
    witness_compacted_ |= asked.witness_revision_ == witness_revision_;
  }

  // Returns the read that tests this history. Without a witness it reads `any_key`.
  etcd::v1::RangeRequest Question(const std::string& any_key) const {
    etcd::v1::RangeRequest request;
    request.set_key(witness_.empty() ? any_key : witness_);
    request.set_revision(witness_compacted_ ? 0 : witness_revision_);
    request.set_keys_only(true);
    return request;
  }

  // Returns how the answer to Question() contradicts this history, or "" if it does not.
  std::string Contradiction(EtcdError error, const etcd::v1::RangeResponse& answer) const {
    if (error == EtcdError::kFutureRevision) {
      return "it no longer has revision " + std::to_string(witness_revision_) +
             ", or the servers in the URL are not one cluster";
    }
    if (cluster_id_ != 0 && answer.header().cluster_id() != cluster_id_) {
      return "it is another cluster of etcd than before";
    }
    if (answer.header().revision() < revision_) {
      return "it went back from revision " + std::to_string(revision_) + " to " +
             std::to_string(answer.header().revision());
    }
    const int64_t found = answer.kvs().empty() ? 0 : answer.kvs(0).mod_revision();
    // After a compaction, a missing witness may have been deleted properly.
    const bool lost =
        witness_compacted_ ? found != 0 && found < witness_revision_ : found != witness_revision_;
    if (witness_.empty() || !lost) return "";
    return "the write of " + witness_ + " at revision " + std::to_string(witness_revision_) +
           " is gone";
  }

 private:
  uint64_t cluster_id_ = 0;
  int64_t revision_ = 0;
  std::string witness_;
  int64_t witness_revision_ = 0;
  bool witness_compacted_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_ETCD_HISTORY_H_
