#include "grpc_connection.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <charconv>
#include <optional>

#include "etcd_limits.h"
#include "etcd_url.h"
#include "quern/runtime/check.h"
#include "quern/support/url.h"

namespace quern::cluster {
namespace {

constexpr Duration kGoAwayGrace = std::chrono::milliseconds(500);
// A message begins with a byte that says whether it is compressed, and its length, big endian.
constexpr size_t kPrefixBytes = 5;

std::string Framed(std::string_view message) {
  std::string bytes(1, '\0');
  bytes.reserve(kPrefixBytes + message.size());
  for (int shift = 24; shift >= 0; shift -= 8) {
    bytes.push_back(static_cast<char>(message.size() >> shift));
  }
  return bytes.append(message);
}

Status Closing() { return absl::UnavailableError("the server is closing the connection"); }

size_t LengthOf(std::string_view framed) {
  size_t length = 0;
  for (size_t i = 1; i < kPrefixBytes; ++i) length = length << 8 | static_cast<uint8_t>(framed[i]);
  return length;
}

std::string_view View(const uint8_t* bytes, size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

// nghttp2 copies the bytes, and does not change them.
nghttp2_nv Header(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {
    return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

}  // namespace

struct GrpcConnection::OpenCall {
  bool unsent() const { return sent < request.size(); }

  // The codes of gRPC are those of absl::Status.
  Status Verdict() const {
    if (code) return Status(static_cast<absl::StatusCode>(*code), message);
    if (http_status == "413")
      return absl::InvalidArgumentError("a proxy refuses the size: HTTP 413");
    const bool of_proxy = http_status == "502" || http_status == "503" || http_status == "504";
    return absl::UnavailableError(
        "the answer is not gRPC but HTTP " + http_status +
        (of_proxy ? ": can the proxy there reach etcd?" : ": is this the client port of etcd?"));
  }

  std::string request;  // framed
  size_t sent = 0;
  bool keep_open = false;
  std::function<void(std::string)> on_message;
  std::function<void(const GrpcEnd&)> on_end;

  std::string received = {};
  std::string http_status = {};
  std::optional<int> code = {};
  std::string message = {};
  std::optional<GrpcEnd> end = {};
};

// The functions that nghttp2 calls.
struct GrpcConnection::Callbacks {
  static GrpcConnection& Self(void* self) { return *static_cast<GrpcConnection*>(self); }

  static OpenCall* Find(void* self, int32_t id) {
    const auto found = Self(self).calls_.find(id);
    return found == Self(self).calls_.end() ? nullptr : found->second.get();
  }

  static void End(void* self, int32_t id, GrpcEnd end) {
    OpenCall* const call = Find(self, id);
    if (call == nullptr || call->end) return;
    call->end = std::move(end);
    Self(self).touched_.push_back(id);
  }

  static ssize_t ReadRequest(nghttp2_session*, int32_t id, uint8_t* buffer, size_t room,
                             uint32_t* flags, nghttp2_data_source*, void* self) {
    OpenCall* const call = Find(self, id);
    if (call == nullptr) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;  // cancelled
    const size_t count = std::min(room, call->request.size() - call->sent);
    call->request.copy(reinterpret_cast<char*>(buffer), count, call->sent);
    call->sent += count;
    if (!call->unsent()) {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
      if (call->keep_open) *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
    }
    return static_cast<ssize_t>(count);
  }

  static int OnHeader(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name_bytes,
                      size_t name_size, const uint8_t* value_bytes, size_t value_size, uint8_t,
                      void* self) {
    OpenCall* const call = Find(self, frame->hd.stream_id);
    if (call == nullptr) return 0;
    const std::string_view name = View(name_bytes, name_size);
    const std::string_view value = View(value_bytes, value_size);
    if (name == ":status") call->http_status = value;
    if (name == "grpc-message") call->message = support::PercentDecoded(value);
    if (name == "grpc-status") {
      int code = static_cast<int>(absl::StatusCode::kUnknown);
      std::from_chars(value.data(), value.data() + value.size(), code);
      call->code = code;
    }
    return 0;
  }

  static int OnData(nghttp2_session*, uint8_t, int32_t id, const uint8_t* bytes, size_t size,
                    void* self) {
    OpenCall* const call = Find(self, id);
    if (call == nullptr || call->http_status != "200") return 0;
    call->received.append(View(bytes, size));
    Self(self).answered_bytes_ += size;
    Self(self).touched_.push_back(id);
    return 0;
  }

  static int OnFrame(nghttp2_session*, const nghttp2_frame* frame, void* self) {
    Self(self).greeted_ = true;
    if (frame->hd.type == NGHTTP2_GOAWAY) Self(self).OnGoAway();
    const bool of_call = frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA;
    const OpenCall* const call = of_call ? Find(self, frame->hd.stream_id) : nullptr;
    if (call != nullptr && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
      End(self, frame->hd.stream_id, {.status = call->Verdict(), .from_server = true});
    }
    return 0;
  }

  // A stream that the server has refused was not processed (RFC 9113, 8.7).
  static int OnClose(nghttp2_session*, int32_t id, uint32_t error, void* self) {
    const OpenCall* const call = Find(self, id);
    if (call == nullptr || call->end) return 0;
    End(self, id,
        {.status = absl::UnavailableError(std::string("the server has reset the call: ") +
                                          nghttp2_http2_strerror(error)),
         .unsent = call->unsent() || error == NGHTTP2_REFUSED_STREAM});
    return 0;
  }
};

std::shared_ptr<GrpcConnection> GrpcConnection::Dial(remoting::AsioIo& io, Options options) {
  auto connection = std::make_shared<GrpcConnection>(io, std::move(options));
  io.transport().Connect(
      connection->options_.address, connection->options_.timeout, connection.get(),
      [weak = std::weak_ptr(connection)](StatusOr<std::unique_ptr<remoting::Stream>> stream) {
        if (const auto self = weak.lock()) self->OnConnected(std::move(stream));
      });
  return connection;
}

GrpcConnection::GrpcConnection(remoting::AsioIo& io, Options options)
    : io_(io), options_(std::move(options)) {
  nghttp2_session_callbacks* callbacks = nullptr;
  QUERN_CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, Callbacks::OnHeader);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, Callbacks::OnData);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, Callbacks::OnFrame);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, Callbacks::OnClose);
  QUERN_CHECK(nghttp2_session_client_new(&session_, callbacks, this) == 0);
  nghttp2_session_callbacks_del(callbacks);
  const nghttp2_settings_entry settings[] = {
      {NGHTTP2_SETTINGS_ENABLE_PUSH, 0}, {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kEtcdWindowBytes}};
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, std::size(settings));
  nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kEtcdWindowBytes);
}

