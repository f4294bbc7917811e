// The part of a system that grains and their proxies use besides its NetworkServices: the hosted
// kinds and the grain host.

#ifndef QUERN_RUNTIME_SRC_GRAIN_SERVICES_H_
#define QUERN_RUNTIME_SRC_GRAIN_SERVICES_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string_view>

#include "grain/grain_kinds.h"
#include "metrics/store_counts.h"
#include "network/services.h"

namespace quern::internal {

class GrainHost;
class LocalReads;
class Quarantine;

class GrainServices : public NetworkServices {
 public:
  GrainKinds& grain_kinds() { return grain_kinds_; }
  const GrainKinds& grain_kinds() const { return grain_kinds_; }
  StoreCounts& store_counts() const { return store_counts_; }
  GrainHost& grain_host() const { return *grain_host_; }
  LocalReads& local_reads() const { return *local_reads_; }

  // Returns null unless a node keeps the notes of crashes. Async-signal-safe.
  Quarantine* quarantine() const { return quarantine_.load(std::memory_order_acquire); }
  void SetQuarantine(Quarantine* quarantine) { quarantine_ = quarantine; }

  // A Bloom filter of the kinds that were asked with a maximum age. It serves the Refs whose Api has no read.
  void NoteReadKind(std::string_view kind) {
    if (!MayBeReadKind(kind)) read_kinds_.fetch_or(BitOfKind(kind), std::memory_order_relaxed);
  }
  bool MayBeReadKind(std::string_view kind) const {
    const uint64_t kinds = read_kinds_.load(std::memory_order_relaxed);
    return kinds != 0 && (kinds & BitOfKind(kind)) != 0;
  }

 protected:
  using NetworkServices::NetworkServices;
  ~GrainServices();

  // Called once, after StartSchedulers().
  void StartGrainHost();

 private:
  static uint64_t BitOfKind(std::string_view kind);

  std::atomic<uint64_t> read_kinds_ = 0;
  std::shared_ptr<LocalReads> local_reads_;  // shared_ptr, because the type is incomplete here
  GrainKinds grain_kinds_;
  mutable StoreCounts store_counts_;
  std::unique_ptr<GrainHost> grain_host_;
  std::atomic<Quarantine*> quarantine_ = nullptr;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_SERVICES_H_
