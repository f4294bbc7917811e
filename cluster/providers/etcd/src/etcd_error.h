// The meaning of etcd's errors. Several of them share one code of gRPC, so they are told apart by
// their text, as etcd's own client does (api/v3rpc/rpctypes/error.go). Pure functions.

#ifndef QUERN_CLUSTER_SRC_ETCD_ERROR_H_
#define QUERN_CLUSTER_SRC_ETCD_ERROR_H_

#include <cstdint>

#include "grpc_connection.h"

namespace quern::cluster {

enum class EtcdError : uint8_t {
  kNone,
  // A write may have been applied:
  kOther,
  kNoSpace,  // also returned after the write that crosses the quota (etcdserver/apply/quota.go)
  // A write is guaranteed not to have been applied:
  kUnsent,
  kMemberUnfit,  // it has no leader, or is a learner
  kToken,        // missing, expired, or older than a change of users or roles
  kForbidden,
  kCorrupt,  // the alarm that the members' data differ (etcdserver/apply/corrupt.go)
  kLoginRefused,
  kAuthOff,
  kRequestTooLarge,
  // Only for reads:
  kCompacted,
  kFutureRevision,
  kAnswerTooLarge,
};

EtcdError ErrorOf(const GrpcEnd& end);

inline bool MayHaveRun(EtcdError error) {
  return error == EtcdError::kNone || error == EtcdError::kOther || error == EtcdError::kNoSpace;
}

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_ETCD_ERROR_H_
