#include "sim_older_version.h"

#include <cstdint>
#include <utility>

#include <google/protobuf/unknown_field_set.h>

#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::testing {
namespace {

using cluster::Table;
namespace v1 = cluster::v1;

constexpr int kHiddenField = 1000;

// Swaps the known fields with their hidden copies.
void Translate(v1::View& view) {
  for (v1::Member& member : *view.mutable_members()) {
    auto& hidden = *v1::Member::GetReflection()->MutableUnknownFields(&member);
    if (hidden.empty()) {
      if (member.outage_max_us() == 0) continue;
      hidden.AddVarint(kHiddenField, member.outage_max_us());
      hidden.AddVarint(kHiddenField, member.stored_lease_length_us());
      member.clear_outage_max_us();
      member.clear_stored_lease_length_us();
    } else {
      member.set_outage_max_us(hidden.field(0).varint());
      member.set_stored_lease_length_us(hidden.field(1).varint());
      hidden.Clear();
    }
  }
}

std::string Translated(Table table, std::string_view key, std::string value) {
  v1::View view;
  if (table == Table::kControl && key.ends_with(".view.main") && view.ParseFromString(value)) {
    Translate(view);
    return view.SerializeAsString();
  }
  // An older node knows only that this state is not above STATE_LIVE.
  v1::Lease lease;
  if (table != Table::kLease || !lease.ParseFromString(value)) return value;
  if (lease.state() < v1::Lease::STATE_LIVE) lease.clear_state();
  return lease.SerializeAsString();
}

class OlderPlane final : public cluster::ControlPlane {
 public:
  explicit OlderPlane(cluster::ControlPlane& inner) : inner_(inner) {}

  void Get(Table table, std::string_view key, Duration timeout, GetCallback done) override {
    inner_.Get(table, key, timeout,
               [table, done = std::move(done)](StatusOr<cluster::Record> read) {
                 if (read.ok()) read->value = Translated(table, read->key, std::move(read->value));
                 done(std::move(read));
               });
  }
  void Create(Table table, std::string_view key, std::string value, Duration timeout,
              CasCallback done) override {
    inner_.Create(table, key, Translated(table, key, std::move(value)), timeout, std::move(done));
  }
  void Update(Table table, std::string_view key, std::string value, uint64_t expected,
              Duration timeout, CasCallback done) override {
    inner_.Update(table, key, Translated(table, key, std::move(value)), expected, timeout,
                  std::move(done));
  }
  void Delete(Table table, std::string_view key, uint64_t expected, Duration timeout,
              CasCallback done) override {
    inner_.Delete(table, key, expected, timeout, std::move(done));
  }
  void List(Table table, std::string_view prefix, Duration timeout, ListCallback done) override {
    inner_.List(table, prefix, timeout, std::move(done));
  }
  std::unique_ptr<cluster::WatchHandle> Watch(Table table, std::string_view prefix,
                                              WatchCallback on_event) override {
    return inner_.Watch(table, prefix,
                        [table, on_event = std::move(on_event)](cluster::WatchEvent event) {
                          cluster::Record& record = event.record;
                          record.value = Translated(table, record.key, std::move(record.value));
                          on_event(event);
                        });
  }

 private:
  cluster::ControlPlane& inner_;
};

}  // namespace

remoting::SystemBody Translated(remoting::SystemBody body) {
  StatusOr<v1::ViewPushed> pushed = cluster::Unpack<v1::ViewPushed>(body);
  if (!pushed.ok()) return body;
  Translate(*pushed->mutable_view());
  return cluster::Pack(*pushed);
}

std::unique_ptr<cluster::ControlPlane> OlderVersionOf(cluster::ControlPlane& inner) {
  return std::make_unique<OlderPlane>(inner);
}

}  // namespace quern::testing
