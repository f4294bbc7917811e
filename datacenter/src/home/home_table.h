// The latest known tenure of each home. Tables only ever merge, and the later tenure wins, so any
// source and any order of arrival is safe.
//
// A term includes a hash of the home's name, so that a node finds a grain's lease from its epoch
// alone. Two homes with the same hash, holder and generation would share a lease; among 50
// datacenters, the chance of equal hashes is about one in a million.
//
// Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_HOME_TABLE_H_
#define QUERN_DATACENTER_SRC_HOME_HOME_TABLE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "quern/datacenter/homes.h"
#include "quern/datacenter/v1/home.pb.h"

namespace quern::datacenter {

using Tenures = google::protobuf::RepeatedPtrField<v1::Tenure>;

// Returns the Epoch::home_term of a tenure. It rises with the generation. Its last nine digits are a
// hash of the name, so that a node can tell from an epoch alone which lease the grain needs.
uint64_t TermOf(std::string_view home, uint64_t generation);
// Return the two parts of a term.
uint64_t GenerationOf(uint64_t term);
uint64_t BaseTermOf(uint64_t term);
// Returns the term of the previous generation.
uint64_t TermBefore(uint64_t term);

// Puts a tenure into `tenures`, in place of any other of that home.
void SetTenure(const HomeInfo& tenure, Tenures* tenures);

// Returns the tenure that follows `tenure` if `holder` takes the home.
HomeInfo NextTenure(const HomeInfo& tenure, std::string holder);

class HomeTable {
 public:
  // Is called for each change. `before` is null for a home that was unknown.
  using Observer = std::function<void(const HomeInfo* before, const HomeInfo& now)>;

  // Adopts the tenures that are later than the known ones.
  void Merge(const Tenures& tenures);

  // Returns null if the home is unknown. Valid until the next Merge().
  const HomeInfo* Find(std::string_view home) const;

  // Returns true if the home of this term has a later one.
  bool IsSuperseded(uint64_t term) const;

  std::vector<HomeInfo> All() const;
  std::vector<HomeInfo> HeldBy(std::string_view datacenter) const;

  // Returns a number that is the same for equal tables.
  uint64_t digest() const { return digest_; }

  // Observers must not call Merge().
  void Observe(Observer observer) { observers_.push_back(std::move(observer)); }

 private:
  std::map<std::string, HomeInfo, std::less<>> homes_;
  std::map<uint64_t, uint64_t> terms_;  // by their part that stands for the home
  uint64_t digest_ = 0;
  std::vector<Observer> observers_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_HOME_TABLE_H_
