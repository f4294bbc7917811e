// The changes of a type, of the types of events, or of an option between two releases, and what each release reads of the other's values. docs/use/codec.md has
// the same table. Each change has a member of its own in Order, and a value sets only that one.

#ifndef QUERN_TESTS_RELEASES_CHANGES_H_
#define QUERN_TESTS_RELEASES_CHANGES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "quern/query.h"

namespace quern::changes_test {

struct Card {
  int64_t n = 0;
};
struct Cash {
  int64_t n = 0;
};
struct Coupon {
  int64_t n = 0;
};
struct Pending {};

namespace before {
enum class Added : uint8_t { kOpen, kPaid };
enum class Inserted : uint8_t { kOpen, kPaid };
enum class Removed : uint8_t { kOpen, kHeld, kPaid };
enum class Renamed : uint8_t { kOpen, kSent };
enum class Replaced : uint8_t { kOpen, kSent };
enum class Far : int16_t { kOpen = 200, kPaid };
struct Bill {
  int64_t n = 0;
};

struct FieldAdded {
  int64_t a = 0;
};
struct FieldInserted {
  int64_t a = 0;
  int64_t c = 0;
};
struct FieldRemoved {
  int64_t a = 0;
  int64_t b = 9;
  int64_t c = 0;
};
struct FieldRenamed {
  int64_t a = 0;
  int64_t sum = 0;
};
struct FieldRetyped {
  int64_t a = 0;
};
struct FieldWidened {
  int32_t a = 0;
};
struct FieldReplaced {
  int64_t a = 0;
  int64_t debt = 0;
};
struct FieldDropped {
  int64_t debt = 0;
};
struct ValueAdded {
  Added stage = {};
};
struct ValueInserted {
  Inserted stage = {};
};
struct ValueRemoved {
  Removed stage = {};
};
struct ValueRenamed {
  Renamed stage = {};
};
struct ValueReplaced {
  Replaced stage = {};
};
struct FarValueInserted {
  Far stage = {};
};
struct ValueRetyped {
  Added stage = {};
};
struct WayAdded {
  std::variant<Pending, Card> by = {};
};
struct WayInserted {
  std::variant<Card, Cash> by = {};
};
struct WayRemoved {
  std::variant<Card, Coupon, Cash> by = {};
};
struct WayRenamed {
  std::variant<Card, Bill> by = {};
};
struct WayReplaced {
  std::variant<Card, Coupon> by = {};
};
struct WayRetyped {
  std::variant<Card, int64_t> by = {};
};

struct Order {
  static constexpr std::string_view kQuernName = "shop.Order";
  std::optional<FieldAdded> field_added = {};
  std::optional<FieldInserted> field_inserted = {};
  std::optional<FieldRemoved> field_removed = {};
  std::optional<FieldRenamed> field_renamed = {};
  std::optional<FieldRetyped> field_retyped = {};
  std::optional<FieldWidened> field_widened = {};
  std::optional<FieldReplaced> field_replaced = {};
  std::optional<FieldDropped> field_replaced_and_declared = {};
  std::optional<ValueAdded> enumerator_added = {};
  std::optional<ValueInserted> enumerator_inserted = {};
  std::optional<ValueRemoved> enumerator_removed = {};
  std::optional<ValueRenamed> enumerator_renamed = {};
  std::optional<ValueReplaced> enumerator_replaced = {};
  std::optional<FarValueInserted> far_enumerator_inserted = {};
  std::optional<ValueRetyped> enumerator_retyped = {};
  std::optional<WayAdded> alternative_added = {};
  std::optional<WayInserted> alternative_inserted = {};
  std::optional<WayRemoved> alternative_removed = {};
  std::optional<WayRenamed> alternative_renamed = {};
  std::optional<WayReplaced> alternative_replaced = {};
  std::optional<WayRetyped> alternative_retyped = {};
};
}  // namespace before

// A release between the two, which has only removed the field that the next one replaces.
namespace between {
struct FieldReplaced {
  int64_t a = 0;
};
}  // namespace between

namespace after {
enum class Added : uint8_t { kOpen, kPaid, kLost };
enum class Inserted : uint8_t { kOpen, kCancelled, kPaid };
enum class Removed : uint8_t { kOpen, kPaid };
enum class Renamed : uint8_t { kOpen, kShipped };
enum class Replaced : uint8_t { kOpen, kLost };
enum class Far : int16_t { kOpen = 200, kCancelled, kPaid };
struct Invoice {
  int64_t n = 0;
};

struct FieldAdded {
  int64_t a = 0;
  int64_t b = 9;
};
struct FieldInserted {
  int64_t a = 0;
  int64_t b = 9;
  int64_t c = 0;
};
struct FieldRemoved {
  int64_t a = 0;
  int64_t c = 0;
};
struct FieldRenamed {
  static constexpr std::string_view kQuernChanges = "renamed sum to cents";
  int64_t a = 0;
  int64_t cents = 0;
};
struct FieldRetyped {
  std::string a = {};
};
struct FieldWidened {
  int64_t a = 0;
};
struct FieldReplaced {
  int64_t a = 0;
  int64_t bonus = 0;
};
struct FieldDropped {
  static constexpr std::string_view kQuernChanges = "removed debt";
  int64_t bonus = 0;
};
struct ValueAdded {
  Added stage = {};
};
struct ValueInserted {
  Inserted stage = {};
};
struct ValueRemoved {
  Removed stage = {};
};
struct ValueRenamed {
  Renamed stage = {};
};
struct ValueReplaced {
  Replaced stage = {};
};
struct FarValueInserted {
  Far stage = {};
};
struct ValueRetyped {
  std::string stage = {};
};
struct WayAdded {
  std::variant<Pending, Card, Cash> by = {};
};
struct WayInserted {
  std::variant<Card, Coupon, Cash> by = {};
};
struct WayRemoved {
  std::variant<Card, Cash> by = {};
};
struct WayRenamed {
  std::variant<Card, Invoice> by = {};
};
struct WayReplaced {
  std::variant<Card, Cash, Pending> by = {};
};
struct WayRetyped {
  std::variant<Card, std::string> by = {};
};

template <typename Replaced>
struct OrderWith {
  static constexpr std::string_view kQuernName = "shop.Order";
  std::optional<FieldAdded> field_added = {};
  std::optional<FieldInserted> field_inserted = {};
  std::optional<FieldRemoved> field_removed = {};
  std::optional<FieldRenamed> field_renamed = {};
  std::optional<FieldRetyped> field_retyped = {};
  std::optional<FieldWidened> field_widened = {};
  std::optional<Replaced> field_replaced = {};
  std::optional<FieldDropped> field_replaced_and_declared = {};
  std::optional<ValueAdded> enumerator_added = {};
  std::optional<ValueInserted> enumerator_inserted = {};
  std::optional<ValueRemoved> enumerator_removed = {};
  std::optional<ValueRenamed> enumerator_renamed = {};
  std::optional<ValueReplaced> enumerator_replaced = {};
  std::optional<FarValueInserted> far_enumerator_inserted = {};
  std::optional<ValueRetyped> enumerator_retyped = {};
  std::optional<WayAdded> alternative_added = {};
  std::optional<WayInserted> alternative_inserted = {};
  std::optional<WayRemoved> alternative_removed = {};
  std::optional<WayRenamed> alternative_renamed = {};
  std::optional<WayReplaced> alternative_replaced = {};
  std::optional<WayRetyped> alternative_retyped = {};
};
using Order = OrderWith<FieldReplaced>;
}  // namespace after

}  // namespace quern::changes_test

