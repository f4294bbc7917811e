#include "security/tls_session.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/x509.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "quern/runtime/check.h"
#include "quern/support/tls.h"

namespace quern::remoting {
namespace {

constexpr size_t kRecordBytesMax = 16384;  // the plain text of one record (RFC 8446, 5.1)
// Records are passed on in groups, which hold a chunk of 64 KiB with its headers.
constexpr size_t kGroupBytes = 5 * kRecordBytesMax;

// The alerts of RFC 8446, 6.2 by which a peer says what is wrong with this side.
struct AlertMeaning {
  int alert;
  CloseReason reason;
  std::string_view text;
};
constexpr std::array kAlerts = {
    AlertMeaning{
        SSL_AD_CERTIFICATE_REQUIRED, CloseReason::kNoCertificate,
        "the peer wants a certificate; set certificate_file, private_key_file and ca_file"},
    AlertMeaning{SSL_AD_UNKNOWN_CA, CloseReason::kUntrustedCertificate,
                 "the peer does not know the authority of this node's certificate; all nodes need "
                 "certificates of one ca_file"},
    AlertMeaning{SSL_AD_CERTIFICATE_EXPIRED, CloseReason::kExpiredCertificate,
                 "this node's certificate has expired; \"quern certificates\" makes a new one"},
    AlertMeaning{SSL_AD_BAD_CERTIFICATE, CloseReason::kWrongIdentity,
                 "the peer refuses this node's certificate, which is for another cluster or role, "
                 "or not valid yet by the peer's clock"},
    AlertMeaning{SSL_AD_HANDSHAKE_FAILURE, CloseReason::kUnknownKey,
                 "the peer does not know this node's key; all nodes need the same key_file (if "
                 "they have it, see the peer's log). A client dials with the first key of its own "
                 "file, which the nodes' file must also have"},
    AlertMeaning{SSL_AD_DECRYPT_ERROR, CloseReason::kUnknownKey,
                 "the peer has another key with the same id; all nodes need the same key_file"},
    AlertMeaning{SSL_AD_PROTOCOL_VERSION, CloseReason::kTlsVersion, "the peer has no TLS 1.3"},
};

TlsRefusal FromAlert(int alert) {
  const auto* meaning = std::ranges::find(kAlerts, alert, &AlertMeaning::alert);
  if (meaning != kAlerts.end()) return {meaning->reason, std::string(meaning->text)};
  return {CloseReason::kTls,
          std::string("the peer refuses the connection: ") + SSL_alert_desc_string_long(alert)};
}

TlsRefusal FromVerification(long result) {
  switch (result) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return {CloseReason::kExpiredCertificate,
              "the peer's certificate has expired; \"quern certificates\" makes a new one"};
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return {CloseReason::kExpiredCertificate,
              "the peer's certificate is not valid yet; check the clocks of both machines"};
    default:
      return {CloseReason::kUntrustedCertificate,
              std::string("the peer's certificate does not come from an authority in ca_file: ") +
                  X509_verify_cert_error_string(result)};
  }
}

// SSL_get_error() needs an empty queue of errors. A look at it costs less than clearing it.
void ForgetErrors() {
  if (ERR_peek_error() != 0) ERR_clear_error();
}

// Passes the concatenation of `parts` to `on_record` in as few records as possible. Copies only the
// text of records that span several parts.
void SplitIntoRecords(std::span<const std::string_view> parts,
                      absl::FunctionRef<void(std::string_view)> on_record) {
  std::array<char, kRecordBytesMax> joined;
  size_t filled = 0;
  for (const std::string_view& part : parts) {
    for (std::string_view rest = part; !rest.empty();) {
      const std::string_view piece = rest.substr(0, joined.size() - filled);
      rest.remove_prefix(piece.size());
      if (filled == 0 && (piece.size() == joined.size() || &part == &parts.back())) {
        on_record(piece);
        continue;
      }
      filled += piece.copy(&joined[filled], piece.size());
      if (filled == joined.size()) on_record({joined.data(), std::exchange(filled, 0)});
    }
  }
  if (filled > 0) on_record({joined.data(), filled});
}

}  // namespace

// The functions that OpenSSL calls. SSL_get_app_data() is the TlsSession.
struct TlsCallbacks {
  static TlsSession& Of(const SSL* ssl) {
    return *static_cast<TlsSession*>(SSL_get_app_data(const_cast<SSL*>(ssl)));
  }

