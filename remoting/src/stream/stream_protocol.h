// The stream protocol at one end of a link, as a state machine without I/O, clock or buffers
// (proto/README.md). Used by one owner.

#ifndef QUERN_REMOTING_SRC_STREAM_STREAM_PROTOCOL_H_
#define QUERN_REMOTING_SRC_STREAM_STREAM_PROTOCOL_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/status.h"

namespace quern::wire::v1 {
class StreamControl;
}

namespace quern::remoting {

struct StreamRequest {
  std::string name;
  size_t window = 0;
  std::optional<bool> compress{};
};

class StreamProtocol {
 public:
  enum class State : uint8_t { kIdle, kOpening, kRequested, kOpen, kClosing, kBroken };

  // The effects of the state machine. They may call its methods, but must not destroy it.
  class Actions {
   public:
    virtual void SendFrame(std::string_view head, std::string_view data) = 0;

    // Must call Accept() or Close().
    virtual void OnRequest(const StreamRequest& request) = 0;
    virtual void OnAccepted(size_t window) = 0;
    virtual void OnRefused(const Status& why) = 0;
    virtual void OnData(std::string_view data) = 0;
    virtual void OnCredit(size_t bytes) = 0;
    virtual void OnFin() = 0;
    virtual void OnDrained() = 0;
    virtual void OnClosed(std::string_view reason) = 0;

   protected:
    ~Actions() = default;
  };

  explicit StreamProtocol(Actions& actions) : actions_(actions) {}

  State state() const { return state_; }

  // Handles one frame. DATA_LOSS names the rule that it violates; the state is then kBroken.
  Status Receive(std::string_view frame);

  void Open(const StreamRequest& request);  // in kIdle
  // Answers a request. In kIdle it begins a stream with a peer that does the same.
  void Accept(size_t window);

  void SendData(std::string_view data);  // in kOpen, within the peer's window
  void SendCredit(size_t bytes);         // in kOpen, for bytes that were received
  void SendFin();                        // idempotent
  void SendDrained();                    // after OnFin(); idempotent
  void Close(const Status& why);         // OK: without a reason

 private:
  // One direction of the current stream.
  struct Flow {
    size_t window = 0;
    size_t outstanding = 0;  // bytes for which no credit has been returned
    bool fin = false;
    bool drained = false;
  };

  // These return the violation, or null.
  const char* ReceiveFrame(std::string_view frame);
  const char* ReceiveData(std::string_view data);
  const char* ReceiveControl(const wire::v1::StreamControl& control);
  const char* ReceiveClose(int code, std::string_view reason);

  void Send(const wire::v1::StreamControl& control);

  Actions& actions_;
  State state_ = State::kIdle;
  Flow in_;
  Flow out_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_STREAM_STREAM_PROTOCOL_H_
