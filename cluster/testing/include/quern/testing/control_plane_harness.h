// The interface by which the conformance suite (control_plane_conformance.h) reaches a store. Each
// case makes a harness of its own, and uses it from one thread.

#ifndef QUERN_TESTING_CONTROL_PLANE_HARNESS_H_
#define QUERN_TESTING_CONTROL_PLANE_HARNESS_H_

#include <memory>
#include <ostream>

#include <gtest/gtest.h>

#include "quern/cluster/control_plane.h"

namespace quern::testing {

// An empty store to which a test can connect control planes. It outlives them.
class ControlPlaneHarness {
 public:
  virtual ~ControlPlaneHarness() = default;

  // Returns a new control plane with its own connection, as another node has it.
  virtual std::unique_ptr<cluster::ControlPlane> Connect() = 0;

  // Disconnects all planes from the store and lets them reconnect, for example by killing its server
  // and starting it again. The store keeps its records.
  virtual void Interrupt() = 0;
};

struct ControlPlaneProvider {
  const char* name;
  std::unique_ptr<ControlPlaneHarness> (*make)();
  // After an interruption its watches continue without a kGap, and its calls wait for the store.
  bool resumes_watches = false;
};
inline void PrintTo(const ControlPlaneProvider& provider, std::ostream* out) {
  *out << provider.name;
}

class ControlPlaneConformance : public ::testing::TestWithParam<ControlPlaneProvider> {
 protected:
  static constexpr Duration kTimeout = std::chrono::seconds(10);

  void SetUp() override { ASSERT_NE(plane_, nullptr) << "the harness has not connected"; }

  std::unique_ptr<ControlPlaneHarness> harness_ = GetParam().make();
  std::unique_ptr<cluster::ControlPlane> plane_ = harness_->Connect();
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_CONTROL_PLANE_HARNESS_H_