GrpcConnection::~GrpcConnection() { nghttp2_session_del(session_); }

void GrpcConnection::OnConnected(StatusOr<std::unique_ptr<remoting::Stream>> stream) {
  if (closed_) return;
  if (!stream.ok()) {
    return Fail(absl::UnavailableError(stream.status().message()), /*names_address=*/true);
  }
  stream_ = *std::move(stream);
  if (options_.start_tls) {
    StatusOr<std::unique_ptr<TlsClient>> tls = options_.start_tls();
    if (!tls.ok()) return Fail(tls.status());
    tls_ = *std::move(tls);
  }
  Flush();
}

int32_t GrpcConnection::Start(GrpcCall call) {
  std::vector<nghttp2_nv> headers = {Header(":method", "POST"),
                                     Header(":scheme", options_.start_tls ? "https" : "http"),
                                     Header(":path", call.method),
                                     Header(":authority", options_.address),
                                     Header("content-type", "application/grpc"),
                                     Header("te", "trailers")};
  for (const auto& [name, value] : call.metadata) headers.push_back(Header(name, value));
  const nghttp2_data_provider body{.source = {}, .read_callback = Callbacks::ReadRequest};
  int32_t id = going_away_ ? -1
                           : nghttp2_submit_request(session_, nullptr, headers.data(),
                                                    headers.size(), &body, nullptr);
  if (id < 0) {  // a connection has 2^30 ids; the call ends with it, unsent
    if (!going_away_) failure_ = absl::UnavailableError(nghttp2_strerror(id));
    id = std::min(calls_.empty() ? 0 : calls_.begin()->first, 0) - 1;
  }
  calls_[id] = std::make_shared<OpenCall>(OpenCall{.request = Framed(call.request),
                                                   .keep_open = call.keep_open,
                                                   .on_message = std::move(call.on_message),
                                                   .on_end = std::move(call.on_end)});
  FlushSoon();
  return id;
}

bool GrpcConnection::Cancel(int32_t id) {
  const auto node = calls_.extract(id);
  if (node.empty()) return false;
  // The stream is still open unless both sides have ended it.
  const bool open = !node.mapped()->end || nghttp2_session_find_stream(session_, id) != nullptr;
  if (id > 0 && open && !closed_) {
    nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, id, NGHTTP2_CANCEL);
    FlushSoon();
  }
  return node.mapped()->unsent();
}

