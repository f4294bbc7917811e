#include "quern/runtime/grain.h"

#include "grain/activation.h"
#include "grain/grain_proxy.h"
#include "quern/runtime/internal/event_log.h"
#include "record/record.h"

namespace quern {

GrainBase::GrainBase()
    : activation_(dynamic_cast<internal::Activation*>(internal::TakeConstructingCell())) {
  if (activation_ == nullptr) return;
  id_ = activation_->grain_id();
  epoch_ = activation_->epoch();
}

GrainBase::~GrainBase() = default;

Status GrainBase::OnActivate() { return absl::OkStatus(); }

void GrainBase::OnDeactivate(const Status& /*why*/) {}

void GrainBase::DeactivateSoon() {
  if (activation_ != nullptr) activation_->EndSoon();
}

void GrainBase::SetIdleTimeout(AnyDuration timeout) {
  if (activation_ != nullptr) activation_->SetIdleTimeout(timeout);
}

namespace internal {

CellPtr<Cell> GrainSelf(const Activation* activation, const WireTable& wire) {
  if (activation == nullptr) return {};
  const GrainId& id = activation->grain_id();
  return CellPtr<Cell>::Adopt(new GrainProxyCell(activation->services(), &wire, id));
}

Cell* CellOf(Activation* activation) { return activation; }

namespace {

const GrainKind* HostedKindOf(const Cell& any_grain, std::string_view kind) {
  const auto* const proxy = dynamic_cast<const ProxyCell*>(&any_grain);
  if (proxy == nullptr) return nullptr;
  return static_cast<GrainServices&>(proxy->services()).grain_kinds().Find(kind);
}

}  // namespace

StateStore* HostedStoreOf(const Cell& any_grain, std::string_view kind) {
  const GrainKind* const hosted = HostedKindOf(any_grain, kind);
  return hosted == nullptr ? nullptr : hosted->state_store;
}

const GrainOptions* HostedOptionsOf(const Cell& any_grain, std::string_view kind) {
  const GrainKind* const hosted = HostedKindOf(any_grain, kind);
  return hosted == nullptr ? nullptr : &hosted->options;
}

}  // namespace internal
}  // namespace quern
