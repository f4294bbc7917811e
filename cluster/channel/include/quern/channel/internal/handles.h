// The parts of Sender<T> and Receiver<T> that do not depend on T. Their contracts are in sender.h and
// receiver.h. Users never include this header.

#ifndef QUERN_CHANNEL_INTERNAL_HANDLES_H_
#define QUERN_CHANNEL_INTERNAL_HANDLES_H_

#include <cstddef>
#include <cstdint>
#include <exception>
#include <memory>
#include <new>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/channel/close_reason.h"
#include "quern/channel/internal/value_type.h"
#include "quern/channel/options.h"
#include "quern/channel/origin.h"
#include "quern/channel/receipt.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/internal/result_of.h"
#include "quern/runtime/status.h"

namespace quern::channel {

struct ReceiveEnd;
struct SendEnd;

// The lock of the channel guards the state of a handle.
struct HandleState {
  bool closed = false;
  bool has_moved = false;  // since its last receive, so its new owner settles the value
  uint64_t id = 0;  // within its buffer, once it has received a value that needs an acknowledgement
};

// One reference to a sending end.
class SendHandle {
 public:
  SendHandle() = default;
  // Adopts a reference that the end has counted.
  explicit SendHandle(std::shared_ptr<SendEnd> end) : end_(std::move(end)) {}
  SendHandle(const SendHandle& other);
  SendHandle(SendHandle&& other) noexcept : end_(std::move(other.end_)), state_(other.state_) {}
  SendHandle& operator=(SendHandle other) noexcept {
    std::swap(end_, other.end_);
    std::swap(state_, other.state_);
    return *this;
  }
  ~SendHandle() {
    if (end_ != nullptr) Release(nullptr);
  }

  Receipt Send(void* value, const SendCall& call, bool waits) const;
  Status Flush(Duration timeout) const;
  Status Close(const Status& reason) const;
  void CloseChannel(const Status& reason) const;
  std::optional<CloseReason> close_reason() const;
  size_t size() const;
  size_t capacity() const;
  std::string_view name() const;

  SendEnd* end() const { return end_.get(); }
  HandleState& state() const { return state_; }

 private:
  void Release(const Status* reason) const;

  std::shared_ptr<SendEnd> end_;  // shared with copies, with values on their way and the network
  mutable HandleState state_;
};

// One reference to a receive buffer.
class ReceiveHandle {
 public:
  ReceiveHandle() = default;
  // Adopts a reference that the end has counted.
  explicit ReceiveHandle(std::shared_ptr<ReceiveEnd> end) : end_(std::move(end)) {}
  ReceiveHandle(const ReceiveHandle& other);
  ReceiveHandle(ReceiveHandle&& other) noexcept
      : end_(std::move(other.end_)), state_(other.state_) {
    state_.has_moved = true;
  }
  ReceiveHandle& operator=(ReceiveHandle other) noexcept {
    std::swap(end_, other.end_);
    std::swap(state_, other.state_);
    return *this;
  }
  ~ReceiveHandle() {
    if (end_ != nullptr) Release(nullptr);
  }

  // These construct a value in `slot` if they succeed. The earlier of the two times counts.
  Status Receive(void* slot, Origin* origin, Duration timeout, Time deadline) const;
  bool TryReceive(void* slot) const;

  void Confirm(const Status& status) const;
  void Refuse(const Status& why) const;
  // Returns true if the value that was received last comes again unless it is confirmed.
  bool owes_confirmation() const;
  // Makes that value count as unread: it comes again once the buffer has closed.
  void Disown() const;
  void Close(const Status& reason) const;
  std::optional<CloseReason> close_reason() const;
  size_t size() const;
  size_t capacity() const;
  std::string_view name() const;

  ReceiveEnd* end() const { return end_.get(); }
  HandleState& state() const { return state_; }

 private:
  void Release(const Status* reason) const;

  std::shared_ptr<ReceiveEnd> end_;  // shared with copies and with the network
  mutable HandleState state_;
};

// Calls `handle_value()`, and refuses the value that `handle` has received if that returns an error or
// throws. Returns the error.
template <typename F>
Status RefuseIfFailing(const ReceiveHandle& handle, F&& handle_value) {
  Status status;
  std::exception_ptr thrown;
  try {
    if constexpr (std::is_same_v<std::decay_t<std::invoke_result_t<F&>>, Status> ||
                  requires { status = handle_value().status(); }) {
      status = internal::StatusOf(handle_value());
    } else {
      handle_value();
    }
  } catch (...) {
    thrown = std::current_exception();
    status = absl::UnknownError("the function that handles the value has thrown");
  }
  if (!status.ok()) handle.Refuse(status);  // it may suspend, which no catch block may
  if (thrown != nullptr) std::rethrow_exception(thrown);
  return status;
}

// Creates a channel without a name.
std::pair<SendHandle, ReceiveHandle> MakeUnnamed(const ValueType& type, size_t buffer);

// Memory in which the library constructs a T.
template <typename T>
class Slot {
 public:
  void* get() { return bytes_; }

  // Moves the value into a `Result`, and destroys it here.
  template <typename Result = T, typename... Tag>
  Result Take(Tag... tag) {
    T* const value = std::launder(reinterpret_cast<T*>(bytes_));
    Result result(tag..., std::move(*value));
    std::destroy_at(value);
    return result;
  }

 private:
  alignas(T) unsigned char bytes_[sizeof(T)];
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_INTERNAL_HANDLES_H_
