// A Transfer is one call of Fetch(), which may need several attempts. It knows whether its request may
// have run. It belongs to the thread of its TransferLoop, except for its construction and Abandon().

#ifndef QUERN_RUNTIME_PROVIDERS_CURL_SRC_TRANSFER_H_
#define QUERN_RUNTIME_PROVIDERS_CURL_SRC_TRANSFER_H_

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "quern/fetch.h"
#include "quern/runtime/outside_work.h"
#include "quern/support/backoff.h"

namespace quern::fetch {

struct Origin {
  std::string host;  // an IPv6 address has brackets
  std::string url;   // the scheme, the host and the port, in lower case
};

class Transfer {
 public:
  using Done = std::function<void(StatusOr<FetchResponse>)>;

  Transfer(FetchRequest request, Origin origin, Done done);

  const FetchRequest& request() const { return request_; }
  const Origin& origin() const { return origin_; }
  // Returns real time, also in a test with virtual time.
  Duration TimeLeft() const { return deadline_ - SystemClock().Now(); }
  // Returns true for GET and HEAD, which may run twice.
  bool is_safe() const { return request_.method == "GET" || request_.method == "HEAD"; }

  // Notes that the request is about to be sent. Returns false if it was abandoned.
  bool BeginSend();
  // Notes that the last send is guaranteed not to have run.
  void TakeBack();
  // Returns the number of sends that may have run.
  int sends() const { return sends_; }
  // Keeps the request from being sent. Returns false if it may have run.
  bool Abandon() { return stage_.exchange(Stage::kAbandoned) == Stage::kUnsent; }

  // Returns false if the server has refused the request too often.
  bool NoteRefusal();
  Duration NextPause() { return pauses_.Next(); }

  // The first lookup is shared with other transfers. A further one is that of a SOCKS proxy's target.
  void NoteLookup() { has_looked_up_ = true; }
  bool has_looked_up() const { return has_looked_up_; }

  // Returns DEADLINE_EXCEEDED if the request may have run, or else UNAVAILABLE.
  Status Failure(std::string_view why) const;
  // Calls the callback, unless the transfer has ended.
  void End(StatusOr<FetchResponse> result);
  bool has_ended() const { return !outside_.has_value(); }

 private:
  enum class Stage : uint8_t { kUnsent, kSent, kAbandoned };

  const FetchRequest request_;
  const Origin origin_;
  const Time deadline_;
  const Done done_;
  std::optional<OutsideWork> outside_{std::in_place};
  std::atomic<Stage> stage_{Stage::kUnsent};
  int sends_ = 0;
  int refusals_ = 0;
  bool has_looked_up_ = false;
  support::Backoff pauses_{std::chrono::milliseconds(1), std::chrono::milliseconds(100)};
};

}  // namespace quern::fetch

#endif  // QUERN_RUNTIME_PROVIDERS_CURL_SRC_TRANSFER_H_
