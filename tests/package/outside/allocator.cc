// Runs an actor, and exits with 0 if malloc() comes from the library that the argument names.
//
// The program also replaces the two basic operators new and delete, as the standard allows. All other
// forms must then call these, whichever allocator it has.

#include <dlfcn.h>
#include <quern/quern.h>

#include <cstddef>
#include <cstdlib>
#include <iostream>
#include <new>
#include <string>

namespace {

constexpr size_t kHeaderBytes = alignof(std::max_align_t);
thread_local int deletes = 0;

struct EchoApi : quern::Protocol<std::string(std::string)> {};
struct Echo : quern::Actor<EchoApi> {
  std::string On(const std::string& text) { return text; }
};

}  // namespace

[[gnu::noinline]] void* operator new(size_t bytes) {
  void* const block = std::malloc(kHeaderBytes + bytes);
  if (block == nullptr) std::abort();
  return static_cast<char*>(block) + kHeaderBytes;
}

[[gnu::noinline]] void operator delete(void* memory) noexcept {
  ++deletes;
  if (memory != nullptr) std::free(static_cast<char*>(memory) - kHeaderBytes);
}

int main(int argc, char** argv) {
  Dl_info found{};
  if (argc != 2 || dladdr(dlsym(RTLD_DEFAULT, "malloc"), &found) == 0) return 2;
  const int before = deletes;
  ::operator delete(::operator new(1), size_t{1});
  const bool is_replaced = deletes == before + 1;
  std::cout << "malloc: " << found.dli_fname << "; own operator delete: " << is_replaced << "\n";
  if (!is_replaced || !std::string(found.dli_fname).contains(argv[1])) return 1;

  quern::System system("allocator");
  const std::string text(100, 'x');
  return system.Spawn<Echo>("echo").value().Ask(text).value() == text ? 0 : 1;
}
