#include "quern/runtime/network_seat.h"

#include "quern/runtime/system.h"
#include "system/system_network_port.h"

namespace quern {

StatusOr<NetworkSeat> NetworkSeat::Take(System& system, Holder holder) {
  auto& port = static_cast<internal::SystemNetworkPort&>(system.network_port());
  const StatusOr<uint64_t> number = port.TakeSeat(std::move(holder));
  if (!number.ok()) return number.status();
  return NetworkSeat(&port, *number);
}

NetworkSeat::~NetworkSeat() {
  if (port_ != nullptr) port_->LeaveSeat(number_);
}

void NetworkSeat::Offer() { port_->OfferSeat(number_); }

void NetworkSeat::SetUpgradeIsFinal(bool is_final) { port_->SetUpgradeIsFinal(number_, is_final); }

void NetworkSeat::SetKindsElsewhere(std::set<std::string, std::less<>> kinds) {
  port_->SetKindsElsewhere(number_, std::move(kinds));
}

void NetworkSeat::Leave() { port_->LeaveSeat(number_); }

}  // namespace quern
