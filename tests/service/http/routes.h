// The kinds and routes with which node.cc serves the Todo-Backend API, a login and a chat. The manual shows parts
// of routes.cc.

#ifndef QUERN_TESTS_HTTP_ROUTES_H_
#define QUERN_TESTS_HTTP_ROUTES_H_

#include "quern/cluster_node.h"

namespace site {

void AddRoutes(quern::ClusterNodeOptions& options);

// Set the hooks of the manual: one for a proxy that names the user, and one for cookies.
void TrustProxy(quern::ClusterNodeOptions& options);
void UseSessions(quern::ClusterNodeOptions& options);

}  // namespace site

#endif  // QUERN_TESTS_HTTP_ROUTES_H_
