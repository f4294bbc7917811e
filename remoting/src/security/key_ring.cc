#include "security/key_ring.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include <algorithm>
#include <optional>
#include <ostream>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include "quern/remoting/limits.h"
#include "quern/remoting/security.h"

#include "quern/runtime/utf8_text.h"
#include "quern/support/openssl.h"

namespace quern::remoting {
namespace {

constexpr std::string_view kPrefix = "quern-key:";
constexpr std::string_view kIdPrefix = "quern-key-id";
constexpr size_t kTextBytes = 43;  // of 32 bytes in base64 without its padding

std::string_view Trim(std::string_view line) {
  const size_t begin = line.find_first_not_of(" \t\r");
  if (begin == std::string_view::npos) return {};
  return line.substr(begin, line.find_last_not_of(" \t\r") - begin + 1);
}

// Returns the secret that `text` encodes, or nullopt if it has another form.
std::optional<SecretKey> DecodeSecret(std::string_view text) {
  if (text.size() != kTextBytes) return std::nullopt;
  std::array<uint8_t, kTextBytes + 1> base64;  // in the alphabet of OpenSSL, padded
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (!absl::ascii_isalnum(c) && c != '-' && c != '_') return std::nullopt;
    base64[i] = static_cast<uint8_t>(c == '-' ? '+' : c == '_' ? '/' : c);
  }
  base64.back() = '=';

  std::array<uint8_t, SecretKey::kBytes + 1> bytes;  // OpenSSL decodes the padding to a zero
  const int decoded = EVP_DecodeBlock(bytes.data(), base64.data(), base64.size());
  std::optional<SecretKey> secret;
  // Another last byte means that the last character has bits that belong to no byte: a typing error.
  if (decoded == static_cast<int>(bytes.size()) && bytes.back() == 0) {
    secret.emplace(std::span(bytes).first<SecretKey::kBytes>());
  }
  OPENSSL_cleanse(base64.data(), base64.size());
  OPENSSL_cleanse(bytes.data(), bytes.size());
  return secret;
}

// Returns "" if OpenSSL has no SHA-256.
std::string IdOf(const SecretKey& secret) {
  std::array<uint8_t, kIdPrefix.size() + SecretKey::kBytes> input;
  std::copy(kIdPrefix.begin(), kIdPrefix.end(), input.begin());
  std::copy(secret.bytes().begin(), secret.bytes().end(), input.begin() + kIdPrefix.size());
  std::array<uint8_t, SHA256_DIGEST_LENGTH> digest;
  const bool hashed = SHA256(input.data(), input.size(), digest.data()) != nullptr;
  OPENSSL_cleanse(input.data(), input.size());
  if (!hashed) return {};

  return absl::BytesToHexString({reinterpret_cast<const char*>(digest.data()), 8});
}

Status LineError(size_t line, std::string_view problem) {
  return absl::InvalidArgumentError("line " + std::to_string(line) + ": " + std::string(problem));
}

// Parses a line that is neither blank nor a comment. The errors may not quote it, because any part
// of it may be secret.
StatusOr<RingKey> ParseKey(std::string_view text, size_t line) {
  if (text.starts_with("-----BEGIN ")) {
    return LineError(line,
                     "this is a PEM file, as certificates use it, and not a key file; "
                     "\"quern keys FILE\" makes one");
  }
  if (text.starts_with('"') || text.starts_with('\'')) {
    return LineError(line, "remove the quotes around the key");
  }
  if (!text.starts_with(kPrefix)) {
    return LineError(line, "this is neither a key (quern-key:ROLE:TEXT) nor a comment (# ..)");
  }
  text.remove_prefix(kPrefix.size());
  const size_t colon = text.find(':');
  if (colon == std::string_view::npos) {
    return LineError(line, "the key has no role; its form is quern-key:ROLE:TEXT");
  }
  const std::string_view role = text.substr(0, colon);
  if (!IsRoleName(role)) {
    return LineError(line, "the key's role must consist of 1 to " +
                               std::to_string(limits::kRoleBytesMax) +
                               " letters, digits, '-', '_' and '.'");
  }
  text.remove_prefix(colon + 1);
  if (text.size() != kTextBytes) {
    return LineError(line, "the key must have " + std::to_string(kTextBytes) +
                               " characters after its role, not " + std::to_string(text.size()) +
                               "; copy the whole line again");
  }
  const std::optional<SecretKey> secret = DecodeSecret(text);
  if (!secret) return LineError(line, "the key has a wrong character; copy it again");
  RingKey key(role, *secret);
  if (key.id.empty()) return support::OpenSslFailure("compute the id of a key");
  key.line = line;
  return key;
}

}  // namespace

