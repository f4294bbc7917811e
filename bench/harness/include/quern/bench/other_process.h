// A second process of this program, for workloads that cross a socket. It ends with this object, or
// with this process.
//
//   OtherProcess other({"2"});                      // runs PROGRAM --serve 2
//   Connect(other.address());
//
//   if (const auto arguments = ArgumentsOfOtherProcess(argc, argv)) ServeAt(Listen(*arguments));
//
// Used by the main thread.

#ifndef QUERN_BENCH_OTHER_PROCESS_H_
#define QUERN_BENCH_OTHER_PROCESS_H_

#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace quern::support {
class Subprocess;
}

namespace quern::bench {

class OtherProcess {
 public:
  // Returns when the process has called ServeAt().
  explicit OtherProcess(std::vector<std::string> arguments);
  ~OtherProcess();
  OtherProcess(const OtherProcess&) = delete;
  OtherProcess& operator=(const OtherProcess&) = delete;

  const std::string& address() const { return address_; }

 private:
  std::unique_ptr<support::Subprocess> process_;
  int socket_ = -1;  // its standard input and output
  std::string address_;
};

// Returns the arguments of the OtherProcess that has started this process, if one has.
std::optional<std::vector<std::string>> ArgumentsOfOtherProcess(int argc, char** argv);

// Reports the address at which other threads serve, and exits when the OtherProcess is gone.
[[noreturn]] void ServeAt(const std::string& address);

// Prints the reason, and exits with 1.
[[noreturn]] void Die(const std::string& why);

// Returns the result of a system call, or dies with its error.
int MustCall(const char* name, ssize_t result);

}  // namespace quern::bench

#endif  // QUERN_BENCH_OTHER_PROCESS_H_
