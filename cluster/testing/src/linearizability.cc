#include "quern/testing/linearizability.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "quern/testing/control_plane_calls.h"

namespace quern::testing {
namespace {

using cluster::CasOutcome;
using Kind = CasOperation::Kind;
using Operations = std::vector<const CasOperation*>;

constexpr size_t kShownMax = 8;

bool IsAppliedWrite(const CasOperation& op) {
  return op.kind != Kind::kGet && op.outcome == CasOutcome::kApplied;
}

bool IsUnknown(const CasOperation& op) { return op.outcome == CasOutcome::kUnknown; }

// One copy of a record.
struct Register {
  auto Tied() const { return std::tie(writer, revision, floor); }
  bool operator<(const Register& other) const { return Tied() < other.Tied(); }

  const CasOperation* writer = nullptr;  // null: the record is missing
  uint64_t revision = 0;                 // 0: one that the history never mentions
  uint64_t floor = 0;                    // the next revision is higher
};

// Returns true if a write finds the record as it expects it.
bool Matches(const CasOperation& op, const Register& state) {
  if (op.kind == Kind::kCreate) return state.writer == nullptr;
  return state.writer != nullptr && state.revision != 0 && state.revision == op.expected;
}

// Returns true if `op` changes nothing, and its answer fits `state`.
bool Observes(const CasOperation& op, const Register& state) {
  if (op.kind != Kind::kGet) return op.outcome == CasOutcome::kRefused && !Matches(op, state);
  if (state.writer == nullptr || op.revision == 0)
    return state.writer == nullptr && op.revision == 0;
  return op.revision == state.revision && op.value == state.writer->value;
}

// The search for an order of the operations on one record.
class Search {
 public:
  Search(Operations operations, const LinearizabilityOptions& options)
      : operations_(std::move(operations)), options_(options) {
    std::set<uint64_t> written = {0};
    for (const CasOperation* op : operations_) {
      if (IsAppliedWrite(*op)) written.insert(op->revision);
    }
    for (const CasOperation* op : operations_) {
      if (op->kind == Kind::kGet && written.insert(op->revision).second) {
        read_revisions_.emplace(op->value, op->revision);
      }
    }
    for (const CasOperation* op : operations_) {
      if (op->outcome == CasOutcome::kRefused || op->kind == Kind::kGet) continue;
      if (written.insert(op->expected).second) other_revisions_.push_back(op->expected);
    }
  }

  Status Run() {
    std::vector<Point> stack = {{std::vector<bool>(operations_.size()), {}}};
    std::set<Point> visited;
    Point furthest = stack.back();
    while (!stack.empty()) {
      Point point = std::move(stack.back());
      stack.pop_back();
      const std::optional<uint64_t> horizon = PlaceObservers(point);
      if (!horizon) return absl::OkStatus();
      if (!visited.insert(point).second) continue;
      if (visited.size() > options_.states_max) {
        return absl::ResourceExhaustedError("the history of " + operations_.front()->key +
                                            " is undecided after " +
                                            std::to_string(options_.states_max) + " states");
      }
      if (*horizon >= furthest_horizon_) {
        furthest_horizon_ = *horizon;
        furthest = point;
      }
      PushWrites(point, *horizon, stack);
    }
    return absl::FailedPreconditionError(Explain(furthest));
  }

 private:
  struct Point {
    bool operator<(const Point& other) const {
      return std::tie(state, placed) < std::tie(other.state, other.placed);
    }

    std::vector<bool> placed;
    Register state;
  };

  // A stale read may take its instant before its call.
  uint64_t Began(const CasOperation& op) const {
    return op.kind == Kind::kGet && options_.stale_reads ? 0 : op.began;
  }

  // Returns the first answer among the operations that are not placed: only operations that began
  // before it can come next. Returns nothing if only unknown writes are left.
  std::optional<uint64_t> Horizon(const Point& point) const {
    std::optional<uint64_t> first;
    for (size_t i = 0; i < operations_.size(); ++i) {
      if (point.placed[i] || IsUnknown(*operations_[i])) continue;
      first = std::min(first.value_or(UINT64_MAX), operations_[i]->ended);
    }
    return first;
  }

  // Places all operations that fit and change nothing. That excludes no valid order, so only writes
  // make the search branch. Returns the horizon after that.
  std::optional<uint64_t> PlaceObservers(Point& point) const {
    while (true) {
      const std::optional<uint64_t> horizon = Horizon(point);
      bool any = false;
      for (size_t i = 0; horizon && i < operations_.size(); ++i) {
        const CasOperation& op = *operations_[i];
        if (point.placed[i] || Began(op) > *horizon || !Observes(op, point.state)) continue;
        point.placed[i] = true;
        any = true;
      }
      if (!any) return horizon;
    }
  }

