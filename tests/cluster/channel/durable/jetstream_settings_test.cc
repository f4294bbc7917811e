// Streams and consumers of JetStreamStore that an operator has created or edited.

#include "../../nats/collected_log.h"
#include "../../nats/limited_account.h"
#include "../../nats/stream_operator.h"
#include "jetstream_format.h"
#include "quern/channel/internal/parking.h"
#include "quern/channel/topics.h"
#include "store_world.h"

namespace quern::durable {
namespace {

using jetstream::Resource;

class JetStreamSettingsTest : public ::testing::Test, public StoreWorld {
 protected:
  JetStreamSettingsTest() {
    store_ = JetStreamStore({.url = server_.url(), .logger = &logged_}).value();
  }
  ~JetStreamSettingsTest() override { store_.reset(); }

  // Uses all four streams, and returns the first error.
  Status UseAll() {
    Status status = Enqueue("job").status();
    status.Update(Call<StatusOr<QueueDepth>>(&DurableStore::Depth, queue_, kPatience).status());
    status.Update(Append("t", "record").status());
    status.Update(
        Call<Status>(&DurableStore::SavePosition, log_, std::string("s"), uint64_t{1}, kPatience));
    return status;
  }

  // Begins a new queue and a new log, one of whose streams exists with these settings.
  void Add(const std::string& kind, const std::string& settings) {
    queue_.name += 'q';
    log_.name += 'l';
    const Resource stream = kind == "jobs"   ? layout_.Jobs(queue_)
                            : kind == "dead" ? layout_.DeadLetters(queue_)
                            : kind == "log"  ? layout_.Records(log_)
                                             : layout_.Positions(log_);
    operator_.Add(stream.request, settings);
  }

