// Properties on random values. RapidCheck shrinks a failing value, and prints how to repeat it.

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <variant>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/time/time.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "../service/durable/history/stores.h"
#include "quern/json.h"
#include "quern/runtime/cron.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/unknown_fields.h"
#include "quern/runtime/state_transfer.h"
#include "quern/runtime/utf8_text.h"
#include "quern/support/url.h"
#include "quern/testing/internal/row_store_cases.h"

namespace quern::properties_test {

// Each of these draws a value. RapidCheck records the draws, and shrinks them one by one.
template <typename T>
T Any() {
  return *rc::gen::arbitrary<T>();
}
int Below(int end) { return *rc::gen::resize(100, rc::gen::inRange(0, end)); }
int64_t AnyInteger() {
  return Below(2) == 0 ? Any<int64_t>() : *rc::gen::resize(100, rc::gen::arbitrary<int64_t>());
}

// Returns UTF-8 with the characters that JSON and URLs escape.
std::string AnyText() {
  constexpr std::array kPieces{"a", "Z", "7", " ", "\"", "\\", "/", "\n",     "\x01",
                               "%", ":", "@", "?", "#",  ",",  "é", "\u2028", "😀"};
  std::string text;
  for (int i = Below(8); i > 0; --i) text += kPieces[Below(kPieces.size())];
  return text;
}

// ---- The codec and JSON

enum class Stage : uint8_t { kOpen, kPaid, kShipped };
struct Card {
  std::string number;
  bool operator==(const Card&) const = default;
};
struct Cash {
  int32_t cents = 0;
  bool operator==(const Cash&) const = default;
};
struct Line {
  std::string item;
  uint64_t count = 1;
  std::optional<double> weight;
  bool operator==(const Line&) const = default;
};
struct Order {
  int64_t id = -1;
  bool is_gift = true;
  Stage stage = Stage::kPaid;
  std::chrono::milliseconds patience{5};
  WallTime placed;
  std::vector<Line> lines;
  std::map<std::string, int64_t> notes;
  std::variant<Card, Cash> payment;
  bool operator==(const Order&) const = default;
};

Order AnyOrder() {
  Order order{.id = AnyInteger(),
              .is_gift = Any<bool>(),
              .stage = static_cast<Stage>(Below(3)),
              .patience = std::chrono::milliseconds(Any<int32_t>()),
              .placed = WallTime(Duration(AnyInteger())),
              .lines = {},
              .notes = {},
              .payment = Card{AnyText()}};
  for (int i = Below(4); i > 0; --i) {
    order.lines.push_back({AnyText(), static_cast<uint64_t>(AnyInteger()), std::nullopt});
    if (Any<bool>()) order.lines.back().weight = std::ldexp(Any<double>(), Below(200) - 100);
  }
  for (int i = Below(4); i > 0; --i) order.notes[AnyText()] = AnyInteger();
  if (Any<bool>()) order.payment = Cash{Any<int32_t>()};
  return order;
}

template <typename T>
std::string Stored(const T& value) {
  std::string bytes;
  RC_ASSERT(internal::EncodeToStore(value, &bytes).ok());
  return bytes;
}

template <typename T>
StatusOr<T> Read(const std::string& bytes) {
  T value{};
  if (Status read = Codec<T>::Decode(bytes, &value); !read.ok()) return read;
  return value;
}

RC_GTEST_PROP(CodecProperty, AStoredValueIsReadAsItWasWritten, ()) {
  const Order order = AnyOrder();

  RC_ASSERT(Read<Order>(Stored(order)).value() == order);
}

RC_GTEST_PROP(JsonProperty, AValueIsReadAsItWasWrittenInUtf8, ()) {
  const Order order = AnyOrder();

  const std::string json = ToJson(order).value();

  RC_LOG() << json << FromJson<Order>(json).status();
  RC_ASSERT(Utf8Text(json).ok());
  RC_ASSERT(FromJson<Order>(json).value() == order);
}

RC_GTEST_PROP(JsonProperty, EachTruncatedTextIsRefused, ()) {
  const std::string json = ToJson(AnyOrder()).value();

  RC_ASSERT(absl::IsInvalidArgument(
      FromJson<Order>(json.substr(0, 1 + Below(static_cast<int>(json.size()) - 1))).status()));
}

// The next release reorders fields, inserts one, renames one, removes some, narrows one, and inserts an enumerator.
namespace next {
enum class Stage : uint8_t { kOpen, kPacked, kPaid, kShipped };
struct Order {
  static constexpr std::string_view kQuernChanges =
      "renamed notes to remarks, removed is_gift, removed patience, removed placed";
  std::variant<Cash, Card> payment;
  std::string coupon = "none";
  std::map<std::string, int64_t> remarks;
  std::vector<Line> lines;
  Stage stage = Stage::kOpen;
  int32_t id = 0;
};
}  // namespace next

RC_GTEST_PROP(CodecProperty, AChangedStructReadsByNameOrRefuses, ()) {
  const Order old = AnyOrder();

  const StatusOr<next::Order> read = Read<next::Order>(Stored(old));

  RC_LOG() << read.status();
  RC_ASSERT((std::in_range<int32_t>(old.id) ? read.ok() : absl::IsDataLoss(read.status())));
  if (!read.ok()) return;
  constexpr std::array kStages{next::Stage::kOpen, next::Stage::kPaid, next::Stage::kShipped};
  RC_ASSERT(read->id == old.id && read->coupon == "none" && read->remarks == old.notes &&
            read->lines == old.lines);
  RC_ASSERT(read->stage == kStages[std::to_underlying(old.stage)]);
  RC_ASSERT(std::visit([&](const auto& paid) { return decltype(old.payment)(paid) == old.payment; },
                       read->payment));
}

struct EarlierOrder {
  std::vector<Line> lines;
  int64_t id = 0;
};

RC_GTEST_PROP(CodecProperty, ASaveByAnOlderProgramKeepsTheFieldsThatItLacks, ()) {
  Order order = AnyOrder();
  internal::UnknownFields unknown;
  EarlierOrder earlier;
  RC_ASSERT(unknown.Decode(Stored(order), &earlier).ok());

  order.id = earlier.id = AnyInteger();
  std::string saved;
  RC_ASSERT(unknown.Encode(earlier, &saved).ok());

  RC_ASSERT(Read<Order>(saved).value() == order);
}

// ---- Cron

struct CronField {
  std::string text = "*";
  std::set<int> values = {};  // none for "*"

