// Channels between two processes on loopback, with TLS (RESULTS.md). Each trial has two new processes.
//
//   quern_channels_bench [TRIALS [WORKLOAD..]]

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <functional>
#include <thread>
#include <vector>

#include <xxhash.h>

#include "delay_line.h"
#include "quern/bench/print_run.h"
#include "quern/channel/stream_channel.h"
#include "quern/channels.h"
#include "quern/gossip/gossip.h"
#include "quern/runtime/check.h"

namespace quern::bench {
namespace {

using namespace std::chrono_literals;

constexpr Duration kTrial = 1s;
constexpr size_t kStreamBytes = size_t{1} << 30;
constexpr size_t kPieceBytes = 64 << 10;

// 64 bytes when it is encoded.
struct Message {
  static constexpr std::string_view kQuernName = "bench.Message";
  double sent_at = 0;  // in seconds of the clock that both processes share; 0 during the warm-up
  std::array<uint8_t, 53> padding{};
};

struct Workload {
  std::string_view name;
  DeliveryMode delivery = DeliveryMode::kAtMostOnce;
  bool one_in_flight = false;  // dchan's algorithm
  Duration round_trip{};       // that is injected
  Duration send_every{};       // 0: as fast as possible
  Duration receive_every{};
  size_t buffer = 8192;
  bool with_stream = false;
};

constexpr std::array kWorkloads = {
    Workload{"at_most_once"},
    Workload{"at_least_once", DeliveryMode::kAtLeastOnce},
    Workload{"effectively_once", DeliveryMode::kEffectivelyOnce},
    Workload{.name = "default_buffer", .buffer = kChannelBufferDefault},
    Workload{.name = "one_in_flight", .one_in_flight = true},
    Workload{.name = "rtt_1ms", .round_trip = 1ms},
    Workload{.name = "rtt_1ms_one", .one_in_flight = true, .round_trip = 1ms},
    Workload{.name = "latency", .send_every = 20us},
    Workload{.name = "slow_consumer", .receive_every = 1ms, .buffer = 100},
    Workload{.name = "idle", .send_every = 500us},
    Workload{.name = "stream", .send_every = 500us, .with_stream = true},
};

enum Figure { kRate, kP50, kP99, kP999, kSenderMib, kReceiverMib, kStreamMibPerSecond, kFigures };

// The memory that the processes of one trial share.
struct Shared {
  std::array<char, 64> seed{};
  std::atomic<bool> listens = false;
  std::array<double, kFigures> figures{};
  std::array<uint64_t, 2> checksums{};
};

double Seconds() {
  return static_cast<double>(SystemClock().Now().time_since_epoch().count()) / 1e9;
}

void SleepUntil(Time time) { std::this_thread::sleep_for(time - SystemClock().Now()); }

double PeakMib() {
  std::ifstream status("/proc/self/status");
  std::string word;
  while (status >> word && word != "VmHWM:") {
  }
  double kib = 0;
  status >> kib;
  return kib / 1024;
}

struct Member {
  explicit Member(const Workload& workload) {
    gossip::GossipOptions options{.transport = {.passphrases = {"only for the benchmark"}}};
    if (workload.round_trip > 0s) {
      line.emplace(workload.round_trip / 2);
      options.transport.listen = line->back();
      options.transport.advertise = line->front();
      options.transport.streams_only = true;
    }
    gossip = gossip::Gossip::Start(options).value();
    QUERN_CHECK(gossip->secure());
    channels.Attach(*gossip).IgnoreError();
    std::ofstream("/proc/self/clear_refs") << "5";  // the peak of deriving the key does not count
    ::prctl(PR_SET_TIMERSLACK, 1);
  }

