#include "options/layers.h"

#include <memory>
#include <utility>

#include "options/config_file.h"
#include "options/environment.h"
#include "options/node_settings.h"
#include "options/origins.h"
#include "options/shown_text.h"
#include "options/text_file.h"

namespace quern::internal {
namespace {

using Layer = SettingOrigin::Layer;

Status ApplyVariablesAndFlags(const Layers& layers, ClusterNodeOptions& options,
                              SettingOrigins& origins) {
  if (layers.environment != nullptr) {
    StatusOr<AppliedVariables> applied = ApplyEnvironment(layers.environment, options);
    if (!applied.ok()) return applied.status();
    const NodeSettings table(options);
    for (const std::string& name : applied->set) {
      origins.Note(*SettingOfVariable(name, table.rows()), options,
                   {.layer = Layer::kVariable, .name = name});
    }
    origins.unknown_variables = std::move(applied->unknown);
    origins.has_environment = true;
  }
  for (const auto& [setting, value] : layers.flags) {
    if (!setting->Set({value}, options)) {
      return absl::InvalidArgumentError(setting->flag() + " is " + Quoted(value) + ": write " +
                                        std::string(setting->access.type.advice));
    }
    origins.Note(*setting, options, {.layer = Layer::kFlag, .name = setting->flag()});
  }
  return absl::OkStatus();
}

}  // namespace

Status ApplyLayers(const Layers& layers, ClusterNodeOptions& options) {
  SettingOrigins origins = options.origins != nullptr ? *options.origins : SettingOrigins();
  const NodeSettings table(options);
  if (Status declared = table.Check(); !declared.ok()) return declared;
  for (const Setting& own : table.rows().first(options.app_settings.size())) {
    origins.app_defaults.emplace(own.key, own.Get(options));
  }
  // The upper layers name the file, so they are applied before it, and again after it.
  Status status = ApplyVariablesAndFlags(layers, options, origins);
  if (status.ok() && !options.config_file.empty() && options.config_file != origins.file) {
    const StatusOr<std::string> bytes = ReadSmallFile(options.config_file);
    if (!bytes.ok()) return bytes.status();
    status = ApplyConfigFile(options.config_file, *bytes, options, origins, layers.knows_program);
    if (status.ok()) status = ApplyVariablesAndFlags(layers, options, origins);
  }
  origins.has_command_line |= layers.has_command_line;
  options.origins = std::make_shared<const SettingOrigins>(std::move(origins));
  options.read_environment = false;
  return status;
}

}  // namespace quern::internal
