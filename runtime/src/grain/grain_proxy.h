// The cell behind a Ref of a grain. Messages to a grain that this Ref reached before go directly to
// its activation; the others go through the router or the grain host.
//
// Each lookup of a grain creates a proxy of its own.

#ifndef QUERN_RUNTIME_SRC_GRAIN_GRAIN_PROXY_H_
#define QUERN_RUNTIME_SRC_GRAIN_GRAIN_PROXY_H_

#include <string>
#include <string_view>
#include <vector>

#include "base/lazy.h"
#include "grain/direct_route.h"
#include "grain/services.h"
#include "network/proxy_cell.h"
#include "quern/runtime/batch_router.h"
#include "quern/runtime/grain_id.h"

namespace quern::internal {

class GrainProxyCell : public ProxyCell {
 public:
  GrainProxyCell(GrainServices& services, const WireTable* wire, GrainId id);
  TellResult Post(Envelope* envelope) override;
  bool TakesChains() const override { return direct_route_.open() && !HasLocalReads(); }
  void PostChain(MailboxNode* first, MailboxNode* last) override;
  std::string_view kind() const override { return grain_.id.kind; }
  std::string Path() const override { return grain_.id.ToString(); }
  std::string_view PathView() override {
    return path_.Get([this] { return Path(); });
  }
  CellPtr<Cell> Handler() override;
  const GrainId& grain_id() const { return grain_.id; }
  KnownGrain* known_grain() override { return &grain_; }
  using ProxyCell::wire;
  DirectRoute& direct_route() { return direct_route_; }
  // Returns a proxy that never activates the grain.
  CellPtr<Cell> IfActive() const;
  // Returns a proxy that appends its messages to `asks` instead of routing them.
  CellPtr<Cell> Gathering(std::vector<GrainAsk>* asks);
  // Routes a stamped message that the filters of the sender have passed.
  TellResult Deliver(RemoteMessage message);

 private:
  // Returns true if LocalReads may keep replies of this grain, and so has to see each message.
  bool HasLocalReads() const { return wire()->has_reads || grains().MayBeReadKind(grain_.id.kind); }
  TellResult Route(RemoteMessage message) override;
  GrainServices& grains() const { return static_cast<GrainServices&>(services()); }

  DirectRoute direct_route_;
  KnownGrain grain_;
  const Status valid_;
  Lazy<const std::string> path_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_GRAIN_PROXY_H_
