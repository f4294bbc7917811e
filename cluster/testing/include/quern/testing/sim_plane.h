// A simulated node's connection to the store. It counts the faults that really reach the node, so that
// a test can show that they happened. Like the providers for real stores, it knows when the store has
// lost writes since the process began.
//
// Single-threaded, as VirtualTime.

#ifndef QUERN_TESTING_SIM_PLANE_H_
#define QUERN_TESTING_SIM_PLANE_H_

#include <array>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "quern/cluster/embedded_control_plane.h"

namespace quern::testing {

// The observations of all planes of one store.
struct SimStoreLog {
  uint64_t stalled_requests = 0;
  uint64_t unknown_outcomes = 0;
  uint64_t stale_reads = 0;  // older than a write that was acknowledged before the read began
  uint64_t acknowledged_writes = 0;
  uint64_t losses = 0;            // how often the store has lost writes
  std::set<std::string> stalled;  // names of links
  std::array<std::unordered_map<std::string, uint64_t>, 3> newest;  // revisions, by table and key
};

class SimPlane final : public cluster::ControlPlane {
 public:
  SimPlane(cluster::EmbeddedStore& store, std::string link, Executor& executor, SimStoreLog& log)
      : link_(std::move(link)), log_(log), inner_(store.Connect(link_, executor)) {}

  void Get(cluster::Table table, std::string_view key, Duration timeout, GetCallback done) override;
  void Create(cluster::Table table, std::string_view key, std::string value, Duration timeout,
              CasCallback done) override {
    inner_->Create(table, key, std::move(value), timeout, Counted(table, key, std::move(done)));
  }
  void Update(cluster::Table table, std::string_view key, std::string value, uint64_t expected,
              Duration timeout, CasCallback done) override {
    inner_->Update(table, key, std::move(value), expected, timeout,
                   Counted(table, key, std::move(done)));
  }
  void Delete(cluster::Table table, std::string_view key, uint64_t expected, Duration timeout,
              CasCallback done) override {
    inner_->Delete(table, key, expected, timeout, Counted(table, key, std::move(done)));
  }
  void List(cluster::Table table, std::string_view prefix, Duration timeout,
            ListCallback done) override {
    inner_->List(table, prefix, timeout, std::move(done));
  }
  void CountRecords(cluster::Table table, Duration timeout, CountCallback done) override {
    inner_->CountRecords(table, timeout, std::move(done));
  }
  std::unique_ptr<cluster::WatchHandle> Watch(cluster::Table table, std::string_view prefix,
                                              WatchCallback on_event) override {
    return inner_->Watch(table, prefix, std::move(on_event));
  }
  bool store_recreated() const override { return log_.losses > losses_before_; }
  void ForgetLostWrites() override { losses_before_ = log_.losses; }

 private:
  // Counts a request, and returns the newest acknowledged revision of its record.
  uint64_t& Begin(cluster::Table table, std::string_view key);
  CasCallback Counted(cluster::Table table, std::string_view key, CasCallback done);

  const std::string link_;
  SimStoreLog& log_;
  uint64_t losses_before_ = log_.losses;
  const std::unique_ptr<cluster::EmbeddedControlPlane> inner_;
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_SIM_PLANE_H_
