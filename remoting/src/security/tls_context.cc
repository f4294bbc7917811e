#include "security/tls_context.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string_view>
#include <utility>

#include "quern/remoting/internal/trial_handshake.h"
#include "quern/runtime/check.h"
#include "quern/support/tls.h"
#include "quern/support/x509.h"

namespace quern::remoting {
namespace {

constexpr auto kChainDepthMax = 4;

std::string NameOf(std::string_view option, const std::string& file) {
  return std::string(option) + " \"" + file + "\"";
}

StatusOr<std::string> ReadFile(std::string_view option, const std::string& file) {
  if (file.find("quern-key:") != std::string::npos) {  // never shown
    return absl::InvalidArgumentError(std::string(option) +
                                      " is a key; write the key into a file, and set its path");
  }
  errno = 0;
  std::ifstream in(file, std::ios::binary);
  std::ostringstream text;
  if (in && (text << in.rdbuf())) return std::move(text).str();
  const int error = errno;
  const std::string what = NameOf(option, file);
  if (error == ENOENT) return absl::NotFoundError(what + " does not exist");
  if (error == EACCES) {
    return absl::PermissionDeniedError(what + " cannot be read by the user of this process");
  }
  if (in) return absl::InvalidArgumentError(what + " is empty");
  return absl::InvalidArgumentError(what + " cannot be read: " + std::strerror(error));
}

// Returns the subject and the file of the authority at `depth` of a chain that has been built.
std::string AuthorityAt(const X509_STORE_CTX* check, int depth, const SecurityOptions& options) {
  const X509* const authority = sk_X509_value(X509_STORE_CTX_get0_chain(check), depth);
  std::array<char, 256> subject{};
  X509_NAME_oneline(X509_get_subject_name(authority), subject.data(), subject.size());
  return std::string(subject.data())
      .append(" in ")
      .append(depth < X509_STORE_CTX_get_num_untrusted(check)
                  ? NameOf("certificate_file", options.certificate_file)
                  : NameOf("ca_file", options.ca_file));
}

// Returns the error of a verification that has failed. It names the certificate that is at fault.
Status ErrorOf(const X509_STORE_CTX* check, const SecurityOptions& options) {
  const int error = X509_STORE_CTX_get_error(check);
  const int depth = X509_STORE_CTX_get_error_depth(check);
  const std::string own = NameOf("certificate_file", options.certificate_file);
  const auto unfit = [&](std::string_view why) {
    std::string what = depth == 0 ? own : "the authority " + AuthorityAt(check, depth, options);
    return absl::FailedPreconditionError(what.append(why));
  };
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return unfit(depth == 0 ? " has expired; \"quern certificates\" makes a new one"
                              : " has expired");
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return unfit(" is not valid yet; compare the clocks of this machine and of its issuer");
    case X509_V_ERR_CERT_CHAIN_TOO_LONG:
      return absl::FailedPreconditionError(
          own + " has more than " + std::to_string(kChainDepthMax) +
          " intermediate authorities; put one of them into ca_file instead of the root");
    case X509_V_ERR_INVALID_PURPOSE:
      return unfit(
          " has an unsuitable key usage; a node needs serverAuth and clientAuth, and a client "
          "needs clientAuth");
    default:
      return absl::InvalidArgumentError(own + " does not come from an authority in " +
                                        NameOf("ca_file", options.ca_file) + ": " +
                                        X509_verify_cert_error_string(error));
  }
}

// Verifies the certificate of `context` as a peer would for `purpose`, an X509_PURPOSE_*.
StatusOr<TlsContext::Expiry> Verify(SSL_CTX* context, int purpose, const SecurityOptions& options) {
  const support::Owned<X509_STORE_CTX> check(X509_STORE_CTX_new());
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context, static_cast<void*>(&intermediates));
  if (check == nullptr ||
      X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context),
                          SSL_CTX_get0_certificate(context), intermediates) != 1) {
    return support::OpenSslFailure("verify a certificate");
  }
  X509_STORE_CTX_set_purpose(check.get(), purpose);
  X509_STORE_CTX_set_depth(check.get(), kChainDepthMax);
  if (X509_verify_cert(check.get()) != 1) {
    ERR_clear_error();
    return ErrorOf(check.get(), options);
  }
  TlsContext::Expiry first{.time = std::chrono::sys_seconds::max(), .authority = {}};
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(check.get());
  for (int depth = 0; depth < sk_X509_num(chain); ++depth) {
    const auto end = support::EndOf(sk_X509_value(chain, depth));
    if (end >= first.time) continue;
    first.time = end;
    if (depth > 0) first.authority = AuthorityAt(check.get(), depth, options);
  }
  return first;
}

