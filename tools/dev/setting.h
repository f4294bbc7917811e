// The surroundings in which a program takes part in a cluster: variables, and the folder in which it
// finds the sockets of the nodes (sites.h). A plain value.

#ifndef QUERN_TOOLS_DEV_SETTING_H_
#define QUERN_TOOLS_DEV_SETTING_H_

#include <map>
#include <string>
#include <vector>

namespace quern::tools::dev {

// The descriptor under which a process has its folder of sockets.
inline constexpr int kSocketsFd = 99;

struct Setting {
  std::map<std::string, std::string> variables;
  std::string sockets_folder;  // empty: the nodes listen on TCP

  // Returns NAME=VALUE for these variables and those of this process, except for inherited ones that
  // would lead a node to another cluster or hide its admin port.
  std::vector<std::string> Environment() const;
};

// Opens `folder` as kSocketsFd, which stays open across exec. Does nothing if it is empty. Returns
// false and sets errno if it fails.
bool OpenSocketsFolder(const std::string& folder);

// Returns the path of this program.
std::string OwnProgram();

}  // namespace quern::tools::dev

#endif  // QUERN_TOOLS_DEV_SETTING_H_