  // Reads the input of the session. Once it is used up, the session has to wait.
  static int ReadInput(BIO* bio, char* out, int size) {
    auto& session = *static_cast<TlsSession*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    if (session.input_.empty()) {
      BIO_set_retry_read(bio);
      return -1;
    }
    const size_t count = session.input_.copy(out, static_cast<size_t>(size));
    session.input_.remove_prefix(count);
    return static_cast<int>(count);
  }
  static int WriteOutput(BIO* bio, const char* data, int size) {
    static_cast<TlsSession*>(BIO_get_data(bio))->output_.append(data, static_cast<size_t>(size));
    return size;
  }
  static long Control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

  static BIO_METHOD* Method() {
    static BIO_METHOD* const method = [] {
      BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "quern");
      QUERN_CHECK(made != nullptr);
      BIO_meth_set_read(made, ReadInput);
      BIO_meth_set_write(made, WriteOutput);
      BIO_meth_set_ctrl(made, Control);
      return made;
    }();
    return method;
  }

  // OpenSSL owns the session that it gets. The id belongs to the context.
  static int DialWithKey(SSL* ssl, const EVP_MD*, const unsigned char** id, size_t* id_bytes,
                         SSL_SESSION** psk) {
    const KeyRing* const keys = Of(ssl).context_->keys();
    *psk = nullptr;
    if (keys == nullptr) return 1;
    const RingKey& key = KeyToDialWith(keys->entries());
    Of(ssl).key_id_ = key.id;
    *id = reinterpret_cast<const unsigned char*>(key.id.data());
    *id_bytes = key.id.size();
    *psk = support::NewKeySession(ssl, key.secret.bytes());
    return 1;
  }

  // Without a session the handshake continues with certificates, and fails if there are none.
  static int FindKey(SSL* ssl, const unsigned char* id, size_t id_bytes, SSL_SESSION** psk) {
    TlsSession& session = Of(ssl);
    const KeyRing* const keys = session.context_->keys();
    *psk = nullptr;
    if (keys == nullptr) return 1;
    const RingKey* const key = keys->Find({reinterpret_cast<const char*>(id), id_bytes});
    if (key == nullptr) return 1;
    session.key_id_ = key->id;
    session.peer_ = {.cluster = {}, .role = key->role, .name = {}};
    *psk = support::NewKeySession(ssl, key->secret.bytes());
    return 1;
  }

  // Called for each certificate of the chain, the peer's own one last.
  static int Verify(int valid, X509_STORE_CTX* check) {
    if (valid != 1 || X509_STORE_CTX_get_error_depth(check) != 0) return valid;
    const auto* ssl = static_cast<const SSL*>(
        X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx()));
    TlsSession& session = Of(ssl);
    const StatusOr<PeerIdentity> identity = IdentityOf(*X509_STORE_CTX_get_current_cert(check));
    const std::string& cluster = session.context_->cluster();
    std::string wrong;
    if (!identity.ok()) {
      wrong = std::string(identity.status().message());
    } else if (identity->cluster != cluster) {
      wrong =
          "it is for the cluster \"" + identity->cluster + "\", and this is \"" + cluster + "\"";
    } else if (session.side_ == TlsSession::Side::kDialler && identity->role != kRoleOfNodes) {
      wrong = "it is for a client, and a node was dialled";
    }
    if (wrong.empty()) {
      session.peer_ = *identity;
      return 1;
    }
    session.Fail(CloseReason::kWrongIdentity, "the peer's certificate is refused: " + wrong);
    X509_STORE_CTX_set_error(check, X509_V_ERR_HOSTNAME_MISMATCH);  // sent as bad_certificate
    return 0;
  }
};

TlsSession::TlsSession(std::shared_ptr<const TlsContext> context, Side side,
                       uint32_t records_per_key)
    : context_(std::move(context)),
      side_(side),
      records_per_key_(records_per_key),
      ssl_(SSL_new(context_->get())) {
  SSL* const ssl = ssl_.get();
  QUERN_CHECK(ssl != nullptr);
  BIO* const bio = BIO_new(TlsCallbacks::Method());
  QUERN_CHECK(bio != nullptr);
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl, bio, bio);
  SSL_set_app_data(ssl, this);
  SSL_set_psk_use_session_callback(ssl, TlsCallbacks::DialWithKey);
  SSL_set_psk_find_session_callback(ssl, TlsCallbacks::FindKey);
  SSL_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, TlsCallbacks::Verify);
  if (side == Side::kAcceptor) {
    SSL_set_accept_state(ssl);
    return;
  }
  peer_.role = kRoleOfNodes;  // with a key; a certificate is checked
  SSL_set_connect_state(ssl);
  Handshake();
}

TlsSession::~TlsSession() = default;

bool TlsSession::Handshake() {
  if (refusal_.has_value()) return false;
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_.get());
  if (result == 1) {
    // An authenticated connection keeps its two record buffers instead of allocating them per record.
    SSL_clear_mode(ssl_.get(), SSL_MODE_RELEASE_BUFFERS);
    return true;
  }
  if (SSL_get_error(ssl_.get(), result) != SSL_ERROR_WANT_READ) Fail();
  return false;
}

