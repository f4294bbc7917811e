// The certificates that are derived from a key file, as files in memory. They follow the key file
// when it changes, so that keys are replaced without a restart.
//
// The paths are those of descriptors, so a child process has to inherit these. Thread-safe.

#ifndef QUERN_CLUSTER_SRC_MEMBERS_KEY_CERTIFICATES_H_
#define QUERN_CLUSTER_SRC_MEMBERS_KEY_CERTIFICATES_H_

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "derived_certificates.h"
#include "quern/cluster/nats_control_plane.h"
#include "quern/cluster/wake_event.h"
#include "quern/support/fd.h"
#include "server_list.h"

namespace quern::cluster {

class KeyCertificates {
 public:
  // Reads the key file. INVALID_ARGUMENT begins with "key_file: ".
  static StatusOr<std::unique_ptr<KeyCertificates>> Open(std::string key_file, ServerList list);

  ~KeyCertificates() { StopFollowing(); }
  KeyCertificates(const KeyCertificates&) = delete;
  KeyCertificates& operator=(const KeyCertificates&) = delete;

  // Starts a thread that reads the key file every second, and calls `changed` after it has rewritten
  // the files. An invalid key file is logged and changes nothing. Owner only.
  //   RESOURCE_EXHAUSTED  no thread can be started
  Status Follow(Logger& logger, std::function<void()> changed);
  void StopFollowing();

  NatsSecurity security() const;
  std::vector<int> descriptors() const;

 private:
  KeyCertificates(std::string key_file, ServerList list);

  // Returns true if the files have changed.
  StatusOr<bool> Refresh();

  const std::string key_file_;
  const ServerList list_;
  std::array<support::Fd, 3> files_;  // the authorities, the certificate, its private key
  std::string written_;               // the authorities, which determine the other two
  std::atomic<bool> stopping_{false};
  WakeEvent wake_;
  std::thread thread_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_MEMBERS_KEY_CERTIFICATES_H_
