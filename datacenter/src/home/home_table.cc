#include "home/home_table.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace quern::datacenter {
namespace {

constexpr uint64_t kTermsPerGeneration = 1'000'000'000;
constexpr uint64_t kGenerationMax = UINT64_MAX / kTermsPerGeneration - 2;

// FNV-1a. Terms are stored with the state of grains, so this function must never change.
uint64_t Hash(std::string_view text) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char c : text) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
  return hash;
}

uint64_t DigestOf(const HomeInfo& home) {
  return Hash(std::to_string(home.term) + (home.moving ? " moving" : ""));
}

}  // namespace

uint64_t TermOf(std::string_view home, uint64_t generation) {
  return generation * kTermsPerGeneration + Hash(home) % kTermsPerGeneration;
}

uint64_t GenerationOf(uint64_t term) { return term / kTermsPerGeneration; }
uint64_t BaseTermOf(uint64_t term) { return term % kTermsPerGeneration; }
uint64_t TermBefore(uint64_t term) { return term - kTermsPerGeneration; }

void SetTenure(const HomeInfo& tenure, Tenures* tenures) {
  const auto found = std::find_if(tenures->begin(), tenures->end(),
                                  [&](const v1::Tenure& t) { return t.home() == tenure.name; });
  v1::Tenure& entry = found != tenures->end() ? *found : *tenures->Add();
  entry.set_home(tenure.name);
  entry.set_holder(tenure.holder);
  entry.set_generation(tenure.generation);
  entry.set_moving(tenure.moving);
}

HomeInfo NextTenure(const HomeInfo& tenure, std::string holder) {
  return {.name = tenure.name,
          .holder = std::move(holder),
          .generation = tenure.generation + 1,
          .term = TermOf(tenure.name, tenure.generation + 1)};
}

void HomeTable::Merge(const Tenures& tenures) {
  std::vector<std::pair<std::optional<HomeInfo>, HomeInfo>> changes;
  for (const v1::Tenure& tenure : tenures) {
    if (tenure.generation() == 0 || tenure.generation() > kGenerationMax) continue;
    const HomeInfo now{.name = tenure.home(),
                       .holder = tenure.holder(),
                       .generation = tenure.generation(),
                       .term = TermOf(tenure.home(), tenure.generation()),
                       .moving = tenure.moving()};
    std::optional<HomeInfo> before;
    if (const HomeInfo* known = Find(now.name)) {
      if (std::pair(known->generation, known->moving) >= std::pair(now.generation, now.moving))
        continue;
      before = *known;
      digest_ ^= DigestOf(*known);
    }
    digest_ ^= DigestOf(now);
    homes_[now.name] = now;
    terms_[now.term % kTermsPerGeneration] = now.term;
    changes.emplace_back(std::move(before), now);
  }
  for (const auto& [before, now] : changes) {
    for (const Observer& observer : observers_) observer(before ? &*before : nullptr, now);
  }
}

const HomeInfo* HomeTable::Find(std::string_view home) const {
  const auto found = homes_.find(home);
  return found == homes_.end() ? nullptr : &found->second;
}

bool HomeTable::IsSuperseded(uint64_t term) const {
  const auto found = terms_.find(term % kTermsPerGeneration);
  return found != terms_.end() && term < found->second;
}

std::vector<HomeInfo> HomeTable::All() const {
  std::vector<HomeInfo> all;
  all.reserve(homes_.size());
  for (const auto& [name, home] : homes_) all.push_back(home);
  return all;
}

std::vector<HomeInfo> HomeTable::HeldBy(std::string_view datacenter) const {
  std::vector<HomeInfo> held;
  for (const auto& [name, home] : homes_) {
    if (home.holder == datacenter) held.push_back(home);
  }
  return held;
}

}  // namespace quern::datacenter
