#include "routing/router_cell.h"

#include <algorithm>

#include <absl/strings/str_cat.h>
#include <xxhash.h>

#include "actor/actor_cell.h"
#include "actor/ended_actor.h"
#include "base/describe_exception.h"
#include "cell/dead_letters.h"
#include "cell/mailbox_cell.h"
#include "messaging/envelope_extra.h"
#include "messaging/route_load.h"
#include "network/sender_fence.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/router_access.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/logger.h"
#include "routing/first_answer.h"
#include "routing/routee_watch.h"

namespace quern::internal {
namespace {

uint64_t Hash(std::string_view text) { return XXH3_64bits(text.data(), text.size()); }

bool IsReliableBatch(const Signature& signature) {
  return signature.message_name.starts_with("quern::Batch<");
}

// The node of a remote routee checks the epoch of the sender again.
TellResult PostTo(CellServices& services, const Routee& routee, Envelope* envelope) {
  if (!IsFenced(*envelope) || routee.fences) return routee.cell->Post(envelope);
  SenderFence fence(SenderEpochsOf(services), envelope);
  if (fence.has_refused()) return TellResult::kUnreachable;
  if (routee.actor == nullptr) fence.Open();
  return routee.cell->Post(envelope);
}

}  // namespace

Status CheckTakesBatches(const Cell& cell) {
  if (dynamic_cast<const RouterCell*>(&cell) == nullptr) return absl::OkStatus();
  return absl::FailedPreconditionError(
      cell.Path() +
      " is a router, whose routees could each apply a repeated batch: send reliable messages to "
      "one actor or grain, or use a WorkPool");
}

bool Routee::alive() const {
  if (actor != nullptr && actor->winds_down()) return false;
  return local != nullptr ? !local->closed() : watch == nullptr || !watch->ended();
}

bool Routee::lost() const { return watch != nullptr && watch->lost(); }

bool Routee::down() const {
  if (actor == nullptr) return false;
  const ActorState state = actor->state();
  return state == ActorState::kRestarting || state == ActorState::kEscalated ||
         state == ActorState::kStopping;
}

bool RouterCell::Table::Uses(const Routee& routee) const {
  if (!routee.lost()) return routee.alive();
  router->LookUpIfDue(routee);
  return !routee.lost() || std::ranges::none_of(routees, [](const Routee& other) {
    return other.alive() && !other.lost();
  });
}

// Protects the current table from being freed while a sender reads it.
//
// The order is what makes it safe: a sender first counts itself in readers_ and then loads table_;
// Replace() first exchanges table_ and then loads readers_. All four are seq_cst. So if Replace()
// reads 0, a sender that it missed counts itself later and loads the new table, and the old ones
// can be freed.
//
// If Replace() reads another number, the last sender frees them. Replace() sets has_retired_ before
// it loads readers_, and a sender loads has_retired_ after it has left readers_, all seq_cst: so at
// least one of the two sees that the tables can go.
class RouterCell::Reading {
 public:
  explicit Reading(RouterCell& router) : router_(router) {
    router_.readers_.fetch_add(1, std::memory_order_seq_cst);
    table_ = router_.table_.load(std::memory_order_seq_cst);
  }
  ~Reading() {
    const bool last = router_.readers_.fetch_sub(1, std::memory_order_seq_cst) == 1;
    if (last && router_.has_retired_.load(std::memory_order_seq_cst)) [[unlikely]] {
      router_.FreeRetiredByReader();
    }
  }
  Reading(const Reading&) = delete;
  Reading& operator=(const Reading&) = delete;
  const Table& table() const { return *table_; }

