#include "network/link_table.h"

#include <memory>

#include "network/channels.h"

namespace quern::remoting {

class LinkTable::ChannelLink final : public Link {
 public:
  ChannelLink(LinkTable& table, Channel& channel)
      : table_(table),
        channel_(&channel),
        peer_(channel.connection().peer().identity),
        peer_address_(channel.stream().peer_address()),
        local_address_(channel.stream().local_address()) {
    table_.links_[channel.id] = this;
  }
  ~ChannelLink() override {
    if (channel_ != nullptr) Detach().connection().Close(CloseReason::kShutdown);
  }

  // Separates it from its channel and the table, which may both be destroyed afterwards.
  Channel& Detach() {
    table_.links_.erase(channel_->id);
    return *std::exchange(channel_, nullptr);
  }

  LinkEvents* events() const { return events_; }
  void SetEvents(LinkEvents* events) override { events_ = events; }

  void Send(std::span<const std::string_view> parts, Compress compress) override {
    if (channel_ == nullptr || parts.empty()) return;
    Connection& connection = channel_->connection();
    FrameWriter& writer = connection.writer();
    writer.Begin(FrameType::kLink, compress == Compress::kAsMessages
                                       ? connection.encoder().compress()
                                       : compress == Compress::kYes);
    for (const std::string_view part : parts.first(parts.size() - 1)) writer.Append(part);
    writer.Flush(parts.back());
  }

  size_t unsent_bytes() const override {
    return channel_ == nullptr ? 0 : channel_->stream().unsent_bytes();
  }
  const NodeIdentity& peer() const override { return peer_; }
  std::string peer_address() const override { return peer_address_; }
  std::string local_address() const override { return local_address_; }

 private:
  LinkTable& table_;
  Channel* channel_;
  const NodeIdentity peer_;
  const std::string peer_address_;
  const std::string local_address_;
  LinkEvents* events_ = nullptr;
};

void LinkTable::Dial(const PeerAddress& peer, Dialled done) {
  std::string why;
  if (channels_.stopped()) {
    why = "cannot reach " + peer.address + ": this node has stopped";
  } else if (peer.address.empty()) {
    why = "a client cannot be dialled; let it open the connection";
  } else if (links_.size() + dials_.size() >= limits::kLinksMax) {
    why = "cannot reach " + peer.address + ": this node has " + std::to_string(limits::kLinksMax) +
          " connections for streams already; close some";
  } else {
    dials_[channels_.Connect(peer, kLinkLane).id] = std::move(done);
    return;
  }
  env_.executor.Post([done = std::move(done), why] { done(absl::UnavailableError(why)); });
}

bool LinkTable::IsOpen(const Channel& channel) const { return links_.contains(channel.id); }

void LinkTable::OnOpen(Channel& channel) {
  if (const auto dial = dials_.extract(channel.id)) {
    return dial.mapped()(std::make_unique<ChannelLink>(*this, channel));
  }
  if (links_.size() >= limits::kLinksMax) return channel.connection().Close(CloseReason::kLimit);
  auto link = std::make_unique<ChannelLink>(*this, channel);
  if (on_link_) on_link_(std::move(link));
}

LinkEvents* LinkTable::EventsOf(const Channel& channel) const {
  const auto found = links_.find(channel.id);
  return found == links_.end() ? nullptr : found->second->events();
}

CloseReason LinkTable::OnFrame(const Channel& channel, std::string_view body) {
  LinkEvents* const events = EventsOf(channel);
  return events == nullptr ? CloseReason::kUnexpectedFrame : events->OnFrame(body);
}

void LinkTable::OnWritable(const Channel& channel) {
  if (LinkEvents* const events = EventsOf(channel)) events->OnWritable();
}

void LinkTable::OnEnd(const Channel& channel, const std::string& why) {
  if (const auto dial = dials_.extract(channel.id))
    return dial.mapped()(absl::UnavailableError(why));
  const auto found = links_.find(channel.id);
  if (found == links_.end()) return;
  ChannelLink& link = *found->second;
  link.Detach();
  if (link.events() != nullptr) link.events()->OnEnd(absl::UnavailableError(why));
}

}  // namespace quern::remoting
