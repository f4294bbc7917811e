// The node of workflows_test.py and of the dashboard's workflows_test.js. The input of a refund says what goes wrong
// with its payment, and its wallet ends that trouble. The node prints "ready" and its admin port.
//
//   NO_WORKFLOWS  It hosts no workflows.
//   TALLY_STORE   The kind `tally` has a store of the program: a "catalog", or an "opaque" one.

#include <quern/cluster_node.h>
#include <quern/quern.h>
#include <quern/runtime/memory_state_catalog.h>
#include <quern/runtime/memory_state_store.h>
#include <quern/schedules.h>
#include <quern/workflow.h>

#include <chrono>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace refunds {

using namespace std::chrono_literals;

constexpr char kMarkup[] = "<img src=x onerror=alert(1)>&amp;\"'#?%+";
constexpr int kQuickAttempts = 6;  // enough to count as a problem

struct Mend {};
struct IsMended {};
struct AwaitMending {};
struct Audit {};  // takes 100 ms
struct WalletApi : quern::Protocol<void(Mend), bool(IsMended), void(AwaitMending), void(Audit)> {
  static constexpr std::string_view kKind = "wallet";
};

struct Wallet : quern::Grain<WalletApi> {
  void On(const Mend&) {
    is_mended = true;
    for (quern::Deferred<void>& reply : std::exchange(waiting, {})) reply.Answer(absl::OkStatus());
  }
  quern::Status On(const Audit&, quern::Context& context) const { return context.Sleep(100ms); }
  bool On(const IsMended&) const { return is_mended; }
  void On(const AwaitMending&, quern::Deferred<void> reply) {
    waiting.push_back(std::move(reply));
    if (is_mended) On(Mend{});
  }

  bool is_mended = false;
  std::vector<quern::Deferred<void>> waiting;
};

enum class Outcome : uint8_t { kPaid, kRejected, kWithdrawn };

struct Request {
  std::string trouble = {};  // flaky, declined, outage, slow or bug
  bool is_approved = false;
  bool may_cancel_payment = false;
  std::string note = {};
};
struct Decide {
  bool approved = false;
};
struct Receipt {
  Outcome outcome = Outcome::kPaid;
  std::string note = {};
};
struct RefundApi : quern::WorkflowApi<Receipt(Request), Decide> {
  static constexpr std::string_view kKind = "refund";
};

struct Refund : quern::Workflow<RefundApi> {
  quern::StatusOr<Receipt> Run(const Request& request, quern::Flow& flow) {
    const auto end = [&](std::string_view step, Outcome outcome) {
      return flow.Step(step, [&](const quern::Attempt&) { return Receipt{outcome, request.note}; });
    };
    if (!request.is_approved) {
      const quern::StatusOr<Decide> decision = flow.Await<Decide>("approval", 72h);
      if (!decision.ok()) return end("withdraw", Outcome::kWithdrawn);
      if (!decision->approved) return end("refuse", Outcome::kRejected);
    }
    const auto wallet = flow.Grain<WalletApi>(flow.key());
    const quern::Status paid = flow.Step(
        "pay", [&](const quern::Attempt& attempt) { return Pay(request.trouble, wallet, attempt); },
        {.first_pause = 1ms, .cancellable = request.may_cancel_payment});
    if (!paid.ok()) return paid;
    if (request.trouble == "slow" && !flow.Sleep("cool off", 72h).ok())
      return end("withdraw", Outcome::kWithdrawn);
    return end("close", Outcome::kPaid);
  }

  static quern::Status Pay(const std::string& trouble, const quern::Ref<WalletApi>& wallet,
                           const quern::Attempt& attempt) {
    quern::Status down = absl::UnavailableError(std::string("the bank is down ") + kMarkup);
    if (trouble == "flaky" && attempt.number < 3) return down;
    if (trouble == "declined") return absl::FailedPreconditionError("the card has expired");
    if (trouble == "slow") return wallet.Ask(AwaitMending{}, 1h);
    if ((trouble != "outage" && trouble != "bug") || wallet.Ask(IsMended{}).value_or(false))
      return absl::OkStatus();
    if (trouble == "bug") throw std::runtime_error("a bug");
    return attempt.number < kQuickAttempts ? down : quern::WithRetryAfter(down, 1h);
  }
};