  cluster::CollectedLog logged_;
  cluster::NatsTestServer server_;
  cluster::StreamOperator operator_{server_.url()};
  const jetstream::Layout layout_{"quern", 1};
};

TEST_F(JetStreamSettingsTest, AStreamThatWouldLoseRecordsIsRefused) {
  const Strings cases[] = {{"jobs", R"("storage":"memory")", "memory"},
                           {"jobs", R"("retention":"interest")", "interest"},
                           {"jobs", R"("retention":"limits")", "workqueue"},
                           {"jobs", R"("discard":"old")", "discard policy"},
                           {"jobs", R"("max_age":3600000000000)", "max age"},
                           {"jobs", R"("max_msgs_per_subject":5)", "per subject"},
                           {"dead", R"("discard":"old")", "discard policy"},
                           {"log", R"("retention":"interest")", "interest"},
                           {"log", R"("max_msgs_per_subject":5)", "per subject"},
                           {"log", R"("no_ack":true)", "no_ack"},
                           {"positions", R"("max_bytes":1000)", "discard policy"},
                           {"positions", R"("discard":"new","discard_new_per_subject":true)",
                            "discard_new_per_subject"}};
  for (const Strings& one : cases) {
    Add(one[0], one[1]);

    EXPECT_THAT(UseAll(), StatusIs(Code::kFailedPrecondition,
                                   AllOf(HasSubstr("quern-" + one[0]), HasSubstr(one[2]))));
  }
}

TEST_F(JetStreamSettingsTest, AStreamThatForgetsIdsEarlyIsRefused) {
  for (const char* kind : {"jobs", "log"}) {
    Add(kind, R"("duplicate_window":1000000000)");

    EXPECT_THAT(UseAll(), StatusIs(Code::kFailedPrecondition, HasSubstr("set the window to 2m")));
  }
}

TEST_F(JetStreamSettingsTest, AQueueWhoseConsumerWouldExpireIsRefused) {
  Add("jobs", R"("consumer_limits":{"inactive_threshold":60000000000})");
  const boost::json::object info = operator_.Ask("STREAM.INFO." + layout_.Jobs(queue_).name);
  if (!info.at("config").as_object().contains("consumer_limits")) {
    GTEST_SKIP() << "this setting needs nats-server 2.10";
  }

  EXPECT_THAT(UseAll(), StatusIs(Code::kFailedPrecondition, HasSubstr("inactive threshold")));
}

TEST_F(JetStreamSettingsTest, AQueueMayHaveMaxBytesOnlyIfTheServerKeepsItsJobs) {
  Add("jobs", R"("max_bytes":100000)");

  if (operator_.KeepsRecordsAtMaxBytes()) {
    EXPECT_THAT(UseAll(), IsOk());
  } else {
    EXPECT_THAT(UseAll(), StatusIs(Code::kFailedPrecondition, HasSubstr("upgrade the server")));
  }
}

TEST_F(JetStreamSettingsTest, AnOperatorMayEditLimitsThatLoseNothing) {
  const Strings cases[] = {{"jobs", R"("max_msgs":5)"},
                           {"dead", R"("max_msgs":-1,"discard":"old")"},
                           {"log", R"("max_bytes":100000,"max_age":3600000000000)"},
                           {"log", R"("max_age":9000000000,"duplicate_window":9000000000)"},
                           {"positions", R"("max_msgs_per_subject":5)"}};
  for (const Strings& one : cases) {
    Add(one[0], one[1]);

    EXPECT_THAT(UseAll(), IsOk()) << one[0];
  }
}

TEST_F(JetStreamSettingsTest, TheMaxAgeOfALogIsTakenOverAndANameThatItHasOvertakenIsRefused) {
  // The log is created as an earlier version does it.
  log_.retention = std::chrono::milliseconds(100);
  log_.protect_names_for = Duration::zero();
  ASSERT_THAT(
      Call<Status>(&DurableStore::SaveSubscriber, log_, LogPosition{"audit", 1, "t"}, kPatience),
      IsOk());
  ASSERT_THAT(Append("t", "expires"), IsOk());
  while (Seek(WallTime::min()) == 1) Pass(log_.retention);
  log_.protect_names_for = LogSpec().protect_names_for;
  Topics topics;
  ASSERT_THAT(topics.SetDurableStore(store_, log_), IsOk());

  EXPECT_THAT(topics.Subscribe<int>("t", {.name = "audit"}).status(), StatusIs(Code::kDataLoss));

  const boost::json::object config = operator_.Config(layout_.Records(log_).name);
  EXPECT_EQ(config.at("max_age").as_int64(), 0);
  EXPECT_EQ(config.at("description").as_string(), "quern log 1 100000000 2");
  EXPECT_THAT(topics.DropSubscription("audit"), IsOk());
  EXPECT_THAT(topics.Subscribe<int>("t", {.name = "audit"}).status(), IsOk());
}

TEST_F(JetStreamSettingsTest, ANameWithWildcardsIsRefusedAnotherTypeUntilItIsDropped) {
  // The position has no note of its type, as one of an earlier version.
  ASSERT_THAT(
      Call<Status>(&DurableStore::SaveSubscriber, log_, LogPosition{"audit", 1, "t.*"}, kPatience),
      IsOk());
  Topics topics;
  ASSERT_THAT(topics.SetDurableStore(store_, log_), IsOk());
  const SubscriptionOptions audit{.name = "audit"};
  ASSERT_THAT(topics.Subscribe<int>("t.*", audit).status(), IsOk());
  ASSERT_THAT(topics.Publish("t.a", 7, {.timeout = kPatience, .durable = true}), IsOk());

  for (const char* pattern : {"t.*", "t.b"}) {
    EXPECT_THAT(topics.Subscribe<std::string>(pattern, audit).status(),
                StatusIs(Code::kFailedPrecondition, HasSubstr("another type")));
  }

  EXPECT_EQ(topics.Subscribe<int>("t.*", audit).value().Receive(kPatience).value().value, 7);
  ASSERT_THAT(topics.DropSubscription("audit"), IsOk());
  EXPECT_THAT(topics.Subscribe<std::string>("t.*", audit).status(), IsOk());
  EXPECT_THAT(topics.Subscribe<int>("t.*", audit).status(), StatusIs(Code::kFailedPrecondition));
}

TEST_F(JetStreamSettingsTest, ANameWithoutANoteOfItsTypeParksOtherTypesUntilItHasCaughtUp) {
  ASSERT_THAT(
      Call<Status>(&DurableStore::SaveSubscriber, log_, LogPosition{"audit", 1, "t.*"}, kPatience),
      IsOk());
  Topics topics;
  ASSERT_THAT(topics.SetDurableStore(store_, log_), IsOk());
  const auto publish = [&](const auto& value) {
    ASSERT_THAT(topics.Publish("t.a", value, {.timeout = kPatience, .durable = true}), IsOk());
  };
  const auto receive = [&] {
    auto audit = topics.Subscribe<std::string>("t.*", {.name = "audit"}).value();
    const std::string value = audit.Receive(kPatience).value().value;
    audit.Close();
    return value;
  };
  publish(std::string("first"));
  publish(1);
  publish(std::string("second"));

  EXPECT_EQ(receive(), "first");
  EXPECT_EQ(receive(), "second");
  publish(2);
  publish(std::string("third"));
  EXPECT_EQ(receive(), "third");

  const QueueSpec parked{std::string(kParkedQueue), std::string(kParkedType)};
  const auto letters =
      Call<StatusOr<std::vector<StoredRecord>>>(&DurableStore::ReadDeadLetters, parked, uint64_t{1},
                                                size_t{9}, kPatience)
          .value();
  ASSERT_EQ(letters.size(), 1U);
  EXPECT_THAT(letters[0].reason, HasSubstr("int64"));
}

TEST_F(JetStreamSettingsTest, ARefusedStreamIsLoggedAndUsedOnceItIsEdited) {
  Add("jobs", R"("discard":"old")");
  ASSERT_THAT(Enqueue("job"), StatusIs(Code::kFailedPrecondition));

  operator_.Edit(layout_.Jobs(queue_).name, R"("discard":"new")");

  EXPECT_THAT(Enqueue("job"), IsOk());
  EXPECT_THAT(logged_.Text(), HasSubstr("discard policy"));
}

TEST_F(JetStreamSettingsTest, AnEditThatWouldLoseJobsIsNoticedOnTheSameConnection) {
  ASSERT_THAT(Enqueue("job"), IsOk());

  operator_.Edit(layout_.Jobs(queue_).name, R"("max_age":3600000000000)");

  const Time deadline = SystemClock().Now() + kPatience;
  while (Call<StatusOr<QueueDepth>>(&DurableStore::Depth, queue_, kPatience).ok())
    ASSERT_LT(SystemClock().Now(), deadline);
  EXPECT_THAT(Enqueue("job"), StatusIs(Code::kFailedPrecondition, HasSubstr("max age")));
}

TEST_F(JetStreamSettingsTest, AStreamThatVanishesOrGoesBackIsRefusedUntilANewStoreIsOpened) {
  Depth();  // the queue is open, and this store has seen no job in it
  ASSERT_THAT(Append("t", "record"), IsOk());
  operator_.Ask("STREAM.DELETE." + layout_.Jobs(queue_).name);
  operator_.Ask("STREAM.DELETE." + layout_.Records(log_).name);
  operator_.Add(layout_.Records(log_).request, "");
  server_.KillAndAwaitRestart();

  EXPECT_THAT(Call<StatusOr<QueueDepth>>(&DurableStore::Depth, queue_, kPatience).status(),
              StatusIs(Code::kDataLoss, HasSubstr("has vanished")));
  EXPECT_THAT(Enqueue("job"), StatusIs(Code::kDataLoss, HasSubstr("restart the program")));
  EXPECT_THAT(Append("t", "record"), StatusIs(Code::kDataLoss, HasSubstr("has gone back")));
  EXPECT_THAT(logged_.Text(), HasSubstr("has vanished"));

  UseJetStream(server_.url());
  EXPECT_THAT(UseAll(), IsOk());
}

TEST_F(JetStreamSettingsTest, AWriteShowsThatItsStreamWentBackOnTheSameConnection) {
  ASSERT_THAT(Enqueue("lost"), IsOk());
  operator_.Ask("STREAM.DELETE." + layout_.Jobs(queue_).name);
  operator_.Add(layout_.Jobs(queue_).request, "");

  Enqueue("in its place").IgnoreError();

  EXPECT_THAT(Enqueue("job"), StatusIs(Code::kDataLoss, HasSubstr("gone back from record 1 to 0")));
}

TEST_F(JetStreamSettingsTest, AWorkerUndoesEditsOfItsConsumer) {
  ASSERT_THAT(Enqueue("job"), IsOk());
  const std::string stream = layout_.Jobs(queue_).name;
  operator_.Ask("CONSUMER.DURABLE.CREATE." + stream + ".workers",
                R"({"stream_name":")" + stream +
                    R"(","config":{"durable_name":"workers","ack_policy":"explicit",)"
                    R"("max_waiting":16384,"max_deliver":1,"headers_only":true}})");

