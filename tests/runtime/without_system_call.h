// Simulates a kernel, an emulator or a sandbox that lacks a system call.

#ifndef QUERN_TESTS_RUNTIME_WITHOUT_SYSTEM_CALL_H_
#define QUERN_TESTS_RUNTIME_WITHOUT_SYSTEM_CALL_H_

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <future>
#include <iterator>

#include <gtest/gtest.h>

namespace quern {

// Runs `call` on a thread for which the system call fails with ENOSYS, and returns its result. The
// threads and processes that it starts inherit that.
template <typename F>
auto WithoutSystemCall(uint32_t number, F call) {
  return std::async(std::launch::async,
                    [&] {
                      sock_filter steps[] = {
                          BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
                          BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1),
                          BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
                          BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
                      const sock_fprog filter{.len = std::size(steps), .filter = steps};
                      EXPECT_EQ(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
                      EXPECT_EQ(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter), 0);
                      return call();
                    })
      .get();
}

}  // namespace quern

#endif  // QUERN_TESTS_RUNTIME_WITHOUT_SYSTEM_CALL_H_
