// The files of the project that `quern new` makes.

#ifndef QUERN_TOOLS_PROJECT_PROJECT_FILES_H_
#define QUERN_TOOLS_PROJECT_PROJECT_FILES_H_

#include <string>
#include <vector>

namespace quern::tools {

struct ProjectFile {
  std::string name;
  std::string text;
};

// Return the files for a project whose name is valid for a CMake target and for a cluster: one with a
// single grain, or one with the service of samples/shop.
std::vector<ProjectFile> ProjectFiles(const std::string& project);
std::vector<ProjectFile> ServiceFiles(const std::string& project);

// Returns the files of samples/shop as they are. embed.cmake defines it.
std::vector<ProjectFile> ShopFiles();

}  // namespace quern::tools

#endif  // QUERN_TOOLS_PROJECT_PROJECT_FILES_H_
