#include "quern/testing/transport_conformance.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "transport_trial.h"

namespace quern::testing {
namespace {

using Pair = TransportTrial::Pair;

constexpr size_t kLargeBytes = 1u << 20;
constexpr size_t kFillBytesMax = 64u << 20;
constexpr size_t kConnections = 20;

// Returns bytes of all values, in which a lost, repeated or moved piece shows.
std::string Pattern(size_t size) {
  std::string bytes(size, '\0');
  for (size_t i = 0; i < size; ++i) bytes[i] = static_cast<char>(size + i + (i >> 8) + (i >> 16));
  return bytes;
}

TrialEnd::Reaction Writes(const std::string& bytes) {
  return [bytes](TrialEnd& end) { end.stream()->Write(bytes); };
}

void CloseAndDestroy(TrialEnd& end) {
  end.Close();
  end.Destroy();
}

// Writes until the stream queues bytes, and calls `then` in the same closure. Returns the bytes.
std::string FillQueue(TrialEnd& writer, TrialEnd& reader, const TrialEnd::Reaction& then = {}) {
  const std::string piece = Pattern(kLargeBytes / 4);
  std::string written;
  const auto fill = [&] {
    do {
      writer.stream()->Write(piece);
      written += piece;
    } while (writer.stream()->unsent_bytes() == 0 && written.size() < kFillBytesMax);
    writer.side().verdict().Require(written.size() < kFillBytesMax,
                                    "unsent_bytes() is 0 although 64 MiB have not been read");
    writer.ForgetWritable();
    if (then) then(writer);
  };
  reader.side().PauseDuring(writer.side(), [&] { writer.side().Do(fill); });
  return written;
}

// Makes a rule that checks both directions, each on a connection of its own.
template <void (*kCheck)(TrialEnd& writer, TrialEnd& reader)>
void BothWays(TransportTrial& trial) {
  const Pair first = trial.Connect();
  kCheck(first.dialled, first.accepted);
  const Pair second = trial.Connect();
  kCheck(second.accepted, second.dialled);
}

void BytesArriveInOrder(TrialEnd& writer, TrialEnd& reader) {
  // These are the sizes at which length fields and records tend to change.
  constexpr auto kSizes =
      std::to_array<size_t>({1, 0, 125, 126, 256, 16384, 16385, 65535, 65536, kLargeBytes, 2});
  std::string written;
  writer.side().Do([&] {
    for (const size_t size : kSizes) {
      writer.stream()->Write(Pattern(size));
      written += Pattern(size);
    }
  });
  reader.AwaitBytes(written);
}

void GatheredPartsAreCopied(TrialEnd& writer, TrialEnd& reader) {
  std::string large = Pattern(kLargeBytes);
  const std::string expected = "<a" + large + "b>";
  writer.side().Do([&] {
    writer.stream()->Write("<");
    writer.stream()->WriteGathered(std::array<std::string_view, 4>{"a", "", large, "b"});
    writer.stream()->WriteGathered({});
    writer.stream()->Write(">");
    std::ranges::fill(large, '!');
  });
  reader.AwaitBytes(expected);
}

void BothSidesWriteFirst(TransportTrial& trial) {
  TrialEnd& accepted = trial.Expect({.on_stream = Writes(Pattern(kLargeBytes))});
  trial.Dial({.on_stream = Writes(Pattern(kLargeBytes + 1))}).AwaitBytes(Pattern(kLargeBytes));
  accepted.AwaitBytes(Pattern(kLargeBytes + 1));
}

void ConnectionsAreSeparate(TransportTrial& trial) {
  std::array<TrialEnd*, kConnections> ends{};
  for (size_t i = 0; i < ends.size(); ++i) {
    ends[i] = &trial.Dial({.on_stream = Writes(Pattern(i + 1))});
  }
  for (size_t i = 0; i < ends.size(); ++i) ends[i]->AwaitBytes(Pattern(i + 1));
}

void OnWritableFollowsAQueue(TrialEnd& writer, TrialEnd& reader) {
  for (int round = 0; round < 2; ++round) {
    reader.AwaitBytes(FillQueue(writer, reader));
    writer.AwaitWritable();
  }
}

void CloseSendsTheQueue(TrialEnd& writer, TrialEnd& reader) {
  reader.AwaitBytes(FillQueue(writer, reader, CloseAndDestroy));
  reader.side().verdict().Require(reader.AwaitEnd() == remoting::StreamEnd::kFin,
                                  "the end is not StreamEnd::kFin");
}

void NothingFollowsClose(TrialEnd& closer, TrialEnd& peer) {
  // The peer's bytes are in transit, or are written before it learns of the end.
  peer.Write(Pattern(kLargeBytes));
  closer.side().Do([&] {
    closer.Close();
    closer.stream()->Write("too late");
  });
  peer.AwaitEnd();
  peer.AwaitBytes("");
}

void TheDestructorEndsAStream(TrialEnd& destroyed, TrialEnd& peer) {
  destroyed.side().Do([&] { destroyed.Destroy(); });
  peer.AwaitEnd();
  peer.Write("too late");
  peer.side().Do([&] { peer.Close(); });
}

void DestroyedInCallbacks(TransportTrial& trial) {
  const Pair reading = trial.Connect({.on_bytes = &TrialEnd::Destroy});
  reading.accepted.Write(Pattern(kLargeBytes));
  reading.accepted.AwaitEnd();

  // OnWritable() may also come earlier, for the bytes of a handshake.
  const auto filled = std::make_shared<bool>(false);
  const Pair writing = trial.Connect({.on_writable = [filled](TrialEnd& end) {
    if (*filled) end.Destroy();
  }});
  FillQueue(writing.dialled, writing.accepted, [filled](TrialEnd&) { *filled = true; });
  writing.accepted.AwaitEnd();

  const Pair ending = trial.Connect({.on_end = &TrialEnd::Destroy});
  ending.accepted.side().Do([&] { ending.accepted.Close(); });
  ending.dialled.AwaitEnd();

  trial.Dial({.on_stream = &TrialEnd::Destroy}).AwaitStream();
}

void ARefusalEndsAConnection(TransportTrial& trial) {
  trial.Expect({.on_stream = &TrialEnd::Destroy});
  TrialEnd& dialled = trial.Dial();
  trial.Require(!absl::IsUnavailable(dialled.AwaitOutcome()),
                "Connect() failed with UNAVAILABLE, which means that no process listens");
  dialled.AwaitEnd();

  trial.Expect({.on_stream = [](TrialEnd& end) {
    end.stream()->Write("the reason");
    CloseAndDestroy(end);
  }});
  trial.Dial().AwaitBytes("the reason");
}

void AListenerOwnsItsAddress(TransportTrial& trial) {
  const Status second = trial.Listen(trial.address());
  trial.Require(absl::IsUnavailable(second), "a second Listen() returned " + second.ToString());
}

void AListenerEndsAlone(TransportTrial& trial) {
  const Pair pair = trial.Connect();
  trial.StopListening();

  const Status refused = trial.Dial().AwaitOutcome();
  trial.Require(trial.subject().detects_absence ? absl::IsUnavailable(refused) : !refused.ok(),
                "Connect() without a listener ended with " + refused.ToString());
  pair.dialled.Write("still open");
  pair.accepted.AwaitBytes("still open");
  const Status again = trial.Listen(trial.address());
  trial.Require(again.ok(), "the address is not free: " + again.ToString());
}

// No transport may allow a '#', which ends the node's part in the address of an actor.
void AMalformedAddressIsRefused(TransportTrial& trial) {
  const Status dialled = trial.Dial(trial.address() + "#", {}).AwaitOutcome();
  trial.Require(absl::IsInvalidArgument(dialled), "Connect() ended with " + dialled.ToString());
}

void AddressesAgree(TrialEnd& end, TrialEnd& peer) {
  std::string local;
  std::string seen;
  end.side().Do([&] { local = end.stream()->local_address(); });
  peer.side().Do([&] { seen = peer.stream()->peer_address(); });
  end.side().verdict().Require(
      !seen.empty() && (local.empty() || local == seen),
      "local_address() is \"" + local + "\", and the peer's peer_address() \"" + seen + "\"");
}

// Sends each byte twice, and delivers its successor for each byte that it receives.
class MarkingFilter final : public remoting::StreamFilter {
  void Outgoing(std::string_view bytes, std::string* out) override {
    for (const char byte : bytes) out->append(2, byte);
  }
  size_t Incoming(std::string_view bytes, std::string* out) override {
    out->push_back(static_cast<char>(bytes.front() + 1));
    return 1;
  }
};

void OffloadFiltersAllOrNothing(TransportTrial& trial) {
  const auto filters = std::make_shared<bool>(false);
  TrialEnd& accepted = trial.Expect({.on_stream = Writes("123")});
  TrialEnd& dialled = trial.Dial({.on_stream = [filters](TrialEnd& end) {
    *filters = end.stream()->Offload(std::make_shared<MarkingFilter>());
    end.stream()->Write("abc");
  }});
  dialled.AwaitStream();
  accepted.AwaitBytes(*filters ? "aabbcc" : "abc");
  dialled.AwaitBytes(*filters ? "234" : "123");
}

struct Rule {
  std::string_view text;
  void (*check)(TransportTrial&);
};

constexpr auto kRules = std::to_array<Rule>({
    {"bytes arrive unchanged and in order", BothWays<BytesArriveInOrder>},
    {"WriteGathered() needs its parts only during the call", BothWays<GatheredPartsAreCopied>},
    {"both sides may write in the callback that provides the stream", BothSidesWriteFirst},
    {"each connection carries its own bytes", ConnectionsAreSeparate},
    {"OnWritable() follows when queued bytes have been sent", BothWays<OnWritableFollowsAQueue>},
    {"Close() sends the queue, even if the stream is destroyed", BothWays<CloseSendsTheQueue>},
    {"a closed stream has no events and sends nothing more", BothWays<NothingFollowsClose>},
    {"the peer of a destroyed stream is notified", BothWays<TheDestructorEndsAStream>},
    {"a stream may be destroyed inside each callback", DestroyedInCallbacks},
    {"a listener may refuse a connection, with or without a reason", ARefusalEndsAConnection},
    {"a taken address is UNAVAILABLE", AListenerOwnsItsAddress},
    {"a destroyed listener frees its address and leaves its streams open", AListenerEndsAlone},
    {"an address with a '#' is INVALID_ARGUMENT", AMalformedAddressIsRefused},
    {"both ends agree on their addresses", BothWays<AddressesAgree>},
    {"Offload() filters all bytes if it returns true, and else none", OffloadFiltersAllOrNothing},
});

}  // namespace

Status CheckTransport(const TransportUnderTest& subject) {
  for (const TransportUnderTest::Side& side : {subject.listener, subject.dialler}) {
    if (side.transport != nullptr && side.executor != nullptr) continue;
    return absl::InvalidArgumentError(
        "check a transport: give the listener and the dialler a transport and an executor each");
  }
  // The trials are kept, so that an event which comes much too late finds its receiver.
  std::vector<std::shared_ptr<TransportTrial>> trials;
  for (const Rule& rule : kRules) {
    const std::string failure =
        trials.emplace_back(std::make_shared<TransportTrial>(subject))->Run(rule.check);
    if (failure.empty()) continue;
    return absl::FailedPreconditionError("the transport breaks the rule \"" +
                                         std::string(rule.text) + "\": " + failure);
  }
  return absl::OkStatus();
}

}  // namespace quern::testing