template <>
inline constexpr std::string_view quern::kChangesOf<quern::changes_test::after::Renamed> =
    "renamed kSent to kShipped";
template <>
inline constexpr std::string_view
    quern::kChangesOf<decltype(quern::changes_test::after::WayRenamed::by)> =
        "renamed Bill to Invoice";

namespace quern::changes_test {

// One release writes a value, and the other one reads it.
struct Reading {
  std::string written;     // as JSON
  std::string read;        // the same, or the words of a refusal
  std::string field = {};  // with which a query of the reader finds it
  QueryValue equals = {};
};

struct Change {
  std::string name;  // of its member
  Reading forward;
  Reading backward;
};

// clang-format off
inline const std::vector<Change> kChanges = {
  {"field_added", {R"({"a":1})", R"({"a":1,"b":9})", "b", 9},
                  {R"({"a":1,"b":2})", R"({"a":1})", "a", 1}},
  {"field_inserted", {R"({"a":1,"c":3})", R"({"a":1,"b":9,"c":3})", "b", 9},
                     {R"({"a":1,"b":2,"c":3})", R"({"a":1,"c":3})", "c", 3}},
  {"field_removed", {R"({"a":1,"b":2,"c":3})", R"({"a":1,"c":3})", "c", 3},
                    {R"({"a":1,"c":3})", R"({"a":1,"b":9,"c":3})", "b", 9}},
  {"field_renamed", {R"({"a":1,"sum":2})", R"({"a":1,"cents":2})", "cents", 2},
                    {R"({"a":1,"cents":2})", R"({"a":1,"sum":2})", "sum", 2}},
  {"field_replaced", {R"({"a":1,"debt":700})", "renamed debt to bonus", "bonus", 700},
                     {R"({"a":1,"bonus":700})", "renamed bonus to debt", "debt", 700}},
  {"field_replaced_and_declared", {R"({"debt":700})", R"({"bonus":0})", "bonus", 0},
                                  {R"({"bonus":700})", R"({"debt":0})", "debt", 0}},
  {"field_retyped", {R"({"a":1})", "it was written as", "a", "1"},
                    {R"({"a":"1"})", "it was written as", "a", 1}},
  {"field_widened", {R"({"a":-1})", R"({"a":-1})", "a", -1},
                    {R"({"a":5000000000})", "too large for its type", "a", 5'000'000'000}},
  {"enumerator_added", {R"({"stage":"Paid"})", R"({"stage":"Paid"})", "stage", "Paid"},
                       {R"({"stage":"Lost"})", R"({"stage":2})", "stage", 2}},
  {"enumerator_inserted", {R"({"stage":"Paid"})", R"({"stage":"Paid"})", "stage", "Paid"},
                          {R"({"stage":"Cancelled"})", "lacks its value kCancelled", "stage", "Paid"}},
  {"enumerator_removed", {R"({"stage":"Held"})", "lacks its value kHeld", "stage", "Paid"},
                         {R"({"stage":"Paid"})", R"({"stage":"Paid"})", "stage", "Paid"}},
  {"enumerator_renamed", {R"({"stage":"Sent"})", R"({"stage":"Shipped"})", "stage", "Shipped"},
                         {R"({"stage":"Shipped"})", R"({"stage":"Sent"})", "stage", "Sent"}},
  {"enumerator_replaced", {R"({"stage":"Sent"})", "renamed kSent to kLost", "stage", "Lost"},
                          {R"({"stage":"Lost"})", "renamed kLost to kSent", "stage", "Sent"}},
  {"far_enumerator_inserted", {R"({"stage":201})", R"({"stage":202})", "stage", 202},
                              {R"({"stage":201})", "lacks its value kCancelled", "stage", 201}},
  {"enumerator_retyped", {R"({"stage":"Paid"})", "it was written as", "stage", "Paid"},
                         {R"({"stage":"Paid"})", "it was written as", "stage", "Paid"}},
  {"alternative_added", {R"({"by":{"Card":{"n":1}}})", R"({"by":{"Card":{"n":1}}})", "by.Card.n", 1},
                        {R"({"by":{"Cash":{"n":1}}})", "that alternative", "by.Card.n", 1}},
  {"alternative_inserted", {R"({"by":{"Cash":{"n":1}}})", R"({"by":{"Cash":{"n":1}}})", "by.Cash.n", 1},
                           {R"({"by":{"Coupon":{"n":1}}})", "that alternative", "by.Cash.n", 1}},
  {"alternative_removed", {R"({"by":{"Coupon":{"n":1}}})", "that alternative", "by.Cash.n", 1},
                          {R"({"by":{"Cash":{"n":1}}})", R"({"by":{"Cash":{"n":1}}})", "by.Cash.n", 1}},
  {"alternative_renamed", {R"({"by":{"Bill":{"n":1}}})", R"({"by":{"Invoice":{"n":1}}})", "by.Invoice.n", 1},
                          {R"({"by":{"Invoice":{"n":1}}})", R"({"by":{"Bill":{"n":1}}})", "by.Bill.n", 1}},
  {"alternative_replaced", {R"({"by":{"Coupon":{"n":1}}})", "renamed Coupon to Cash", "by.Cash.n", 1},
                           {R"({"by":{"Cash":{"n":1}}})", "renamed Cash to Coupon", "by.Coupon.n", 1}},
  {"alternative_retyped", {R"({"by":{"option2":1}})", "it was written as", "by.option2", "1"},
                          {R"({"by":{"option2":"1"}})", "it was written as", "by.option2", 1}},
};

// The types of the events of a kind. A reading names one as JSON does; its `field` is unused.
namespace before {
struct Packed { static constexpr std::string_view kQuernName = "shop.Packed"; int64_t n = 0; };
struct Held { static constexpr std::string_view kQuernName = "shop.Held"; int64_t n = 0; };
struct Bought { static constexpr std::string_view kQuernName = "shop.Bought"; int64_t n = 0; };
struct Sent { static constexpr std::string_view kQuernName = "shop.Sent"; int64_t n = 0; };
struct Rated { static constexpr std::string_view kQuernName = "shop.Rated"; int64_t n = 0; };
using Events = std::variant<Packed, Held, Bought, Sent, Rated>;
}  // namespace before
namespace after {
struct Checked { static constexpr std::string_view kQuernName = "shop.Checked"; int64_t n = 0; };
struct Purchased { static constexpr std::string_view kQuernName = "shop.Purchased"; int64_t n = 0; };
struct Shipped { static constexpr std::string_view kQuernName = "shop.Sent"; int64_t n = 0; };
struct Rated { static constexpr std::string_view kQuernName = "shop.Rated"; std::string n = {}; };
struct Lost { static constexpr std::string_view kQuernName = "shop.Lost"; int64_t n = 0; };
using Events = std::variant<Checked, before::Packed, Purchased, Shipped, Rated, Lost>;
}  // namespace after

inline const std::vector<Change> kEventChanges = {
  {"event_added", {R"({"Packed":{"n":1}})", R"({"Packed":{"n":1}})"}, {R"({"Lost":{"n":1}})", "shop.Lost"}},
  {"event_inserted", {R"({"Packed":{"n":1}})", R"({"Packed":{"n":1}})"}, {R"({"Checked":{"n":1}})", "shop.Checked"}},
  {"event_removed", {R"({"Held":{"n":1}})", "shop.Held"}, {R"({"Packed":{"n":1}})", R"({"Packed":{"n":1}})"}},
  {"event_renamed", {R"({"Bought":{"n":1}})", "shop.Bought"}, {R"({"Purchased":{"n":1}})", "shop.Purchased"}},
  {"event_renamed_with_name", {R"({"Sent":{"n":1}})", R"({"Shipped":{"n":1}})"}, {R"({"Shipped":{"n":1}})", R"({"Sent":{"n":1}})"}},
  {"event_retyped", {R"({"Rated":{"n":1}})", "it was written as"}, {R"({"Rated":{"n":"1"}})", "it was written as"}},
};

// An option that the newer release has switched on. While it is off, some places refuse to write, or to read.
struct Switch {
  std::string name;
  std::vector<std::string> unwritten;
  std::vector<std::string> unread;
};

inline const std::vector<Switch> kSwitches = {
  {"keep_json", {}, {"JSON"}},
  {"keep_events", {"snapshot", "event"}, {"event"}},
  {"keep_replies", {"reply"}, {"reply"}},
  {"indexes", {}, {}},
};
// clang-format on

}  // namespace quern::changes_test

#endif  // QUERN_TESTS_RELEASES_CHANGES_H_