  bool Has(int value) const { return values.empty() || values.contains(value); }
};

CronField AnyCronField(int end) {
  if (Below(3) == 0) return {};
  const int first = Below(end);
  const int last = first + Below(end - first);
  const int step = 1 + Below(7);
  const int single = Below(end);
  CronField field{absl::StrCat(first, "-", last, "/", step, ",", single), {single}};
  for (int value = first; value <= last; value += step) field.values.insert(value);
  RC_PRE(std::cmp_less(field.values.size(), end));
  return field;
}

// Lord Howe changes its clocks by half an hour, and Santiago at midnight.
RC_GTEST_PROP(CronProperty, TheNextTickIsThatOfAScanAcrossAChangeOfTheClocks, ()) {
  const std::string name =
      std::array{"Europe/Berlin", "America/Santiago", "Australia/Lord_Howe"}[Below(3)];
  absl::TimeZone zone;
  RC_ASSERT(absl::LoadTimeZone(name, &zone));
  absl::TimeZone::CivilTransition change;
  RC_ASSERT(
      zone.NextTransition(absl::FromCivil(absl::CivilMonth(2024, 1 + Below(12)), zone), &change));
  const absl::Time after = zone.At(change.to).trans + absl::Minutes(Below(360) - 240);
  const CronField minutes = AnyCronField(60);
  const CronField hours = AnyCronField(Any<bool>() ? 4 : 24);
  const auto matches = [&](absl::CivilMinute at) {
    return minutes.Has(at.minute()) && hours.Has(at.hour());
  };
  const auto ticks = [&](absl::Time time) {
    const absl::CivilMinute local = absl::ToCivilMinute(time, zone);
    if (hours.values.empty()) return matches(local);
    if (zone.At(local).pre != time) return false;  // the second pass of a repeated time
    // The times that the clocks have skipped are caught up with.
    for (absl::CivilMinute at = absl::ToCivilMinute(time - absl::Minutes(1), zone) + 1; at <= local;
         ++at) {
      if (matches(at)) return true;
    }
    return false;
  };
  absl::Time expected = after + absl::Minutes(1);
  while (!ticks(expected)) expected += absl::Minutes(1);

  const auto schedule =
      CronSchedule::Parse(absl::StrCat("0 ", minutes.text, " ", hours.text, " * * *"), name)
          .value();

  RC_LOG() << schedule.expression() << " in " << name << " after " << after;
  RC_ASSERT(absl::FromChrono(schedule.Next(absl::ToChronoTime(after))) == expected);
}

// ---- URLs

RC_GTEST_PROP(UrlProperty, AnyBytesSurviveTheirPercentCoding, (const std::string& bytes)) {
  const std::string encoded = support::PercentEncoded(bytes);

  RC_ASSERT(support::HasValidEscapes(encoded) && support::PercentDecoded(encoded) == bytes);
  RC_ASSERT(
      std::ranges::all_of(encoded, [](char c) { return c == '%' || support::IsUnreserved(c); }));
}

RC_GTEST_PROP(UrlProperty, AUrlSplitsIntoItsPartsAndIsPrintedWithoutItsSecrets, ()) {
  const std::string scheme = std::array{"", "nats://", "postgres://"}[Below(3)];
  const std::string host =
      std::array{"db", "a-1.example.", "10.0.0.1", "[::1]", "[fe80::1%25eth0]"}[Below(5)];
  const std::optional<int> port = Any<bool>() ? std::optional(Below(65536)) : std::nullopt;
  const std::string path = Any<bool>() ? "/" + support::PercentEncoded(AnyText()) : "";
  const std::string password = "secret" + AnyText();
  const std::string place = host + (port ? absl::StrCat(":", *port) : "") + path;
  const std::string query = Any<bool>() ? "?key=secret" : "";
  const std::string text = scheme + "me:" + support::PercentEncoded(password) + "@" + place + query;

  const support::Url url = support::Url::Split(text);

  RC_ASSERT(url.WrittenHost() == host && url.PortOr(7) == port.value_or(7) && url.path == path &&
            url.query == query);
  RC_ASSERT(support::PercentDecoded(url.credentials.value()) == "me:" + password);
  RC_ASSERT(url.ToString() == scheme + place && support::RemoveSecrets(text) == scheme + place);
  RC_ASSERT(!support::HideSecrets(scheme + "me:" + password + "secret@" + place + query)
                 .contains("secret"));
}

// ---- Export and import

using history_test::Database;

// Returns a record with a value, marks, the rows of a map, and events.
StateSnapshot AnyRecord() {
  internal::RecordContent content{
      .value = {true, static_cast<uint32_t>(Below(9)), Any<std::string>()}};
  const size_t entries = Below(4);
  if (entries != 0) content.parts["map.m"] = {.count = entries, .has_rows = true};
  StateSnapshot record = internal::EncodeRecord(content);
  if (entries != 0) record.rows = internal::RowWrite{{internal::RowSweep()}};
  for (size_t i = 0; i < entries; ++i)
    record.rows->changes.push_back(
        {"map.m", absl::StrCat(i, Any<std::string>()), Any<std::string>()});
  for (int i = Below(3); i > 0; --i) record.marks["source " + AnyText()] = AnyInteger();
  for (int i = Below(4); i > 0; --i)
    record.events.push_back({record.events.size() + 1, WallTime(Duration(AnyInteger())),
                             "shop.Paid", Any<std::string>()});
  return record;
}

// Returns all that a store has of a grain. The catalog folds its rows into the record.
std::string Contents(Database& database, const GrainId& id) {
  constexpr Duration kTimeout = internal::RowOwner::kTimeout;
  const StateSnapshot record = internal::AwaitCallback<StatusOr<StoredState>>(
                                   [&](auto done) { database.catalog().Find(id, kTimeout, done); })
                                   .value()
                                   .snapshot;
  std::string text = absl::StrCat(record.schema_version, record.data,
                                  absl::StrJoin(record.marks, ",", absl::PairFormatter("=")));
  const internal::RowOwner owner(database.store(), id);
  for (const StoredEvent& event :
       internal::AwaitCallback<StatusOr<std::vector<StoredEvent>>>([&](auto done) {
         database.store().history()->ReadEvents(owner.claimed.claim, {}, kTimeout, done);
       }).value()) {
    absl::StrAppend(&text, "|", event.number, "@", event.time.time_since_epoch().count(),
                    event.type, event.data);
  }
  return text;
}

// All cases share the stores, because a server takes long to start. So each case has a kind of its own.
TEST(TransferProperty, RecordsSurviveEachPairOfStoresAndEachTruncatedFileIsRefused) {
  Database memory("Memory");
  Database sqlite("Sqlite");
  Database postgres("Postgres");
  Database other_memory("Memory");
  Database other_sqlite("Sqlite");
  Database other_postgres("Postgres");
  int cases = 0;

  EXPECT_TRUE(rc::check([&] {
    Database& source = *std::array{&memory, &sqlite, &postgres}[Below(3)];
    Database& target = *std::array{&other_memory, &other_sqlite, &other_postgres}[Below(3)];
    const std::string kind = absl::StrCat("kind", ++cases);
    std::map<GrainId, std::string> contents;
    for (int i = Below(3); i >= 0; --i) {
      const GrainId id(kind, absl::StrCat("é ", i));
      RC_ASSERT(internal::RowOwner(source.store(), id).TrySave(AnyRecord()).ok());
      contents[id] = Contents(source, id);
    }
    std::ostringstream out;
    RC_ASSERT(ExportStates(source.catalog(), out, {.kind = kind}).value() == contents.size());
    std::istringstream truncated(out.str().substr(0, Below(static_cast<int>(out.str().size()))));
    std::istringstream whole(out.str());

    RC_ASSERT(!ImportStates(truncated, target.catalog()).ok());
    RC_ASSERT(ImportStates(whole, target.catalog()).value().written == contents.size());

    for (const auto& [id, expected] : contents) RC_ASSERT(Contents(target, id) == expected);
  }));
}

}  // namespace quern::properties_test
