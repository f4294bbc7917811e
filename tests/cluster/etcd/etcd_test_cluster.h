// A cluster of etcd for one test, on free ports of loopback and in a temporary folder. For a single
// thread.

#ifndef QUERN_TESTS_CLUSTER_ETCD_ETCD_TEST_CLUSTER_H_
#define QUERN_TESTS_CLUSTER_ETCD_ETCD_TEST_CLUSTER_H_

#include <sys/types.h>

#include <memory>
#include <string>
#include <vector>

#include "../../runtime/temp_folder.h"
#include "../nats/collected_log.h"
#include "quern/cluster/etcd_control_plane.h"

namespace quern::cluster {

// A child process. It is killed by the destructor, and by the kernel if the test dies.
class TestChild {
 public:
  // `variables` are NAME=VALUE. The child gets no others, so that no ETCD_ variable of the user
  // applies. Its output goes to the file `log`, or to ReadLine() if that is empty.
  explicit TestChild(std::vector<std::string> arguments, std::vector<std::string> variables = {},
                     const std::string& log = "");
  ~TestChild();
  TestChild(const TestChild&) = delete;
  TestChild& operator=(const TestChild&) = delete;

  // Returns false at the end of the output, or after 30 seconds.
  bool ReadLine(std::string& line);
  // Returns when the child has stopped or ended, if the signal has that effect.
  void Signal(int signal);
  int Wait();  // returns the status, as waitpid() does

 private:
  pid_t pid_ = -1;
  int output_ = -1;
};

// A port that only a server with SO_REUSEADDR can listen on, also across that server's restarts.
class ReservedPort {
 public:
  ReservedPort();
  ~ReservedPort();
  ReservedPort(const ReservedPort&) = delete;
  ReservedPort& operator=(const ReservedPort&) = delete;

  const std::string& address() const { return address_; }

 private:
  int socket_;
  std::string address_;
};

struct EtcdTestOptions {
  size_t members = 1;
  std::vector<std::string> flags = {};
  bool tls = false;  // the clients' port; `flags` name the files
};

class EtcdTestCluster {
 public:
  explicit EtcdTestCluster(EtcdTestOptions options = {});
  ~EtcdTestCluster();  // shows the servers' logs if the test has failed

  void Start(size_t member = 0);
  void Kill(size_t member = 0);
  void Pause(size_t member = 0);
  void Resume(size_t member = 0);

  // Replaces the data of a cluster of one by a snapshot, and starts it again.
  void Restore(const std::string& snapshot, const std::string& token = "test");

  const std::string& address(size_t member = 0) const { return members_[member].client.address(); }
  const std::string& folder() const { return folder_.path(); }
  // Returns the url of all members, beginning with `first`. `credentials` is "" or "user:password@".
  std::string url(size_t first = 0, const std::string& credentials = "") const;
  size_t Leader();

  // Connects to all members unless options.url is set, and logs to log().
  StatusOr<std::unique_ptr<EtcdControlPlane>> TryToConnect(EtcdControlPlaneOptions options);
  std::unique_ptr<EtcdControlPlane> Connect(EtcdControlPlaneOptions options = {});
  CollectedLog& log() { return log_; }

  // Runs etcdctl on the first member, expects success, and returns the output.
  std::string Ctl(std::vector<std::string> arguments) { return Ctl(0, std::move(arguments)); }
  void Compact();  // up to the newest revision

 private:
  struct Member {
    ReservedPort client;
    ReservedPort peer;
    std::unique_ptr<TestChild> process;
  };

  std::string Ctl(size_t member, std::vector<std::string> arguments);
  std::vector<std::string> IdentityFlags(size_t member, const std::string& token) const;

  const EtcdTestOptions options_;
  const TempFolder folder_;
  CollectedLog log_;
  std::vector<Member> members_;
};

}  // namespace quern::cluster

#endif  // QUERN_TESTS_CLUSTER_ETCD_ETCD_TEST_CLUSTER_H_
