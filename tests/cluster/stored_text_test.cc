// Records with text that users choose. Any bytes that were written can be read again.

#include <optional>
#include <set>
#include <string>

#include <gmock/gmock.h>
#include <google/protobuf/descriptor.h>
#include <gtest/gtest.h>

#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/testing/virtual_time.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;

const std::string kRawId("\x91\xfe\x00\xc3\x28\x80\x01\x02\x03\x04\x05\x06\x07\x08\x09\xff", 16);

class StoredTextTest : public ::testing::Test {
 protected:
  StatusOr<ClaimedState> Claim(uint64_t counter) {
    std::optional<StatusOr<ClaimedState>> claimed;
    // A new store, as on another node.
    ControlPlaneStateStore store(
        plane_, *executor_,
        {.cluster = "c", .writer = "caf\xe9", .clock = &time_, .random = random_.get()});
    store.Claim(id_, Epoch{0, 1, 1, counter}, 5s,
                [&](StatusOr<ClaimedState> c) { claimed = std::move(c); });
    time_.RunUntil([&] { return claimed.has_value(); }, 10s);
    return claimed.value_or(absl::InternalError("never answered"));
  }

  Status Save(const StateClaim& claim, StateSnapshot snapshot) {
    std::optional<Status> saved;
    ControlPlaneStateStore store(
        plane_, *executor_,
        {.cluster = "c", .writer = "caf\xe9", .clock = &time_, .random = random_.get()});
    store.Save(claim, std::move(snapshot), 5s,
               [&](const StatusOr<StateClaim>& s) { saved = s.status(); });
    time_.RunUntil([&] { return saved.has_value(); }, 10s);
    return saved.value_or(absl::InternalError("never answered"));
  }

  void Write(std::string record) {
    plane_.Create(Table::kState, StateKey("c", id_), std::move(record), 1s,
                  [](const CasResult& result) { EXPECT_EQ(result.outcome, CasOutcome::kApplied); });
    time_.RunFor(1s);
  }

  std::string Stored() {
    std::string value;
    plane_.Get(Table::kState, StateKey("c", id_), 1s,
               [&](const StatusOr<Record>& record) { value = record.value().value; });
    time_.RunFor(1s);
    return value;
  }

  const GrainId id_{"airport", "ORD"};
  testing::VirtualTime time_;
  std::unique_ptr<testing::VirtualExecutor> executor_ = time_.NewExecutor();
  std::unique_ptr<Random> random_ = SeededRandom(3);
  EmbeddedControlPlane plane_{*executor_};
};

TEST_F(StoredTextTest, MarksWithRawIdsAreReadBackByTheNextOwner) {
  const auto first = Claim(1);
  ASSERT_TRUE(first.ok()) << first.status();
  ASSERT_EQ(Save(first->claim, {.data = "one", .schema_version = 1, .marks = {{kRawId, 7}}}),
            absl::OkStatus());

  const auto next = Claim(2);

  ASSERT_TRUE(next.ok()) << next.status();
  EXPECT_EQ(next->snapshot.data, "one");
  EXPECT_THAT(next->snapshot.marks, ElementsAre(Pair(kRawId, 7)));
}

// The record has the format of a map<string, uint64>, and its writer's name is not UTF-8 either.
TEST_F(StoredTextTest, ARecordWithInvalidUtf8CanBeRead) {
  Write("\x18\x01" + std::string("\x22\x14\x0a\x10") + kRawId + "\x10\x07" + "\x2a\x03one" +
        "\x3a\x04" + "caf\xe9");

  const auto claimed = Claim(1);

  ASSERT_TRUE(claimed.ok()) << claimed.status();
  EXPECT_TRUE(claimed->exists);
  EXPECT_EQ(claimed->snapshot.data, "one");
  EXPECT_THAT(claimed->snapshot.marks, ElementsAre(Pair(kRawId, 7)));
}

TEST_F(StoredTextTest, MarksAreWrittenAsTheMapThatOlderNodesRead) {
  const auto claimed = Claim(1);
  ASSERT_TRUE(claimed.ok()) << claimed.status();

  ASSERT_EQ(Save(claimed->claim, {.data = "one", .schema_version = 1, .marks = {{"orders", 7}}}),
            absl::OkStatus());

  EXPECT_THAT(Stored(), HasSubstr("\x22\x0a\x0a\x06orders\x10\x07"));
}

// Collects the fields of type `string`. Protobuf writes invalid UTF-8 in them, but cannot read it.
void FindStrings(const google::protobuf::Descriptor* type, std::set<std::string>* seen,
                 std::set<std::string>* strings) {
  if (!seen->emplace(type->full_name()).second) return;
  for (int i = 0; i < type->field_count(); ++i) {
    const google::protobuf::FieldDescriptor* field = type->field(i);
    if (field->type() == google::protobuf::FieldDescriptor::TYPE_STRING) {
      strings->emplace(field->full_name());
    }
    if (field->message_type() != nullptr) FindStrings(field->message_type(), seen, strings);
  }
}

TEST_F(StoredTextTest, NoRecordHasAProtobufStringField) {
  std::set<std::string> seen;
  std::set<std::string> strings;

  FindStrings(v1::View::descriptor(), &seen, &strings);
  FindStrings(v1::Lease::descriptor(), &seen, &strings);
  FindStrings(v1::StoreIncarnation::descriptor(), &seen, &strings);
  FindStrings(v1::GrainState::descriptor(), &seen, &strings);

  EXPECT_THAT(strings, ::testing::IsEmpty());
}

}  // namespace
}  // namespace quern::cluster
