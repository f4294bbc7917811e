#include "carrier/link_switch.h"

#include "carrier/link_frame.h"

namespace quern::gossip {

using remoting::CloseReason;

// An accepted link. It receives the first frame itself, and then repeats it to its new owner.
class LinkSwitch::SwitchedLink final : public remoting::Link, private remoting::LinkEvents {
 public:
  SwitchedLink(LinkSwitch& owner, uint64_t number, std::unique_ptr<Link> link)
      : owner_(owner), number_(number), link_(std::move(link)) {
    link_->SetEvents(this);
  }

  void SetEvents(LinkEvents* events) override {
    if (const auto chosen = chosen_.lock()) *chosen = events;
    link_->SetEvents(events);
  }
  void Send(std::span<const std::string_view> parts, Compress compress) override {
    link_->Send(parts, compress);
  }
  size_t unsent_bytes() const override { return link_->unsent_bytes(); }
  const remoting::NodeIdentity& peer() const override { return link_->peer(); }
  std::string peer_address() const override { return link_->peer_address(); }
  std::string local_address() const override { return link_->local_address(); }

 private:
  // The acceptor may destroy this object, so its choice is kept in a local variable.
  CloseReason OnFrame(std::string_view body) override {
    const auto chosen = std::make_shared<LinkEvents*>(nullptr);
    chosen_ = chosen;
    const Accepted accept =
        body.starts_with(kLinkFrameMark) ? owner_.on_carrier_link_ : owner_.on_stream_link_;
    std::unique_ptr<Link> self = std::move(owner_.silent_.extract(number_).mapped());
    if (accept) accept(std::move(self));
    return *chosen != nullptr ? (*chosen)->OnFrame(body) : CloseReason::kUnexpectedFrame;
  }
  void OnWritable() override {}
  void OnEnd(const Status&) override { owner_.silent_.erase(number_); }

  LinkSwitch& owner_;  // used until the first frame
  const uint64_t number_;
  const std::unique_ptr<Link> link_;
  std::weak_ptr<LinkEvents*> chosen_;
};

LinkSwitch::LinkSwitch(remoting::Links& links, Dialler& dialler, Accepted on_carrier_link)
    : links_(&links), dialler_(dialler), on_carrier_link_(std::move(on_carrier_link)) {
  links.SetAcceptor([this](std::unique_ptr<remoting::Link> link) {
    const uint64_t number = ++arrivals_;
    silent_[number] = std::make_unique<SwitchedLink>(*this, number, std::move(link));
  });
}

LinkSwitch::~LinkSwitch() { Stop(); }

void LinkSwitch::Stop() {
  if (links_ != nullptr) std::exchange(links_, nullptr)->SetAcceptor(nullptr);
  silent_.clear();
}

}  // namespace quern::gossip
