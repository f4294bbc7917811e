// `quern new`: makes a project that builds against an installed Quern.

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <iostream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/command_line.h"
#include "tools/commands.h"
#include "tools/files.h"
#include "tools/output/text.h"
#include "tools/project/host_list.h"
#include "tools/project/project_files.h"

namespace quern::tools {
namespace {

namespace fs = std::filesystem;

constexpr char kNewHelp[] =
    R"(Makes a CMake project with a node, a grain and a test. It overwrites no file.

Usage: quern new FOLDER [options]

Examples
  quern new shop              the folder, the program and the cluster are named shop
  quern new . --name shop     in this folder
  quern new --service shop    a whole web shop, with an HTTP API, stored state and a page
)";

// CMake and its generators have targets or files with these names.
constexpr std::string_view kReservedNames[] = {
    "all",      "clean",   "depend",     "edit_cache",     "help",
    "install",  "package", "test",       "preinstall",     "rebuild_cache",
    "Makefile", "Testing", "CMakeFiles", "package_source", "ALL_BUILD",
    "INSTALL",  "PACKAGE", "RUN_TESTS",  "ZERO_CHECK"};

std::string ProjectNameOf(const fs::path& folder) {
  std::error_code error;
  const fs::path path = fs::absolute(folder, error).lexically_normal();
  return (path.has_filename() ? path : path.parent_path()).filename().string();
}

Status Create(const fs::path& folder, const std::vector<ProjectFile>& files) {
  std::error_code error;
  for (const ProjectFile& file : files) {
    if (fs::exists(fs::symlink_status(folder / file.name, error))) {
      return absl::AlreadyExistsError((folder / file.name).string() +
                                      " exists. Choose another folder");
    }
  }
  if (fs::create_directories(folder, error); error) {
    return absl::UnknownError("cannot create " + folder.string() + ": " + error.message());
  }
  const mode_t mask = umask(0);
  umask(mask);
  for (const ProjectFile& file : files) {
    if (Status status = WriteFile(folder / file.name, file.text, DEFFILEMODE & ~mask); !status.ok())
      return status;
  }
  return absl::OkStatus();
}

// Returns the folder in which this program is installed with the headers; empty in a build tree.
std::string InstallPrefix() {
  std::error_code error;
  const fs::path prefix = fs::read_symlink("/proc/self/exe", error).parent_path().parent_path();
  return fs::exists(prefix / "include/quern/quern.h", error) ? prefix.string() : "";
}

std::string NextSteps(const std::string& folder, const std::string& name) {
  const std::string prefix = InstallPrefix();
  const bool is_found = prefix.empty() || prefix == "/usr" || prefix == "/usr/local";
  return "The project " + name + " is ready. Next:\n  cd " + Printable(ShellWord(folder)) +
         "\n  cmake --preset dev" +
         (is_found ? "" : " -DCMAKE_PREFIX_PATH=" + Printable(ShellWord(prefix))) +
         "\n  cmake --build --preset dev\n  ctest --preset dev\n  build/" + name + "\n" +
         (prefix.empty() ? "It needs an installed Quern: see docs/install.md.\n" : "");
}

}  // namespace

int RunNew(std::vector<std::string> arguments) {
  std::string folder;
  std::string name;
  bool is_service = false;
  CommandLine line("new", kNewHelp);
  line.Add("FOLDER", &folder);
  line.Add("--name", "NAME", "of the program and the cluster; by default that of the folder",
           &name);
  line.Add("--service", "writes a web shop in place of the single grain", &is_service);
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;

  if (name.empty()) name = ProjectNameOf(folder);
  if (!IsPlainName(name)) {
    return line.Refuse("\"" + name + "\" cannot name a project. Give --name a letter and up to " +
                       std::to_string(kPlainNameBytesMax - 1) +
                       " further letters, digits, '-' or '_'");
  }
  if (std::ranges::count(kReservedNames, name) > 0) {
    return line.Refuse("CMake reserves the name \"" + name + "\". Choose another one with --name");
  }
  const std::vector<ProjectFile> files = is_service ? ServiceFiles(name) : ProjectFiles(name);
  if (Status status = Create(folder, files); !status.ok()) return Fail(status);
  std::cout << NextSteps(folder, name);
  return kExitOk;
}

}  // namespace quern::tools
