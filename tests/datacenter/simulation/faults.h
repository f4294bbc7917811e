// The faults of a storm over datacenters. Each has a target, which a seed chooses, and lasts until it
// is mended.

#ifndef QUERN_TESTS_DATACENTER_SIMULATION_FAULTS_H_
#define QUERN_TESTS_DATACENTER_SIMULATION_FAULTS_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "journal.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing {

class Faults {
 public:
  // `restarted` is called for each new process.
  Faults(TestCluster& cluster, std::vector<std::string> datacenters, Random& random,
         Journal& journal, std::function<void(int node)> restarted);

  // Returns the names of all faults.
  static std::vector<std::string_view> All();

  void Inject(std::string_view name);
  // Puts the global control plane back to its last copy. This fault is not mended.
  void LoseGlobalWrites();
  void MendOne();
  void MendAll();

  size_t active() const { return active_.size(); }
  // Returns what was injected and mended, and when, one per line.
  const std::string& history() const { return history_; }

 private:
  struct Target {
    std::string datacenter;
    std::string other;
    std::vector<int> nodes;
  };
  struct Kind;
  struct Active {
    const Kind* kind;
    Target target;
  };

  static std::vector<Kind> OfProcesses();
  static std::vector<Kind> OfStores();
  static std::vector<Kind> OfOthers();
  static const std::vector<Kind>& Kinds();
  static void SetDrained(Faults& faults, const Target& target, bool on);
  static void Rebuild(Faults& faults, const Target& target, bool on);
  int MemberByAge(const std::string& datacenter, size_t rank);
  Target Choose(const Kind& kind);
  void Set(const Active& fault, bool on);
  void Revive(int node);

  TestCluster& cluster_;
  const std::vector<std::string> datacenters_;
  Random& random_;
  Journal& journal_;
  const std::function<void(int node)> restarted_;
  std::vector<Active> active_;
  std::string history_;
};

}  // namespace quern::testing

#endif  // QUERN_TESTS_DATACENTER_SIMULATION_FAULTS_H_
