// The asks between two processes (bench/remote) as unary calls of gRPC, without TLS. As gRPC's
// "Performance Best Practices" advise, both sides use the asynchronous API with one completion
// queue per thread, and each thread of the client has a connection of its own.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <grpcpp/grpcpp.h>

#include "quern/bench/latencies.h"
#include "quern/bench/other_process.h"
#include "quern/bench/workload.h"
#include "sink.grpc.pb.h"

namespace quern::bench {
namespace {

constexpr int kCallsInFlightMax = 64;

// A place for one call at the server. It waits for the next call when it has answered.
class ServerSlot {
 public:
  ServerSlot(Sink::AsyncService* service, grpc::ServerCompletionQueue* queue)
      : service_(service), queue_(queue) {
    AwaitCall();
  }

  void Proceed(bool ok) {
    if (answered_ || !ok) return AwaitCall();
    answered_ = true;
    number_.set_value(number_.value() + 1);
    writer_->Finish(number_, grpc::Status::OK, this);
  }

 private:
  void AwaitCall() {
    answered_ = false;
    writer_.reset();
    writer_.emplace(&context_.emplace());
    service_->RequestAsk(&*context_, &number_, &*writer_, queue_, queue_, this);
  }

  Sink::AsyncService* const service_;
  grpc::ServerCompletionQueue* const queue_;
  std::optional<grpc::ServerContext> context_;
  std::optional<grpc::ServerAsyncResponseWriter<Number>> writer_;
  Number number_;
  bool answered_ = false;
};

void AnswerCalls(Sink::AsyncService* service, grpc::ServerCompletionQueue* queue) {
  std::vector<std::unique_ptr<ServerSlot>> slots(2 * kCallsInFlightMax);
  for (auto& slot : slots) slot = std::make_unique<ServerSlot>(service, queue);
  void* tag = nullptr;
  for (bool ok = false; queue->Next(&tag, &ok);) static_cast<ServerSlot*>(tag)->Proceed(ok);
}

[[noreturn]] void Serve(int threads) {
  Sink::AsyncService service;
  grpc::ServerBuilder builder;
  int port = 0;
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
  builder.AddChannelArgument(GRPC_ARG_MINIMAL_STACK, 1);
  builder.RegisterService(&service);
  std::vector<std::unique_ptr<grpc::ServerCompletionQueue>> queues(threads);
  for (auto& queue : queues) queue = builder.AddCompletionQueue();
  const auto server = builder.BuildAndStart();
  if (server == nullptr) Die("cannot listen");
  std::vector<std::jthread> running;
  for (const auto& queue : queues) running.emplace_back(AnswerCalls, &service, queue.get());
  ServeAt("127.0.0.1:" + std::to_string(port));
}

std::unique_ptr<Sink::Stub> Connect(const std::string& address) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);  // or channels would share a connection
  arguments.SetInt(GRPC_ARG_MINIMAL_STACK, 1);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  return Sink::NewStub(
      grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments));
}

struct Asker {
  void Start(Sink::Stub* stub, grpc::CompletionQueue* queue) {
    question.set_value(question.value() + 1);
    began = Nanoseconds();
    reader.reset();  // it lives in the arena of the context's call
    reader = stub->AsyncAsk(&context.emplace(), question, queue);
    reader->Finish(&answer, &status, this);
  }

  std::optional<grpc::ClientContext> context;
  std::unique_ptr<grpc::ClientAsyncResponseReader<Number>> reader;
  Number question;
  Number answer;
  grpc::Status status;
  int64_t began = 0;
};

// Returns when each of `count` askers has made `each` calls, one after the other.
void AskOnThisThread(Sink::Stub* stub, int count, int64_t each, Latencies* latencies) {
  grpc::CompletionQueue queue;
  std::vector<Asker> askers(count);
  for (Asker& asker : askers) asker.Start(stub, &queue);
  void* tag = nullptr;
  for (bool ok = false; queue.Next(&tag, &ok);) {
    Asker& asker = *static_cast<Asker*>(tag);
    if (!ok || !asker.status.ok()) Die("a call has failed: " + asker.status.error_message());
    if (asker.answer.value() != asker.question.value() + 1) Die("a sink has given a wrong answer");
    if (latencies != nullptr) latencies->Add(Nanoseconds() - asker.began);
    if (asker.question.value() < each) {
      asker.Start(stub, &queue);
    } else if (--count == 0) {
      queue.Shutdown();
    }
  }
}

template <int kAskers, int kThreadsMax>
Outcome Measure(const Setup& setup) {
  const int threads = std::min(setup.workers, kThreadsMax);
  const OtherProcess other({std::to_string(threads)});
  std::vector<std::unique_ptr<Sink::Stub>> stubs(threads);
  for (auto& stub : stubs) stub = Connect(other.address());
  const auto run = [&](int64_t size, Latencies* of_first) {
    const int64_t each = std::max<int64_t>(1, size / kAskers);
    const Stopwatch watch;
    std::vector<std::jthread> running;
    for (int i = 0; i < threads; ++i) {
      running.emplace_back(AskOnThisThread, stubs[i].get(), (kAskers + i) / threads, each,
                           i == 0 ? of_first : nullptr);
    }
    running.clear();
    return Outcome{.messages = each * kAskers, .took = watch.Stop()};
  };
  Latencies latencies(setup.size);
  run(setup.size / 10, nullptr);
  Outcome outcome = run(setup.size, &latencies);
  outcome.figures = {{"p50_ns", latencies.Quantile(0.5)}, {"p99_ns", latencies.Quantile(0.99)}};
  return outcome;
}

}  // namespace
}  // namespace quern::bench

int main(int argc, char** argv) {
  using namespace quern::bench;  // NOLINT: a list of names
  if (const auto arguments = ArgumentsOfOtherProcess(argc, argv))
    Serve(std::stoi(arguments->at(0)));
  constexpr bool kWarmUp = false;  // Measure() does it
  return RunProgram(argc, argv, "grpc",
                    {{"remote-ask", 6'000, &Measure<1, 1>, kWarmUp},
                     {"remote-ask-64", 30'000, &Measure<64, kCallsInFlightMax>, kWarmUp},
                     {"remote-ask-64/one-thread", 30'000, &Measure<64, 1>, kWarmUp}});
}
