#include "quern/runtime/headers.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <vector>

#include "base/traceparent.h"
#include "quern/runtime/limits.h"

namespace quern {
namespace internal {

// The memory that equal Headers share.
class HeaderBlock {
 public:
  explicit HeaderBlock(const std::vector<Header>& headers);

  // With the memory orders that Cell explains.
  void AddRef() const { refs_.fetch_add(1, std::memory_order_relaxed); }
  void Release() const {
    if (refs_.fetch_sub(1, std::memory_order_acq_rel) == 1) delete this;
  }

  const std::vector<Header>& headers() const { return headers_; }
  size_t bytes() const { return text_.size(); }

 private:
  ~HeaderBlock() = default;

  mutable std::atomic<uint32_t> refs_{1};
  std::string text_;  // the names and values, to which headers_ refers
  std::vector<Header> headers_;
};

}  // namespace internal

namespace {

constexpr std::string_view kTraceparent = "traceparent";
constexpr std::string_view kTracestate = "tracestate";

char Lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

bool SameName(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, {}, Lower, Lower);
}

bool IsNameCharacter(char c) {
  const char low = Lower(c);
  return (low >= 'a' && low <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.';
}

Status CheckName(std::string_view name) {
  if (!name.empty() && name.size() <= kHeaderNameBytesMax &&
      std::ranges::all_of(name, IsNameCharacter)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError("the name of a header must be 1 to " +
                                    std::to_string(kHeaderNameBytesMax) +
                                    " letters, digits, '-', '_' or '.'");
}

size_t BytesOf(const std::vector<Header>& headers) {
  size_t bytes = 0;
  for (const Header& header : headers) bytes += header.name.size() + header.value.size();
  return bytes;
}

Status CheckSize(const std::vector<Header>& headers) {
  if (headers.size() > kHeadersMax) {
    return absl::InvalidArgumentError("a message has at most " + std::to_string(kHeadersMax) +
                                      " headers, not " + std::to_string(headers.size()));
  }
  if (const size_t bytes = BytesOf(headers); bytes > kHeadersBytesMax) {
    return absl::InvalidArgumentError("the headers of a message have at most " +
                                      std::to_string(kHeadersBytesMax) + " bytes, not " +
                                      std::to_string(bytes));
  }
  return absl::OkStatus();
}

std::string_view ValueOf(const std::vector<Header>& headers, std::string_view name) {
  const auto found = std::ranges::find_if(
      headers, [name](const Header& header) { return SameName(header.name, name); });
  return found == headers.end() ? std::string_view() : found->value;
}

// Sets, replaces or removes one header.
void Apply(const Header& change, std::vector<Header>* headers) {
  const auto found = std::ranges::find_if(
      *headers, [&](const Header& header) { return SameName(header.name, change.name); });
  if (found == headers->end()) {
    if (!change.value.empty()) headers->push_back(change);
  } else if (change.value.empty()) {
    headers->erase(found);
  } else {
    found->value = change.value;
  }
}

}  // namespace

internal::HeaderBlock::HeaderBlock(const std::vector<Header>& headers) {
  text_.reserve(BytesOf(headers));  // so that the views into it stay valid
  headers_.reserve(headers.size());
  const auto add = [this](std::string_view text, bool lower) {
    const size_t begin = text_.size();
    text_.append(text);
    if (lower) std::ranges::transform(text, text_.begin() + static_cast<ptrdiff_t>(begin), Lower);
    return std::string_view(text_).substr(begin);
  };
  for (const Header& header : headers) {
    const std::string_view name = add(header.name, /*lower=*/true);
    headers_.push_back({name, add(header.value, /*lower=*/false)});
  }
}

void Headers::AddRef() const { block_->AddRef(); }
void Headers::Release() const { block_->Release(); }

std::string_view Headers::Find(std::string_view name) const {
  return block_ == nullptr ? std::string_view() : ValueOf(block_->headers(), name);
}

std::string_view Headers::trace_id() const { return internal::TraceIdIn(Find(kTraceparent)); }

const Header* Headers::begin() const {
  return block_ == nullptr ? nullptr : block_->headers().data();
}

const Header* Headers::end() const {
  return block_ == nullptr ? nullptr : begin() + block_->headers().size();
}

size_t Headers::bytes() const { return block_ == nullptr ? 0 : block_->bytes(); }

StatusOr<Headers> Headers::With(std::span<const Header> changes) const {
  if (changes.size() > kHeadersMax) {
    return absl::InvalidArgumentError("a message has at most " + std::to_string(kHeadersMax) +
                                      " headers, not " + std::to_string(changes.size()));
  }
  std::vector<Header> changed(begin(), end());
  bool new_state = false;
  for (const Header& change : changes) {
    if (Status valid = CheckName(change.name); !valid.ok()) return valid;
    const bool is_parent = SameName(change.name, kTraceparent);
    if (is_parent && !change.value.empty() && !internal::IsTraceparent(change.value)) continue;
    new_state = new_state || SameName(change.name, kTracestate);
    Apply(change, &changed);
  }
  // A tracestate belongs to one trace.
  const std::string_view trace = internal::TraceIdIn(ValueOf(changed, kTraceparent));
  if (trace.empty() || (trace != trace_id() && !new_state)) Apply({kTracestate, {}}, &changed);
  if (changed.empty()) return Headers();
  if (Status fits = CheckSize(changed); !fits.ok()) return fits;
  return Headers(new internal::HeaderBlock(changed));
}

}  // namespace quern
