#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>
#include <quern/cluster/etcd_control_plane.h>
#include <quern/cluster/nats_control_plane.h>
#include <quern/cluster/store_incarnation.h>
#include <quern/cluster/store_recovery.h>
#include <quern/remoting/asio_io.h>

#include <future>
#include <iostream>

#include "commands.h"

namespace shop {
namespace {

using namespace std::chrono_literals;
namespace cluster = quern::cluster;
namespace protobuf = google::protobuf;

// The first row whose text is part of a key names the message of that record.
constexpr std::pair<const char*, const char*> kRecordTypes[] = {
    {".state.", "cluster.v1.GrainState"},
    {".claim.", "datacenter.v1.Claim"},
    {".incarnation", "cluster.v1.StoreIncarnation"},
    {".view.", "cluster.v1.View"},
    {".lease.", "cluster.v1.Lease"},
    {".eager_host.", "cluster.v1.EagerHost"},
    {".eager.", "cluster.v1.EagerGrains"},
    {".lock_session.", "cluster.v1.LockSession"},
    {"_queue.", "cluster.v1.LockQueue"},
    {"_lobby.", "cluster.v1.LockQueue"},
    {"lock.", "cluster.v1.LockRecord"},
    {"election.", "cluster.v1.LockRecord"},
    {".datacenter.", "datacenter.v1.Datacenter"},
    {".global_mark.", "datacenter.v1.GlobalMark"},
    {".homes.", "datacenter.v1.HomeLease"}};

// The long lease raises the age limit of the bucket of leases to a century, so the stored ones stay.
std::unique_ptr<cluster::ControlPlane> Connect(const std::string& url, const std::string& name) {
  if (url.starts_with("etcd"))
    return cluster::EtcdControlPlane::Connect({.url = url, .cluster = name}).value();
  return cluster::NatsControlPlane::Connect({.url = url, .cluster = name, .lease_ttl = 24h * 36500})
      .value();
}

std::string TextOf(const cluster::Record& record) {
  for (const auto& [part, name] : kRecordTypes) {
    if (record.key.find(part) == std::string::npos) continue;
    const auto* type = protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(
        std::string("quern.") + name);
    if (type == nullptr) break;
    const std::unique_ptr<protobuf::Message> message(
        protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
    protobuf::TextFormat::Printer printer;
    printer.SetSingleLineMode(true);
    std::string text;
    if (!message->ParseFromString(record.value) || !printer.PrintToString(*message, &text)) break;
    return text;
  }
  throw std::runtime_error("cannot read the record " + record.key);
}

}  // namespace

void PrintRecords(const std::string& url) {
  for (const char* name : {"shop", "shop.west", "shop.east", "lost"}) {
    const auto plane = Connect(url, name);
    for (const auto table :
         {cluster::Table::kControl, cluster::Table::kLease, cluster::Table::kState}) {
      const auto listed =
          std::make_shared<std::promise<quern::StatusOr<std::vector<cluster::Record>>>>();
      auto answer = listed->get_future();
      plane->List(table, "", kPatience,
                  [listed](auto found) { listed->set_value(std::move(found)); });
      const auto records = answer.get().value();
      for (const cluster::Record& record : records) {
        std::cout << name << " " << record.key << " @" << record.revision << " { " << TextOf(record)
                  << "}\n";
      }
    }
  }
}

void PrintAdminFields() {
  const auto* file =
      protobuf::DescriptorPool::generated_pool()->FindFileByName("quern/admin/v1/admin.proto");
  for (int i = 0; i < file->message_type_count(); ++i) {
    const protobuf::Descriptor& message = *file->message_type(i);
    std::cout << message.name();
    for (int j = 0; j < message.field_count(); ++j) {
      const protobuf::FieldDescriptor& field = *message.field(j);
      std::cout << " " << field.name() << "=" << field.number() << ":" << field.type_name()
                << (field.is_repeated() ? "[]" : "");
    }
    std::cout << "\n";
  }
}

void Recover(const std::string& url, bool begin) {
  std::promise<quern::StatusOr<cluster::StoreIdentity>> opened;
  std::promise<cluster::StoreIdentity> reached;
  std::promise<void> ended;
  auto identity = reached.get_future();
  const auto io = quern::remoting::AsioIo::Start({}).value();
  const auto plane = Connect(url, "lost");
  cluster::StoreRecoveryOptions options{.cluster = "lost"};
  if (begin) {
    cluster::OpenStoreIncarnation(*plane, *io, {.cluster = "lost"},
                                  [&](auto store) { opened.set_value(store); });
    options.former = {
        .identity = opened.get_future().get().value(), .lease_length = 500ms, .lost_writes = true};
    options.on_closed = [&] { reached.set_value({}); };
  }
  std::optional<cluster::StoreRecovery> recovery;
  io->Post([&] {
    recovery.emplace(*plane, *io, options).Start([&](auto store) { reached.set_value(store); });
  });
  std::cout << identity.get().id << "\n";
  io->Post([&] {
    recovery.reset();
    ended.set_value();
  });
  ended.get_future().wait();
}

}  // namespace shop
