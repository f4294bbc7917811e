#include "attempt.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

namespace quern::fetch {
namespace {

// With TLS 1.3, the client sends before the server has judged its certificate, and a server that
// refuses that reads no request (RFC 8446, 4.4.2.4). These are OpenSSL's words for the alerts.
bool IsAlertAboutOurCertificate(std::string_view error) {
  constexpr std::string_view kAlerts[] = {" alert certificate ", " alert bad certificate",
                                          " alert unknown ca", " alert unsupported certificate"};
  return std::ranges::any_of(kAlerts, [error](auto alert) { return error.contains(alert); });
}

}  // namespace

Attempt::Attempt(std::shared_ptr<Transfer> transfer, const FetchOptions& options,
                 const std::string& ca_file, Connections& connections,
                 std::function<void()> on_early_response)
    : transfer_(std::move(transfer)),
      connections_(connections),
      on_early_response_(std::move(on_early_response)),
      handle_(transfer_->request().url, options.proxy,
              connections.PoolOf(transfer_->origin().url)) {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(transfer_->TimeLeft());
  handle_.Set(CURLOPT_TIMEOUT_MS, std::clamp<long>(left.count(), 1, INT32_MAX));
  handle_.Set(CURLOPT_TCP_KEEPALIVE, 1L);
  handle_.Set(CURLOPT_PIPEWAIT, is_https() ? 1L : 0L);  // for HTTP/2
  handle_.Set(CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
  SetRequest();
  SetTls(options, ca_file);
  SetCallbacks();
}

void Attempt::SetRequest() {
  const FetchRequest& request = transfer_->request();
  // "Name:" removes a default of libcurl, and "Name;" sends an empty value (CURLOPT_HTTPHEADER).
  // libcurl obeys the first header of a name.
  for (const auto& [name, value] : request.headers) {
    handle_.AddHeader(absl::StrCat(name, value.empty() ? ";" : ": ", value));
    expects_continue_ = expects_continue_ || absl::EqualsIgnoreCase(name, "Expect");
  }
  handle_.AddHeader("Expect:");
  if (request.body.empty()) handle_.AddHeader("Content-Type:");
  handle_.Set(CURLOPT_USERAGENT, "quern");
  handle_.Set(CURLOPT_ACCEPT_ENCODING, "");
  if (request.method == "HEAD") {
    handle_.Set(CURLOPT_NOBODY, 1L);
  } else if (request.method != "GET" || !request.body.empty()) {
    handle_.Set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    handle_.Set(CURLOPT_POSTFIELDS, request.body.c_str());
    handle_.Set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
  }
}

void Attempt::SetTls(const FetchOptions& options, const std::string& ca_file) {
  if (!ca_file.empty()) {
    handle_.Set(CURLOPT_CAINFO, ca_file.c_str());
    handle_.Set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  }
  if (!options.certificate_file.empty())
    handle_.Set(CURLOPT_SSLCERT, options.certificate_file.c_str());
  if (!options.private_key_file.empty())
    handle_.Set(CURLOPT_SSLKEY, options.private_key_file.c_str());
}

void Attempt::SetCallbacks() {
  const auto set = [this](CURLoption function, auto* callback, CURLoption data) {
    handle_.Set(function, callback);
    handle_.Set(data, this);
  };
  set(CURLOPT_RESOLVER_START_FUNCTION, &BeforeLookup, CURLOPT_RESOLVER_START_DATA);
  set(CURLOPT_SOCKOPTFUNCTION, &OnSocket, CURLOPT_SOCKOPTDATA);
  set(CURLOPT_PREREQFUNCTION, &BeforeRequest, CURLOPT_PREREQDATA);
  set(CURLOPT_HEADERFUNCTION, &OnHeader, CURLOPT_HEADERDATA);
  set(CURLOPT_WRITEFUNCTION, &OnBody, CURLOPT_WRITEDATA);
  handle_.Set(CURLOPT_CLOSESOCKETFUNCTION, &Connections::OnClose);
  handle_.Set(CURLOPT_CLOSESOCKETDATA, &connections_);
  if (!is_https()) return;  // there is no HTTP/2
  set(CURLOPT_DEBUGFUNCTION, &OnTrace, CURLOPT_DEBUGDATA);
  handle_.Set(CURLOPT_VERBOSE, 1L);
  if (!StreamTrace::NeedsProgress()) return;
  set(CURLOPT_XFERINFOFUNCTION, &OnProgress, CURLOPT_XFERINFODATA);
  handle_.Set(CURLOPT_NOPROGRESS, 0L);
}

// libcurl repeats any request if a reused connection closes without an answer (lib/transfer.c,
// Curl_retry_request). A refused request gets a new handle, since the old one would take the next
// failure for a refusal, too.
bool Attempt::MaySend() const {
  return !has_sent_ || (transfer_->is_safe() && !has_answer_ && !is_refused());
}

int Attempt::BeforeLookup(void*, void*, void* self) {
  auto& attempt = *static_cast<Attempt*>(self);
  if (!attempt.MaySend()) return 1;
  if (attempt.transfer_->has_looked_up()) return 0;
  attempt.next_ = Next::kLookup;
  return 1;
}

int Attempt::OnSocket(void* self, curl_socket_t socket, curlsocktype) {
  auto& attempt = *static_cast<Attempt*>(self);
  attempt.new_sockets_.push_back(socket);
  return attempt.MaySend() ? CURL_SOCKOPT_OK : CURL_SOCKOPT_ERROR;
}

int Attempt::BeforeRequest(void* self, char* peer_ip, char* own_ip, int peer_port, int own_port) {
  const std::string ends = absl::StrCat(own_ip, " ", own_port, " ", peer_ip, " ", peer_port);
  return static_cast<Attempt*>(self)->Admit(ends, own_port) ? CURL_PREREQFUNC_OK
                                                            : CURL_PREREQFUNC_ABORT;
}

bool Attempt::Admit(const std::string& ends, int own_port) {
  if (!MaySend()) return false;
  is_reused_ = new_sockets_.empty();
  Connections::Shared connection =
      is_reused_
          ? connections_.Find(ends)
          : connections_.Add(ends, own_port, std::exchange(new_sockets_, {}), handle_.pool());
  next_ = is_reused_ ? StepBeforeReuse(connection) : Next::kNothing;
  if (connection != nullptr) connection->origin = transfer_->origin().url;
  if (next_ != Next::kNothing || !transfer_->BeginSend()) return false;
  has_sent_ = true;
  trace_.reset();
  if (connection_ != nullptr) connections_.Release(*connection_);
  connection_ = std::move(connection);
  if (connection_ == nullptr) return true;
  ++connection_->users;
  connection_->NoteRequest();
  trace_.emplace(connection_->trace);
  return true;
}

// Returns kNothing if the request may use the connection.
Attempt::Next Attempt::StepBeforeReuse(const Connections::Shared& connection) {
  if (connection == nullptr) return Next::kNothing;
  // The abort closes a connection with HTTP/1, so the next attempt gets another one.
  if (connection->is_http1) return connection->IsStale() ? Next::kAttempt : Next::kNothing;
  if (connection->IsStale() || (saw_close_notify_ && connection->users == 0))
    connections_.Retire(connection);
  if (!connection->is_retired) return Next::kNothing;
  // 8.23 does not check a connection within a second of its last use, as which this abort counts.
  handle_.Set(CURLOPT_FORBID_REUSE, 1L);
  return Next::kPause;
}

int Attempt::OnTrace(CURL*, curl_infotype type, char* data, size_t size, void* self) {
  auto& attempt = *static_cast<Attempt*>(self);
  const std::string_view line(data, size);
  if (!attempt.trace_.has_value()) {
    // 7.88 reads this alert from an idle connection with HTTP/2, and still takes that for alive.
    if (type == CURLINFO_TEXT && line.contains("(IN), TLS alert, close notify"))
      attempt.saw_close_notify_ = true;
  } else if (type == CURLINFO_TEXT) {
    attempt.trace_->OnLine(line, attempt.handle_.has_error_text());
  } else if (type == CURLINFO_SSL_DATA_IN) {
    attempt.trace_->OnRecord();
  }
  return 0;
}

int Attempt::OnProgress(void* self, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  auto& attempt = *static_cast<Attempt*>(self);
  if (attempt.trace_.has_value()) attempt.trace_->OnProgress();
  return 0;
}

void Attempt::NoteAnswer() {
  has_answer_ = true;
  if (connection_ != nullptr) connection_->NoteAnswer();
}

size_t Attempt::OnHeader(char* data, size_t, size_t size, void* self) {
  auto& attempt = *static_cast<Attempt*>(self);
  attempt.header_bytes_ += size;
  if (attempt.header_bytes_ > kFetchHeaderBytesMax) {
    attempt.too_large_ = absl::OutOfRangeError(
        absl::StrCat("the headers of the response exceed ", kFetchHeaderBytesMax, " bytes"));
    return 0;
  }
  const std::string line(data, size);
  FetchResponse& response = attempt.response_;
  if (line.starts_with("HTTP/")) {
    attempt.NoteAnswer();
    if (attempt.connection_ != nullptr) attempt.connection_->is_http1 = line.starts_with("HTTP/1");
    response.headers.clear();  // those were of a status 1xx
  } else if (const size_t colon = line.find(':'); colon != std::string::npos) {
    response.headers.emplace_back(absl::AsciiStrToLower(line.substr(0, colon)),
                                  absl::StripAsciiWhitespace(line.substr(colon + 1)));
  } else if (line == "\r\n" || line == "\n") {
    long status = 0;
    curl_easy_getinfo(attempt.handle_.get(), CURLINFO_RESPONSE_CODE, &status);
    if (response.status != 0 || (status < 200 && status != 101)) return size;
    response.status = static_cast<int>(status);
    attempt.uploaded_ = attempt.UploadedBytes();
    if (attempt.is_uploading()) attempt.on_early_response_();
  }
  return size;
}

size_t Attempt::OnBody(char* data, size_t, size_t size, void* self) {
  auto& attempt = *static_cast<Attempt*>(self);
  attempt.NoteAnswer();
  const size_t bytes_max = attempt.transfer_->request().response_bytes_max;
  if (size > bytes_max - attempt.response_.body.size()) {
    attempt.too_large_ = absl::OutOfRangeError(
        absl::StrCat("the response exceeds ", bytes_max, " bytes: raise response_bytes_max"));
    return 0;
  }
  attempt.response_.body.append(data, size);
  return size;
}

// A server may answer before the end of the upload, which then fails (RFC 9112, 9.5; RFC 9113, 8.1).
bool Attempt::HasResponse(CURLcode code) const {
  if (response_.status == 0 || code == CURLE_BAD_CONTENT_ENCODING) return false;
  if (code == CURLE_OK || response_.status == 204 || response_.status == 304) return true;
  if (response_.status == 417 && expects_continue_) return true;  // libcurl has tried to repeat it
  curl_off_t announced = -1;
  curl_off_t received = 0;
  curl_easy_getinfo(handle_.get(), CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &announced);
  curl_easy_getinfo(handle_.get(), CURLINFO_SIZE_DOWNLOAD_T, &received);
  return received == announced;
}

size_t Attempt::UploadedBytes() const {
  curl_off_t uploaded = 0;
  curl_easy_getinfo(handle_.get(), CURLINFO_SIZE_UPLOAD_T, &uploaded);
  return static_cast<size_t>(uploaded);
}

bool Attempt::IsUploadInVain() {
  const size_t before = std::exchange(uploaded_, UploadedBytes());
  return uploaded_ == before && HasResponse(CURLE_SEND_ERROR);
}

// An error status during the upload is the server's verdict, even if the rest of the response is lost.
// 7.88 drops all but the pseudo-header if the reset of the stream arrives with it (cf_h2_recv).
bool Attempt::TakeEarlyError() {
  if (!is_uploading()) return false;
  curl_header* header = nullptr;
  for (size_t i = 0;
       response_.status < 200 &&
       curl_easy_header(handle_.get(), ":status", i, CURLH_PSEUDO, 0, &header) == CURLHE_OK;
       ++i) {
    if (!absl::SimpleAtoi(header->value, &response_.status)) return false;
  }
  return response_.status >= 400;
}

Attempt::Next Attempt::End(CURLcode code) {
  if (connection_ != nullptr) {
    connections_.Release(*connection_);
    if (code == CURLE_OPERATION_TIMEDOUT) connections_.RetireIfSilent(connection_);
  }
  if (!too_large_.ok()) {
    transfer_->End(too_large_);
  } else if (HasResponse(code) || TakeEarlyError()) {
    transfer_->End(std::move(response_));
  } else if (const Next next = AfterFailure(code); next != Next::kNothing) {
    return next;
  } else {
    transfer_->End(ErrorOf(code));
  }
  return Next::kNothing;
}

Attempt::Next Attempt::AfterFailure(CURLcode code) {
  const bool has_time = code != CURLE_OPERATION_TIMEDOUT;
  if (is_refused()) {
    transfer_->TakeBack();
    return has_time && transfer_->NoteRefusal() ? Next::kPause : Next::kNothing;
  }
  if (has_sent_ && !is_reused_ && !has_answer_ &&
      IsAlertAboutOurCertificate(handle_.ErrorText(code))) {
    transfer_->TakeBack();
    return Next::kNothing;
  }
  if (!has_time || !MaySend()) return Next::kNothing;
  if (next_ != Next::kNothing) return next_;
  // libcurl does not repeat a GET whose connection with HTTP/2 has closed.
  return has_sent_ && is_reused_ && transfer_->sends() == 1 ? Next::kAttempt : Next::kNothing;
}

Status Attempt::ErrorOf(CURLcode code) const {
  if (is_refused()) return transfer_->Failure("the server has refused the request unprocessed");
  if (code == CURLE_OK) return transfer_->Failure("the response has ended within its headers");
  if (has_sent_ && (code == CURLE_ABORTED_BY_CALLBACK || code == CURLE_COULDNT_CONNECT ||
                    code == CURLE_COULDNT_RESOLVE_HOST || code == CURLE_COULDNT_RESOLVE_PROXY))
    return transfer_->Failure("the connection has closed without an answer");
  const std::string why = handle_.ErrorText(code);
  if (transfer_->sends() != 0) return transfer_->Failure(why);
  if (code == CURLE_PEER_FAILED_VERIFICATION)
    return absl::PermissionDeniedError(why + "; FetchOptions::ca_file names a CA of your own");
  const bool is_mistake = code == CURLE_SSL_CACERT_BADFILE || code == CURLE_SSL_CERTPROBLEM ||
                          code == CURLE_URL_MALFORMAT;
  return is_mistake ? absl::InvalidArgumentError(why) : transfer_->Failure(why);
}

}  // namespace quern::fetch