bool IsRoleName(std::string_view text) {
  return !text.empty() && text.size() <= limits::kRoleBytesMax &&
         std::all_of(text.begin(), text.end(), [](char c) {
           return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
         });
}

SecretKey::SecretKey(std::span<const uint8_t, kBytes> bytes) {
  std::copy(bytes.begin(), bytes.end(), bytes_.begin());
}

SecretKey::~SecretKey() { OPENSSL_cleanse(bytes_.data(), bytes_.size()); }

std::ostream& operator<<(std::ostream& out, const SecretKey&) { return out << "(secret)"; }

RingKey::RingKey(std::string_view role_name, const SecretKey& key)
    : role(role_name), secret(key), id(IdOf(key)) {}

void RingKey::AppendLine(std::string* text) const {
  std::array<uint8_t, kTextBytes + 2> base64;  // with its padding and a zero
  EVP_EncodeBlock(base64.data(), secret.bytes().data(), SecretKey::kBytes);
  text->append(kPrefix).append(role).append(":");
  for (const uint8_t c : std::span(base64).first<kTextBytes>()) {
    text->push_back(c == '+' ? '-' : c == '/' ? '_' : static_cast<char>(c));
  }
  text->push_back('\n');
  OPENSSL_cleanse(base64.data(), base64.size());
}

const RingKey& KeyToDialWith(std::span<const RingKey> keys) {
  const auto node = std::ranges::find(keys, kRoleOfNodes, &RingKey::role);
  return node == keys.end() ? keys.front() : *node;
}

StatusOr<RingKey> MakeKey(std::string_view role) {
  if (!IsRoleName(role)) {
    return absl::InvalidArgumentError("\"" + std::string(role) + "\" is no role: use 1 to " +
                                      std::to_string(limits::kRoleBytesMax) +
                                      " letters, digits, '-', '_' and '.'");
  }
  std::array<uint8_t, SecretKey::kBytes> bytes;
  if (RAND_priv_bytes(bytes.data(), bytes.size()) != 1) {
    return absl::InternalError("make a key: OpenSSL has no random numbers");
  }
  RingKey key(role, SecretKey(bytes));
  OPENSSL_cleanse(bytes.data(), bytes.size());
  return key;
}

StatusOr<std::string> NewKey(std::string_view role) {
  const StatusOr<RingKey> key = MakeKey(role);
  if (!key.ok()) return key.status();
  std::string line;
  key->AppendLine(&line);
  return line;
}

StatusOr<KeyRing> KeyRing::Parse(std::string_view text) {
  KeyRing ring;
  for (size_t line = 1; !text.empty(); ++line) {
    const size_t end = std::min(text.find('\n'), text.size());
    // Each line may have a byte order mark, because files of keys are joined with cat.
    const StatusOr<std::string_view> whole = Utf8Text(text.substr(0, end), line);
    if (!whole.ok()) return whole.status();
    const std::string_view content = Trim(*whole);
    text.remove_prefix(std::min(end + 1, text.size()));
    if (content.empty() || content.starts_with('#')) continue;

    StatusOr<RingKey> key = ParseKey(content, line);
    if (!key.ok()) return key.status();
    const RingKey* known = ring.Find(key->id);
    if (known == nullptr) {
      ring.entries_.push_back(*std::move(key));
    } else if (known->role != key->role) {
      return LineError(line, "this is the key of line " + std::to_string(known->line) +
                                 " with another role; each role needs a key of its own");
    }
  }
  if (ring.entries_.empty()) {
    return absl::NotFoundError("there is no key; \"quern keys FILE\" adds one");
  }
  return ring;
}

const RingKey* KeyRing::Find(std::string_view id) const {
  const auto found = std::find_if(entries_.begin(), entries_.end(),
                                  [&](const RingKey& key) { return key.id == id; });
  return found == entries_.end() ? nullptr : &*found;
}

}  // namespace quern::remoting
