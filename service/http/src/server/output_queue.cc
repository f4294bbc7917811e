#include "server/output_queue.h"

#include <chrono>
#include <ctime>
#include <utility>

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/time/time.h>
#include <boost/beast/http/status.hpp>

#include "quern/runtime/clock.h"

namespace quern::http {
namespace {

// RFC 9110, 6.6.1 and 5.6.7. The names are those of the locale "C", whatever the program has chosen.
const std::string& DateLine() {
  thread_local std::time_t second = 0;
  thread_local std::string line;
  const std::time_t now = SystemClock().WallNow().time_since_epoch() / std::chrono::seconds(1);
  if (std::exchange(second, now) == now) return line;
  const absl::CivilSecond at = absl::CivilSecond(1970) + now;
  const absl::string_view days = "MonTueWedThuFriSatSun";
  const absl::string_view months = "JanFebMarAprMayJunJulAugSepOctNovDec";
  line = absl::StrCat(
      "Date: ", days.substr(3 * static_cast<size_t>(absl::GetWeekday(at)), 3), ", ",
      absl::Dec(at.day(), absl::kZeroPad2), " ",
      months.substr(3 * static_cast<size_t>(at.month() - 1), 3),
      absl::FormatTime(" %Y %H:%M:%S GMT\r\n", absl::FromTimeT(now), absl::UTCTimeZone()));
  return line;
}

}  // namespace

void OutputQueue::AddResponse(HttpResponse& response, bool keeps_alive, bool is_head,
                              Budget* buffers, uint16_t holder) {
  namespace beast_http = boost::beast::http;
  const bool has_body = response.status != 204 && response.status != 304;
  const auto reason = beast_http::obsolete_reason(static_cast<beast_http::status>(response.status));
  absl::StrAppend(&own_, "HTTP/1.1 ", response.status, " ",
                  absl::string_view(reason.data(), reason.size()), "\r\n", DateLine());
  if (has_body) {
    const absl::string_view type = response.content_type;
    absl::StrAppend(&own_, "Content-Type: ", type.empty() ? "text/plain; charset=utf-8" : type,
                    "\r\n");
  }
  bool has_cache_control = false;
  for (const auto& [name, value] : response.headers) {
    absl::StrAppend(&own_, name, ": ", value, "\r\n");
    has_cache_control |= absl::EqualsIgnoreCase(name, "cache-control");
  }
  // A shared cache could otherwise give the reply to one user's cookie to another (RFC 9111, 3 and 4.2.2).
  if (!has_cache_control) own_ += "Cache-Control: no-store\r\n";
  if (!keeps_alive) own_ += "Connection: close\r\n";
  if (has_body && response.on_stream == nullptr)
    absl::StrAppend(&own_, "Content-Length: ", response.body.size(), "\r\n");
  own_ += "\r\n";
  if (is_head || !has_body) return;
  if (response.body.size() <= kUncountedBytes) return static_cast<void>(own_ += response.body);
  Credit room =
      buffers == nullptr ? Credit() : buffers->Take({.client = holder}, response.body.size());
  Add(std::make_shared<const CountedText>(CountedText{std::move(response.body), std::move(room)}));
}

void OutputQueue::Add(SharedText text) {
  if (text->text.empty()) return;
  shared_bytes_ += text->text.size();
  texts_.push_back(std::move(text));
}

// Small texts are copied, so that they share a system call.
std::string_view OutputQueue::Next() {
  while (written_ == 0 && !texts_.empty() &&
         own_.size() + texts_.front()->text.size() <= kUncountedBytes) {
    own_ += texts_.front()->text;
    shared_bytes_ -= texts_.front()->text.size();
    texts_.pop_front();
  }
  return std::string_view(own_.empty() && !texts_.empty() ? texts_.front()->text : own_)
      .substr(written_);
}

void OutputQueue::Consume(size_t bytes) {
  written_ += bytes;
  if (written_ < (own_.empty() ? texts_.front()->text : own_).size()) return;
  if (own_.empty()) {
    shared_bytes_ -= written_;
    texts_.pop_front();
  }
  own_.clear();
  if (own_.capacity() > 2 * kUncountedBytes) own_.shrink_to_fit();
  written_ = 0;
}

}  // namespace quern::http