 private:
  RouterCell& router_;
  const Table* table_;
};

RouterCell::RouterCell(CellServices& services, CellPtr<Cell> parent, std::string path,
                       const RouterOptions& options, const RouteType& type, RouteeSpawner spawner)
    : Cell(Environment::NextCellId()),
      services_(services),
      parent_(std::move(parent)),
      path_(std::move(path)),
      options_(options),
      type_(type),
      spawner_(std::move(spawner)),
      lists_batches_(
          std::any_of(type.entries, type.entries + type.count,
                      [](const RouteEntry& entry) { return IsReliableBatch(*entry.signature); })),
      random_(services.random().Fork("router " + path_)) {
  services_.AddRef();
  absl::MutexLock lock(&mutex_);
  Replace({});
}

RouterCell::~RouterCell() {
  delete table_.load(std::memory_order_acquire);
  services_.Release();
}

Routee RouterCell::NewRoutee(CellPtr<Cell> cell, std::string ring_name, std::string remote_name) {
  const auto* router = dynamic_cast<const RouterCell*>(cell.get());
  const MailboxCell* local =
      router != nullptr ? &router->pool() : dynamic_cast<const MailboxCell*>(cell.get());
  const ActorNode* actor = AsActor(cell.get());
  std::shared_ptr<RouteeWatch> watch;
  auto* const remote = dynamic_cast<RemoteActorCell*>(cell.get());
  const bool is_grain = remote == nullptr && dynamic_cast<ProxyCell*>(cell.get()) != nullptr;
  if (remote != nullptr) {
    watch = RouteeWatch::Start(CellPtr<RemoteActorCell>::Share(remote), std::move(remote_name));
  }
  return {std::move(cell),
          local,
          std::move(ring_name),
          std::make_shared<RouteLoad>(),
          actor,
          std::move(watch),
          router != nullptr || is_grain};
}

void RouterCell::LookUpIfDue(const Routee& lost) {
  if (!lost.watch->TakeLookUp()) return;
  lost.watch->LookUp(
      [self = CellPtr<RouterCell>::Share(this), cell = lost.cell](CellPtr<Cell> successor) {
        self->ReplaceLost(*cell, std::move(successor));
      });
}

// Only a router whose routees were given has lost ones, so Resize() does not hold the lock.
void RouterCell::ReplaceLost(const Cell& lost, CellPtr<Cell> successor) {
  absl::MutexLock lock(&mutex_);
  std::vector<Routee> routees = Living();
  const auto place =
      std::ranges::find(routees, &lost, [](const Routee& r) { return r.cell.get(); });
  if (place == routees.end()) return;
  *place = NewRoutee(std::move(successor), place->ring_name, place->watch->name());
  Replace(std::move(routees));
}

const ActorNode& RouterCell::pool() const { return static_cast<const ActorNode&>(*parent_); }

bool RouterCell::stopped() const { return pool().stopping() || pool().closed(); }

std::unique_ptr<RouterCell::Table> RouterCell::NewTable(std::vector<Routee> routees) {
  auto table = std::make_unique<Table>();
  table->router = this;
  table->routees = std::move(routees);
  if (options_.strategy != Routing::kConsistentHash) return table;
  for (uint32_t i = 0; i < table->routees.size(); ++i) {
    const std::string& id = table->routees[i].ring_name;
    for (int v = 0; v < options_.virtual_nodes; ++v) {
      table->ring.emplace_back(Hash(absl::StrCat(id, "#", v)), i);
    }
  }
  std::sort(table->ring.begin(), table->ring.end());
  return table;
}

void RouterCell::Replace(std::vector<Routee> routees) {
  const Table* old =
      table_.exchange(NewTable(std::move(routees)).release(), std::memory_order_seq_cst);
  if (old == nullptr) return;
  retired_.emplace_back(old);
  has_retired_.store(true, std::memory_order_seq_cst);
  FreeRetired();
}

void RouterCell::FreeRetired() {
  if (readers_.load(std::memory_order_seq_cst) != 0) return;
  // No reader is left, and later ones load the new table: see Reading.
  retired_.clear();
  has_retired_.store(false, std::memory_order_seq_cst);
  // The other routees have their own copies of a message that went to all.
  const bool copies =
      options_.strategy == Routing::kFanOut || options_.strategy == Routing::kScatterGatherFirst;
  for (const CellPtr<Cell>& cell : std::exchange(leaving_, {})) {
    WindDown::Request(*AsActor(cell.get()), CellPtr<Cell>::Share(copies ? nullptr : this));
  }
}

// A sender must not wait for Resize(), which spawns actors under the lock. If the lock is taken,
// has_retired_ stays set for the next sender.
void RouterCell::FreeRetiredByReader() {
  if (!mutex_.TryLock()) return;
  FreeRetired();
  mutex_.Unlock();
}

std::vector<Routee> RouterCell::Living() {
  std::vector<Routee> living = table_.load(std::memory_order_acquire)->routees;
  std::erase_if(living, [](const Routee& routee) { return !routee.alive(); });
  return living;
}

std::vector<CellPtr<Cell>> RouterCell::LivingRoutees() {
  if (stopped()) return {};
  const Reading reading(*this);
  std::vector<CellPtr<Cell>> cells;
  for (const Routee& routee : reading.table().routees) {
    if (reading.table().Uses(routee)) cells.push_back(routee.cell);
  }
  return cells;
}

Status RouterCell::AddGiven(std::vector<CellPtr<Cell>> cells) {
  std::vector<Routee> routees;
  for (CellPtr<Cell>& cell : cells) {
    if (!cell)
      return absl::InvalidArgumentError(
          absl::StrCat(path_, ": one of the routees is an empty Ref"));
    if (dynamic_cast<const EndedActor*>(cell.get()) != nullptr) continue;
    std::string path = cell->Path();
    routees.push_back(NewRoutee(std::move(cell), std::move(path)));
  }
  absl::MutexLock lock(&mutex_);
  Replace(std::move(routees));
  return absl::OkStatus();
}

void RouterCell::ReleaseGiven() {
  if (spawner_ != nullptr) return;
  absl::MutexLock lock(&mutex_);
  Replace({});
}

Status RouterCell::Resize(int64_t delta) {
  if (spawner_ == nullptr) {
    return absl::FailedPreconditionError(
        absl::StrCat("resize ", path_, ": its routees were given, not spawned"));
  }
  {
    absl::MutexLock lock(&mutex_);
    std::vector<Routee> routees = Living();
    const int64_t size = static_cast<int64_t>(routees.size()) + delta;
    if (size < 1 || size > static_cast<int64_t>(kRouteesMax)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "resize ", path_, " to ", size, " routees: the number must be 1 to ", kRouteesMax));
    }
    for (; delta > 0; --delta) {
      const uint64_t number = ++last_number_;
      StatusOr<CellPtr<Cell>> cell = spawner_(parent_.get(), options_.routee, absl::StrCat(number));
      if (!cell.ok()) {
        Replace(std::move(routees));
        return cell.status();
      }
      // The number, not the path: a pool then distributes its keys alike under any name and on any
      // node.
      routees.push_back(NewRoutee(*std::move(cell), absl::StrCat(number)));
      logged_empty_ = false;
    }
    for (; delta < 0; ++delta) {
      leaving_.push_back(std::move(routees.back().cell));
      routees.pop_back();
    }
    Replace(std::move(routees));
  }
  const Reading reading(*this);  // the last sender may have found the lock taken
  return absl::OkStatus();
}

