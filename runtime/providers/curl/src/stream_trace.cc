// The lines are those of libcurl's lib/http2.c, lib/transfer.c and lib/multi.c.

#include "stream_trace.h"

#include <curl/curl.h>
#include <dlfcn.h>

#include <algorithm>
#include <charconv>
#include <optional>

namespace quern::fetch {
namespace {

// Returns the number in a line that begins with `before`, a number and `after`.
std::optional<int64_t> NumberBetween(std::string_view line, std::string_view before,
                                     std::string_view after = "") {
  if (!line.starts_with(before)) return std::nullopt;
  const char* const end = line.data() + line.size();
  int64_t number = 0;
  const auto [rest, error] = std::from_chars(line.data() + before.size(), end, number);
  if (error != std::errc() || !std::string_view(rest, end).starts_with(after)) return std::nullopt;
  return number;
}

std::optional<int64_t> OpenedStreamIn(std::string_view line) {
  return NumberBetween(line, "Using Stream ID: ").or_else([line] {
    return NumberBetween(line, "[HTTP/2] [", "] OPENED stream for ");
  });
}

std::optional<int64_t> LastStreamIn(std::string_view line) {
  // codespell:ignore-next-line
  if (!line.starts_with("received GOAWAY, ") && !line.starts_with("recveived GOAWAY, "))
    return std::nullopt;
  constexpr std::string_view kField = "last_stream=";
  return NumberBetween(line.substr(std::min(line.find(kField), line.size())), kField);
}

bool TellsRefusal(std::string_view line) {
  return line.starts_with("REFUSED_STREAM, retrying") ||  // only on a new connection
         NumberBetween(line, "HTTP/2 stream ", " refused by server") ||
         NumberBetween(line, "[HTTP/2] [", "] REFUSED_STREAM, try again");
}

}  // namespace

// From 8.3 to 8.18, a refusal on a reused connection appears only in the trace of HTTP/2. That is
// written only for verbose handles. The program may have been built with an older libcurl.
void StreamTrace::Enable() {
  void* const trace = dlsym(RTLD_DEFAULT, "curl_global_trace");
  if (trace != nullptr && curl_version_info(CURLVERSION_NOW)->version_num < 0x081300)
    reinterpret_cast<CURLcode (*)(const char*)>(trace)("http/2");
}

bool StreamTrace::NeedsProgress() {
  static const bool is_7_88_1 = curl_version_info(CURLVERSION_NOW)->version_num == 0x075801;
  return is_7_88_1;
}

void StreamTrace::OnLine(std::string_view line, bool has_failed) {
  if (has_left_) return;
  if (const auto stream = OpenedStreamIn(line)) {
    stream_ = *stream;
  } else if (const auto last = LastStreamIn(line)) {
    connection_.last_stream = std::min(connection_.last_stream, *last);
  } else if (TellsRefusal(line)) {
    is_reset_ = true;
  } else if (line.starts_with("Connection died, retrying")) {
    // 7.88.1 has no line for a refusal on a reused connection. It retries after the end of the
    // input, which it follows with a report of progress, and after CURLE_RECV_ERROR. The refusal is
    // the only such error without a text (cf_h2_recv, Curl_readwrite).
    is_reset_ = is_reset_ || (NeedsProgress() && stream_ != 0 && !has_failed &&
                              records_at_progress_ != connection_.records);
    has_left_ = true;
  } else if (line.starts_with("Issue another request")) {
    has_left_ = true;
  }
}

void StreamTrace::OnRecord() {
  if (!has_left_) ++connection_.records;
}

}  // namespace quern::fetch
