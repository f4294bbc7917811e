// A Channel<T> passes values between the fibers and threads of one process, like a channel in Go.
// It needs no System, and T only has to be movable.
//
//   quern::Channel<std::string> lines(10);
//   lines.Send("hello");
//   lines.Close();
//   for (const std::string& line : lines) std::cout << line << "\n";
//
// It is a Sender and a Receiver in one, and a copy refers to the same channel. MakeChannel() returns
// the two apart, so that the channel closes by itself when the last handle of one side is gone.
//
// Thread-safe, except for assignment. sender.h and receiver.h have the contracts of the calls.

#ifndef QUERN_CHANNEL_CHANNEL_H_
#define QUERN_CHANNEL_CHANNEL_H_

#include <cstddef>
#include <utility>

#include "quern/channel/internal/handles.h"
#include "quern/channel/internal/value_type.h"
#include "quern/channel/receiver.h"
#include "quern/channel/sender.h"
#include "quern/runtime/status.h"

namespace quern {

// Returns the two ends of a new channel that holds up to `buffer` values. With 0, each send waits for
// a receive. Memory is taken as values come, and a buffer above kChannelBufferMax is cut to that.
// Sends have no deadline unless the call gives one.
template <typename T>
std::pair<Sender<T>, Receiver<T>> MakeChannel(size_t buffer = 0) {
  auto [send, receive] = channel::MakeUnnamed(channel::kLocalValueType<T>, buffer);
  return {Sender<T>(std::move(send)), Receiver<T>(std::move(receive))};
}

template <typename T>
class Channel : public Sender<T>, public Receiver<T> {
 public:
  using value_type = T;

  // Creates a channel as MakeChannel() does.
  explicit Channel(size_t buffer = 0) : Channel(MakeChannel<T>(buffer)) {}

  // Return a new reference to one side.
  Sender<T> sender() const { return *this; }
  Receiver<T> receiver() const { return *this; }

  // Closes the channel for all of its senders, including those that wait. Receivers get the
  // remaining values and then `reason`. Idempotent. Never waits.
  void Close(const Status& reason = {}) const { Sender<T>::handle().CloseChannel(reason); }

  using Receiver<T>::operator bool;
  using Receiver<T>::capacity;
  using Receiver<T>::close_reason;
  using Receiver<T>::closed;
  using Receiver<T>::name;
  using Receiver<T>::size;

 private:
  explicit Channel(std::pair<Sender<T>, Receiver<T>> ends)
      : Sender<T>(std::move(ends.first)), Receiver<T>(std::move(ends.second)) {}
};

}  // namespace quern

#endif  // QUERN_CHANNEL_CHANNEL_H_
