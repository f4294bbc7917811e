#include "grain/services.h"

#include <functional>

#include "grain/grain_host.h"
#include "grain/local_reads.h"

namespace quern::internal {

GrainServices::~GrainServices() = default;

uint64_t GrainServices::BitOfKind(std::string_view kind) {
  return uint64_t{1} << (std::hash<std::string_view>()(kind) % 64);
}

void GrainServices::StartGrainHost() {
  local_reads_ = std::make_shared<LocalReads>(*this);
  grain_host_ = std::make_unique<GrainHost>(*this);
}

}  // namespace quern::internal
