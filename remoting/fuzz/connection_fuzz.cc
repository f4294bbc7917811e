// Feeds bytes to a decoder and to either end of a connection, in pieces that the input determines.
// It detects crashes, hangs, and memory use beyond the received data. Tells that arrive in groups must
// be those that arrive one by one.

#include "connection_fuzz.h"

#include <algorithm>
#include <cstdlib>
#include <string>

#include "connection/connection.h"

namespace quern::remoting {
namespace {

class Ignore final : public ConnectionActions {
 public:
  void Send(std::span<const std::string_view>, bool) override {}
  CloseReason Admit(PeerHello&) override { return CloseReason::kNone; }
  void OnOpen(const PeerHello&) override {}
  void OnClosed(CloseReason, bool) override { closed = true; }
  void OnBatch(uint64_t) override {}
  CloseReason OnForward() override { return CloseReason::kNone; }
  bool OnUser(const Arrival&, UserMessage& message, const Status&) override {
    return Deliver(message, message.body);
  }
  bool TakesGroups() const override { return takes_groups; }
  bool OnTells(const Arrival&, UserMessage& message, std::span<GroupedTell> tells) override {
    for (const GroupedTell& tell : tells) Deliver(message, tell.body);
    return true;
  }
  bool OnCancel(uint64_t) override { return Deliver(); }
  bool OnReply(const Arrival&, UserReply&) override { return Deliver(); }
  bool OnSystem(uint64_t, SystemBody, Time) override { return Deliver(); }
  bool OnSystemReply(uint64_t, StatusOr<SystemBody>) override { return Deliver(); }

  bool closed = false;
  bool takes_groups = false;
  size_t delivered = 0;
  size_t digest = 0;

 private:
  bool Deliver(const UserMessage& message, std::string_view body) {
    for (const auto part :
         {std::string_view(message.actor_path), std::string_view(message.grain.key), body}) {
      digest = 31 * digest + std::hash<std::string_view>()(part);
    }
    return Deliver();
  }

  bool Deliver() {
    // A closed connection must not deliver anything.
    if (closed) std::abort();
    ++delivered;
    return true;
  }
};

LocalNode FuzzNode() {
  LocalNode local;
  local.identity.cluster_id = "test";
  local.identity.node_id = "fuzz";
  local.identity.process_id.fill(7);
  return local;
}

void FeedTo(Ignore& actions, std::string_view bytes, bool dialler, uint16_t lane, size_t piece) {
  const LocalNode local = FuzzNode();
  Time now{std::chrono::seconds(1)};
  Connection connection({.local = &local, .dialler = dialler, .hello = {.lane = lane}}, actions,
                        now);
  connection.Start();
  for (size_t at = 0; at < bytes.size(); at += piece) {
    now += std::chrono::milliseconds(1);
    connection.OnBytes(bytes.substr(at, piece), now);
  }
  connection.Tick(now);
  connection.Flush();
}

}  // namespace

size_t FeedToConnection(std::string_view bytes, bool dialler, uint16_t lane, size_t piece) {
  Ignore single;
  Ignore grouped;
  grouped.takes_groups = true;
  for (Ignore* actions : {&single, &grouped}) FeedTo(*actions, bytes, dialler, lane, piece);
  if (single.delivered != grouped.delivered || single.digest != grouped.digest) std::abort();
  return single.delivered;
}

void FuzzConnection(std::string_view input) {
  if (input.empty()) return;
  // The first byte selects the mode: bit 0 the role, bit 1 the lane, the rest the size of the
  // pieces.
  const auto how = static_cast<uint8_t>(input.front());
  const size_t piece = how < 4 ? SIZE_MAX / 2 : static_cast<size_t>(how >> 2);
  FeedToConnection(input.substr(1), (how & 1) != 0, (how & 2) != 0 ? kSystemLane : kUserLane,
                   piece);
}

}  // namespace quern::remoting