void RouterCell::RequestStop() { parent_->RequestStop(); }

bool RouterCell::Takes(const Signature* const* signatures, size_t count) const {
  return std::all_of(signatures, signatures + count,
                     [this](const Signature* wanted) { return type_.Find(wanted) != nullptr; });
}

TellResult RouterCell::Post(Envelope* envelope) {
  if (services_.stopped()) {
    DropEnvelope(envelope, services_.Refused(StopError(path_ + ": the system has stopped")));
    return TellResult::kStopped;
  }
  if (lists_batches_ && IsReliableBatch(*envelope->signature)) [[unlikely]] {
    DeadLetterFor(*envelope, DeadLetterReason::kUnhandled, "a router takes no reliable batch");
    DropEnvelope(envelope, CheckTakesBatches(*this));
    return TellResult::kUnreachable;
  }
  Reading reading(*this);
  const Table& table = reading.table();
  if (table.routees.empty() || stopped()) return NoRoutees(envelope);
  switch (options_.strategy) {
    case Routing::kRoundRobin:
      return ToOne(envelope, table, /*at_random=*/false);
    case Routing::kRandom:
      return ToOne(envelope, table, /*at_random=*/true);
    case Routing::kConsistentHash:
      return ByKey(envelope, table);
    case Routing::kLeastMailbox:
      return ToLeast(envelope, table);
    case Routing::kFanOut:
      if (!envelope->is_ask()) return ToAll(envelope, table);
      return CannotCopy(envelope, "kFanOut accepts no asks; kScatterGatherFirst does");
    case Routing::kScatterGatherFirst:
      return envelope->is_ask() ? ToFirstAnswer(envelope, table) : ToAll(envelope, table);
    case Routing::kTailChopping:
      if (envelope->is_ask()) return ToFirstAnswer(envelope, table);
      return ToOne(envelope, table, /*at_random=*/true);
  }
  return NoRoutees(envelope);
}

