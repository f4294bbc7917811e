#include "state_store/folder_note.h"

#include <filesystem>
#include <system_error>

#include <absl/strings/ascii.h>

#include "control_plane/consent.h"
#include "control_plane/note_file.h"

namespace quern::internal {
namespace {

constexpr char kStateFileName[] = "state.db";

}  // namespace

Status FolderNote::Confirm(absl::FunctionRef<StatusOr<bool>()> is_newly_restored) const {
  const StatusOr<std::optional<std::string>> text = ReadNote(path);
  if (!text.ok() || !*text) return text.status();
  const std::string last(absl::StripAsciiWhitespace(**text));
  const bool uses_file = choice.database_name.empty();
  if (uses_file == (last == kStateFileName)) return absl::OkStatus();
  const StatusOr<bool> is_meant = is_newly_restored();
  if (!is_meant.ok()) return is_meant.status();
  Status status = *is_meant ? absl::OkStatus() : RefuseChangeFrom(last);
  if (status.ok()) Write();
  return status;
}

// The time of the note tells this change from an earlier one between the same stores.
Status FolderNote::RefuseChangeFrom(const std::string& last) const {
  std::error_code ignored;
  const auto noted_at = std::filesystem::last_write_time(path, ignored).time_since_epoch().count();
  const std::string folder = std::filesystem::path(path).parent_path();
  const std::string problem = choice.database_name.empty()
                                  ? " is missing: this cluster keeps the state of its grains in " +
                                        last + ". Set it, or run: " + choice.migrate +
                                        " --replace --from DATABASE_URL --to " + folder
                                  : ": the grains have newer state in " + choice.own_store +
                                        ". Remove the setting, or run: " + choice.migrate +
                                        " --replace --from " + folder + " --to DATABASE_URL";
  return RefuseUnlessAccepted(choice.options,
                              choice.option + problem + "; to start without that state",
                              {last, choice.database_name, std::to_string(noted_at)});
}

void FolderNote::Write() const {
  if (path.empty()) return;
  const std::string name = choice.database_name.empty() ? kStateFileName : choice.database_name;
  if (const std::error_code error = ReplaceFile(path, name + "\n")) {
    logger.Log(LogLevel::kWarn,
               "cannot write to the data folder, so a restart may not notice a missing setting",
               {{"path", path}, {"why", error.message()}});
  }
}

}  // namespace quern::internal