TlsGrounds TlsSession::Grounds() const {
  TlsGrounds grounds{.context = context_, .key_id = key_id_, .chain = {}};
  STACK_OF(X509)* const chain = SSL_get0_verified_chain(ssl_.get());  // null with a key
  if (chain != nullptr) grounds.chain.reset(X509_chain_up_ref(chain));
  QUERN_CHECK((chain == nullptr) == (grounds.chain == nullptr));
  return grounds;
}

std::string_view TlsSession::Read() {
  // One buffer per thread instead of one per connection. Text is used up before the next call.
  thread_local std::vector<char> text(kGroupBytes);
  size_t filled = 0;
  ForgetErrors();
  // Each call has room for a whole record, so OpenSSL holds no text back once the input is used up.
  while (!failed() && !input_.empty() && text.size() - filled >= kRecordBytesMax) {
    size_t count = 0;
    const int result = SSL_read_ex(ssl_.get(), &text[filled], kRecordBytesMax, &count);
    if (result != 1) {
      const int error = SSL_get_error(ssl_.get(), result);
      // After close_notify, the end of the stream follows.
      if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_ZERO_RETURN) Fail();
      break;
    }
    filled += count;
  }
  return {text.data(), filled};
}

void TlsSession::Write(std::string_view text) {
  if (failed() || text.empty()) return;
  ForgetErrors();
  if (records_ >= records_per_key_) {
    // The write below sends the KeyUpdate first. The peer counts its own records.
    if (SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED) != 1) return Fail();
    records_ = 0;
  }
  records_ += (text.size() + kRecordBytesMax - 1) / kRecordBytesMax;
  size_t count = 0;
  const int result = SSL_write_ex(ssl_.get(), text.data(), text.size(), &count);
  if (result != 1) Fail();
}

void TlsSession::Encrypt(std::span<const std::string_view> parts, Send send) {
  const auto flush = [&] {
    if (has_output()) send(output_);
    output_.clear();
  };
  flush();
  // The output borrows the thread's buffer, so an idle connection has none.
  thread_local std::string records;
  output_.swap(records);
  SplitIntoRecords(parts, [&](std::string_view text) {
    Write(text);
    if (output_.size() >= kGroupBytes) flush();
  });
  flush();
  output_.swap(records);
}

void TlsSession::Finish(Send send) {
  ForgetErrors();
  if (!failed()) SSL_shutdown(ssl_.get());
  if (has_output()) send(TakeOutput());
}

void TlsSession::Fail(CloseReason reason, std::string text) {
  if (!refusal_.has_value()) refusal_ = TlsRefusal{.reason = reason, .text = std::move(text)};
}

// Translates OpenSSL's error. Errors of the library's own checks come first in its queue.
void TlsSession::Fail() {
  if (refusal_.has_value()) return;
  const unsigned long error = ERR_peek_error();
  const int reason = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0;
  ERR_clear_error();
  if (reason >= SSL_AD_REASON_OFFSET) {
    refusal_ = FromAlert(reason - SSL_AD_REASON_OFFSET);
    return;
  }
  switch (reason) {
    case SSL_R_CERTIFICATE_VERIFY_FAILED:
      if (!context_->expires().has_value()) {
        return Fail(CloseReason::kNoCertificate,
                    "the peer uses certificates, and this node has none; set certificate_file, "
                    "private_key_file and ca_file");
      }
      refusal_ = FromVerification(SSL_get_verify_result(ssl_.get()));
      return;
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return Fail(CloseReason::kNoCertificate,
                  "the peer has no certificate; give it certificate_file, private_key_file and "
                  "ca_file, as \"quern certificates\" makes them");
    case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
    case SSL_R_NO_SHARED_CIPHER:
    case SSL_R_BINDER_DOES_NOT_VERIFY:
      return Fail(CloseReason::kUnknownKey,
                  "the peer has no key of this cluster; give it the same key_file");
    case SSL_R_WRONG_VERSION_NUMBER:  // the bytes are not a record of TLS
      return Fail(CloseReason::kTlsVersion,
                  "the peer does not speak TLS; name the port on which a node listens, not that "
                  "of the control plane or of another service");
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
      return Fail(CloseReason::kTlsVersion, "the peer has no TLS 1.3");
    default: {
      const char* const text = reason == 0 ? nullptr : ERR_reason_error_string(error);
      Fail(CloseReason::kTls,
           "the TLS connection failed: " + std::string(text == nullptr ? "malformed data" : text));
    }
  }
}

}  // namespace quern::remoting
