// One connection of the carrier to a member: the packets that wait for it to open, and the calls that
// wait for their replies.
//
// Executor only. It is shared, because an event keeps it alive while a callback removes it from its
// pool, and because a Respond may outlive it.

#ifndef QUERN_GOSSIP_SRC_CARRIER_PEER_LINK_H_
#define QUERN_GOSSIP_SRC_CARRIER_PEER_LINK_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "carrier/carrier.h"
#include "carrier/link_frame.h"
#include "quern/remoting/internal/link.h"

namespace quern::gossip {

class PeerLink final : public std::enable_shared_from_this<PeerLink>, private remoting::LinkEvents {
 public:
  class Owner {
   public:
    // `respond` is empty unless the packet is a call.
    virtual void Deliver(uint8_t channel, const Packet& packet, Respond respond) = 0;
    // Called when the link has failed or the peer has closed it. `why` is OK after a goodbye.
    virtual void OnLinkEnd(PeerLink& link, const Status& why) = 0;
    virtual void OnMalformed(const PeerLink& link) = 0;
    virtual bool HasStopped() const = 0;

   protected:
    ~Owner() = default;
  };

  struct Parts {
    Owner& owner;
    Executor& executor;
    const Clock& clock;
    size_t packet_bytes_max;
  };

  PeerLink(const Parts& parts, Peer peer);
  ~PeerLink() override { Close(); }

  // Takes the connection, and sends what has waited for it. `sender` is the origin of its packets.
  void Open(std::unique_ptr<remoting::Link> link, Peer sender);

  // Ends the link, and fails its calls. Calls that were not sent get `why`.
  void Fail(const Status& why);

  void Send(Channel channel, std::string_view bytes);
  void Call(Channel channel, std::string_view bytes, Duration timeout, Carrier::OnReply done);

  // Closes the connection without any callback. A goodbye tells the peer that this member lives on.
  void Close();
  void SayGoodbye();

  const Peer& peer() const { return peer_; }
  void set_peer(const Peer& peer) { peer_ = peer; }
  bool is_open() const { return link_ != nullptr; }
  size_t calls() const { return calls_.size(); }
  size_t backlog_bytes() const { return is_open() ? link_->unsent_bytes() : waiting_bytes_; }
  bool IsBusy() const { return !is_open() || !calls_.empty() || backlog_bytes() > 0; }
  Time used_at() const { return used_at_; }

 private:
  class Answer;

  struct Waiting {
    LinkMessage message;  // without its bytes
    std::string bytes;
  };
  struct PendingCall {
    Carrier::OnReply done;
    Executor::TimerId timer = 0;
  };

  remoting::CloseReason OnFrame(std::string_view body) override;
  void OnWritable() override { used_at_ = parts_.clock.Now(); }
  void OnEnd(const Status& why) override { Fail(why); }

  void Write(const LinkMessage& message);
  void Reply(uint32_t call, const StatusOr<std::string>& reply);
  void Finish(uint32_t call, StatusOr<std::string> reply);
  void OnTimeout(uint32_t call);

  const Parts parts_;
  Peer peer_;  // under which the pool has filed it
  Peer sender_;
  std::unique_ptr<remoting::Link> link_;
  LinkFrameReader reader_;
  std::vector<Waiting> waiting_;
  size_t waiting_bytes_ = 0;
  std::map<uint32_t, PendingCall> calls_;
  uint32_t last_call_ = 0;
  Time used_at_;
  bool heard_goodbye_ = false;
  bool closed_ = false;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_PEER_LINK_H_
