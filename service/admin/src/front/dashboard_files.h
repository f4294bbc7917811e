// The files of service/admin/dashboard, which the build puts into the library (embed.cmake).

#ifndef QUERN_ADMIN_SRC_FRONT_DASHBOARD_FILES_H_
#define QUERN_ADMIN_SRC_FRONT_DASHBOARD_FILES_H_

#include <span>
#include <string_view>

namespace quern::admin {

struct DashboardFile {
  std::string_view path;  // "/index.html"
  std::string_view bytes;
};

std::span<const DashboardFile> DashboardFiles();

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_FRONT_DASHBOARD_FILES_H_