  EXPECT_THAT(Values(Take()), ElementsAre("job"));

  const boost::json::object info = operator_.Ask("CONSUMER.INFO." + stream + ".workers");
  EXPECT_EQ(info.at("config").at("max_deliver").as_int64(), -1);
}

TEST_F(JetStreamSettingsTest, PullsThatTheServerEndsAtOnceAreSlowedDown) {
  ASSERT_THAT(Enqueue("first"), IsOk());
  ASSERT_THAT(Enqueue("second"), IsOk());
  ASSERT_THAT(Values(Take()), ElementsAre("first"));
  const std::string stream = layout_.Jobs(queue_).name;
  boost::json::object config =
      operator_.Ask("CONSUMER.INFO." + stream + ".workers").at("config").as_object();
  config["max_ack_pending"] = 1;
  operator_.Ask(
      "CONSUMER.DURABLE.CREATE." + stream + ".workers",
      boost::json::serialize(boost::json::object{{"stream_name", stream}, {"config", config}}));
  store_->Take(queue_, 8, kPatience, kPatience, Later<StatusOr<Records>>());  // stays at the server

  int pulls = 0;
  const Time end = store_->clock().Now() + std::chrono::milliseconds(500);
  for (; store_->clock().Now() < end; ++pulls) {
    ASSERT_THAT(
        Call<StatusOr<Records>>(&DurableStore::Take, queue_, size_t{1}, kPatience, kPatience),
        IsOkAndHolds(IsEmpty()));
  }

  EXPECT_LE(pulls, 12);  // the pauses are 0, 1, 2, 4 .. 250 ms
}

TEST_F(JetStreamSettingsTest, AReaderThatGetsNoConsumerIsLogged) {
  Add("log", R"("max_consumers":1)");
  ASSERT_THAT(Append("t", "record"), IsOk());
  const std::string stream = layout_.Records(log_).name;
  operator_.Ask("CONSUMER.DURABLE.CREATE." + stream + ".other",
                R"({"stream_name":")" + stream +
                    R"(","config":{"durable_name":"other","ack_policy":"explicit"}})");

  EXPECT_THAT(Read({.pattern = "t", .from = 1, .count = 1}),
              StatusIs(Code::kResourceExhausted, HasSubstr("max_consumers")));
  EXPECT_THAT(logged_.Text(), HasSubstr("max_consumers"));
}

