// The current keys and certificates of a node. Reads the files again when they have changed, and
// keeps the old contents if the new ones are wrong, because a typing error must not disconnect a
// node. Files that were refused are tried again, because time or a change of permissions may make
// them usable.
//
//   StatusOr<std::unique_ptr<Credentials>> credentials = Credentials::Load(..);
//   TlsSession session((*credentials)->Current(), TlsSession::Side::kDialler);
//
// Owner only.

#ifndef QUERN_REMOTING_SRC_SECURITY_CREDENTIALS_H_
#define QUERN_REMOTING_SRC_SECURITY_CREDENTIALS_H_

#include <memory>
#include <string>
#include <vector>

#include "quern/remoting/internal/reloaded.h"
#include "quern/remoting/security.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"
#include "security/proof.h"
#include "security/tls_context.h"

namespace quern::remoting {

class Credentials {
 public:
  // Fails as TlsContext::Load().
  static StatusOr<std::unique_ptr<Credentials>> Load(SecurityOptions options, PeerIdentity self,
                                                     Clock& clock, Logger& logger);

  // Returns the contents of the files. Looks for changes at most once per second.
  std::shared_ptr<const TlsContext> Current();

  // Looks for changes, and logs a warning if the certificate or one of its authorities expires
  // soon. Call it now and then.
  void Check();

  // Returns the proof of a connection, which must not outlive this object.
  std::unique_ptr<Proof> NewProof(TlsGrounds grounds);

 private:
  Credentials(SecurityOptions options, PeerIdentity self, Clock& clock, Logger& logger);
  std::vector<FileStamp> ReadStamps() const;
  void Reload();

  const SecurityOptions options_;
  const PeerIdentity self_;
  Clock& clock_;
  Logger& logger_;
  std::shared_ptr<const TlsContext> current_;
  std::vector<FileStamp> stamps_;  // of the contents that were tried last
  Status outcome_;                 // of that attempt
  Time looked_at_{};
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_SECURITY_CREDENTIALS_H_
