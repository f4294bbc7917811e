// The list to which the checks add their findings. Used by one thread.

#ifndef QUERN_ADMIN_SRC_METHODS_PROBLEM_LIST_H_
#define QUERN_ADMIN_SRC_METHODS_PROBLEM_LIST_H_

#include <string>
#include <string_view>

#include "methods/method.h"
#include "text/text.h"

namespace quern::admin {

inline constexpr auto kWarning = v1::Problem::WARNING;
inline constexpr auto kCritical = v1::Problem::CRITICAL;
inline constexpr size_t kProblemTextBytesMax = 500;

// Adds problems of one node, or of the whole cluster if its name is empty.
struct Problems {
  void Add(v1::Problem::Severity severity, const std::string& id, const std::string& text,
           std::string_view advice) const {
    v1::Problem& problem = *overview.add_problems();
    problem.set_severity(severity);
    problem.set_id(id);
    problem.set_node(node);
    problem.set_text(http::CleanText(text, kProblemTextBytesMax));
    problem.set_advice(std::string(advice));
  }

  v1::OverviewResponse& overview;
  std::string node{};
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_PROBLEM_LIST_H_