// Draws a place, and forwards to the first living routee from there on. One that is down comes last.
TellResult RouterCell::ToOne(Envelope* envelope, const Table& table, bool at_random) {
  const size_t size = table.routees.size();
  const auto draw = [&] {
    return at_random ? RandomBelow(size) : next_.fetch_add(1, std::memory_order_relaxed) % size;
  };
  size_t first = draw();
  // A lost routee stays in the table. Draw again, or the one behind it would get both shares.
  for (size_t i = 1; i < size && table.routees[first].lost(); ++i) {
    if (table.Uses(table.routees[first])) break;
    first = draw();
  }
  const Routee* chosen = nullptr;
  bool saw_dead = false;
  for (size_t i = 0; i < size; ++i) {
    const Routee& routee = table.routees[(first + i) % size];
    if (!table.Uses(routee)) {
      saw_dead |= !routee.alive();
    } else if (!routee.down()) {
      chosen = &routee;
      break;
    } else if (chosen == nullptr) {
      chosen = &routee;
    }
  }
  if (chosen == nullptr) return NoRoutees(envelope);
  if (saw_dead) Prune();
  return PostTo(services_, *chosen, envelope);
}

// Removes dead routees from the table. The caller still reads the old one, so that is freed when
// the last sender has finished with it.
void RouterCell::Prune() {
  if (!mutex_.TryLock()) return;
  Replace(Living());
  mutex_.Unlock();
}

TellResult RouterCell::ByKey(Envelope* envelope, const Table& table) {
  const RouteKey::Entry* entry = options_.key.Find(envelope->signature);
  if (entry == nullptr) return ToOne(envelope, table, /*at_random=*/false);
  std::string key;
  const std::exception_ptr thrown = Caught([&] { key = entry->key(envelope->view()); });
  if (thrown != nullptr) return Threw(envelope, thrown, "the key function");
  auto at = std::lower_bound(table.ring.begin(), table.ring.end(),
                             std::pair<uint64_t, uint32_t>(Hash(key), 0));
  for (size_t i = 0; i < table.ring.size(); ++i, ++at) {
    if (at == table.ring.end()) at = table.ring.begin();
    const Routee& routee = table.routees[at->second];
    if (table.Uses(routee)) return PostTo(services_, routee, envelope);
  }
  return NoRoutees(envelope);
}

// Starts at a different routee each time, so that ties are broken in turn and an idle pool is used
// evenly.
TellResult RouterCell::ToLeast(Envelope* envelope, const Table& table) {
  const size_t size = table.routees.size();
  const uint64_t first = next_.fetch_add(1, std::memory_order_relaxed);
  const Routee* least = nullptr;
  std::pair<bool, int64_t> least_rank;  // a routee that is down ranks behind all others
  for (size_t i = 0; i < size; ++i) {
    const Routee& routee = table.routees[(first + i) % size];
    if (!table.Uses(routee)) continue;
    const std::pair<bool, int64_t> rank(routee.down(), routee.load->Unhandled(services_.clock()));
    if (least != nullptr && rank >= least_rank) continue;
    least = &routee;
    least_rank = rank;
    if (!rank.first && rank.second == 0) break;
  }
  if (least == nullptr) return NoRoutees(envelope);
  RouteLoad::Begin(least->load, *envelope);
  return PostTo(services_, *least, envelope);
}