// Returns the id of the CA in `context` from which a certificate comes; empty if there is none.
std::string FindAuthority(SSL_CTX* context, X509* certificate, STACK_OF(X509) * intermediates) {
  const support::Owned<X509_STORE_CTX> check(X509_STORE_CTX_new());
  QUERN_CHECK(check != nullptr && X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context),
                                                      certificate, intermediates) == 1);
  X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME);
  if (X509_verify_cert(check.get()) != 1) {
    ERR_clear_error();
    return "";
  }
  return IdOfAuthority(X509_STORE_CTX_get0_chain(check.get()));
}

}  // namespace

std::string IdOfAuthority(const STACK_OF(X509) * chain) {
  const X509* const authority = sk_X509_value(chain, sk_X509_num(chain) - 1);
  const ASN1_BIT_STRING* const key = X509_get0_pubkey_bitstr(authority);
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(key)),
          static_cast<size_t>(ASN1_STRING_length(key))};
}

bool TlsContext::Trusts(STACK_OF(X509) * chain) const {
  return !FindAuthority(context_.get(), sk_X509_value(chain, 0), chain).empty();
}

StatusOr<PeerIdentity> IdentityOf(const X509& certificate) {
  const std::string uri = support::UriOf(&certificate);
  if (!uri.empty()) return PeerIdentity::FromUri(uri);
  return absl::NotFoundError("it has no URI of the form quern://CLUSTER/ROLE/NAME");
}

StatusOr<PeerIdentity> IdentityInFile(const std::string& certificate_file) {
  const StatusOr<std::string> pem = ReadFile("certificate_file", certificate_file);
  if (!pem.ok()) return pem.status();
  const auto chain = support::ParseCertificates(*pem);
  if (chain.ok()) return IdentityOf(*chain->front());
  return absl::InvalidArgumentError(NameOf("certificate_file", certificate_file) + ": " +
                                    std::string(chain.status().message()));
}

TlsContext::TlsContext(PeerIdentity self, support::Owned<SSL_CTX> context)
    : self_(std::move(self)), context_(std::move(context)) {
  SSL_CTX_set_verify_depth(context_.get(), kChainDepthMax);
}

StatusOr<std::shared_ptr<const TlsContext>> TlsContext::Load(const SecurityOptions& options,
                                                             PeerIdentity self) {
  auto native = support::NewTlsContext(support::TlsProfile::kBetweenNodes);
  if (!native.ok()) return native.status();
  std::shared_ptr<TlsContext> context(new TlsContext(std::move(self), *std::move(native)));
  if (!options.key_file.empty()) {
    if (Status status = context->LoadKeys(options.key_file); !status.ok()) return status;
  }
  if (!options.certificate_file.empty()) {
    if (Status status = context->LoadCertificates(options); !status.ok()) return status;
  }
  return context;
}

Status TlsContext::LoadKeys(const std::string& file) {
  StatusOr<std::string> text = ReadFile("key_file", file);
  if (!text.ok()) return text.status();
  StatusOr<KeyRing> keys = KeyRing::Parse(*text);
  OPENSSL_cleanse(text->data(), text->size());
  if (!keys.ok()) {
    return Status(keys.status().code(),
                  NameOf("key_file", file) + ", " + std::string(keys.status().message()));
  }
  keys_ = *std::move(keys);
  return absl::OkStatus();
}

