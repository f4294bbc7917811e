// JetStreamStore on two servers with different JetStream domains and a leaf link.

#include <filesystem>
#include <fstream>

#include "../../nats/stream_operator.h"
#include "jetstream_format.h"
#include "store_world.h"

namespace quern::durable {
namespace {

class JetStreamDomainsTest : public ::testing::Test, public StoreWorld {
 protected:
  ~JetStreamDomainsTest() override { store_.reset(); }

  std::unique_ptr<cluster::NatsServer> Start(const std::string& domain, const std::string& leafs) {
    const std::string program = folder_.path() + "/" + domain;
    std::ofstream(program + ".conf")
        << "jetstream { domain: " << domain << " }\nleafnodes { " << leafs << " }\n";
    std::ofstream(program) << "#!/bin/sh\nexec '" << cluster::NatsServer::Program().value()
                           << R"(' "$@" -c "$0.conf")" << "\n";
    std::filesystem::permissions(program, std::filesystem::perms::owner_all);
    return cluster::NatsServer::Start({.data_folder = program + "-data",
                                       .name = domain,
                                       .program = program,
                                       .sync_always = false,
                                       .insecure = true})
        .value();
  }

  // Starts the leaf anew, with its data, and returns once the hub's domain answers through it.
  void Link() {
    store_.reset();
    leaf_.reset();
    leaf_ = Start("leaf", "remotes: [{url: \"nats://" + link_ + "\"}]");
    const auto client = cluster::NatsClient::Create({.url = leaf_->url()}, [] {}).value();
    const Time end = SystemClock().Now() + kPatience;
    for (bool is_linked = false; !is_linked;) {
      ASSERT_LT(SystemClock().Now(), end);
      const Later<bool> answered;
      client->Post([&client, answered] {
        client->Request("$JS.hub.API.INFO", {}, "", std::chrono::seconds(1),
                        [answered](const auto& answer) { answered(answer.ok()); });
      });
      is_linked = Await(answered);
    }
  }

  // Uses a queue, a log and a position, and returns what they hold afterwards.
  Strings Use(const cluster::NatsServer& server, const std::string& value) {
    UseJetStream(server.url());
    EXPECT_THAT(Enqueue(value), IsOk());
    EXPECT_THAT(Append("t", value), IsOk());
    EXPECT_THAT(Call<Status>(&DurableStore::SavePosition, log_, value, uint64_t{1}, kPatience),
                IsOk());
    UseJetStream(server.url());
    const PeekQuery peek{.name = queue_.name, .count = 9};
    Strings held = Values(Call<StatusOr<Records>>(&DurableStore::Peek, peek, kPatience).value());
    for (const std::string& record : ReadAll("t")) held.push_back(record);
    const auto names =
        Call<StatusOr<StoreListing>>(&DurableStore::List, ListQuery{.log = log_}, kPatience);
    for (const LogPosition& position : names.value().positions) held.push_back(position.subscriber);
    return held;
  }

  // Creates the stream of jobs with subjects that name no domain.
  void AddPlainQueue(const cluster::NatsServer& server) {
    cluster::StreamOperator(server.url()).Add(layout_.Jobs(queue_).request, "");
  }

  const jetstream::Layout layout_{"quern", 1};
  const TempFolder folder_;
  // A server that has ended leaves a free port.
  const std::string link_ =
      "127.0.0.1:" + std::to_string(cluster::NatsTestServer().server().port());
  const std::unique_ptr<cluster::NatsServer> hub_ = Start("hub", "listen: \"" + link_ + "\"");
  std::unique_ptr<cluster::NatsServer> leaf_ = Start("leaf", "");
};

TEST_F(JetStreamDomainsTest, StreamsOfOneNameShareNoRecordOnceTheirDomainsAreLinked) {
  Use(*hub_, "a");
  Use(*leaf_, "x");

  Link();

  EXPECT_THAT(Use(*leaf_, "y"), ElementsAre("x", "y", "x", "y", "x", "y"));
  EXPECT_THAT(Use(*hub_, "b"), ElementsAre("a", "b", "a", "b", "a", "b"));
  EXPECT_THAT(
      Call<StatusOr<uint64_t>>(&DurableStore::LoadPosition, log_, std::string("a"), kPatience),
      IsOkAndHolds(1));
  EXPECT_THAT(Values(Take()), ElementsAre("a"));
}

TEST_F(JetStreamDomainsTest, AQueueWhoseSubjectsNameNoDomainIsUsedBesideANewOne) {
  AddPlainQueue(*hub_);
  Link();

  EXPECT_THAT(Use(*leaf_, "x"), ElementsAre("x", "x", "x"));
  EXPECT_THAT(Use(*hub_, "a"), ElementsAre("a", "a", "a"));
}

TEST_F(JetStreamDomainsTest, WhileARollbackIsPossibleTheSubjectsOfANewQueueNameNoDomain) {
  store_ = JetStreamStore(
               {.url = hub_->url(), .logger = &NullLogger(), .may_roll_back = [] { return true; }})
               .value();
  ASSERT_THAT(Enqueue("job"), IsOk());
  AddPlainQueue(*leaf_);

  Link();
  UseJetStream(leaf_->url());

  EXPECT_THAT(Enqueue("job"),
              StatusIs(Code::kFailedPrecondition, HasSubstr("another JetStream domain")));
}

TEST_F(JetStreamDomainsTest, TwoQueuesWithTheSameSubjectsAreRefusedOnceLinked) {
  AddPlainQueue(*hub_);
  AddPlainQueue(*leaf_);
  Link();
  UseJetStream(leaf_->url());

  EXPECT_THAT(Enqueue("job"),
              StatusIs(Code::kFailedPrecondition, HasSubstr("another JetStream domain")));
}

TEST_F(JetStreamDomainsTest, ARunningStoreNoticesALinkToAQueueWithItsSubjects) {
  AddPlainQueue(*hub_);
  AddPlainQueue(*leaf_);
  UseJetStream(hub_->url());
  ASSERT_THAT(Enqueue("job"), IsOk());
  const std::shared_ptr<DurableStore> running = store_;

  Link();
  store_ = running;
  Status depth;
  for (const Time end = SystemClock().Now() + kPatience; depth.ok() && SystemClock().Now() < end;)
    depth = Call<StatusOr<QueueDepth>>(&DurableStore::Depth, queue_, kPatience).status();

  EXPECT_THAT(depth, StatusIs(Code::kFailedPrecondition, HasSubstr("another JetStream domain")));
}

TEST_F(JetStreamDomainsTest, AStreamWithBothFormsOfItsSubjectIsRefused) {
  const jetstream::Resource jobs = layout_.Jobs(queue_);
  cluster::StreamOperator(hub_->url())
      .Add(jobs.request, R"("subjects":[")" + jobs.name + R"(.>",")" + jobs.name + R"(@hub.>"])");
  UseJetStream(hub_->url());

  EXPECT_THAT(Enqueue("job"), StatusIs(Code::kFailedPrecondition, HasSubstr("keep only")));
}

}  // namespace
}  // namespace quern::durable
