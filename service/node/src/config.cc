#include "quern/config.h"

#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <utility>

#include "control_plane/members.h"
#include "options/control_plane_url.h"
#include "options/flags.h"
#include "options/help.h"
#include "options/layers.h"
#include "options/listing.h"
#include "options/node_settings.h"
#include "options/origins.h"
#include "options/settings.h"
#include "options/shown_text.h"

namespace quern {
namespace {

constexpr int kUsageError = 2;

std::string ProgramName(int argc, const char* const* argv) {
  const std::string_view path = argc > 0 ? argv[0] : "program";
  return internal::Printable(path.substr(path.rfind('/') + 1));
}

[[noreturn]] void Exit(int status, std::FILE* stream, const std::string& text) {
  const bool written =
      std::fwrite(text.data(), 1, text.size(), stream) == text.size() && std::fflush(stream) == 0;
  if (!written && status == EXIT_SUCCESS) {
    std::perror("cannot write to standard output");
    status = EXIT_FAILURE;
  }
  std::exit(status);
}

}  // namespace

ClusterNodeOptions Configure(int argc, const char* const* argv, ClusterNodeOptions defaults,
                             const CommandLine& command_line) {
  StatusOr<Configuration> read = TryConfigure(argc, argv, std::move(defaults), command_line);
  if (!read.ok()) {
    Exit(kUsageError, stderr,
         ProgramName(argc, argv) + ": " + std::string(read.status().message()) + "\n");
  }
  if (!read->output.empty()) Exit(EXIT_SUCCESS, stdout, read->output);
  return std::move(read->options);
}

StatusOr<Configuration> TryConfigure(int argc, const char* const* argv, ClusterNodeOptions defaults,
                                     const CommandLine& command_line) {
  const std::vector<std::string_view> words(argv + (argc > 0 ? 1 : 0), argv + argc);
  Configuration read{.options = std::move(defaults)};
  const internal::NodeSettings table(read.options);
  if (Status declared = table.Check(); !declared.ok()) return declared;
  if (internal::AsksForHelp(words)) {
    read.output = internal::HelpText(ProgramName(argc, argv), read.options, command_line);
    return read;
  }
  const StatusOr<internal::ParsedFlags> flags =
      internal::ParseFlags(words, command_line, table.rows());
  if (!flags.ok()) return flags.status();
  Status valid =
      internal::ApplyLayers({.environment = read.options.read_environment ? environ : nullptr,
                             .flags = flags->settings,
                             .has_command_line = true},
                            read.options);
  if (valid.ok()) valid = internal::CheckEachValue(read.options);
  if (!valid.ok()) return valid;
  if (flags->print_config) read.output = internal::ToToml(read.options);
  return read;
}

Status CheckConfigFile(const std::string& path) {
  if (path.empty()) return absl::NotFoundError("the name of the configuration file is empty");
  ClusterNodeOptions options{.config_file = path};
  Status valid = internal::ApplyLayers({.knows_program = false}, options);
  if (valid.ok()) valid = internal::CheckEachValue(options);
  if (!valid.ok()) return valid;
  const auto url = *internal::ParseControlPlaneUrl("", options.control_plane);
  if (url.kind != internal::ControlPlaneUrl::Kind::kMembers) return valid;
  return internal::WithOrigin(internal::CheckMembersList(url.address), options);
}

}  // namespace quern
