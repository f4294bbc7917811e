#include "far_side.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <thread>
#include <vector>

#include "allocations.h"
#include "broker.h"
#include "quern/bench/process.h"
#include "quern/remoting/security.h"

namespace quern::bench {
namespace {

constexpr size_t kStreamPieceBytes = 256 << 10;

std::atomic<int64_t> g_empties = 0;

// The threads are called NAME-io and NAME-lane0, so the names of nodes and clients must be short enough for the
// kernel's 15 bytes. schedstat begins with nanoseconds on a CPU (Linux: scheduler/sched-stats.rst).
double IoThreadSeconds() {
  double nanoseconds = 0;
  for (const auto& thread : std::filesystem::directory_iterator("/proc/self/task")) {
    std::string name;
    std::getline(std::ifstream(thread.path() / "comm"), name);
    double own = 0;
    const bool is_io = name.ends_with("-io") || name.find("-lane") != std::string::npos;
    if (is_io) std::ifstream(thread.path() / "schedstat") >> own;
    nanoseconds += own;
  }
  return nanoseconds / 1e9;
}

Usage OwnUsage() {
  return {static_cast<double>(std::clock()) / CLOCKS_PER_SEC, IoThreadSeconds(), ResidentBytes(),
          ResidentBytesMax()};
}

struct Sink : Actor<SinkApi> {
  explicit Sink(const std::string&) {}
  void On(const Load<32>&) { ++loads_; }
  void On(const Load<1024>&) { ++loads_; }
  void On(const Empty&) { ++g_empties; }
  int64_t On(const int64_t& number) { return number + 1; }
  int64_t On(const std::string& text) { return std::ssize(text); }
  int64_t On(const CountLoads&) { return std::exchange(loads_, 0); }
  int64_t On(const CountEmpties&) { return g_empties; }
  int64_t On(const CountAllocations&) { return Allocations(); }
  Usage On(const GetUsage&) { return OwnUsage(); }
  int64_t loads_ = 0;
};

struct SinkGrain : Grain<SinkGrainApi> {
  int64_t On(const int64_t& number) { return number + 1; }
  void On(const Load<32>&) { ++loads_; }
  int64_t On(const CountLoads&) { return std::exchange(loads_, 0); }
  int64_t loads_ = 0;
};

// Reads each stream to its end, and answers with the number of bytes.
void DrainStreams(remoting::StreamListener listener) {
  std::vector<char> piece(kStreamPieceBytes);
  for (auto stream = listener.Accept(); stream.ok(); stream = listener.Accept()) {
    size_t total = 0;
    while (const size_t bytes = Must(stream->ReadSome(piece))) total += bytes;
    Must(stream->Write(std::to_string(total)));
    stream->Finish().IgnoreError();  // the other side checks the answer
  }
}

SystemOptions SystemOf(int workers) {
  SystemOptions options;
  options.workers = workers;
  options.logger = &NullLogger();  // each refused message would be logged
  return options;
}

int LanesOf(Shape shape, int workers) {
  constexpr int kLanesMax = 16;
  if (shape.user_lanes == kLanePerWorker) return std::min(workers, kLanesMax);
  return shape.user_lanes == kDefaultLanes ? remoting::WireOptions{}.user_lanes : shape.user_lanes;
}

remoting::WireOptions WireOf(Shape shape, int workers) {
  if (shape.members) return {};
  return {.compression = shape.zstd ? "zstd" : "none",
          .user_lanes = LanesOf(shape, workers),
          .message_bytes_max = 32 * kMib,
          .io_threads = shape.io_threads};
}

std::string NodeName(int index) { return "far-" + std::to_string(index); }

ClusterNodeOptions NodeOptionsOf(const std::string& name, const std::string& nats, int workers) {
  ClusterNodeOptions options{.cluster = "bench",
                             .node = name,
                             .log = LogLevel::kError,
                             .system = SystemOf(workers),
                             .read_environment = false,
                             .allow_old_nats_server = true};
  if (!nats.empty()) options.control_plane = nats;
  return options;
}

std::string NewKeyFile() {
  std::string path = std::filesystem::temp_directory_path() / "quern-bench-XXXXXX";
  const int file = MustCall("mkstemp", ::mkstemp(path.data()));
  const std::string key = Must(remoting::NewKey());
  MustCall("write", ::write(file, key.data(), key.size()));
  ::close(file);
  return path;
}

void AddUsage(const std::string& side, const Usage& before, const Usage& after, Outcome* outcome) {
  const double cpu_ns = (after.cpu_seconds - before.cpu_seconds) * 1e9;
  const int64_t growth =
      std::max(after.resident_bytes_max, after.resident_bytes) - before.resident_bytes;
  outcome->figures.emplace_back(side + "_cpu_ns", cpu_ns / static_cast<double>(outcome->messages));
  if (after.io_thread_seconds > 0) {  // some kernels have no schedstat
    const double io_ns = (after.io_thread_seconds - before.io_thread_seconds) * 1e9;
    outcome->figures.emplace_back(side + "_serial_percent", 100 * io_ns / std::max(1.0, cpu_ns));
  }
  outcome->figures.emplace_back(side + "_more_mib", static_cast<double>(growth) / kMib);
}

}  // namespace

FarSide::FarSide(const Setup& setup, Shape shape)
    : nodes_(shape.nodes),
      key_file_(shape.tls ? NewKeyFile() : ""),
      nats_(shape.members ? std::make_unique<Broker>() : nullptr),
      process_({key_file_, std::to_string(setup.workers), std::to_string(shape.nodes),
                shape.zstd ? "zstd" : "none", std::to_string(shape.user_lanes),
                std::to_string(shape.io_threads), shape.members ? nats_->url() : ""}) {
  if (shape.members) {
    member_ = Must(ClusterNode::Start(NodeOptionsOf("near", nats_->url(), setup.workers)));
  } else {
    client_ = Must(ClusterClient::Connect({.cluster = "bench",
                                           .nodes = {process_.address()},
                                           .key_file = key_file_,
                                           .name = "near",
                                           .system = SystemOf(setup.workers),
                                           .wire = WireOf(shape, setup.workers)}));
  }
  meter_ = NewSink();
}

void ServeFarSide(const std::vector<std::string>& arguments) {
  const std::string& key_file = arguments.at(0);
  const int workers = std::stoi(arguments.at(1));
  const Shape shape{.nodes = std::stoi(arguments.at(2)),
                    .zstd = arguments.at(3) == "zstd",
                    .user_lanes = std::stoi(arguments.at(4)),
                    .io_threads = std::stoi(arguments.at(5)),
                    .members = !arguments.at(6).empty()};
  std::vector<std::unique_ptr<ClusterNode>> nodes(shape.nodes);
  for (int i = 0; i < shape.nodes; ++i) {
    ClusterNodeOptions options =
        NodeOptionsOf(NodeName(i), arguments.at(6), std::max(1, workers / shape.nodes));
    options.kinds = {KindOf<Sink>(), KindOf<SinkGrain>()};
    options.key_file = key_file;
    options.wire = WireOf(shape, workers);
    nodes[i] = Must(ClusterNode::Start(options));
  }
  for (const auto& node : nodes) Must(node->WaitForMembers(nodes.size(), kPatience));
  const std::jthread drain(DrainStreams, Must(nodes[0]->ListenForStreams("drain")));
  ServeAt(nodes[0]->Members().front().address);
}

FarSide::~FarSide() {
  if (!key_file_.empty()) ::unlink(key_file_.c_str());
}

Ref<SinkApi> FarSide::NewSink() {
  const int index = sinks_++;
  return Must(here()
                  .OnNode(NodeName(index % nodes_))
                  .Spawn<SinkApi>("sink-" + std::to_string(index), std::string()));
}

std::vector<Ref<SinkApi>> FarSide::NewSinks(int64_t count) {
  std::vector<Ref<SinkApi>> sinks(count);
  for (Ref<SinkApi>& sink : sinks) sink = NewSink();
  return sinks;
}

void FarSide::Stream(int64_t bytes) {
  remoting::ByteStream stream = Must(client_->OpenStream(NodeName(0), "drain"));
  std::string piece(kStreamPieceBytes, 'x');
  for (int64_t left = bytes; left > 0; left -= std::ssize(piece)) {
    Must(stream.Write(std::string_view(piece).substr(0, left)));
  }
  Must(stream.Finish());
  std::string counted;
  while (const size_t read = Must(stream.ReadSome(piece))) counted.append(piece, 0, read);
  if (counted != std::to_string(bytes))
    Die("a stream has delivered " + counted + " of " + std::to_string(bytes) + " bytes");
}

Outcome FarSide::Measure(const std::function<int64_t()>& work) {
  const Usage receiver = Must(meter_.Ask(GetUsage{}, kPatience));
  const Usage sender = OwnUsage();
  const Stopwatch watch;
  Outcome outcome{.messages = work(), .took = watch.Stop()};
  AddUsage("sender", sender, OwnUsage(), &outcome);
  AddUsage("receiver", receiver, Must(meter_.Ask(GetUsage{}, kPatience)), &outcome);
  return outcome;
}

Outcome FarSide::MeasureAllocations(const std::function<int64_t()>& work) {
  work();
  const int64_t receiver = Must(meter_.Ask(CountAllocations{}, kPatience));
  const int64_t sender = Allocations();
  const Stopwatch watch;
  Outcome outcome{.messages = work(), .took = watch.Stop()};
  const auto each = [&](int64_t count) {
    return static_cast<double>(count) / static_cast<double>(outcome.messages);
  };
  outcome.figures = {
      {"sender_allocations", each(Allocations() - sender)},
      {"receiver_allocations", each(Must(meter_.Ask(CountAllocations{}, kPatience)) - receiver)}};
  return outcome;
}

int FarSide::port() const {
  return std::stoi(process_.address().substr(process_.address().rfind(':') + 1));
}

}  // namespace quern::bench