  // Returns the revisions that a write may have got.
  std::vector<uint64_t> Revisions(const CasOperation& op) const {
    if (!IsUnknown(op)) return {op.revision};
    std::vector<uint64_t> revisions = {0};
    if (op.kind == Kind::kDelete) return revisions;
    revisions.insert(revisions.end(), other_revisions_.begin(), other_revisions_.end());
    const auto [first, last] = read_revisions_.equal_range(op.value);
    for (auto it = first; it != last; ++it) revisions.push_back(it->second);
    return revisions;
  }

  void PushWrites(const Point& point, uint64_t horizon, std::vector<Point>& stack) const {
    for (size_t i = 0; i < operations_.size(); ++i) {
      const CasOperation& op = *operations_[i];
      if (point.placed[i] || op.began > horizon || !(IsAppliedWrite(op) || IsUnknown(op))) continue;
      if (!Matches(op, point.state)) continue;
      for (const uint64_t revision : Revisions(op)) {
        const bool unnamed = revision == 0 && IsUnknown(op);
        if (!unnamed && revision <= point.state.floor) continue;
        Point& next = stack.emplace_back(point);
        next.placed[i] = true;
        next.state = {.writer = op.kind == Kind::kDelete ? nullptr : &op,
                      .revision = op.kind == Kind::kDelete ? 0 : revision,
                      .floor = unnamed ? point.state.floor + 1 : revision};
      }
    }
  }

  std::string Explain(const Point& point) const {
    const Register& state = point.state;
    std::string text = "the history of " + operations_.front()->key +
                       " is not linearizable: the longest valid order ends with " +
                       (state.writer == nullptr ? "no record" : state.writer->ToString()) +
                       ", and cannot continue with";
    size_t shown = 0;
    for (size_t i = 0; i < operations_.size() && shown < kShownMax; ++i) {
      const CasOperation& op = *operations_[i];
      if (point.placed[i] || IsUnknown(op) || op.began > furthest_horizon_) continue;
      text += "\n  " + op.ToString();
      ++shown;
    }
    return text;
  }

  const Operations operations_;
  const LinearizabilityOptions options_;
  // Revisions that no applied write explains, so an unknown one must: those that reads have found,
  // by value, and those that only writes expect.
  std::multimap<std::string, uint64_t> read_revisions_;
  std::vector<uint64_t> other_revisions_;
  uint64_t furthest_horizon_ = 0;
};

// In the order of their revisions, no write may have ended before an earlier one began.
Status CheckRevisions(Operations writes) {
  std::ranges::stable_sort(writes, {}, &CasOperation::revision);
  const CasOperation* latest = nullptr;  // the one that began last
  for (size_t i = 0; i < writes.size(); ++i) {
    const CasOperation& op = *writes[i];
    if (i > 0 && writes[i - 1]->revision == op.revision) {
      return absl::FailedPreconditionError("two writes have the same revision:\n  " +
                                           writes[i - 1]->ToString() + "\n  " + op.ToString());
    }
    if (latest != nullptr && op.ended < latest->began) {
      return absl::FailedPreconditionError("a later write has a lower revision:\n  " +
                                           op.ToString() + "\n  " + latest->ToString());
    }
    if (latest == nullptr || op.began > latest->began) latest = &op;
  }
  return absl::OkStatus();
}

}  // namespace

std::string CasOperation::ToString() const {
  static constexpr const char* kVerbs[] = {"create", "update", "delete", "get"};
  std::string text = "[" + std::to_string(began) + ", " + std::to_string(ended) + "] " +
                     kVerbs[static_cast<size_t>(kind)] + " " + key;
  if (kind == Kind::kGet) {
    return text +
           (revision == 0 ? ": not found" : ": " + value + " at " + std::to_string(revision));
  }
  if (kind != Kind::kCreate) text += " at " + std::to_string(expected);
  if (kind != Kind::kDelete) text += " to " + value;
  text += std::string(": ") + OutcomeName(outcome);
  return outcome == CasOutcome::kApplied ? text + " as " + std::to_string(revision) : text;
}

Status CheckLinearizable(std::span<const CasOperation> history,
                         const LinearizabilityOptions& options) {
  std::map<std::string, Operations> by_key;
  Operations writes;
  for (const CasOperation& op : history) {
    if (op.ended < op.began && !IsUnknown(op)) {
      return absl::InvalidArgumentError("an operation ends before it begins: " + op.ToString());
    }
    const bool failed_read = op.kind == Kind::kGet && op.outcome != CasOutcome::kApplied;
    if (op.outcome == CasOutcome::kUnsent || failed_read) continue;
    by_key[op.key].push_back(&op);
    if (IsAppliedWrite(op)) writes.push_back(&op);
  }
  for (auto& [key, operations] : by_key) {
    if (Status found = Search(std::move(operations), options).Run(); !found.ok()) return found;
  }
  return CheckRevisions(std::move(writes));
}

}  // namespace quern::testing
