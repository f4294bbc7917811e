// Two Streams that are connected by fake links. A call that waits runs the virtual time, so a test
// uses both ends from one thread.

#ifndef QUERN_TESTS_REMOTING_STREAM_STREAM_TEST_KIT_H_
#define QUERN_TESTS_REMOTING_STREAM_STREAM_TEST_KIT_H_

#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/remoting/streams.h"
#include "quern/testing/sim_transport.h"
#include "stream/link_pair.h"

namespace quern::remoting {

inline Streams::Options InVirtualTime(testing::VirtualTime& time,
                                      std::vector<ClientRule> rules = {}) {
  const auto wait = [&time](Duration timeout, const Streams::Arm& arm) {
    const Duration limit = std::min<Duration>(timeout, std::chrono::hours(1));
    const auto over = std::make_shared<bool>();
    const auto timer = time.NewExecutor();
    timer->PostAfter(limit, [&, over] {
      EXPECT_EQ(limit, timeout) << "this wait would never end";
      *over = true;
    });
    arm([over] { *over = true; });
    while (!*over) time.Step();
    return !::testing::Test::HasFailure();
  };
  return {.client_rules = std::move(rules), .wait = wait, .clock = &time};
}

// Returns all bytes, followed by "|end" or by "|" and the error.
inline std::string ReadAll(ByteStream& stream) {
  std::string text;
  std::string buffer(10000, '\0');
  for (;;) {
    const StatusOr<size_t> count = stream.ReadSome(buffer);
    if (count.value_or(0) == 0)
      return text + "|" + (count.ok() ? "end" : count.status().ToString());
    text.append(buffer, 0, *count);
  }
}

// Returns compressible text in which no part repeats.
inline std::string Numbers(size_t bytes) {
  std::string text;
  while (text.size() < bytes) text.append("the offset is ").append(std::to_string(text.size()));
  return text.substr(0, bytes);
}

// One end of a fake link, as the test sees and controls it.
struct Tap {
  bool closed = false;
  bool mute = false;  // frames are lost
  size_t unsent = 0;
  std::vector<Link::Compress> data_frames;
  LinkEvents* events = nullptr;

  void Cut() const { events->OnEnd(absl::UnavailableError("reset")); }
};

class TappedLink final : public Link {
 public:
  TappedLink(std::unique_ptr<Link> link, Tap& tap) : link_(std::move(link)), tap_(tap) {}
  ~TappedLink() override { tap_.closed = true; }

  void SetEvents(LinkEvents* events) override { link_->SetEvents(tap_.events = events); }
  void Send(std::span<const std::string_view> parts, Compress compress) override {
    if (parts.front() == "D") tap_.data_frames.push_back(compress);
    if (!tap_.mute) link_->Send(parts, compress);
  }
  size_t unsent_bytes() const override { return tap_.unsent; }
  const NodeIdentity& peer() const override { return link_->peer(); }
  std::string peer_address() const override { return "there"; }
  std::string local_address() const override { return "here"; }

 private:
  const std::unique_ptr<Link> link_;
  Tap& tap_;
};

class StreamFixture : public ::testing::Test, private Links {
 protected:
  struct Ends {
    ByteStream near;
    ByteStream far;
  };

  StreamFixture() {
    dialler_.node_id = "a";
    Attach(a_);
    Attach(b_);
  }
  ~StreamFixture() override {
    a_.Detach();
    b_.Detach();
  }

  // All dials reach the Streams that were attached last.
  void Attach(Streams& streams) { streams.Attach({*this, {}, *executor_, *transport_}); }

  Ends Connect(const StreamOptions& options = {}) {
    return {a_.Open(to_b_, "files", options).value(), listener_.Accept().value()};
  }
  void Settle() { time_.RunFor(std::chrono::milliseconds(1)); }

  testing::VirtualTime time_;
  testing::SimNetwork net_{time_, 1};
  const std::unique_ptr<testing::VirtualExecutor> executor_ = time_.NewExecutor();
  const std::unique_ptr<Transport> transport_ = net_.NewTransport("a", *executor_);
  NodeIdentity dialler_;
  Duration dial_time_{};
  std::deque<Tap> dialled_;
  std::deque<Tap> accepted_;
  const PeerAddress to_b_{"b:1"};
  Streams a_{InVirtualTime(time_)};
  Streams b_{InVirtualTime(time_, {ClientRule::Parse("web stream files").value()})};
  StreamListener listener_ = b_.Listen("files").value();

 private:
  void SetAcceptor(Accepted on_link) override { on_link_ = std::move(on_link); }
  void Dial(const PeerAddress&, Dialled done) override {
    executor_->PostAfter(dial_time_, [this, done] {
      if (!on_link_) return done(absl::UnavailableError("connection refused"));
      LinkPair pair = NewLinkPair(dialler_, *executor_);
      on_link_(std::make_unique<TappedLink>(std::move(pair.accepted), accepted_.emplace_back()));
      done(std::make_unique<TappedLink>(std::move(pair.dialled), dialled_.emplace_back()));
    });
  }

  Accepted on_link_;
};

}  // namespace quern::remoting

#endif  // QUERN_TESTS_REMOTING_STREAM_STREAM_TEST_KIT_H_
