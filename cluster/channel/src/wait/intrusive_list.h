// A doubly linked list of objects that it does not own, such as those on the stacks of waiting
// callers. It allocates nothing. The lock of its owner guards the list and its nodes.

#ifndef QUERN_CHANNEL_SRC_WAIT_INTRUSIVE_LIST_H_
#define QUERN_CHANNEL_SRC_WAIT_INTRUSIVE_LIST_H_

#include <cstddef>

namespace quern::channel {

struct ListNode {
  ListNode* previous = nullptr;
  ListNode* next = nullptr;
  const void* list = nullptr;  // null while it is in none
};

// T derives from ListNode.
template <typename T>
class IntrusiveList {
 public:
  IntrusiveList() = default;
  IntrusiveList(const IntrusiveList&) = delete;
  IntrusiveList& operator=(const IntrusiveList&) = delete;

  bool empty() const { return first_ == nullptr; }
  size_t size() const { return size_; }
  bool Has(const T& node) const { return node.list == this; }

  // These return null at the end.
  T* front() const { return static_cast<T*>(first_); }
  static T* After(const T& node) { return static_cast<T*>(node.next); }

  void PushBack(T& node) { Link(node, last_, nullptr); }
  void PushFront(T& node) { Link(node, nullptr, first_); }

  void Remove(T& node) {
    (node.previous == nullptr ? first_ : node.previous->next) = node.next;
    (node.next == nullptr ? last_ : node.next->previous) = node.previous;
    node.list = nullptr;
    --size_;
  }

  // Returns null if the list is empty.
  T* PopFront() {
    T* const node = front();
    if (node != nullptr) Remove(*node);
    return node;
  }

 private:
  void Link(ListNode& node, ListNode* previous, ListNode* next) {
    node = {previous, next, this};
    (previous == nullptr ? first_ : previous->next) = &node;
    (next == nullptr ? last_ : next->previous) = &node;
    ++size_;
  }

  ListNode* first_ = nullptr;
  ListNode* last_ = nullptr;
  size_t size_ = 0;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WAIT_INTRUSIVE_LIST_H_
