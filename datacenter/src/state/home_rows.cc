#include "state/home_rows.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace quern::datacenter {
namespace {

HomeRows::WakeUps MergeWakeUps(HomeRows::WakeUps a, HomeRows::WakeUps b, size_t count_max) {
  if (!a.ok()) return b;
  if (!b.ok()) return a;
  std::vector<quern::internal::WakeUp> both;
  std::ranges::set_union(*a, *b, std::back_inserter(both));
  both.resize(std::min(both.size(), count_max));
  return both;
}

}  // namespace

HomeRows::HomeRows(StateContext& context)
    : context_(context),
      own_{context.options.own->row_store(), "the store of the datacenter"},
      global_{context.global.row_store(), "the global store"} {}

void HomeRows::ReadRows(const StateClaim& claim, quern::internal::RowRange range, Duration timeout,
                        std::function<void(StatusOr<quern::internal::RowPage>)> done) {
  const Side& side = claim.epoch.home_term == 0 ? own_ : global_;
  if (side.rows == nullptr) {
    return done(absl::FailedPreconditionError("read the rows of " + claim.id.ToString() + ": " +
                                              side.name + " keeps none"));
  }
  side.rows->ReadRows(claim, std::move(range), timeout, std::move(done));
}

void HomeRows::ReadWakeUps(quern::internal::WakeUpRange range, Duration timeout,
                           std::function<void(WakeUps)> done) {
  if (own_.rows == nullptr || global_.rows == nullptr) {
    RowStore* const only = own_.rows != nullptr ? own_.rows : global_.rows;
    return only->ReadWakeUps(std::move(range), timeout, std::move(done));
  }
  // The callbacks of both stores share the first answer.
  const auto took = [first = std::make_shared<std::optional<WakeUps>>(),
                     count_max = range.count_max, done = std::move(done)](WakeUps listed) {
    if (first->has_value())
      return done(MergeWakeUps(std::move(**first), std::move(listed), count_max));
    first->emplace(std::move(listed));
  };
  // A silent store must fail while the caller still waits.
  context_.executor->Post([this, range = std::move(range), timeout, took] {
    for (Side* side : {&own_, &global_}) List(*side, range, timeout / 2, took);
  });
}

void HomeRows::List(Side& side, const quern::internal::WakeUpRange& range, Duration timeout,
                    const std::function<void(WakeUps)>& done) {
  if (range.after.has_value() && !side.listed.ok()) return done(side.listed);
  const auto took = [this, &side, done](WakeUps listed) {
    if (std::exchange(side.listed, listed.status()).ok() && !listed.ok()) {
      context_.options.logger->Log(LogLevel::kWarn, "the wake-ups of a store cannot be read",
                                   {{"store", side.name}, {"why", listed.status()}});
    }
    done(std::move(listed));
  };
  side.rows->ReadWakeUps(range, timeout, context_.executor->Wrap<WakeUps>(took));
}

}  // namespace quern::datacenter
