#include "quern/remoting/memory_network.h"

#include "quern/testing/status_matchers.h"
#include "remoting/transport/transport_fixtures.h"

namespace quern::remoting {
namespace {

using absl::StatusCode;
using testing::StatusIs;

class MemoryNetworkTest : public ::testing::Test {
 protected:
  void Settle() { time_.RunFor(std::chrono::seconds(2)); }

  testing::VirtualTime time_;
  MemoryNetwork network_;
  std::unique_ptr<testing::VirtualExecutor> server_executor_ = time_.NewExecutor();
  std::unique_ptr<testing::VirtualExecutor> client_executor_ = time_.NewExecutor();
  std::unique_ptr<Transport> server_ = network_.NewTransport(*server_executor_);
  std::unique_ptr<Transport> client_ = network_.NewTransport(*client_executor_);
  std::deque<RecordedEnd> accepted_;
  std::unique_ptr<Listener> listener_ = server_->Listen("Web-1:1", AcceptInto(accepted_)).value();
  RecordedEnd dialled_;
};

TEST_F(MemoryNetworkTest, ADialToABusyExecutorTimesOutAndIsClosedThere) {
  server_executor_->Freeze();
  dialled_.Dial(*client_, "web-1:1");
  Settle();
  server_executor_->Thaw();
  Settle();

  EXPECT_THAT(dialled_.status, StatusIs(StatusCode::kDeadlineExceeded));
  EXPECT_EQ(accepted_.at(0).end, StreamEnd::kFin);
}

TEST_F(MemoryNetworkTest, AListenerThatEndsDuringADialRefusesIt) {
  dialled_.Dial(*client_, "web-1:1");
  listener_.reset();
  Settle();

  EXPECT_THAT(dialled_.status, StatusIs(StatusCode::kUnavailable));
}

TEST_F(MemoryNetworkTest, APeerMayOutliveTheOtherExecutor) {
  dialled_.Dial(*client_, "web-1:1");
  client_.reset();
  client_executor_.reset();
  Settle();

  EXPECT_EQ(accepted_.at(0).end, StreamEnd::kFin);
}

TEST_F(MemoryNetworkTest, PortZeroSkipsTakenPorts) {
  EXPECT_EQ(client_->Listen("web-1:0", AcceptInto(accepted_)).value()->bound_address(), "web-1:2");
}

TEST_F(MemoryNetworkTest, AnotherNetworkHasOtherAddresses) {
  client_ = MemoryNetwork().NewTransport(*client_executor_);

  dialled_.Dial(*client_, "web-1:1");
  Settle();

  EXPECT_THAT(dialled_.status, StatusIs(StatusCode::kUnavailable));
}

}  // namespace
}  // namespace quern::remoting
