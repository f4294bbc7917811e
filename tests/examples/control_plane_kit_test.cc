// Runs the conformance suite on the embedded control plane, as users run it on one of their own.

#include <memory>

#include "../cluster/thread_executor.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/testing/cas_workload.h"
#include "quern/testing/control_plane_conformance.h"

namespace {

class EmbeddedHarness : public quern::testing::ControlPlaneHarness {
 public:
  std::unique_ptr<quern::cluster::ControlPlane> Connect() override {
    return store_.Connect("node", executor_);
  }
  void Interrupt() override {
    store_.CutOff("node", true);
    store_.CutOff("node", false);
  }

 private:
  quern::testing::ThreadExecutor executor_;
  quern::cluster::EmbeddedStore store_{executor_, quern::SeededRandom(1)};
};

std::unique_ptr<quern::testing::ControlPlaneHarness> MakeHarness() {
  return std::make_unique<EmbeddedHarness>();
}

using quern::testing::ControlPlaneConformance;
using quern::testing::ControlPlaneProvider;
INSTANTIATE_TEST_SUITE_P(Embedded, ControlPlaneConformance,
                         ::testing::Values(ControlPlaneProvider{"Embedded", &MakeHarness}));

class CasWorkloadExample : public ::testing::Test, public EmbeddedHarness {};

TEST_F(CasWorkloadExample, RecordsALinearizableHistory) {
  const std::unique_ptr<quern::cluster::ControlPlane> planes[] = {Connect(), Connect()};
  quern::cluster::ControlPlane& first = *planes[0];
  quern::cluster::ControlPlane& second = *planes[1];

  quern::testing::CasWorkload workload({&first, &second});
  workload.AwaitApplied(100);
  Interrupt();
  workload.AwaitApplied(100);
  quern::Status verdict = quern::testing::CheckLinearizable(workload.Stop());

  EXPECT_EQ(verdict, absl::OkStatus());
}

}  // namespace
