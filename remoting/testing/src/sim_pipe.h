// A simulated stream with two ends and two directions.
//
// Each direction is a queue of pieces with arrival times. The piece at its head is scheduled on the
// receiver's executor, so a frozen receiver gets it after it is thawed.

#ifndef QUERN_REMOTING_TESTING_SRC_SIM_PIPE_H_
#define QUERN_REMOTING_TESTING_SRC_SIM_PIPE_H_

#include <array>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "quern/testing/sim_transport.h"

namespace quern::testing {

struct SimEndpoint {
  SimNetwork* network;
  std::string name;
  Executor* executor;
  bool alive = true;  // false: killed, or its transport was destroyed
};

class SimPipe : public std::enable_shared_from_this<SimPipe> {
 public:
  static constexpr size_t kDialler = 0;
  static constexpr size_t kAcceptor = 1;
  using NodePtr = std::shared_ptr<SimEndpoint>;

  SimPipe(SimNetwork& network, NodePtr dialler, NodePtr acceptor, std::string dialled,
          std::string from);

  void SetEvents(size_t side, remoting::StreamEvents* events) { ends_[side].events = events; }
  void Write(size_t side, std::string bytes);

  // Sets the time at which the dialler gets its stream. Nothing reaches it earlier.
  void SetConnectedAt(Time time) { ends_[kDialler].connected_at = time; }

  // Closes one side, which receives nothing more. FIN follows the data that it has written.
  void CloseSide(size_t side);

  size_t UnsentBytes(size_t side) const;
  const std::string& PeerAddress(size_t side) const { return ends_[side].peer_address; }
  const std::string& LocalAddress(size_t side) const { return PeerAddress(Other(side)); }

  bool Between(const std::string& a, const std::string& b) const;
  bool Has(const std::string& node) const { return Between(node, node); }
  bool IsOver() const { return ends_[0].over && ends_[1].over; }

  // Schedules delivery in both directions, after a cut was healed.
  void Pump();

  // Sends RST to both sides at once.
  void ResetBoth();

  // Sends RST to the side of `node` at once, and to the other side after the data in transit.
  void SeverAt(const std::string& node);

  // Ends the side of a process that was killed.
  void OnKilled(const std::string& node, bool by_reset);

 private:
  struct Piece {
    Time due;
    std::string bytes;
    std::optional<remoting::StreamEnd> end;  // then `bytes` is empty
  };
  // One side of the stream and the data in transit to it.
  struct End {
    NodePtr node;
    remoting::StreamEvents* events = nullptr;
    std::string peer_address;
    Time connected_at{};
    bool over = false;  // receives nothing more
    std::deque<Piece> incoming;
    size_t incoming_bytes = 0;
    bool scheduled = false;
    bool closing = false;   // an end is queued; nothing may follow it
    bool was_full = false;  // the writer waits for OnWritable

    void DropIncoming() {
      incoming.clear();
      incoming_bytes = 0;
    }
  };

  static size_t Other(size_t side) { return 1 - side; }
  SimNetwork::Direction Towards(size_t side) const;
  Time NextDue(size_t side);
  void QueueEnd(size_t side, remoting::StreamEnd end);
  void ResetSide(size_t side);
  void PumpSide(size_t side);
  void Deliver(size_t side);
  void DeliverBytes(size_t side, std::string bytes);
  void Finish(size_t side, remoting::StreamEnd end);
  void ForgetWhenOver();

  SimNetwork& network_;
  std::array<End, 2> ends_;
};

class SimStream final : public remoting::Stream {
 public:
  SimStream(std::shared_ptr<SimPipe> pipe, size_t side) : pipe_(std::move(pipe)), side_(side) {}
  ~SimStream() override { pipe_->CloseSide(side_); }

  void Write(std::string bytes) override { pipe_->Write(side_, std::move(bytes)); }
  size_t unsent_bytes() const override { return pipe_->UnsentBytes(side_); }
  void Close() override { pipe_->CloseSide(side_); }
  std::string peer_address() const override { return pipe_->PeerAddress(side_); }
  std::string local_address() const override { return pipe_->LocalAddress(side_); }

 private:
  const std::shared_ptr<SimPipe> pipe_;
  const size_t side_;
};

}  // namespace quern::testing

#endif  // QUERN_REMOTING_TESTING_SRC_SIM_PIPE_H_
