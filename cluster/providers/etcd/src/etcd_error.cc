#include "etcd_error.h"

#include <string>
#include <string_view>
#include <utility>

namespace quern::cluster {

EtcdError ErrorOf(const GrpcEnd& end) {
  static constexpr std::pair<std::string_view, EtcdError> kTexts[] = {
      {"mvcc: database space exceeded", EtcdError::kNoSpace},
      {"etcdserver: too many requests", EtcdError::kUnsent},
      {"etcdserver: no leader", EtcdError::kMemberUnfit},
      {"etcdserver: not capable", EtcdError::kMemberUnfit},
      {"rpc not supported for learner", EtcdError::kMemberUnfit},
      {"invalid auth token", EtcdError::kToken},
      {"user name is empty", EtcdError::kToken},
      {"revision of auth store is old", EtcdError::kToken},
      {"revision in header is old", EtcdError::kToken},  // the same in some releases of 3.4
      {"etcdserver: permission denied", EtcdError::kForbidden},
      {"etcdserver: corrupt cluster", EtcdError::kCorrupt},
      {"authentication failed", EtcdError::kLoginRefused},
      {"authentication is not enabled", EtcdError::kAuthOff},
      {"etcdserver: request is too large", EtcdError::kRequestTooLarge},
      {"received message larger than max", EtcdError::kRequestTooLarge},
      {"trying to send message larger than max", EtcdError::kRequestTooLarge},  // by etcd's proxy
      {"HTTP 413", EtcdError::kRequestTooLarge},
      {"required revision has been compacted", EtcdError::kCompacted},
      {"required revision is a future revision", EtcdError::kFutureRevision},
  };
  if (end.status.ok()) return EtcdError::kNone;
  if (end.oversized) return EtcdError::kAnswerTooLarge;
  if (end.unsent) return EtcdError::kUnsent;
  // An error of the connection may quote the answer to another call.
  if (!end.from_server) return EtcdError::kOther;
  const std::string message(end.status.message());
  for (const auto& [text, error] : kTexts) {
    if (message.find(text) != std::string::npos) return error;
  }
  return EtcdError::kOther;
}

}  // namespace quern::cluster
