// The kernel refuses to let a LaneThread wait for its loops.

#include <dlfcn.h>
#include <sys/epoll.h>

#include <atomic>
#include <cerrno>

#include "lanes_test_kit.h"

namespace {

std::atomic<bool> refuses_watches = false;
std::atomic<int> refused_watches = 0;

}  // namespace

// This takes the place of the C library's function. Only a LaneThread waits with EPOLLONESHOT.
extern "C" int epoll_ctl(int epoll, int operation, int fd, epoll_event* event) noexcept {
  if (refuses_watches.load(std::memory_order_relaxed) && operation == EPOLL_CTL_MOD &&
      (event->events & EPOLLONESHOT) != 0) {
    ++refused_watches;
    errno = ENOMEM;
    return -1;
  }
  static const auto next = reinterpret_cast<decltype(&epoll_ctl)>(dlsym(RTLD_NEXT, "epoll_ctl"));
  return next(epoll, operation, fd, event);
}

namespace quern::cluster::lanes_test {

class RefusedWatchTest : public LanesTest {
 protected:
  void TearDown() override { refuses_watches = false; }
};

TEST_F(RefusedWatchTest, NoConnectionStallsDuringOrAfterTheRefusals) {
  StartPair([](System& system) { HostHere<1>(system, /*worker=*/false); });

  for (int64_t total = 1; total <= 30; ++total) {
    refuses_watches = total > 10 && total <= 20;
    ASSERT_THAT(peer(0).Add("a", 1), IsOkAndHolds(total));
  }

  EXPECT_GT(refused_watches, 0);
}

}  // namespace quern::cluster::lanes_test
