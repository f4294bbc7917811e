// The links of a Network: gives channels of the link lane to their users, and passes their events
// on. Executor only. Channels calls the On.. functions.

#ifndef QUERN_REMOTING_SRC_NETWORK_LINK_TABLE_H_
#define QUERN_REMOTING_SRC_NETWORK_LINK_TABLE_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "network/network_context.h"
#include "quern/remoting/internal/link.h"

namespace quern::remoting {

class Channel;
class Channels;

class LinkTable final : public Links {
 public:
  LinkTable(NetworkContext& env, Channels& channels) : env_(env), channels_(channels) {}

  void Dial(const PeerAddress& peer, Dialled done) override;
  void SetAcceptor(Accepted on_link) override { on_link_ = std::move(on_link); }

  bool IsOpen(const Channel& channel) const;

  void OnOpen(Channel& channel);
  CloseReason OnFrame(const Channel& channel, std::string_view body);
  void OnWritable(const Channel& channel);
  // Called for a channel that has ended, whether it was open or not.
  void OnEnd(const Channel& channel, const std::string& why);

 private:
  class ChannelLink;

  LinkEvents* EventsOf(const Channel& channel) const;

  NetworkContext& env_;
  Channels& channels_;
  Accepted on_link_;
  std::map<uint64_t, Dialled> dials_;       // by channel
  std::map<uint64_t, ChannelLink*> links_;  // by channel, as long as both exist
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_LINK_TABLE_H_
