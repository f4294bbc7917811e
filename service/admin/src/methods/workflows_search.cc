#include "methods/workflows_search.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

#include "quern/cluster/internal/blocking_calls.h"
#include "quern/runtime/internal/encoded_target.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/network_port.h"
#include "text/text.h"

namespace quern::admin {
namespace {

using cluster::internal::StatePage;

constexpr char kStoreOfNode = 'o';
constexpr char kStoreOfAllDatacenters = 'g';
constexpr char kStoreOfProgram = 'p';

// A place in the sources of a search. Its text needs no escapes in a URL or a shell.
struct SearchPlace {
  static StatusOr<SearchPlace> Parse(const std::string& cursor) {
    if (cursor.empty()) return SearchPlace();
    std::string text;
    if (!absl::WebSafeBase64Unescape(cursor, &text) || text.find('\t', 1) == std::string::npos)
      return absl::InvalidArgumentError("`after` is not from an earlier answer");
    auto [kind, place] = SplitCursor(text.substr(1));
    return SearchPlace{{std::move(kind), text.front()}, std::move(place)};
  }
  std::string ToString() const {
    return absl::WebSafeBase64Escape(source.second + JoinCursor(source.first, place));
  }

  std::pair<std::string, char> source = {};
  std::string place = {};
};

// With datacenters, a record remains when its state is cleared, or moves to the global store
// (docs/internals/datacenters.md).
bool IsRemainder(const StoredState& state) {
  const auto& marks = state.snapshot.marks;
  return marks.contains("quern.home.empty") || marks.contains("quern.home.moved");
}

}  // namespace

std::string WorkflowSearch::Found::Cursor() const { return SearchPlace{source, place}.ToString(); }

WorkflowSearch::WorkflowSearch(const Call& call)
    : call_(call),
      stored_(call.node.system.Service<cluster::internal::StoredGrains>()),
      until_(TimeAfter(SystemClock().Now(), call.timeout / 2)) {
  const Membership membership = call.node.host.membership();
  const auto add_kinds_of = [this](const auto& places) {
    for (const auto& place : places) {
      for (const std::string& kind : place.kinds)
        sorts_[kind] = kind.starts_with("quern.") ? Sort::kOther : Sort::kUnknown;
    }
  };
  add_kinds_of(membership.view.members);
  add_kinds_of(membership.datacenters);
  System& system = call.node.system;
  for (const std::string& kind : system.network_port().HostedKinds())
    sorts_[kind] = internal::IsWorkflowKind(system, kind) ? Sort::kWorkflow : Sort::kOther;
}

std::vector<std::string> WorkflowSearch::kinds() const {
  std::vector<std::string> known;
  for (const auto& [kind, sort] : sorts_) {
    if (sort == Sort::kWorkflow) known.push_back(kind);
  }
  return known;
}

Status WorkflowSearch::CheckKind(const std::string& kind, bool may_have_records) const {
  const auto known = sorts_.find(kind);
  if (known == sorts_.end() ? may_have_records : known->second != Sort::kOther) return {};
  if (known == sorts_.end())
    return absl::NotFoundError("no kind of workflows is named \"" + kind +
                               "\": " + http::Choices(kind, kinds()));
  return absl::InvalidArgumentError("\"" + kind +
                                    "\" is no kind of workflows: " + http::Choices(kind, kinds()));
}

Status WorkflowSearch::AddSources(const std::string& kind) {
  System& system = call_.node.system;
  StateStore* const of_node = &internal::StateStoreOf(system);
  StateStore* const of_kind = internal::EncodedTarget::StoreOfKind(system, kind);
  if (!stored_.has_own() || (of_kind != nullptr && of_kind != of_node)) {
    auto* const catalog = dynamic_cast<StateCatalog*>(of_kind != nullptr ? of_kind : of_node);
    if (catalog == nullptr) {
      return absl::FailedPreconditionError(
          absl::StrCat("the store of ", kind, " is no quern::StateCatalog: use quern ask ", kind,
                       "/KEY DescribeWorkflow"));
    }
    sources_[{kind, kStoreOfProgram}] = {.catalog = catalog};
    return {};
  }
  const auto add = [&](char store, StateCatalog* catalog, cluster::ControlPlane* plane) {
    if (catalog != nullptr || plane != nullptr)
      sources_[{catalog != nullptr ? kind : "", store}] = {catalog, plane};
  };
  add(kStoreOfNode, stored_.stores().catalog, stored_.stores().plane);
  add(kStoreOfAllDatacenters, stored_.stores().global_catalog, stored_.stores().global);
  return {};
}

Status WorkflowSearch::ChooseSources(const std::string& kind) {
  if (!kind.empty()) {
    Status status = GrainId(kind, "key").Validate();
    status.Update(CheckKind(kind, /*may_have_records=*/true));
    return status.ok() ? AddSources(kind) : status;
  }
  for (const auto& [one, sort] : sorts_) {
    const Status added = sort == Sort::kOther ? Status() : AddSources(one);
    if (!added.ok() && sort == Sort::kWorkflow) omissions_.push_back(added);
  }
  return {};
}

// A damaged record of a workflow counts, so that a list shows it.
bool WorkflowSearch::IsWorkflow(const StoredState& state) {
  if (!state.exists || IsRemainder(state)) return false;
  Sort& sort = sorts_[state.id.kind];
  if (sort != Sort::kUnknown) return sort == Sort::kWorkflow;
  const StatusOr<internal::RecordContent> content = internal::DecodeRecord(state.snapshot);
  if (!content.ok() || !content->value.exists) return false;
  sort = content->parts.contains(internal::kWorkflowPart) ? Sort::kWorkflow : Sort::kOther;
  return sort == Sort::kWorkflow;
}

StatusOr<StoredState> WorkflowSearch::Find(const GrainId& id) {
  if (Status valid = id.Validate(); !valid.ok()) return valid;
  if (Status chosen = ChooseSources(id.kind); !chosen.ok()) return chosen;
  const Duration timeout = call_.timeout;
  StatusOr<StoredState> state = StoredState();
  if (const auto own = sources_.find({id.kind, kStoreOfProgram}); own != sources_.end()) {
    state = internal::BlockFor<StoredState>(
        timeout, [&](auto done) { own->second.catalog->Find(id, timeout, done); });
  } else {
    if (stored_.has_global()) state = stored_.FindGlobal(id, timeout);
    if (state.ok() && (!state->exists || IsRemainder(*state))) state = stored_.FindOwn(id, timeout);
  }
  if (!state.ok()) return state;
  state->id = id;
  if (!IsWorkflow(*state)) *state = {.id = id};
  if (Status known = CheckKind(id.kind, /*may_have_records=*/false); !known.ok()) return known;
  return state;
}

StatusOr<StatePage> WorkflowSearch::Read(const SourceName& name, const std::string& place,
                                         size_t page_size) const {
  const Source& source = sources_.at(name);
  if (source.catalog != nullptr) {
    return cluster::internal::ReadStatePage(*source.catalog, name.first, place, page_size,
                                            call_.timeout);
  }
  return cluster::internal::ReadStatePage(*source.plane, stored_.stores().cluster, place,
                                          call_.timeout);
}

StatusOr<std::string> WorkflowSearch::Run(const Range& range, Visitor visit) {
  const StatusOr<SearchPlace> from = SearchPlace::Parse(range.after);
  if (!from.ok()) return from.status();
  if (Status chosen = ChooseSources(range.kind); !chosen.ok()) return chosen;
  const auto is_wanted = [&](const std::string& kind) {
    return range.kind.empty() ? sorts_.contains(kind) : kind == range.kind;
  };
  const auto is_other = [this](const std::string& kind) {
    return sorts_.contains(kind) && sorts_.at(kind) == Sort::kOther;
  };
  bool has_read = false;
  for (auto at = sources_.lower_bound(from->source); at != sources_.end(); ++at) {
    const SourceName& name = at->first;
    std::string place = name == from->source ? from->place : "";
    while (!is_other(name.first.empty() ? range.kind : name.first)) {
      if (std::exchange(has_read, true) && SystemClock().Now() >= until_)
        return SearchPlace{name, place}.ToString();
      StatusOr<StatePage> page = Read(name, place, range.page_size);
      if (!page.ok()) return page.status();
      for (auto& [state, cursor] : page->entries) {
        if (is_wanted(state.id.kind) && IsWorkflow(state) && !visit({state, name, cursor}))
          return "";
      }
      place = std::move(page->cursor);
      if (place.empty()) break;
    }
  }
  if (range.kind.empty()) return "";
  if (Status known = CheckKind(range.kind, !range.after.empty()); !known.ok()) return known;
  return "";
}

}  // namespace quern::admin