class JetStreamAccountTest : public ::testing::Test, public StoreWorld {
 protected:
  ~JetStreamAccountTest() override { store_.reset(); }

  // Continues as a new process.
  void Connect(const std::string& user) {
    store_ = JetStreamStore({.url = account_->Url(user), .logger = &NullLogger()}).value();
  }

  Status TryTake() {
    return Call<StatusOr<Records>>(&DurableStore::Take, queue_, size_t{1}, kPatience, kPatience)
        .status();
  }

  static constexpr char kCreation[] =
      R"("$JS.API.STREAM.CREATE.>", "$JS.API.CONSUMER.DURABLE.CREATE.>")";
  std::optional<cluster::LimitedAccount> account_;
  const jetstream::Layout layout_{"quern", 1};
};

TEST_F(JetStreamAccountTest, AQueueIsAdoptedAtTheLimitsOnStreamsAndConsumers) {
  account_.emplace("max_streams: 2, max_consumers: 1");
  Connect("app");
  ASSERT_THAT(Enqueue("first"), IsOk());
  ASSERT_THAT(TryTake(), IsOk());
  Depth();

  Connect("app");

  EXPECT_THAT(Enqueue("second"), IsOk());
  EXPECT_THAT(TryTake(), IsOk());
  EXPECT_THAT(Append("t", "record"),
              StatusIs(Code::kResourceExhausted, HasSubstr("raise this limit")));
}

TEST_F(JetStreamAccountTest, AStreamThatNeedsASizeIsCreatedAsTheErrorSays) {
  account_.emplace("max_bytes_required: true, max_file: 100MB");
  if (!account_->admin().KeepsRecordsAtMaxBytes()) GTEST_SKIP() << "2.9 may not have max_bytes";
  Connect("app");
  const Status refused = Enqueue("job").status();
  ASSERT_THAT(refused, StatusIs(Code::kFailedPrecondition));

  const std::string text(refused.message());
  account_->admin().Add(text.substr(text.find('{')), R"("max_bytes":1000000)");

  EXPECT_THAT(Enqueue("job"), IsOk());
}

TEST_F(JetStreamAccountTest, AUserThatMayCreateNothingAdoptsAQueue) {
  account_.emplace("max_streams: 9", kCreation);
  Connect("app");
  EXPECT_THAT(Enqueue("job"), StatusIs(Code::kPermissionDenied, HasSubstr("STREAM.CREATE")));
  Connect("admin");
  ASSERT_THAT(Enqueue("first"), IsOk());
  ASSERT_THAT(TryTake(), IsOk());

  Connect("app");

  EXPECT_THAT(Enqueue("second"), IsOk());
  EXPECT_THAT(TryTake(), IsOk());
}

TEST_F(JetStreamAccountTest, AUserThatMayNotReadAStreamsSettingsCreatesIt) {
  account_.emplace("max_streams: 9", R"("$JS.API.STREAM.INFO.>")");
  Connect("app");

  EXPECT_THAT(Enqueue("job"), IsOk());
}

TEST_F(JetStreamAccountTest, AConsumerThatWouldLoseJobsAndCannotBeCorrectedIsRefused) {
  account_.emplace("max_streams: 9", kCreation);
  const std::string stream = layout_.Jobs(queue_).name;
  account_->admin().Add(layout_.Jobs(queue_).request, "");
  account_->admin().Add(layout_.DeadLetters(queue_).request, "");
  account_->admin().Ask(
      "CONSUMER.DURABLE.CREATE." + stream + ".workers",
      R"({"stream_name":")" + stream +
          R"(","config":{"durable_name":"workers","ack_policy":"explicit","max_deliver":1}})");
  Connect("app");

  EXPECT_THAT(TryTake(), StatusIs(Code::kFailedPrecondition, HasSubstr("max_deliver")));
}

}  // namespace
}  // namespace quern::durable
