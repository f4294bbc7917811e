#include "quern/channel/hub.h"

#include "hub/hub_state.h"

namespace quern {

Channels::Channels(const ChannelsOptions& options, channel::HubHooks hooks)
    : state_(std::make_shared<channel::HubState>(options, std::move(hooks))) {}

Channels::~Channels() { Stop(); }

Status Channels::Attach(gossip::Gossip& gossip) { return state_->Attach(gossip); }
void Channels::Detach() { state_->Detach(); }
void Channels::Stop() { state_->Stop(); }
ChannelsStats Channels::Stats() const { return state_->Stats(); }
gossip::Gossip* Channels::gossip() const { return state_->gossip(); }
const channel::WaitContext& Channels::wait_context() const { return state_->context(); }

void Channels::SetDurableStore(std::shared_ptr<DurableStore> store) {
  state_->SetDurableStore(std::move(store));
}

StatusOr<channel::ReceiveHandle> Channels::OpenReceiver(std::string_view name,
                                                        const channel::ValueType& type,
                                                        const ReceiveOptions& options) {
  const auto reopen = state_->hooks().reopen;
  if (reopen == nullptr || options.delivery == DeliveryMode::kDurable) {
    return state_->Open(name, type, options);
  }
  if (channel::ReceiveHandle kept = reopen(this, name, type, options); kept.end() != nullptr)
    return kept;
  StatusOr<channel::ReceiveHandle> opened = state_->Open(name, type, options);
  if (opened.ok()) opened->end()->reopened_by = this;
  return opened;
}

StatusOr<channel::SendHandle> Channels::OpenSender(std::string_view name,
                                                   const channel::ValueType& type,
                                                   const SendOptions& options) {
  return state_->Open(name, type, options);
}

}  // namespace quern
