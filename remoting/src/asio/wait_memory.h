// The memory for one Asio wait at a time, so that a wait which is repeated allocates nothing.
// Asio's own cache of memory lasts for only one call of poll() or run_one().
//
//   descriptor.async_wait(Descriptor::wait_read, memory.Bind([](const error_code&) { .. }));
//
// It must outlive the wait. The handler may own it, because Asio releases the memory before it calls
// or destroys the handler. Used by one thread.

#ifndef QUERN_REMOTING_SRC_ASIO_WAIT_MEMORY_H_
#define QUERN_REMOTING_SRC_ASIO_WAIT_MEMORY_H_

#include <array>
#include <cstddef>
#include <memory>
#include <utility>

namespace quern::remoting {

class WaitMemory {
 public:
  template <typename T>
  struct Allocator {
    using value_type = T;

    explicit Allocator(WaitMemory* owner) : memory(owner) {}
    template <typename Other>
    Allocator(const Allocator<Other>& other) : memory(other.memory) {}
    bool operator==(const Allocator&) const = default;

    T* allocate(size_t count) { return static_cast<T*>(memory->Allocate(count * sizeof(T))); }
    void deallocate(T* block, size_t) { memory->Free(block); }

    WaitMemory* memory;
  };

  template <typename Fn>
  struct Handler : Fn {
    using allocator_type = Allocator<std::byte>;
    allocator_type get_allocator() const noexcept { return allocator_type(memory); }

    WaitMemory* memory;
  };

  template <typename Fn>
  Handler<Fn> Bind(Fn fn) {
    return {std::move(fn), this};
  }

 private:
  void* Allocate(size_t bytes) {
    const bool is_free = bytes <= block_.size() && !std::exchange(used_, true);
    return is_free ? block_.data() : ::operator new(bytes);
  }
  void Free(void* block) {
    if (block != block_.data()) return ::operator delete(block);
    used_ = false;
  }

  alignas(std::max_align_t) std::array<std::byte, 144> block_;
  bool used_ = false;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_WAIT_MEMORY_H_
