// Two ways in which a network layer handles a message without calling malloc.

#ifndef QUERN_RUNTIME_INTERNAL_REUSED_MEMORY_H_
#define QUERN_RUNTIME_INTERNAL_REUSED_MEMORY_H_

#include <cstddef>
#include <memory>
#include <utility>

namespace quern::internal {

// Allocate and free the blocks that envelopes are made of. Any thread may free a block.
void* AllocateSmall(size_t bytes);
void FreeSmall(void* memory, size_t bytes);

// An allocator for small objects that live as long as a message.
template <typename T>
struct BlockAllocator {
  using value_type = T;

  BlockAllocator() = default;
  template <typename Other>
  explicit(false) BlockAllocator(const BlockAllocator<Other>&) {}

  T* allocate(size_t count) { return static_cast<T*>(AllocateSmall(count * sizeof(T))); }
  void deallocate(T* memory, size_t count) { FreeSmall(memory, count * sizeof(T)); }
  bool operator==(const BlockAllocator&) const = default;
};

template <typename T, typename... Args>
std::shared_ptr<T> SharedInBlock(Args&&... args) {
  return std::allocate_shared<T>(BlockAllocator<T>(), std::forward<Args>(args)...);
}

// The user of a Scratch frees a body above this size.
inline constexpr size_t kScratchBytesKept = 512u << 10;

// Lends the thread's object of type T for a scope, as the last user has left it, so that its strings
// keep their capacity. A nested scope gets a new one. The fiber must not suspend within the scope.
template <typename T>
class Scratch {
 public:
  Scratch() : value_(std::exchange(spare_, nullptr)) {
    if (value_ == nullptr) [[unlikely]]
      value_ = New();
  }
  ~Scratch() { delete (ended_ ? value_ : std::exchange(spare_, value_)); }
  Scratch(const Scratch&) = delete;
  Scratch& operator=(const Scratch&) = delete;

  T& operator*() const { return *value_; }
  T* operator->() const { return value_; }

 private:
  // Destructors of other objects may still send messages after this one has run.
  struct AtThreadEnd {
    ~AtThreadEnd() {
      ended_ = true;
      delete std::exchange(spare_, nullptr);
    }
  };

  static T* New() {
    if (!ended_) {
      [[maybe_unused]] static thread_local const AtThreadEnd at_end;
    }
    return new T();
  }

  static constinit inline thread_local T* spare_ = nullptr;
  static constinit inline thread_local bool ended_ = false;
  T* value_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_REUSED_MEMORY_H_
