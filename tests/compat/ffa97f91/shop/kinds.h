// The grains and actors of the shop. Their kinds, the names of their messages and the layout of their
// states are part of the stored data.

#ifndef QUERN_TESTS_COMPAT_FFA97F91_SHOP_KINDS_H_
#define QUERN_TESTS_COMPAT_FFA97F91_SHOP_KINDS_H_

#include <quern/channels.h>
#include <quern/cluster_node.h>
#include <quern/delivery.h>
#include <quern/fence_gate.h>
#include <quern/named_actors.h>
#include <quern/outbox.h>
#include <quern/quern.h>
#include <quern/schedules.h>

#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace shop {

// Grains report to this channel what happens without a call.
using Events = quern::Sender<std::string>;

struct Add {
  std::string item;
  int64_t cents = 0;
};
struct Look {};
struct Empty {};

struct Basket {
  int64_t cents = 0;
  std::vector<std::string> items;
  std::map<std::string, int32_t> counts;
  std::optional<double> discount;
  std::variant<bool, Add> last;
  quern::Duration open_for{};
  quern::FenceGate gate;
};

struct CartApi : quern::Protocol<int64_t(Add), std::string(Look), void(Empty)> {
  static constexpr std::string_view kKind = "cart";
};
struct Cart : quern::Grain<CartApi> {
  explicit Cart(Events to) : events(std::move(to)) {}
  quern::Status OnActivate() override {
    if (id().kind.starts_with("eager")) events.Send(id().kind + "/" + key() + " is active");
    return absl::OkStatus();
  }
  quern::StatusOr<int64_t> On(const Add& add) {
    basket->items.push_back(add.item);
    ++basket->counts[add.item];
    basket->discount = 0.25;
    basket->last = add;
    basket->open_for += std::chrono::milliseconds(1500);
    basket->gate.highest = {.incarnation = 2, .revision = 9};
    basket.set_mark("till\xfe", basket->items.size());
    return basket.SaveThen(basket->cents += add.cents);
  }
  std::string On(const Look&) {
    if (!basket.exists()) return "nothing";
    std::ostringstream text;
    for (const std::string& item : basket->items)
      text << basket->counts[item] << " " << item << ", ";
    text << basket->cents << " cents, discount " << basket->discount.value_or(0) << ", last "
         << std::get<Add>(basket->last).cents << ", " << basket->open_for.count() << " ns, gate "
         << basket->gate.highest.incarnation << "/" << basket->gate.highest.revision << ", schema "
         << basket.stored_schema_version() << ", mark " << basket.mark("till\xfe");
    return text.str();
  }
  quern::Status On(const Empty&) { return basket.Clear(); }

  Events events;
  quern::State<Basket> basket{this, 3};
};

struct Book {
  std::string entries;
  quern::Marks marks;
};
struct LedgerApi
    : quern::Protocol<quern::Confirmation(quern::Batch<Add>), void(quern::ScheduleTick)> {
  static constexpr std::string_view kKind = "ledger";
};
// A receiver of batches and ticks. If it is stalled, it applies its first message and confirms none. So
// the senders keep all messages, and only the stored marks prevent a duplicate later.
struct Ledger : quern::Grain<LedgerApi> {
  Ledger(Events to, bool is_stalled) : events(std::move(to)), stalled(is_stalled) {}
  quern::StatusOr<quern::Confirmation> On(const quern::Batch<Add>& batch) {
    const quern::Confirmation confirmation = book->marks.Apply(batch, [this](const Add& add) {
      return Enter(add.item + "=" + std::to_string(add.cents));
    });
    if (quern::Status saved = Save(); !saved.ok()) return saved;
    return confirmation;
  }
  quern::Status On(const quern::ScheduleTick& tick) {
    const quern::Status applied =
        tick.ApplyOnce(book->marks, [&] { return Enter(tick.name + "=" + tick.data); });
    return applied.ok() ? Save() : applied;
  }
  quern::Status Enter(const std::string& entry) {
    if (stalled && !book->entries.empty()) return absl::UnavailableError("stalled");
    book->entries += " " + entry;
    return absl::OkStatus();
  }
  quern::Status Save() {
    if (quern::Status saved = book.Save(); !saved.ok()) return saved;
    events.Send("ledger/" + key() + ":" + book->entries);
    return stalled ? absl::UnavailableError("stalled") : absl::OkStatus();
  }

  Events events;
  bool stalled;
  quern::State<Book> book{this};
};

struct OrderApi : quern::Protocol<int64_t(Add), int64_t(Look)> {
  static constexpr std::string_view kKind = "order";
};
struct Order : quern::Grain<OrderApi> {
  quern::StatusOr<int64_t> On(const Add& add, quern::Context& context) {
    cents.Send(context.Grain<LedgerApi>("outbox"), add);
    return cents.SaveThen(*cents += add.cents);
  }
  int64_t On(const Look&) { return *cents; }

  quern::StateWithOutbox<int64_t, Add> cents{this, 2};
};

struct OfferApi : quern::Protocol<std::string(Look)> {
  static constexpr std::string_view kKind = "offer";
  using Arguments = Add;
};
struct Offer : quern::Actor<OfferApi> {
  explicit Offer(Add arguments) : offer(std::move(arguments)) {}
  std::string On(const Look&) const { return offer.item + "=" + std::to_string(offer.cents); }

  Add offer;
};

inline std::vector<quern::HostedKind> Kinds(const Events& events, bool stalled = false) {
  constexpr auto kOwn = quern::GrainScope::kDatacenter;
  constexpr auto kGlobal = quern::GrainScope::kGlobal;
  constexpr auto kEager = quern::Relocation::kEager;
  const auto cart = [&](const char* kind, const quern::GrainPlacement& placement) {
    return quern::KindOf<Cart>({.kind = kind, .placement = placement}, events);
  };
  return {cart("cart", {.scope = kOwn}),
          cart("global", {.scope = kGlobal}),
          cart("mirrored", {.scope = kGlobal, .home_state = quern::HomeState::kMirrored}),
          cart("eager", {.relocation = kEager, .scope = kOwn}),
          cart("eager-global", {.relocation = kEager, .scope = kGlobal}),
          quern::KindOf<Ledger>({.placement = {.scope = kOwn}}, events, stalled),
          quern::KindOf<Order>({.placement = {.scope = kOwn}}),
          quern::NamedKindOf<Offer>(),
          quern::SchedulesKind()};
}

}  // namespace shop

#endif  // QUERN_TESTS_COMPAT_FFA97F91_SHOP_KINDS_H_
