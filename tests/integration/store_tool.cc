// Uses NATS without a node and with default options, as the tools of an operator do.
//
//   quern_store_tool export|import url=URL file=FILE   the states of the cluster "faults"
//   quern_store_tool add|take url=URL                  a job of a durable queue. It is not acknowledged
//
// Prints "done STATUS" at the end.

#include <fstream>
#include <future>
#include <iostream>
#include <string>
#include <vector>

#include "options.h"
#include "quern/channel/jetstream_store.h"
#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/cluster/nats_control_plane.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/state_transfer.h"

namespace quern::faults {
namespace {

constexpr Duration kPatience = std::chrono::minutes(1);

Status Transfer(bool exports, const Options& options) {
  const auto plane = cluster::NatsControlPlane::Connect(
      {.url = options.Text("url"), .cluster = "faults", .connect_timeout = kPatience});
  if (!plane.ok()) return plane.status();
  const auto io = remoting::AsioIo::Start({}).value();
  cluster::ControlPlaneStateCatalog catalog(**plane, *io, {.cluster = "faults"});
  std::fstream file(options.Text("file"),
                    std::ios::binary | (exports ? std::ios::out : std::ios::in));
  return exports ? ExportStates(catalog, file).status() : ImportStates(file, catalog).status();
}

Status UseQueue(bool adds, const Options& options) {
  std::promise<Status> result;
  const auto store = JetStreamStore({.url = options.Text("url"), .cluster = "faults"}).value();
  const QueueSpec queue{.name = "jobs", .type = "job"};
  if (adds) {
    store->Enqueue(queue, {.type = "job", .bytes = "x"}, kPatience,
                   [&](const StatusOr<DurableWrite>& write) { result.set_value(write.status()); });
  } else {
    store->Take(queue, 1, kPatience, kPatience,
                [&](const StatusOr<std::vector<StoredRecord>>& jobs) {
                  result.set_value(jobs.ok() && jobs->empty() ? absl::NotFoundError("no job")
                                                              : jobs.status());
                });
  }
  return result.get_future().get();
}

}  // namespace
}  // namespace quern::faults

int main(int argc, char** argv) {
  const std::string verb = argc > 1 ? argv[1] : "";
  const quern::faults::Options options(argc, argv);
  const quern::Status status = verb == "add" || verb == "take"
                                   ? quern::faults::UseQueue(verb == "add", options)
                                   : quern::faults::Transfer(verb == "export", options);
  std::cout << "done " << status << std::endl;
  return status.ok() ? 0 : 1;
}