Status TlsContext::LoadCertificates(const SecurityOptions& options) {
  for (const auto& [option, file] : {std::pair("certificate_file", &options.certificate_file),
                                     std::pair("private_key_file", &options.private_key_file),
                                     std::pair("ca_file", &options.ca_file)}) {
    if (std::error_code error; std::filesystem::is_fifo(*file, error)) {
      return absl::InvalidArgumentError(NameOf(option, *file) +
                                        " is a pipe, but is read several times: name a file");
    }
    StatusOr<std::string> text = ReadFile(option, *file);
    if (!text.ok()) return text.status();
    OPENSSL_cleanse(text->data(), text->size());
  }
  const auto invalid = [](const Status& used, std::string_view option, const std::string& file,
                          std::string_view why) {
    return absl::InvalidArgumentError(NameOf(option, file) + " " + std::string(why) + " (" +
                                      std::string(used.message()) + ")");
  };
  SSL_CTX* const context = context_.get();
  if (Status used = support::UseCertificateChain(context, options.certificate_file); !used.ok()) {
    const bool weak = absl::IsFailedPrecondition(used);
    return invalid(used, "certificate_file", options.certificate_file,
                   weak ? "has a certificate that OpenSSL refuses: its key or signature may be too "
                          "weak for the security level in openssl.cnf"
                        : "has no certificate in PEM form");
  }
  if (Status used = support::UsePrivateKey(context, options.private_key_file); !used.ok()) {
    return invalid(
        used, "private_key_file", options.private_key_file,
        "has no private key without a password that belongs to the first certificate in " +
            NameOf("certificate_file", options.certificate_file));
  }
  if (Status used = support::TrustAuthorities(context, options.ca_file); !used.ok()) {
    return invalid(used, "ca_file", options.ca_file,
                   "has no certificate in PEM form, or a damaged one");
  }
  if (Status own = CheckOwnCertificate(options); !own.ok()) return own;
  return TryHandshake(context, NameOf("certificate_file", options.certificate_file),
                      /*mutual=*/true);
}

// Finds mistakes at the start that would otherwise only show as refusals by other nodes.
Status TlsContext::CheckOwnCertificate(const SecurityOptions& options) {
  StatusOr<Expiry> expiry = Verify(context_.get(), X509_PURPOSE_SSL_CLIENT, options);
  if (!expiry.ok()) return expiry.status();
  expires_ = *std::move(expiry);
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context_.get(), static_cast<void*>(&intermediates));
  authority_ =
      FindAuthority(context_.get(), SSL_CTX_get0_certificate(context_.get()), intermediates);

  const std::string what = NameOf("certificate_file", options.certificate_file);
  const StatusOr<PeerIdentity> identity = IdentityOf(*SSL_CTX_get0_certificate(context_.get()));
  if (!identity.ok()) {
    return absl::InvalidArgumentError(what + ": " + std::string(identity.status().message()));
  }
  const auto mismatch = [&](const std::string& owner, const std::string& advice) {
    return absl::FailedPreconditionError(what + " is for the " + owner + advice);
  };
  if (identity->cluster != self_.cluster) {
    return mismatch("cluster \"" + identity->cluster + "\"",
                    ", and this is \"" + self_.cluster + "\"");
  }
  if (!identity->name.empty() && !self_.name.empty() && identity->name != self_.name) {
    return mismatch("node \"" + identity->name + "\"",
                    ", and this one is named \"" + self_.name + "\"");
  }
  if (identity->role != kRoleOfNodes) return absl::OkStatus();  // a client only dials
  return Verify(context_.get(), X509_PURPOSE_SSL_SERVER, options).status();
}

}  // namespace quern::remoting
