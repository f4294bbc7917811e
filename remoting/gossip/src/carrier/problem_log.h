// Counts bad input by kind, and logs each kind once, so that a flood of packets causes no flood of
// lines. It has one owner.

#ifndef QUERN_GOSSIP_SRC_CARRIER_PROBLEM_LOG_H_
#define QUERN_GOSSIP_SRC_CARRIER_PROBLEM_LOG_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "carrier/carrier_limits.h"
#include "quern/runtime/logger.h"

namespace quern::gossip {

struct Problem {
  std::string_view kind;     // the name of its counter
  std::string_view message;  // says what has happened and what to do
  LogLevel level = LogLevel::kWarn;
};

// Both datagrams and connections reveal it.
inline constexpr Problem kTwin{
    "duplicate_id",
    "another process has the id of this member; give each member its own id, or set none"};

class ProblemLog {
 public:
  explicit ProblemLog(Logger& logger) : logger_(logger) {}

  // Counts a problem, and logs it if it is the first of its kind.
  void Report(const Problem& problem, std::string_view detail, uint64_t count = 1) {
    uint64_t& counted = counts_[std::string(problem.kind)];
    if (counted == 0) Log(problem, detail);
    counted += count;
  }

  // Counts a problem, and logs it if it is the first of its kind with this subject, such as a seed.
  void ReportOf(std::string_view subject, const Problem& problem, std::string_view detail) {
    ++counts_[std::string(problem.kind)];
    std::set<std::string>& logged = subjects_[std::string(problem.kind)];
    if (logged.size() < limits::kLoggedSubjectsMax && logged.emplace(subject).second) {
      Log(problem, detail);
    }
  }

  const std::map<std::string, uint64_t>& counts() const { return counts_; }

 private:
  void Log(const Problem& problem, std::string_view detail) {
    logger_.Log(problem.level, problem.message, {{"problem", problem.kind}, {"detail", detail}});
  }

  Logger& logger_;
  std::map<std::string, uint64_t> counts_;
  std::map<std::string, std::set<std::string>> subjects_;  // that were logged, by kind
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_PROBLEM_LOG_H_
