#include "methods/losses.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "methods/problem_list.h"
#include "text/text.h"

namespace quern::admin {
namespace {

// Further nodes are only counted, so that other findings keep their place.
constexpr size_t kLostNamedMax = 20;
constexpr size_t kNameBytesMax = 512;

std::string AgoText(int64_t unix_us) {
  using std::chrono::microseconds;
  const int64_t now_us = SystemClock().WallNow().time_since_epoch() / microseconds(1);
  const microseconds age(now_us - std::clamp<int64_t>(unix_us, 0, now_us));
  const auto minutes = static_cast<size_t>(age / std::chrono::minutes(1));
  const size_t hours = minutes / 60;
  if (minutes == 0) return "less than a minute ago";
  if (hours < 2) return http::Counted(minutes, "minute") + " ago";
  return (hours < 48 ? http::Counted(hours, "hour") : http::Counted(hours / 24, "day")) + " ago";
}

// Takes the full name or the name alone, in any letter case, if only one lost node has it.
StatusOr<std::string> FindLostNode(const std::string& given, const v1::StoredTimeline& record) {
  std::vector<std::string> names;
  std::vector<std::string> fitting;
  for (const v1::LostNode& lost : record.lost()) {
    const std::string& name = names.emplace_back(FullName(lost.datacenter(), lost.node()));
    if (name == given) return name;
    if (http::Normalized(name) == http::Normalized(given) ||
        http::Normalized(lost.node()) == http::Normalized(given))
      fitting.push_back(name);
  }
  if (fitting.size() == 1) return fitting.front();
  if (!fitting.empty()) {
    return absl::InvalidArgumentError("several lost nodes have the name \"" + given +
                                      "\": " + absl::StrJoin(fitting, ", "));
  }
  return absl::NotFoundError("no node \"" + given + "\" is reported as lost" +
                             (names.empty() ? "" : ": " + http::Choices(given, names)));
}

Status DismissSubject(const Call& call, const v1::DismissRequest& request,
                      v1::DismissResponse& response) {
  const std::string& subject = request.subject();
  if (subject.empty())
    return absl::InvalidArgumentError("the subject is missing: name a lost node, or a /PATH");
  response.set_subject(subject);
  if (subject.starts_with('/')) {
    if (call.node.given_up.Dismiss(subject) == 0) {
      return absl::NotFoundError(call.node.name + " reports no actor at or below " + subject +
                                 "; name the node that reports it");
    }
  } else {
    const Status dismissed =
        call.node.timeline.stored().Dismiss([&](const v1::StoredTimeline& record) {
          StatusOr<std::string> name = FindLostNode(subject, record);
          if (name.ok()) response.set_subject(*name);
          return name;
        });
    if (!dismissed.ok()) return dismissed;
  }
  call.NoteChange(response.subject(), "dismissal of its loss");
  return absl::OkStatus();
}

}  // namespace

void AddGivenUpActors(LocalNode& node, v1::OverviewResponse& overview) {
  const std::vector<GivenUpActors::Actor> missing = node.given_up.Missing();
  if (missing.empty()) return;
  const std::string subject = missing.size() == 1 ? missing.back().path : "/";
  Problems{overview, node.name}.Add(
      kWarning, "actors_given_up",
      absl::StrCat(missing.size() == GivenUpActors::kKeptMax ? "at least " : "",
                   http::Counted(missing.size(), "actor"), " failed and stopped, such as ",
                   missing.back().path, ": ", missing.back().because),
      absl::StrCat("The timeline has the failures. Only the program can spawn such an actor again. "
                   "If it is not needed: quern dismiss ",
                   http::PastableName(subject, "/"), " --node ",
                   http::PastableName(node.name, "NODE")));
  overview.mutable_problems()->rbegin()->set_subject(subject);
}

void AddLostNodes(const Call& call, v1::OverviewResponse& overview) {
  const auto has_answered = [&](const std::string& name) {
    return name.empty() || std::ranges::any_of(overview.datacenters(), [&](const auto& row) {
             return row.name() == name && row.nodes_answered() > 0;
           });
  };
  const v1::StoredTimeline record = ReadStoredTimeline(call);
  size_t count = 0;
  for (const v1::LostNode& lost : record.lost()) {
    if (!has_answered(lost.datacenter()) || ++count > kLostNamedMax) continue;
    const std::string name =
        http::CleanText(FullName(lost.datacenter(), lost.node()), kNameBytesMax);
    Problems{overview}.Add(
        kWarning, "node_lost",
        absl::StrCat(name, " was lost ", AgoText(lost.time_unix_us()),
                     ", and has neither returned nor been replaced"),
        "Its grains continue on other nodes, if any host their kinds. Its log says why it has "
        "ended. Start it again, or if it is not needed: quern dismiss " +
            http::PastableName(name, "NODE"));
    overview.mutable_problems()->rbegin()->set_subject(name);
  }
  if (count <= kLostNamedMax) return;
  Problems{overview}.Add(kWarning, "nodes_lost", http::Counted(count, "node") + " are lost in all",
                         "See them with: quern timeline");
}

// Silent nodes may have used up the time of the request.
v1::StoredTimeline ReadStoredTimeline(const Call& call) {
  return call.node.timeline.stored().Read(std::clamp<Duration>(call.deadline - SystemClock().Now(),
                                                               std::chrono::milliseconds(15),
                                                               std::chrono::milliseconds(500)));
}

constinit const Method kDismiss = {
    .name = "Dismiss", .reach = Method::Reach::kOneNode, .answer = kTyped<DismissSubject>};

}  // namespace quern::admin
