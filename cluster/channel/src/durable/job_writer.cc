#include "durable/job_writer.h"

#include <vector>

#include "quern/channel/internal/durable_checks.h"

namespace quern::durable {
namespace {

SendOutcome OutcomeOf(const Status& result) {
  if (result.ok()) return SendOutcome::kAccepted;
  if (absl::IsDeadlineExceeded(result)) return SendOutcome::kUnknown;
  return absl::IsUnavailable(result) ? SendOutcome::kExpired : SendOutcome::kRejected;
}

}  // namespace

bool JobWriter::Step() {
  std::vector<channel::Outgoing> values;
  if (!stopping()) outlet_->Take(durable_limits::kBatchMax - pending_.size(), &values);
  for (channel::Outgoing& value : values) Write(std::move(value));
  if (!pending_.empty() || !(stopping() || outlet_->state().closed)) return false;
  outlet_->Unbind();
  return true;
}

void JobWriter::Write(channel::Outgoing value) {
  const uint64_t number = ++last_number_;
  const Duration left =
      value.deadline == kNever ? Duration::max() : value.deadline - context_.Now();
  DurableRecord record{.type = queue_.type, .bytes = std::move(value.bytes)};
  record.sign = internal::SignBeside(outlet_->sign(), record.bytes);
  pending_[number] = std::move(value);
  link().With([&](DurableStore& store) {
    store.Enqueue(queue_, std::move(record), left,
                  Then([this, number](const StatusOr<DurableWrite>& written) {
                    Conclude(number, written.status());
                  }));
  });
}

void JobWriter::Conclude(uint64_t number, const Status& result) {
  auto value = pending_.extract(number);
  outlet_->Finish({&value.mapped(), 1}, {.outcome = OutcomeOf(result), .status = result});
  outlet_->Free(1, /*window=*/0);
}

void JobWriter::Abandon() {
  const Status unknown = Explain(
      absl::DeadlineExceededError("the outcome is unknown: the hub has stopped before the answer"),
      "durable queue", queue_.name);
  while (!pending_.empty()) Conclude(pending_.begin()->first, unknown);
  outlet_->Unbind();
}

}  // namespace quern::durable