  std::optional<DelayLine> line;
  std::unique_ptr<gossip::Gossip> gossip;
  Channels channels;
};

void ReadStream(Member& member, Shared& shared) {
  StreamReader reader =
      StreamReceiver::Open(member.channels, *member.gossip, "bytes")->Receive().value();
  XXH3_state_t* const sum = XXH3_createState();
  XXH3_64bits_reset(sum);
  std::vector<char> piece(kPieceBytes);
  while (const size_t bytes = reader.ReadSome(piece).value()) {
    XXH3_64bits_update(sum, piece.data(), bytes);
  }
  shared.checksums[1] = XXH3_64bits_digest(sum);
  XXH3_freeState(sum);
}

void WriteStream(Member& member, Shared& shared) {
  StreamWriter writer = StreamSender::Open(member.channels, *member.gossip, "bytes")
                            ->Begin({.size = kStreamBytes})
                            .value();
  XXH3_state_t* const sum = XXH3_createState();
  XXH3_64bits_reset(sum);
  std::string piece(kPieceBytes, 'x');
  const double begin = Seconds();
  for (size_t offset = 0; offset < kStreamBytes; offset += kPieceBytes) {
    std::memcpy(piece.data(), &offset, sizeof(offset));
    XXH3_64bits_update(sum, piece.data(), piece.size());
    QUERN_CHECK(writer.Write(piece).ok());
  }
  QUERN_CHECK(writer.Finish().ok());
  shared.figures[kStreamMibPerSecond] = (kStreamBytes >> 20) / (Seconds() - begin);
  shared.checksums[0] = XXH3_64bits_digest(sum);
  XXH3_freeState(sum);
}

void Receive(const Workload& workload, Shared& shared) {
  Member member(workload);
  const auto messages = member.channels.Receive<Message>("m", {.buffer = workload.buffer}).value();
  member.gossip->address().copy(shared.seed.data(), shared.seed.size() - 1);
  shared.listens = true;
  const double before = PeakMib();
  std::jthread stream;
  if (workload.with_stream) stream = std::jthread([&] { ReadStream(member, shared); });

  std::vector<float> latencies;
  Time next = SystemClock().Now();
  for (const Message& message : messages) {
    if (workload.send_every > 0s && message.sent_at > 0) {
      latencies.push_back(static_cast<float>((Seconds() - message.sent_at) * 1e6));
    }
    if (workload.receive_every > 0s) SleepUntil(next += workload.receive_every);
  }
  shared.figures[kReceiverMib] = PeakMib() - before;
  std::ranges::sort(latencies);
  if (latencies.empty()) return;
  shared.figures[kP50] = latencies[latencies.size() / 2];
  shared.figures[kP99] = latencies[latencies.size() * 99 / 100];
  shared.figures[kP999] = latencies[latencies.size() * 999 / 1000];
}

// Sends until `done`, and returns the rate.
double SendUntil(const Workload& workload, const Sender<Message>& messages, bool measures,
                 const std::function<bool()>& done) {
  const double begin = Seconds();
  size_t count = 0;
  for (Time next = SystemClock().Now(); !done();) {
    for (int i = 0; i < 16; ++i, ++count) {
      if (workload.send_every > 0s) SleepUntil(next += workload.send_every);
      const Message message{measures && workload.send_every > 0s ? Seconds() : 0};
      QUERN_CHECK(workload.one_in_flight ? messages.Send(message).Wait().accepted()
                                         : messages.Send(message).ok());
    }
  }
  QUERN_CHECK(messages.Flush().ok());
  return static_cast<double>(count) / (Seconds() - begin);
}

void Send(const Workload& workload, Shared& shared) {
  Member member(workload);
  while (!shared.listens) SleepUntil(TimeAfter(SystemClock().Now(), 1ms));
  member.gossip->Join({shared.seed.data()}).value();
  const auto messages = member.channels.Send<Message>("m", {.delivery = workload.delivery}).value();
  const auto for_a_time = [](Duration duration) {
    return [end = TimeAfter(SystemClock().Now(), duration)] { return SystemClock().Now() >= end; };
  };
  const double before = PeakMib();
  SendUntil(workload, messages, /*measures=*/false, for_a_time(kTrial / 5));

  std::atomic<bool> streamed = false;
  std::jthread stream;
  std::function<bool()> done = for_a_time(kTrial);
  if (workload.with_stream) {
    done = [&] { return streamed.load(); };
    stream = std::jthread([&] {
      WriteStream(member, shared);
      streamed = true;
    });
  }
  shared.figures[kRate] = SendUntil(workload, messages, /*measures=*/true, done);
  shared.figures[kSenderMib] = PeakMib() - before;
  const ChannelStats stats = *member.channels.Stats().Find("m");
  QUERN_CHECK(stats.rejected + stats.expired + stats.unknown == 0);
  QUERN_CHECK(messages.Close().ok());
}

std::array<double, kFigures> RunTrial(const Workload& workload) {
  void* const memory =
      ::mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  Shared& shared = *new (memory) Shared();
  for (const auto role : {Receive, Send}) {
    if (::fork() != 0) continue;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    ::alarm(60);
    role(workload, shared);
    ::_exit(0);
  }
  for (int status = 0; ::wait(&status) > 0;) QUERN_CHECK(status == 0);
  QUERN_CHECK(shared.checksums[0] == shared.checksums[1]);
  const std::array<double, kFigures> figures = shared.figures;
  ::munmap(memory, sizeof(Shared));
  return figures;
}

void Measure(const Workload& workload, int trials) {
  for (int trial = 0; trial < trials; ++trial) {
    const std::array<double, kFigures> figures = RunTrial(workload);
    PrintRun(std::string(workload.name), {{"rate", figures[kRate]},
                                          {"p50_us", figures[kP50]},
                                          {"p99_us", figures[kP99]},
                                          {"p999_us", figures[kP999]},
                                          {"sender_mib", figures[kSenderMib]},
                                          {"receiver_mib", figures[kReceiverMib]},
                                          {"stream_mib_per_s", figures[kStreamMibPerSecond]}});
  }
}

}  // namespace
}  // namespace quern::bench

int main(int argc, char** argv) {
  using quern::bench::kWorkloads, quern::bench::Workload;
  const int trials = argc > 1 ? std::atoi(argv[1]) : 5;
  const std::vector<std::string_view> names(argv + std::min(argc, 2), argv + argc);
  const auto exists = [](std::string_view name) {
    return std::ranges::count(kWorkloads, name, &Workload::name) > 0;
  };
  if (trials < 1 || !std::ranges::all_of(names, exists)) {
    std::fprintf(stderr, "usage: quern_channels_bench [TRIALS [WORKLOAD..]]; the workloads are:\n");
    for (const Workload& workload : kWorkloads)
      std::fprintf(stderr, "  %s\n", workload.name.data());
    return 2;
  }
  for (const Workload& workload : kWorkloads) {
    if (names.empty() || std::ranges::count(names, workload.name) > 0) Measure(workload, trials);
  }
}
