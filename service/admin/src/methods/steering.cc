// The methods that show and change how a node runs: Config, LogLevels, SetLogLevel and Drain.

#include <chrono>
#include <optional>

#include "methods/method.h"
#include "quern/runtime/end_by_force.h"
#include "quern/runtime/log_levels.h"
#include "text/text.h"

namespace quern::admin {
namespace {

Status ListSettings(const Call& call, const v1::ConfigRequest& /*request*/,
                    v1::ConfigResponse& response) {
  response.set_node(call.node.name);
  for (const Setting& setting : call.node.facts.settings) {
    v1::Setting& row = *response.add_settings();
    row.set_key(setting.key);
    row.set_value(setting.value);
    row.set_origin(setting.origin);
  }
  return absl::OkStatus();
}

std::string LevelCursor(const v1::LogLevel& row) { return JoinCursor(row.node(), row.kind()); }

Status ListLevels(const Call& call, const v1::LogLevelsRequest& request,
                  v1::LogLevelsResponse& response) {
  const LogLevels& levels = LogLevelsOf(call.node.system);
  auto by_kind = levels.All();
  by_kind[""] = levels.base();
  for (const auto& [kind, level] : by_kind) {
    v1::LogLevel row;
    row.set_node(call.node.name);
    row.set_kind(kind);
    row.set_level(std::string(LogLevelName(level)));
    if (LevelCursor(row) > request.after()) *response.add_levels() = std::move(row);
  }
  return absl::OkStatus();
}

void ReduceLevels(const Message& /*request*/, Message& response) {
  KeepFirst(kRowsMax + 1, *static_cast<v1::LogLevelsResponse&>(response).mutable_levels(),
            LevelCursor);
}

Status SetLevel(const Call& call, const v1::SetLogLevelRequest& request,
                v1::LogLevelsResponse& response) {
  LogLevels& levels = LogLevelsOf(call.node.system);
  const std::string& kind = request.kind();
  const bool resets = !kind.empty() && http::Normalized(request.level()) == "default";
  const StatusOr<LogLevel> level = ParseLogLevel(request.level());
  if (!level.ok() && !resets) return level.status();
  // The line of the change is written under the more talkative of the two levels.
  const auto note = [&] {
    call.NoteChange(kind.empty() ? call.node.name : kind,
                    "log level " + http::Normalized(request.level()));
  };
  const bool silences =
      kind.empty() && *level > LogLevel::kInfo && levels.base() <= LogLevel::kInfo;
  if (silences) note();
  const Status set = kind.empty() ? levels.SetBase(*level)
                                  : levels.Set(kind, resets ? std::nullopt : std::optional(*level));
  if (!set.ok()) return set;
  if (!silences) note();
  return ListLevels(call, {}, response);
}

Status DrainNode(const Call& call, const v1::DrainRequest& request, v1::DrainResponse& response) {
  LocalNode& node = call.node;
  const bool was_drained = node.health.StateIn(node.host.membership()) == "drained";
  if (was_drained == request.undo())
    call.NoteChange(node.name, request.undo() ? "end of the drain" : "drain");
  const Status drained = request.undo() ? node.host.Undrain() : node.host.Drain(call.timeout);
  if (!drained.ok() && (request.undo() || !absl::IsDeadlineExceeded(drained))) return drained;
  response.set_node(node.name);
  response.set_done(drained.ok());
  response.set_grains(static_cast<double>(node.system.CountGrains()));
  return absl::OkStatus();
}

Status EndGrain(const Call& call, const v1::EndGrainRequest& request,
                v1::EndGrainResponse& response) {
  const std::string& target = request.target();
  const size_t slash = target.find('/');
  if (slash == 0 || slash == std::string::npos) {
    return absl::InvalidArgumentError("\"" + target + "\" is no grain: write KIND/KEY");
  }
  const GrainId id(target.substr(0, slash), target.substr(slash + 1));
  const StatusOr<ForcedEnd> ended = EndByForce(call.node.system, id, call.timeout);
  if (!ended.ok()) return ended.status();
  call.NoteChange(target,
                  ended->abandoned ? "end by force, with a handler abandoned" : "end by force");
  response.set_node(call.node.name);
  response.set_target(target);
  response.set_abandoned(ended->abandoned);
  response.set_messages(static_cast<double>(ended->messages));
  return absl::OkStatus();
}

using enum Method::Reach;

}  // namespace

constinit const Method kEndGrain = {
    .name = "EndGrain", .reach = kOneNode, .answer = kTyped<EndGrain>};
constinit const Method kConfig = {
    .name = "Config", .reach = kOneNode, .answer = kTyped<ListSettings>};
constinit const Method kLogLevels = {.name = "LogLevels",
                                     .answer = kTyped<ListLevels>,
                                     .reduce = ReduceLevels,
                                     .rows = "levels",
                                     .cursor = kTyped<LevelCursor>};
constinit const Method kSetLogLevel = {.name = "SetLogLevel",
                                       .answer = kTyped<SetLevel>,
                                       .reduce = ReduceLevels,
                                       .rows = "levels",
                                       .cursor = kTyped<LevelCursor>};
constinit const Method kDrain = {.name = "Drain", .reach = kOneNode, .answer = kTyped<DrainNode>};

}  // namespace quern::admin
