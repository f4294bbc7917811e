// A StreamTrace learns whether a server has refused a stream of HTTP/2, by REFUSED_STREAM or by a
// GOAWAY with a lower stream. Such a request is guaranteed not to have run (RFC 9113, 8.7).
//
// libcurl's results do not tell a refusal from a lost connection, and it repeats a request after both.
// Only its trace does (CURLOPT_DEBUGFUNCTION), whose wording may change. So a line that is not
// recognised leaves the outcome unknown, and never causes a repetition.
//
// Owner only.

#ifndef QUERN_RUNTIME_PROVIDERS_CURL_SRC_STREAM_TRACE_H_
#define QUERN_RUNTIME_PROVIDERS_CURL_SRC_STREAM_TRACE_H_

#include <cstdint>
#include <string_view>

namespace quern::fetch {

// The part that the streams of a connection share, because any of them may read a frame.
struct ConnectionTrace {
  int64_t last_stream = INT64_MAX;  // of a GOAWAY
  uint64_t records = 0;             // counts what TLS has received
};

class StreamTrace {
 public:
  // Makes libcurl write the lines that are needed. Call it once, after curl_global_init().
  static void Enable();
  // Returns true if OnProgress() is needed.
  static bool NeedsProgress();

  // Begins when the request is about to be sent. `connection` must outlive it.
  explicit StreamTrace(ConnectionTrace& connection)
      : connection_(connection), records_at_progress_(connection.records) {}

  // `has_failed` says that libcurl has described an error of this handle.
  void OnLine(std::string_view line, bool has_failed);
  void OnRecord();
  void OnProgress() { records_at_progress_ = connection_.records; }

  bool is_refused() const { return is_reset_ || stream_ > connection_.last_stream; }

 private:
  ConnectionTrace& connection_;
  uint64_t records_at_progress_;
  int64_t stream_ = 0;
  bool is_reset_ = false;  // with REFUSED_STREAM
  bool has_left_ = false;  // further lines are about other connections
};

}  // namespace quern::fetch

#endif  // QUERN_RUNTIME_PROVIDERS_CURL_SRC_STREAM_TRACE_H_
