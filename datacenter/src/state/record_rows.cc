#include "state/record_rows.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <string>
#include <utility>

#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/row_store.h"

namespace quern::datacenter {
namespace {

using quern::internal::RowPage;

constexpr size_t kRowsPerRead = 20'000;  // each read may cross an ocean

struct RowReading {
  StateContext& context;
  quern::internal::RowStore& store;
  StateClaim claim;
  Time deadline;
  std::function<void(StatusOr<RecordRows>)> done;
  std::vector<std::string> parts = {};  // that are left; the last one is being read
  RecordRows rows = {};
};

void ReadRowsFrom(const std::shared_ptr<RowReading>& reading, std::string key) {
  if (reading->parts.empty()) return reading->done(std::move(reading->rows));
  const auto took = [reading](StatusOr<RowPage> page) {
    if (!page.ok()) return reading->done(page.status());
    std::ranges::move(page->rows, std::back_inserter(reading->rows));
    if (page->has_more) return ReadRowsFrom(reading, reading->rows.back().key + '\0');
    reading->parts.pop_back();
    ReadRowsFrom(reading, "");
  };
  reading->store.ReadRows(
      reading->claim,
      {.part = reading->parts.back(), .from = std::move(key), .count_max = kRowsPerRead},
      reading->deadline - reading->context.Now(),
      reading->context.executor->Wrap<StatusOr<RowPage>>(took));
}

}  // namespace

void ReadRecordRows(StateContext& context, StateStore& store, const ClaimedState& state,
                    Time deadline, std::function<void(StatusOr<RecordRows>)> done) {
  if (!KeepsRows(store, state)) {
    return done(
        absl::FailedPreconditionError("claim " + state.claim.id.ToString() +
                                      ": its record has rows, which its store cannot read: use "
                                      "Quern's store without another one in front of it"));
  }
  const auto content = quern::internal::DecodeRecord(state.snapshot);
  if (!content.ok()) return done(content.status());
  // The callbacks of all pages share it.
  const auto reading = std::make_shared<RowReading>(
      RowReading{context, *store.row_store(), state.claim, deadline, std::move(done)});
  for (const auto& [name, part] : content->parts) {
    if (part.has_rows) reading->parts.push_back(name);
  }
  ReadRowsFrom(reading, "");
}

}  // namespace quern::datacenter
