// Runs a start under each limit on threads that is too low for it.

#ifndef QUERN_TESTS_RUNTIME_THREAD_LIMIT_H_
#define QUERN_TESTS_RUNTIME_THREAD_LIMIT_H_

#include <pthread.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <functional>
#include <string>

#include <gtest/gtest.h>

#include "quern/runtime/status.h"

namespace quern {

// Forks a child that may start threads. glibc would give those the stacks, and so the ids, of the
// parent's threads, which ThreadSanitizer takes for duplicates. Larger stacks cannot be reused.
inline pid_t ForkForThreads() {
  const pid_t child = fork();
  if (child != 0) return child;
  pthread_attr_t attributes;
  size_t bytes = 0;
  pthread_getattr_default_np(&attributes);
  pthread_attr_getstacksize(&attributes, &bytes);
  pthread_attr_setstacksize(&attributes, 2 * bytes);
  pthread_setattr_default_np(&attributes);
  pthread_attr_destroy(&attributes);
  return 0;
}

// Calls `start` in forked children with a rising RLIMIT_NPROC, until it succeeds. Expects that each
// failure names the limit. The limit counts per user and spares root, so each child becomes a user
// of its own; the test is skipped without the right to do that.
inline void ExpectThreadLimitIsNamed(const std::function<Status()>& start) {
  enum { kStarted, kNamed, kOtherError, kNoRight };
  for (rlim_t threads = 1; threads < 100; ++threads) {
    const pid_t child = ForkForThreads();
    if (child == 0) {
      const rlimit limit{threads, threads};
      const auto user = static_cast<uid_t>(50'000 + getpid() % 10'000);
      if (setuid(user) != 0 || setrlimit(RLIMIT_NPROC, &limit) != 0) _exit(kNoRight);
      const Status status = start();
      if (status.ok()) _exit(kStarted);
      const std::string text = status.ToString();
      if (absl::IsResourceExhausted(status) && text.find("ulimit -u") != text.npos) _exit(kNamed);
      std::fprintf(stderr, "%s\n", text.c_str());
      _exit(kOtherError);
    }
    int result = 0;
    ASSERT_EQ(waitpid(child, &result, 0), child);
    ASSERT_TRUE(WIFEXITED(result)) << threads << " threads: signal " << WTERMSIG(result);
    if (WEXITSTATUS(result) == kNoRight) GTEST_SKIP() << "no right to change the user";
    if (WEXITSTATUS(result) == kStarted) return;
    ASSERT_EQ(WEXITSTATUS(result), kNamed) << threads << " threads";
  }
  FAIL() << "no limit was high enough";
}

}  // namespace quern

#endif  // QUERN_TESTS_RUNTIME_THREAD_LIMIT_H_
