// The record in the global control plane that says how the grains of one kind have found their
// datacenter (docs/internals/datacenters.md). Plain values and pure functions.

#ifndef QUERN_NODE_SRC_HOMES_HOME_NOTE_H_
#define QUERN_NODE_SRC_HOMES_HOME_NOTE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern::internal {

using HomeFunction = std::function<std::string(const GrainId&)>;

// The values of HomeNote::scope. They are stored.
inline constexpr std::string_view kAutomaticScope = "kAutomatic";
inline constexpr std::string_view kDatacenterScope = "kDatacenter";
inline constexpr std::string_view kGlobalScope = "kGlobal";

// Keys for which the rule has given one answer. Earlier formats have these in place of claims.
struct HomeAnswer {
  std::string home;
  std::vector<std::string> keys;

  bool operator==(const HomeAnswer&) const = default;
};

// The fields are stored by their position, so new ones are appended.
struct HomeNote {
  // Returns the record's key for a kind, or for "" the prefix of all.
  static std::string KeyOf(std::string_view cluster, std::string_view kind);

  //   DATA_LOSS  `bytes` is no such record.
  static StatusOr<HomeNote> Parse(std::string_view bytes);
  std::string Encode() const;

  bool operator==(const HomeNote&) const = default;

  std::string scope = {};
  bool has_rule = false;
  std::string version = {};                   // ClusterNodeOptions::home_version
  std::vector<std::string> datacenters = {};  // whose nodes have started with this record
  std::vector<std::string> sampled_by = {};   // only earlier formats add to these two
  std::vector<HomeAnswer> answers = {};
  uint64_t changes = 0;  // those that were accepted
  // The datacenters whose stores have no state of a global grain that other datacenters would miss.
  std::vector<std::string> settled = {};
  std::string left_in = {};  // the datacenter that has such states, from when it was the only one
};

// Returns the answer of the rule: "" without a rule, and nothing if it throws.
std::optional<std::string> AnswerOf(const HomeFunction& rule, const GrainId& id);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_HOMES_HOME_NOTE_H_
