// The cells behind Refs whose messages another cell handles. A proxy gives each message its wire
// format and its sender's stamp, and passes it on. The id of a proxy is a hash of its target, so
// that Refs to the same target compare equal and have the same hash.

#ifndef QUERN_RUNTIME_SRC_NETWORK_PROXY_CELL_H_
#define QUERN_RUNTIME_SRC_NETWORK_PROXY_CELL_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "network/services.h"
#include "network/spawn_note.h"
#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/grain_key.h"
#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/network_port.h"

namespace quern::internal {

class ProxyCell : public Cell {
 public:
  TellResult Post(Envelope* envelope) override;
  CellServices& services() const final { return services_; }
  bool is_proxy() const final { return true; }
  // Returns the kind of the grain, or that by which the actor's node decodes messages.
  virtual std::string_view kind() const = 0;
  const WireTable* wire() const { return wire_; }
  // Returns null unless this is the proxy behind the Ref of a grain.
  virtual KnownGrain* known_grain() { return nullptr; }

 protected:
  ProxyCell(NetworkServices& services, const WireTable* wire, uint64_t hash);
  ~ProxyCell() override;

  // Makes the hashes of proxies differ between the systems of a process and between runs of a
  // program.
  static uint64_t SeedOf(const CellServices& services) {
    return reinterpret_cast<uintptr_t>(&services);
  }

  // Delivers the message or fails it. Always takes it.
  virtual TellResult Route(RemoteMessage message) = 0;

 private:
  NetworkServices& services_;
  const WireTable* const wire_;
};

// The proxy of an actor on another node.
class RemoteActorCell final : public ProxyCell {
 public:
  RemoteActorCell(NetworkServices& services, const WireTable* wire, std::string kind,
                  std::string address);
  std::string_view kind() const override { return kind_; }
  std::string Path() const override { return address_; }
  std::string_view PathView() override { return address_; }
  void RequestStop() override;
  Status StopAndWait(Duration timeout) override;
  Status Request(LifeOrder order) override;

  // Returns the names of the messages that this proxy sends, for ActorRequest::messages.
  std::vector<std::string> MessageNames() const;
  // Returns a proxy with the same messages for another actor.
  CellPtr<Cell> ProxyOf(const FoundActor& actor) const;

  // Only the proxy that a spawn returns has a note. It is set before any Ref points to the proxy.
  void set_note(SpawnNote note) { note_ = std::make_unique<const SpawnNote>(std::move(note)); }
  SpawnNote note() const { return note_ == nullptr ? SpawnNote() : *note_; }

 private:
  TellResult Route(RemoteMessage message) override;

  const std::string kind_;
  const std::string address_;
  std::unique_ptr<const SpawnNote> note_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_NETWORK_PROXY_CELL_H_
