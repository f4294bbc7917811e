// A connection of a MemoryNetwork. Each end is used only on its own executor, and reaches the other
// by posting closures, which share the pipe with the two streams.

#ifndef QUERN_REMOTING_SRC_TRANSPORT_MEMORY_PIPE_H_
#define QUERN_REMOTING_SRC_TRANSPORT_MEMORY_PIPE_H_

#include <array>
#include <memory>
#include <string>
#include <utility>

#include "quern/remoting/transport.h"
#include "quern/support/scoped_executor.h"

namespace quern::remoting {

class MemoryPipe : public std::enable_shared_from_this<MemoryPipe> {
 public:
  static constexpr size_t kDialler = 0;
  static constexpr size_t kAcceptor = 1;
  // Bytes in transit count as unsent only beyond this, like those in the buffers of a kernel.
  static constexpr size_t kWindowBytes = 256u << 10;

  struct Place {
    std::shared_ptr<support::ScopedExecutor> executor;  // shared, because peers may outlive it
    std::string address;
  };

  explicit MemoryPipe(std::array<Place, 2> places) : places_(std::move(places)) {}

  std::unique_ptr<Stream> NewStream(size_t side);

  // Sets the receiver of a side's events. Null closes the side.
  void Start(size_t side, StreamEvents* events);

 private:
  class UserStream;

  struct End {
    StreamEvents* events = nullptr;
    bool closed = false;
    size_t in_transit = 0;      // written, and not yet acknowledged by the peer
    size_t unacknowledged = 0;  // received
  };

  static size_t Other(size_t side) { return 1 - side; }

  void Write(size_t side, std::string bytes);
  size_t UnsentBytes(size_t side) const;
  void Close(size_t side);

  // Calls `event` for the other side on its executor, unless that side has closed by then.
  template <typename Event, typename... Arguments>
  void TellPeer(size_t side, Event event, Arguments... arguments);
  void OnBytes(size_t side, const std::string& bytes);
  void OnAcknowledged(size_t side, size_t bytes);
  void OnFin(size_t side);

  const std::array<Place, 2> places_;
  std::array<End, 2> ends_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_TRANSPORT_MEMORY_PIPE_H_