// Its result has no layout.
struct Count {
  int32_t steps = 0;
  int32_t at_once = 0;
  std::string error = {};  // of each of the steps
  size_t stalls_at = 0;    // the number of a parallel step, from 1
};
struct TallyApi : quern::WorkflowApi<int64_t(Count)> {
  static constexpr std::string_view kKind = "tally";
};

struct Tally : quern::Workflow<TallyApi> {
  quern::StatusOr<int64_t> Run(const Count& count, quern::Flow& flow) {
    const auto one = [&](const quern::Attempt&) {
      return count.error.empty() ? absl::OkStatus() : absl::NotFoundError(count.error);
    };
    for (int i = 0; i < count.steps; ++i) flow.Step("step " + std::to_string(i), one).IgnoreError();
    flow.All("all", static_cast<size_t>(count.at_once),
             [&](size_t i, const quern::Attempt& attempt) {
               if (i + 1 == count.stalls_at) return absl::DataLossError("a damaged row");
               return one(attempt);
             });
    return count.steps + count.at_once;
  }
};

// A store of the program, which cannot begin a listing in the middle.
struct OwnCatalog : quern::MemoryStateCatalog, quern::StateStore {
  using Saved = std::function<void(quern::StatusOr<quern::StateClaim>)>;

  quern::StateStore& store() override { return *this; }
  void Claim(const quern::GrainId& id, const quern::Epoch& epoch, quern::Duration timeout,
             std::function<void(quern::StatusOr<quern::ClaimedState>)> done) override {
    records.Claim(id, epoch, timeout, std::move(done));
  }
  void Save(const quern::StateClaim& claim, quern::StateSnapshot snapshot, quern::Duration timeout,
            Saved done) override {
    records.Save(claim, std::move(snapshot), timeout, std::move(done));
  }
  void Clear(const quern::StateClaim& claim, quern::Duration timeout, Saved done) override {
    records.Clear(claim, timeout, std::move(done));
  }
  uint64_t refused_writes() const override { return records.refused_writes(); }

  quern::StateStore& records = MemoryStateCatalog::store();
};

std::string Variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

}  // namespace refunds

int main() {
  quern::MemoryStateStore opaque;
  refunds::OwnCatalog catalog;
  const std::string store = refunds::Variable("TALLY_STORE");
  auto options = quern::ClusterNode::FromEnvironment(
      {.kinds = {quern::KindOf<refunds::Wallet>(), quern::SchedulesKind()}});
  if (options.ok() && refunds::Variable("NO_WORKFLOWS").empty()) {
    // With datacenters, a refund is global, and each datacenter has tallies of its own.
    quern::WorkflowOptions tallies;
    tallies.grain.placement.scope = quern::GrainScope::kDatacenter;
    if (store == "opaque") tallies.grain.state_store = &opaque;
    if (store == "catalog") tallies.grain.state_store = &catalog;
    options->kinds.insert(options->kinds.end(), {quern::WorkflowKind<refunds::Refund>(),
                                                 quern::WorkflowKind<refunds::Tally>(tallies)});
  }
  if (options.ok() && !options->datacenter.empty())
    options->home = [](const quern::GrainId&) { return "west"; };
  const auto node = options.ok() ? quern::ClusterNode::Start(*options) : options.status();
  if (!node.ok()) {
    std::cerr << node.status().message() << "\n";
    return 1;
  }
  quern::System::CatchSignals();  // one may follow the next line at once
  std::cout << "ready " << (*node)->admin_address() << std::endl;
  return (*node)->RunUntilSignal().ok() ? 0 : 1;
}
