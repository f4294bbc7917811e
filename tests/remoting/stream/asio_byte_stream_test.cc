#include "quern/remoting/asio_byte_stream.h"

#include <array>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/read_until.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/core/stream_traits.hpp>

#include "stream_test_kit.h"

namespace quern::remoting {
namespace {

using namespace std::literals;
using ::testing::ElementsAre;
using ::testing::EndsWith;
namespace asio = boost::asio;
using boost::system::error_code;

static_assert(boost::beast::is_sync_read_stream<AsioByteStream>::value);
static_assert(boost::beast::is_sync_write_stream<AsioByteStream>::value);
static_assert(boost::beast::is_async_read_stream<AsioByteStream>::value);
static_assert(boost::beast::is_async_write_stream<AsioByteStream>::value);

class AsioByteStreamTest : public StreamFixture {
 protected:
  using Result = std::pair<error_code, size_t>;

  std::function<void(error_code, size_t)> Record() {
    return [this](error_code error, size_t count) { results_.emplace_back(error, count); };
  }
  // Runs the network and the handlers until both rest, and returns the new results.
  std::vector<Result> Run() {
    do {
      io_.restart();
      io_.poll();
    } while (time_.Step());
    return std::exchange(results_, {});
  }

  asio::io_context io_;
  Ends ends_ = Connect();
  AsioByteStream near_{io_.get_executor(), std::move(ends_.near)};
  AsioByteStream far_{io_.get_executor(), std::move(ends_.far)};
  std::vector<Result> results_;
  std::array<char, 8> buffer_{};
  const Result aborted_{asio::error::operation_aborted, 0};
};

TEST_F(AsioByteStreamTest, ComposedOperationsMoveMoreThanAWindow) {
  const std::string text = Numbers(3'000'000);
  std::string read(text.size(), '\0');

  asio::async_write(near_, asio::buffer(text), Record());
  asio::async_read(far_, asio::buffer(read), Record());

  EXPECT_THAT(Run(), ElementsAre(Result({}, text.size()), Result({}, text.size())));
  EXPECT_TRUE(read == text);
}

TEST_F(AsioByteStreamTest, ReadUntilFindsLinesAndTheEnd) {
  asio::write(near_,
              std::array{asio::buffer(""sv), asio::buffer("one\ntw"sv), asio::buffer("o"sv)});
  near_.stream().CloseWrite();
  std::string text;

  EXPECT_EQ(asio::read_until(far_, asio::dynamic_buffer(text), '\n'), 4u);
  asio::async_read_until(far_, asio::dynamic_buffer(text), ';', Record());

  EXPECT_THAT(Run(), ElementsAre(Result(asio::error::eof, 0)));
  EXPECT_EQ(text, "one\ntwo");
  EXPECT_THROW(far_.read_some(asio::buffer(buffer_)), boost::system::system_error);
  EXPECT_THROW(near_.write_some(asio::buffer(buffer_)), boost::system::system_error);
}

TEST_F(AsioByteStreamTest, AnEmptyReadSucceedsButNotInsideTheCall) {
  far_.async_read_some(asio::mutable_buffer(), Record());

  EXPECT_TRUE(results_.empty());
  EXPECT_THAT(Run(), ElementsAre(Result()));
}

TEST_F(AsioByteStreamTest, ACancelledReadLosesNoBytes) {
  asio::cancellation_signal signal;
  far_.async_read_some(asio::buffer(buffer_),
                       asio::bind_cancellation_slot(signal.slot(), Record()));
  EXPECT_THAT(Run(), ElementsAre());
  signal.emit(asio::cancellation_type::total);
  EXPECT_THAT(Run(), ElementsAre(aborted_));

  far_.async_read_some(asio::buffer(buffer_), Record());
  EXPECT_THAT(Run(), ElementsAre());
  near_.write_some(asio::buffer("abc"sv));
  Settle();
  far_.cancel();
  EXPECT_THAT(Run(), ElementsAre(aborted_));

  EXPECT_EQ(far_.read_some(asio::buffer(buffer_)), 3u);
}

TEST_F(AsioByteStreamTest, DestructionAbortsAReadAndResetsThePeer) {
  near_.async_read_some(asio::buffer(buffer_), Record());
  far_.async_read_some(asio::buffer(buffer_), Record());
  EXPECT_THAT(Run(), ElementsAre());

  {
    const AsioByteStream last = std::move(near_);
  }

  EXPECT_THAT(Run(), ElementsAre(aborted_, Result(asio::error::connection_reset, 0)));
  EXPECT_THAT(far_.last_failure().ToString(), EndsWith("closed it before the end"));
}

TEST_F(AsioByteStreamTest, ADeadlineEndsAWaitingRead) {
  far_.stream().SetReadDeadline(1ms);
  far_.async_read_some(asio::buffer(buffer_), Record());
  io_.run_one();

  time_.RunFor(1ms);
  io_.run();

  EXPECT_THAT(results_, ElementsAre(Result(asio::error::timed_out, 0)));
}

}  // namespace
}  // namespace quern::remoting
