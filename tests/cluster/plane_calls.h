// Short names for the test kit's blocking calls of a control plane.

#ifndef QUERN_TESTS_CLUSTER_PLANE_CALLS_H_
#define QUERN_TESTS_CLUSTER_PLANE_CALLS_H_

#include <gtest/gtest.h>

#include "quern/testing/control_plane_calls.h"

namespace quern::cluster {

using Calls = testing::ControlPlaneCalls;
using testing::AwaitResult;
using testing::WatchLog;

inline const char* Name(CasOutcome outcome) { return testing::OutcomeName(outcome); }

}  // namespace quern::cluster

#endif  // QUERN_TESTS_CLUSTER_PLANE_CALLS_H_