TellResult RouterCell::ToAll(Envelope* envelope, const Table& table) {
  const RouteEntry* entry = type_.Find(envelope->signature);
  if (entry == nullptr || entry->copy == nullptr) {
    return CannotCopy(envelope, "the message cannot be copied");
  }
  std::unique_ptr<Envelope, void (*)(Envelope*)> original(
      nullptr, [](Envelope* e) { DropEnvelope(e, absl::OkStatus()); });
  SenderFence fence(SenderEpochsOf(services_), envelope);  // the copies have no epoch
  if (fence.has_refused()) return TellResult::kUnreachable;
  original.reset(envelope);
  // kStopped only if every routee has stopped: a full mailbox may have room for the next message.
  TellResult result = TellResult::kStopped;
  bool living = false;
  for (const Routee& routee : table.routees) {
    if (routee.actor == nullptr) fence.Open();
    if (!table.Uses(routee)) continue;
    living = true;
    Envelope* copy = nullptr;
    const std::exception_ptr thrown =
        Caught([&] { copy = entry->copy(envelope->view(), /*ask=*/false); });
    if (thrown != nullptr) {
      fence.Open();
      return Threw(original.release(), thrown, "the copy of the message");
    }
    CopyOrigin(*envelope, *copy);
    const TellResult one = routee.cell->Post(copy);
    if (result != TellResult::kAccepted && one != TellResult::kStopped) result = one;
  }
  fence.Open();
  if (!living) return NoRoutees(original.release());
  return result;
}

// Asks all routees at once (kScatterGatherFirst), or one after the other in random order.
TellResult RouterCell::ToFirstAnswer(Envelope* envelope, const Table& table) {
  const RouteEntry* entry = type_.Find(envelope->signature);
  if (entry == nullptr || entry->copy == nullptr) {
    return CannotCopy(envelope, "the message cannot be copied");
  }
  if (SenderFence(SenderEpochsOf(services_), envelope).has_refused())
    return TellResult::kUnreachable;
  std::vector<CellPtr<Cell>> living;
  for (const Routee& routee : table.routees) {
    if (table.Uses(routee)) living.push_back(routee.cell);
  }
  if (living.empty()) return NoRoutees(envelope);
  const bool all = options_.strategy == Routing::kScatterGatherFirst;
  for (size_t i = all ? 0 : living.size(); i > 1; --i) {
    std::swap(living[i - 1], living[RandomBelow(i)]);
  }
  std::make_shared<FirstAnswer>(services_, envelope, *entry, std::move(living),
                                all ? Duration::zero() : options_.interval)
      ->AskNext();
  return TellResult::kAccepted;
}

TellResult RouterCell::NoRoutees(Envelope* envelope) {
  const bool has_stopped = stopped();
  std::string why = path_ + (has_stopped ? " has stopped" : " has no routees");
  if (!has_stopped && !services_.stopping()) {
    why += ": all have stopped, and a router does not replace them";
    if (spawner_ != nullptr) why += "; Resize() spawns new ones";
    if (!logged_empty_.exchange(true)) {
      services_.logger().Log(LogLevel::kError, "a router refuses its messages", {{"why", why}});
    }
  }
  const DeadLetterReason reason = services_.stopping() ? DeadLetterReason::kSystemStopping
                                  : has_stopped        ? DeadLetterReason::kStopped
                                                       : DeadLetterReason::kNotFound;
  DeadLetterFor(*envelope, reason, has_stopped ? "" : "no routees");
  DropEnvelope(envelope, has_stopped ? StopError(why, path_) : absl::UnavailableError(why));
  return TellResult::kStopped;
}

TellResult RouterCell::CannotCopy(Envelope* envelope, const char* why) {
  DeadLetterFor(*envelope, DeadLetterReason::kUnhandled, why);
  DropEnvelope(envelope, absl::FailedPreconditionError(absl::StrCat(path_, ": ", why)));
  return TellResult::kStopped;
}

// The exception must not reach the sender, which may be an I/O thread.
TellResult RouterCell::Threw(Envelope* envelope, const std::exception_ptr& thrown,
                             const char* what_ran) {
  Status why = DescribeException(thrown, absl::StrCat(path_, ": ", what_ran));
  DeadLetterFor(*envelope, DeadLetterReason::kFailed, std::string(why.message()).c_str());
  DropEnvelope(envelope, std::move(why));
  return TellResult::kUnreachable;
}

// Records a dead letter for a tell. An ask gets an error as its answer instead.
void RouterCell::DeadLetterFor(const Envelope& envelope, DeadLetterReason reason, const char* why) {
  if (envelope.is_ask()) return;
  services_.dead_letters().Add(envelope, reason, path_, why);
}

uint64_t RouterCell::RandomBelow(uint64_t bound) {
  TinyLockHolder lock(random_lock_);
  return random_->Below(bound);
}

}  // namespace quern::internal
