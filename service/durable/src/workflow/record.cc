#include "quern/workflow/internal/record.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <absl/strings/cord.h>

#include "quern/runtime/internal/provider_error.h"
#include "quern/runtime/internal/utf8.h"

namespace quern::workflow {
namespace {

constexpr size_t kErrorBytesMax = 1024;

}  // namespace

Outcome Outcome::Of(Bytes result) {
  if (result.ok()) return {0, std::move(result->bytes), result->sign};
  const Status& error = result.status();
  const std::string text(error.message());
  return {
      .code = error.raw_code(),
      .bytes = std::string(internal::Utf8Prefix(text, kErrorBytesMax)),
      .provider = std::string(error.GetPayload(internal::kProviderPayload).value_or(absl::Cord()))};
}

Status Outcome::status() const {
  Status status(static_cast<absl::StatusCode>(code), bytes);
  if (!provider.empty()) status.SetPayload(internal::kProviderPayload, absl::Cord(provider));
  return status;
}

void Doubt::Add(const Doubt& other) {
  if (other.since.has_value()) since = std::min(since.value_or(*other.since), *other.since);
  may_have_committed |= other.may_have_committed;
}

bool FanOut::HasEnded(uint32_t position) const {
  const auto behind = ended.upper_bound(position);
  return behind != ended.begin() && position < std::prev(behind)->second;
}

void FanOut::NoteEnded(uint32_t position, bool has_failed) {
  ++count_ended;
  count_failed += has_failed ? 1 : 0;
  const auto next = ended.extract(position + 1);
  const uint32_t end = next.empty() ? position + 1 : next.mapped();
  const auto behind = ended.upper_bound(position);
  const bool extends = behind != ended.begin() && std::prev(behind)->second == position;
  (extends ? std::prev(behind)->second : ended[position]) = end;
}

}  // namespace quern::workflow