uint32_t GrpcConnection::streams_max() const {
  return nghttp2_session_get_remote_settings(session_, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
}

size_t GrpcConnection::kept_open() const {
  return static_cast<size_t>(
      std::ranges::count_if(calls_, [](const auto& entry) { return entry.second->keep_open; }));
}

// Calls that start in one turn of the thread share a write.
void GrpcConnection::FlushSoon() {
  if (std::exchange(flush_posted_, true)) return;
  io_.Post([weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->flush_posted_ = false;
    self->Flush();
  });
}

// Writes what nghttp2 has to send, then tells the calls their news. The stream's queue is bounded by
// the server's windows.
void GrpcConnection::Flush() {
  if (closed_ || stream_ == nullptr) return;
  std::string bytes;
  const uint8_t* chunk = nullptr;
  ssize_t size = 0;
  while ((tls_ == nullptr || tls_->established()) &&
         (size = nghttp2_session_mem_send(session_, &chunk)) > 0) {
    bytes.append(View(chunk, static_cast<size_t>(size)));
  }
  if (tls_ != nullptr) bytes = tls_->Send(bytes);
  if (!bytes.empty()) stream_->Write(std::move(bytes));
  const bool over =
      nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0;
  const auto awaits_answer = [](const auto& entry) {
    return entry.first > 0 && !entry.second->keep_open && !entry.second->end;
  };
  if (going_away_ && std::ranges::none_of(calls_, awaits_answer)) failure_.Update(Closing());
  if (failure_.ok() && (size < 0 || over)) {
    failure_ = absl::UnavailableError("it does not speak HTTP/2: is this the client port of etcd?");
  }
  for (const int32_t id : std::exchange(touched_, {})) Deliver(id);
  if (!failure_.ok()) Fail(Status(failure_));
}

// The server still answers the calls that it has begun (RFC 9113, 6.8). Proxies end each connection so
// after a number of calls.
void GrpcConnection::OnGoAway() {
  if (std::exchange(going_away_, true)) return;
  io_.PostAfter(kGoAwayGrace, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->Fail(Closing());
  });
}

void GrpcConnection::OnBytes(std::string_view bytes) {
  const auto self = shared_from_this();
  std::string plain;
  if (tls_ != nullptr) {
    failure_.Update(tls_->Receive(bytes, &plain));
    bytes = plain;
  }
  const ssize_t used = nghttp2_session_mem_recv(
      session_, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
  if (used < 0) failure_.Update(absl::UnavailableError(nghttp2_strerror(static_cast<int>(used))));
  Flush();
}

void GrpcConnection::Deliver(int32_t id) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  const std::shared_ptr<OpenCall> call = found->second;
  while (call->received.size() >= kPrefixBytes) {
    const size_t length = LengthOf(call->received);
    if (length > kEtcdMessageBytesMax) {
      Cancel(id);
      return call->on_end({.status = absl::ResourceExhaustedError(
                               "an answer has " + std::to_string(length) + " bytes, the limit is " +
                               std::to_string(kEtcdMessageBytesMax)),
                           .oversized = true});
    }
    if (call->received.size() < kPrefixBytes + length) break;
    std::string message = call->received.substr(kPrefixBytes, length);
    call->received.erase(0, kPrefixBytes + length);
    call->on_message(std::move(message));
    if (!calls_.contains(id)) return;
  }
  if (!call->end) return;
  Cancel(id);
  call->on_end(*call->end);
}

void GrpcConnection::OnEnd(remoting::StreamEnd) {
  const auto self = shared_from_this();
  if (greeted_) return Fail(absl::UnavailableError("the connection has ended"));
  Fail(absl::UnavailableError(
      tls_ == nullptr ? "it ends the connection without an answer: if it needs TLS, write etcds://"
      : tls_->established()
          ? "it ends the connection after TLS: does it need a client certificate?"
          : "it ends the connection during the handshake: if it has no TLS, write etcd://"));
}

void GrpcConnection::Fail(const Status& why, bool names_address) {
  if (closed_) return;
  options_.on_failed(why, names_address);
  Close(std::string(why.message()));
}

void GrpcConnection::Close(const std::string& why) {
  if (std::exchange(closed_, true)) return;
  const auto self = shared_from_this();
  stream_.reset();
  // One at a time, because a callback may cancel another call.
  while (!calls_.empty()) {
    const std::shared_ptr<OpenCall> call = calls_.extract(calls_.begin()).mapped();
    call->on_end({.status = absl::UnavailableError(why), .unsent = call->unsent()});
  }
}

}  // namespace quern::cluster
