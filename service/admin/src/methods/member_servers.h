// Judges the servers of members://, which three nodes of the cluster run themselves.

#ifndef QUERN_ADMIN_SRC_METHODS_MEMBER_SERVERS_H_
#define QUERN_ADMIN_SRC_METHODS_MEMBER_SERVERS_H_

#include <functional>
#include <string>
#include <vector>

namespace quern::admin {

// Returns the nodes that the setting `control_plane` lists as servers and that are not up. Other
// control planes have none.
std::vector<std::string> MissingServers(const std::string& control_plane,
                                        const std::function<bool(const std::string&)>& is_up);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_MEMBER_SERVERS_H_
