// The routes of asks and tells to grains: direct, through another grain, under a key and in a transaction.

#include "account.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/transaction.h"
#include "retry.h"

namespace quern::storm {

struct FrontApi : Protocol<void(Job)> {
  static constexpr std::string_view kKind = "front";
};

namespace {

// Stores the piece in a pair of accounts, or in neither.
Status Transfer(System& system, const Site& site, const Piece& piece) {
  const Ref<AccountApi> from = FindAccount(system, site, piece.key);
  const Ref<AccountApi> to = FindAccount(system, site, piece.key ^ 1);
  const auto move = [&](Transaction& transaction) {
    const Status left = transaction.Ask(from, Job{piece.id});
    return left.ok() ? transaction.Ask(to, Job{piece.id, /*is_light=*/true}) : left;
  };
  return Transact({from, to}, move,
                  {.timeout = FromMillis(std::min<Millis>(piece.timeout, 60'000))});
}

// A grain that passes each piece on to its account.
class Front : public SiteGrain<FrontApi> {
 public:
  using SiteGrain::SiteGrain;

  Status On(const Job& job, Context& context) {
    CountMessage(job);
    const Stream& stream = *site().stream;
    Piece& piece = site().piece(job.id);
    if (stream.feature == Feature::kTransaction) return Transfer(context.system(), site(), piece);
    const Ref<AccountApi> account = FindAccount(context.system(), site(), piece.key);
    const bool asks = piece.is_ask || stream.variant == 1;
    const Status passed = asks ? account.Ask(job, kLongTimeout) : Deliver(account, piece);
    return passed.ok() ? passed : site().Interrupt(job.id, passed);
  }

 private:
  State<int64_t> replies_{this};  // the replies to keys are stored with a State
};

class CallRoute : public AccountRoute {
 public:
  using AccountRoute::AccountRoute;

  void Host(const Process& process, Kinds& kinds) override {
    AccountRoute::Host(process, kinds);
    if (!HasFront()) return;
    const Site site = SiteOf(process);
    GrainOptions options = site.OptionsOfGrains("front");
    if (HasKeys()) options.keep_replies = std::chrono::hours(1);
    kinds.emplace_back(
        [site, options](System& system) { return system.Host<Front>(options, site); });
  }

  Status Send(const Process& process, Piece& piece) override {
    System& system = *process.system;
    const Ref<AccountApi> account = AccountOf(system, piece.key);
    const bool is_transfer = stream().feature == Feature::kTransaction;
    if (is_transfer) AccountOf(system, piece.key ^ 1);
    if (is_transfer && stream().variant == 2 && piece.due % 3 == 0) {
      piece.copies = 1;
    } else if (is_transfer && !HasFront()) {
      return Transfer(system, SiteOf(process), piece);
    }
    const auto front =
        system.Grain<FrontApi>(std::to_string(piece.key), SiteOf(process).Kind("front"));
    const auto call = [&] { return HasFront() ? Deliver(front, piece) : Deliver(account, piece); };
    if (!HasKeys()) return call();
    const std::string key = "piece-" + std::to_string(piece.id);
    const HeaderScope scope({{kIdempotencyKeyHeader, key}});
    return RetryTransient(piece, call);
  }

 private:
  bool HasFront() const { return stream().feature == Feature::kRelay || stream().variant == 1; }
  bool HasKeys() const {
    return stream().feature == Feature::kKeyed ||
           (stream().feature == Feature::kTransaction && HasFront());
  }
};

class StatelessWorker : public SiteGrain<FrontApi> {
 public:
  using SiteGrain::SiteGrain;

  Status On(const Job& job, Context& context) {
    CountMessage(job);
    return site().Finish(job.id, site().Work(job, context.system(), std::to_string(job.id)));
  }
};

class StatelessRoute : public Route {
 public:
  using Route::Route;

  void Host(const Process& process, Kinds& kinds) override {
    const Site site = SiteOf(process);
    GrainOptions options = site.OptionsOfGrains("worker");
    options.stateless_workers = kPoolSize;
    options.placement = {};
    kinds.emplace_back(
        [site, options](System& system) { return system.Host<StatelessWorker>(options, site); });
  }

  Status Send(const Process& process, Piece& piece) override {
    return Deliver(process.system->Grain<FrontApi>("all", SiteOf(process).Kind("worker")), piece);
  }
};

}  // namespace

std::unique_ptr<Route> NewCallRoute(Stage& stage, const Stream& stream) {
  if (stream.feature == Feature::kStateless) return std::make_unique<StatelessRoute>(stage, stream);
  if (stream.feature > Feature::kTransaction) return nullptr;
  return std::make_unique<CallRoute>(stage, stream);
}

}  // namespace quern::storm
