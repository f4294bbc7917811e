// A program that uses Quern itself, beside a shared library that contains Quern.

#include <quern/quern.h>
#include <quern/runtime/fiber_group.h>

int Double(int number);

struct Host : quern::Actor<quern::Protocol<int(int)>> {
  int On(const int& number) {
    int next = 0;
    quern::FiberGroup group;
    group.Go([&] { next = number + 1; });
    return group.Wait().ok() ? next : 0;
  }
};

int main() {
  quern::System system("host");
  return Double(system.Spawn<Host>("host").value().Ask(20).value()) == 42 ? 0 : 1;
}
