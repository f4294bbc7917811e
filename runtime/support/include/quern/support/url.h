// Url is a URL, or an address such as HOST:PORT, split into its parts (RFC 3986, section 3). Splitting
// never fails: each caller checks the parts that it accepts, and words its own errors.
//
//   const Url url = Url::Split("NATS://web:p%40ss@[::1]:4222");
//   url.scheme;                        // "nats"
//   PercentDecoded(*url.credentials);  // "web:p@ss"
//   url.PortOr(4222);                  // nullopt if the port is malformed
//   url.ToString();                    // "nats://[::1]:4222"
//
// A plain value, and pure functions.

#ifndef QUERN_SUPPORT_URL_H_
#define QUERN_SUPPORT_URL_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quern::support {

struct Url {
  enum class Password {
    kEncoded,  // an '@' behind the first '/', '?' or '#' belongs to the path or query
    kAnyText,  // the credentials end at the last '@' of the whole text
  };

  // Decodes nothing, and drops the fragment.
  static Url Split(std::string_view text, Password password = Password::kEncoded);

  // Returns the port, `absent` if there is no colon, or nullopt unless it is from 0 to 65535.
  std::optional<uint16_t> PortOr(uint16_t absent) const;

  // Returns the host with the brackets that it was written with.
  std::string WrittenHost() const { return bracketed ? "[" + host + "]" : host; }

  // Returns the URL without its secrets: the credentials and the query.
  std::string ToString() const;

  std::string scheme;                      // in lower case, without "://"; may be empty
  std::optional<std::string> credentials;  // USER:PASSWORD or a token, without the '@'
  std::string host;                        // without a pair of brackets around it
  bool bracketed = false;
  std::optional<std::string> port;  // what follows the last colon outside of brackets
  std::string path;                 // empty, or begins with '/'
  std::string query;                // empty, or begins with '?'
};

// Removes "SCHEME://" from the front of `text`. Returns SCHEME in lower case, or "" if there is none.
std::string ConsumeScheme(std::string_view& text);

// Returns the entries between the commas, without the blanks around them and without empty ones.
std::vector<std::string> SplitUrlList(std::string_view urls);

// Replaces the credentials and the query of each URL in a list by "***". The text may be malformed.
// If it is unclear where a password ends, more is hidden.
//
//   HideSecrets("nats://web:secret@a:4222,b:4222")  -> "nats://***@a:4222,b:4222"
std::string HideSecrets(std::string_view urls);

// Leaves the same parts out, so that the URLs stay valid.
std::string RemoveSecrets(std::string_view urls);

// Replaces each %XX by its byte, which may be NUL. Any other '%' stays.
std::string PercentDecoded(std::string_view text);

// Returns true if two hexadecimal digits follow each '%'.
bool HasValidEscapes(std::string_view text);

// Returns true for letters, digits and "-._~".
bool IsUnreserved(char c);

// Replaces each byte that is not plain by %XX in upper case. A '%' is never plain.
std::string PercentEncoded(std::string_view text, bool (*is_plain)(char) = IsUnreserved);

}  // namespace quern::support

#endif  // QUERN_SUPPORT_URL_H_
