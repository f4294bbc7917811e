#include "trace/open_span.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "base/traceparent.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/utf8.h"
#include "quern/runtime/telemetry_limits.h"
#include "scheduler/environment.h"

namespace quern::internal {
namespace {

// Headers keeps only valid ones: VERSION-TRACEID-SPANID-FLAGS.
constexpr std::string_view kTraceparent = "traceparent";
constexpr size_t kLowFlagsAt = kFlagsAt + 1;

// Returns the beginning of a text that is too long, without half a character of UTF-8.
std::string Cut(std::string_view text) { return std::string(Utf8Prefix(text, kSpanTextBytesMax)); }

// Headers that are at their bounds stay as they are: the trace then ends here.
void SetTraceparent(Headers& headers, std::string_view value) {
  const Header change{kTraceparent, value};
  if (StatusOr<Headers> changed = headers.With({&change, 1}); changed.ok()) {
    headers = *std::move(changed);
  }
}

}  // namespace

OpenSpan::OpenSpan(const Environment& system, SpanExporter& exporter, Headers& headers,
                   std::string_view name, SpanKind kind)
    : clock_(system.clock()), exporter_(exporter), begun_(clock_.Now()) {
  const std::string_view parent = headers.Find(kTraceparent);
  const std::string own = NewSpan(parent, system.random());
  data_.trace_id = own.substr(kTraceIdAt, kTraceIdDigits);
  data_.span_id = own.substr(kSpanIdAt, kSpanIdDigits);
  if (!parent.empty()) data_.parent_id = parent.substr(kSpanIdAt, kSpanIdDigits);
  data_.trace_state = headers.Find("tracestate");
  data_.name = Cut(name);
  data_.kind = kind;
  data_.start = clock_.WallNow();
  data_.attributes.reserve(4);
  SetTraceparent(headers, own);
}

OpenSpan::~OpenSpan() {
  data_.end = data_.start + (clock_.Now() - begun_);
  exporter_.Export(std::move(data_));
}

void OpenSpan::Set(LogField attribute) {
  if (attribute.name.size() > kSpanTextBytesMax) attribute.name = Cut(attribute.name);
  auto* const text = std::get_if<std::string>(&attribute.value);
  if (text != nullptr && text->size() > kSpanTextBytesMax) *text = Cut(*text);
  const absl::MutexLock lock(&mutex_);
  const auto same = std::ranges::find(data_.attributes, attribute.name, &LogField::name);
  if (same != data_.attributes.end()) {
    *same = std::move(attribute);
  } else if (data_.attributes.size() < kSpanAttributesMax) {
    data_.attributes.push_back(std::move(attribute));
  }
}

void OpenSpan::SetStatus(const Status& status) {
  if (status.ok()) return;
  Status cut(status.code(), Cut({status.message().data(), status.message().size()}));
  const absl::MutexLock lock(&mutex_);
  data_.status = std::move(cut);
}

bool IsSampled(const Headers& headers) {
  const std::string_view parent = headers.Find(kTraceparent);
  return !parent.empty() &&
         std::string_view("13579bdf").find(parent[kLowFlagsAt]) != std::string_view::npos;
}

void BeginUnsampledTrace(Headers& headers, Random& random) {
  std::string parent = NewSpan("", random);
  parent[kLowFlagsAt] = '0';
  SetTraceparent(headers, parent);
}

}  // namespace quern::internal
