// A link that carries one stream at a time. It moves frames between the link and the stream's pipe,
// at most one data frame per turn of the executor, so that messages wait for no more than that.
//
// Executor only.

#ifndef QUERN_REMOTING_SRC_STREAM_STREAM_LINK_H_
#define QUERN_REMOTING_SRC_STREAM_STREAM_LINK_H_

#include <memory>
#include <string>

#include "quern/remoting/internal/link.h"
#include "quern/support/lifetime.h"
#include "stream/stream_pipe.h"
#include "stream/stream_protocol.h"

namespace quern::remoting {

// Returns the error of streams whose Network is detached.
Status NodeIsDown();

class StreamLink final : private LinkEvents, private StreamProtocol::Actions {
 public:
  class Owner {
   public:
    // Returns the pipe for a stream that the peer opens, or the refusal.
    virtual StatusOr<std::shared_ptr<StreamPipe>> Admit(const StreamRequest&, const StreamEnds&) {
      return absl::UnavailableError("only the side that has dialled may open a stream");
    }
    // Called when both sides have closed a stream. May destroy the link.
    virtual void OnIdle(StreamLink& link) = 0;
    // Called when the link is unusable. Must destroy it.
    virtual void OnLost(StreamLink& link) = 0;

   protected:
    ~Owner() = default;
  };

  StreamLink(std::unique_ptr<Link> link, Executor& executor, Owner& owner);
  // Passes the queued bytes to the link, and fails the stream.
  ~StreamLink() override;

  bool idle() const { return protocol_.state() == StreamProtocol::State::kIdle; }

  // Begin a stream on an idle link: to a listener, or with a peer that calls Pair(), too.
  void Open(std::shared_ptr<StreamPipe> pipe, const std::string& name);
  void Pair(std::shared_ptr<StreamPipe> pipe);

  // Lets go of the stream if the peer has not answered its open, and returns true. The link must then
  // be destroyed.
  bool WithdrawOpen();

 private:
  CloseReason OnFrame(std::string_view body) override;
  void OnWritable() override;
  void OnEnd(const Status& why) override;

  void SendFrame(std::string_view head, std::string_view data) override;
  void OnRequest(const StreamRequest& request) override;
  void OnAccepted(size_t window) override { pipe_->OnOpened(Ends(), window); }
  void OnRefused(const Status& why) override { Release()->Fail(why); }
  void OnData(std::string_view data) override { pipe_->OnData(data); }
  void OnCredit(size_t bytes) override { pipe_->OnCredit(bytes); }
  void OnFin() override { pipe_->OnFin(); }
  void OnDrained() override { pipe_->OnDrained(); }
  void OnClosed(std::string_view reason) override { Release()->OnClosed(reason); }

  void Drive(std::shared_ptr<StreamPipe> pipe);
  std::shared_ptr<StreamPipe> Release();
  void Turn();
  bool SendWork(bool with_data);  // true: data were sent
  StreamEnds Ends() const;

  const std::unique_ptr<Link> link_;
  Executor& executor_;
  Owner& owner_;
  StreamProtocol protocol_{*this};
  std::shared_ptr<StreamPipe> pipe_;  // set in kOpening and kOpen
  bool congested_ = false;            // the next turn waits for OnWritable()
  Status lost_;
  support::Lifetime lifetime_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_STREAM_STREAM_LINK_H_
