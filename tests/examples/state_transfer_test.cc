// The examples of docs/use/state-stores.md and state_transfer.h, on a real etcd.

#include "quern/runtime/state_transfer.h"

#include <fstream>
#include <string>

#include "../cluster/etcd/etcd_test_cluster.h"
#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/sqlite_state_store.h"

namespace {

struct SumApi : quern::Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "sum";
};
struct Sum : quern::Grain<SumApi> {
  quern::StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  quern::State<int64_t> sum{this};
};

std::unique_ptr<quern::ClusterNode> Start(const std::string& url, const std::string& data) {
  return quern::ClusterNode::Start({.cluster = "shop",
                                    .control_plane = url,
                                    .data = data,
                                    .kinds = {quern::KindOf<Sum>()},
                                    .log = quern::LogLevel::kError})
      .value();
}

void ExportAndImport(quern::StateCatalog& sqlite, quern::StateCatalog& etcd,
                     const std::string& path) {
  std::ofstream out(path, std::ios::binary);
  quern::StatusOr<size_t> exported = quern::ExportStates(sqlite, out);
  std::ifstream in(path, std::ios::binary);
  quern::StatusOr<quern::ImportedStates> imported = quern::ImportStates(in, etcd);

  EXPECT_EQ(exported.value(), 1u);
  EXPECT_EQ(imported.value().written, 1u);
}

TEST(StateTransferExample, AProgramMovesFromSqliteToEtcd) {
  const quern::cluster::EtcdTestCluster server;
  const std::string url = server.url();
  const std::string data = server.folder() + "/shop";
  ASSERT_EQ(Start("embedded", data)->Grain<SumApi>("a").Ask(int64_t{40}).value(), 40);

  auto sqlite = quern::SqliteStateStore::Open({.path = data + "/state.db"}).value();
  auto plane = quern::cluster::EtcdControlPlane::Connect({.url = url, .cluster = "shop"}).value();
  auto io = quern::remoting::AsioIo::Start({}).value();
  quern::cluster::ControlPlaneStateCatalog etcd(*plane, *io, {.cluster = "shop"});
  quern::StatusOr<quern::ImportedStates> copied = quern::CopyStates(*sqlite, etcd);

  EXPECT_EQ(copied.value().written, 1u);
  const auto node = Start(url, "");
  const auto sum = node->Grain<SumApi>("a");
  EXPECT_EQ(sum.Ask(int64_t{2}).value(), 42);

  // The state of the active grain is deleted, and then imported again.
  EXPECT_EQ(quern::DeleteState(etcd, {"sum", "a"}), absl::OkStatus());
  ExportAndImport(*sqlite, etcd, data + "/states");
  EXPECT_TRUE(absl::IsAborted(sum.Ask(int64_t{1}).status()));
  EXPECT_EQ(sum.Ask(int64_t{1}).value(), 41);
}

}  // namespace
