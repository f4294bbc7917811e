// An Attempt is one run of a Transfer in libcurl. It decides whether the request may be sent on the
// connection that libcurl has chosen, collects the response, and says what follows. Owner only.

#ifndef QUERN_RUNTIME_PROVIDERS_CURL_SRC_ATTEMPT_H_
#define QUERN_RUNTIME_PROVIDERS_CURL_SRC_ATTEMPT_H_

#include <curl/curl.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "connections.h"
#include "quern/fetch.h"
#include "quern/support/curl_handle.h"
#include "stream_trace.h"
#include "transfer.h"

namespace quern::fetch {

class Attempt {
 public:
  // The step that a transfer needs after an attempt.
  enum class Next : uint8_t { kNothing, kAttempt, kPause, kLookup };

  // `ca_file` replaces that of the options. `connections` must outlive the attempt. A callback of libcurl
  // calls `on_early_response` if a response begins during the upload.
  Attempt(std::shared_ptr<Transfer> transfer, const FetchOptions& options,
          const std::string& ca_file, Connections& connections,
          std::function<void()> on_early_response);

  // Returns null if libcurl lacks memory.
  CURL* handle() const { return handle_.is_set() ? handle_.get() : nullptr; }
  const std::shared_ptr<Transfer>& transfer() const { return transfer_; }

  // Returns true if a whole response has arrived, and the upload has not advanced since the last call.
  bool IsUploadInVain();

  // Ends the transfer, unless it returns another step. Call it once, after the handle has left its
  // multi handle. CURLE_OPERATION_TIMEDOUT also stands for a caller that has given up.
  Next End(CURLcode code);

 private:
  void SetRequest();
  void SetTls(const FetchOptions& options, const std::string& ca_file);
  void SetCallbacks();

  static int BeforeLookup(void*, void*, void* self);
  static int OnSocket(void* self, curl_socket_t socket, curlsocktype);
  static int BeforeRequest(void* self, char* peer_ip, char* own_ip, int peer_port, int own_port);
  static int OnTrace(CURL*, curl_infotype type, char* data, size_t size, void* self);
  static int OnProgress(void* self, curl_off_t, curl_off_t, curl_off_t, curl_off_t);
  static size_t OnHeader(char* data, size_t, size_t size, void* self);
  static size_t OnBody(char* data, size_t, size_t size, void* self);

  bool is_https() const { return transfer_->origin().url.starts_with("https:"); }
  bool is_refused() const { return !has_answer_ && trace_.has_value() && trace_->is_refused(); }
  bool MaySend() const;
  bool Admit(const std::string& ends, int own_port);
  Next StepBeforeReuse(const Connections::Shared& connection);
  void NoteAnswer();
  bool HasResponse(CURLcode code) const;
  size_t UploadedBytes() const;
  bool is_uploading() const { return UploadedBytes() < transfer_->request().body.size(); }
  bool TakeEarlyError();
  Next AfterFailure(CURLcode code);
  Status ErrorOf(CURLcode code) const;

  const std::shared_ptr<Transfer> transfer_;
  Connections& connections_;
  const std::function<void()> on_early_response_;
  std::vector<int> new_sockets_;
  Connections::Shared connection_;  // of the last send, if it is known
  std::optional<StreamTrace> trace_;
  bool has_sent_ = false;
  bool is_reused_ = false;
  bool saw_close_notify_ = false;  // while libcurl checked its pool
  bool expects_continue_ = false;
  Next next_ = Next::kNothing;  // the reason for which a callback has aborted

  FetchResponse response_{.status = 0};  // it has a status after its last header
  bool has_answer_ = false;              // any part of a response, also of an interim one
  size_t header_bytes_ = 0;
  size_t uploaded_ = 0;  // at the last check
  Status too_large_;
  support::CurlHandle handle_;  // the last member, because its end may call back
};

}  // namespace quern::fetch

#endif  // QUERN_RUNTIME_PROVIDERS_CURL_SRC_ATTEMPT_H_
