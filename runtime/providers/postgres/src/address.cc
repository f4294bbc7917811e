#include "address.h"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <string_view>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>
#include <libpq-fe.h>

#include "login.h"
#include "quern/support/ip_address.h"
#include "quern/support/url.h"

namespace quern::postgres {
namespace {

constexpr size_t kNameBytesMax = 63;  // NAMEDATALEN - 1; the server cuts longer names
constexpr char kDefaultPort[] = "5432";

// Each applies unless the URL or libpq's variable says otherwise. Keepalives hold an idle connection open
// in a NAT, or show its loss before a call needs it.
constexpr struct {
  const char* name;
  const char* variable;
  const char* value;
} kDefaults[] = {{"target_session_attrs", "PGTARGETSESSIONATTRS", "read-write"},
                 {"connect_timeout", "PGCONNECT_TIMEOUT", "2"},  // per host; libpq's minimum
                 {"application_name", "PGAPPNAME", "quern"},
                 {"keepalives_idle", nullptr, "10"},
                 {"keepalives_interval", nullptr, "2"},
                 {"tcp_user_timeout", nullptr, "15000"}};

Status Malformed(const std::string& why) {
  return absl::InvalidArgumentError(
      why +
      "; write postgres://USER:PASSWORD@HOST:PORT/DATABASE, with %40 for @, %2F for /, %3F for ? "
      "and %25 for % in a password");
}

// Moves Quern's parameters from the query into `address`, and returns the rest of the URL.
std::string TakeOwnParameters(const std::string& url, Address& address) {
  const size_t at = url.find('@');  // libpq takes a '?' before it as a part of the password
  const size_t query = url.find('?', at < url.find('/') ? at : 0);
  if (query == std::string::npos) return url;
  std::vector<std::string> others;
  for (absl::string_view pair : absl::StrSplit(url.substr(query + 1), '&', absl::SkipEmpty())) {
    if (absl::ConsumePrefix(&pair, "schema=")) {
      address.schema = support::PercentDecoded(std::string(pair));
    } else if (absl::ConsumePrefix(&pair, "connections=")) {
      if (!absl::SimpleAtoi(pair, &address.connections)) address.connections = 0;
    } else {
      others.emplace_back(pair);
    }
  }
  return url.substr(0, query + (others.empty() ? 0 : 1)) + absl::StrJoin(others, "&");
}

// libpq's messages quote parts of the URL, so only that of an unknown parameter is passed on.
Status Explain(const std::string& url, const char* error) {
  const std::string_view text = error == nullptr ? "" : error;
  const size_t first = text.find('"');
  const size_t last = text.rfind('"');
  const std::string name(first < last ? text.substr(first + 1, last - first - 1) : "");
  const size_t at = url.rfind('@');
  const size_t query = url.find('?', at == std::string::npos ? 0 : at);
  const bool is_parameter =
      query != std::string::npos && (url.find("?" + name + "=", query) != std::string::npos ||
                                     url.find("&" + name + "=", query) != std::string::npos);
  if (!is_parameter) return Malformed("the URL is malformed");
  return absl::InvalidArgumentError("libpq does not know the parameter \"" + name +
                                    "\" of the URL");
}

// Returns the options that have a value, and frees them all. `options` may be null.
Address::Parameters TakeOptions(PQconninfoOption* options) {
  Address::Parameters parameters;
  for (const auto* option = options; option != nullptr && option->keyword != nullptr; ++option) {
    if (option->val != nullptr) parameters[option->keyword] = option->val;
  }
  PQconninfoFree(options);
  return parameters;
}

Status ReadParameters(const std::string& url, Address& address) {
  char* error = nullptr;
  PQconninfoOption* const parsed = PQconninfoParse(url.c_str(), &error);
  const std::unique_ptr<char, void (*)(void*)> error_owner(error, PQfreemem);
  if (parsed == nullptr) return Explain(url, error);
  address.parameters = TakeOptions(parsed);
  return absl::OkStatus();
}

// Adds what libpq takes from its variables, a service file and its defaults. Only a connection shows that, so
// an invalid value ends one before it has a socket (fe-connect.c, PQconnectStartParams).
Address::Parameters Completed(Address::Parameters given) {
  given["target_session_attrs"] = "none";
  const std::unique_ptr<PGconn, void (*)(PGconn*)> connection(
      ConnectWith(given, PQconnectStartParams), PQfinish);
  return TakeOptions(PQconninfo(connection.get()));
}

// Returns true if libpq's default, `prefer`, would trust any server on a network, even one without TLS.
bool NeedsTls(const Address::Parameters& given) {
  const auto named = given.find("sslmode");
  if (named != given.end() && !named->second.empty()) return false;
  if (std::getenv("PGSSLMODE") != nullptr) return false;
  Address::Parameters all = Completed(given);
  if (all["sslmode"] != "prefer") return false;
  const std::vector<std::string> hosts =
      absl::StrSplit(all["host"] + "," + all["hostaddr"], ',', absl::SkipEmpty());
  return std::ranges::any_of(hosts, [](const std::string& host) {
    const bool is_socket = host.starts_with('/') || host.starts_with('@');
    return !is_socket && !support::IsLoopbackHost(host);
  });
}

// Returns the parameters for each host, or nothing if libpq needs its own lists or order.
std::vector<Address::Parameters> OnePerHost(const Address::Parameters& all) {
  const auto list = [&all](const char* name, const char* variable) -> std::vector<std::string> {
    const char* const set = std::getenv(variable);
    return absl::StrSplit(all.contains(name) ? all.at(name) : set != nullptr ? set : "", ',');
  };
  if (!all.contains("host")) return {};
  const std::vector<std::string> hosts = list("host", "PGHOST");
  if (hosts.size() == 1)
    return hosts[0].empty() ? std::vector<Address::Parameters>() : std::vector{all};
  const std::vector<std::string> ports = list("port", "PGPORT");
  const std::vector<std::string> unset = {""};
  if ((ports.size() != 1 && ports.size() != hosts.size()) ||
      list("hostaddr", "PGHOSTADDR") != unset ||
      list("load_balance_hosts", "PGLOADBALANCEHOSTS") != unset ||
      list("service", "PGSERVICE") != unset || std::ranges::count(hosts, "") != 0) {
    return {};
  }
  std::vector<Address::Parameters> each(hosts.size(), all);
  for (size_t i = 0; i < hosts.size(); ++i) {
    const std::string& port = ports[i % ports.size()];
    each[i]["host"] = hosts[i];
    each[i]["port"] = port.empty() ? kDefaultPort : port;
  }
  return each;
}

}  // namespace

StatusOr<Address> Address::Parse(const PostgresStateStoreOptions& options) {
  const std::string trimmed(absl::StripAsciiWhitespace(options.url));
  std::string_view rest = trimmed;
  const std::string scheme = support::ConsumeScheme(rest);
  if (scheme != "postgres" && scheme != "postgresql")
    return Malformed("this is no URL of PostgreSQL");
  // libpq would take the end of such a password for a host or a database, and print it.
  const size_t at = rest.rfind('@');
  const bool is_in_query =
      at != rest.npos && rest.rfind('=', at) != rest.npos && rest.find('?') < at;
  if (at != rest.npos && !is_in_query && rest.find_first_of("@/") != at) {
    return Malformed("the URL is ambiguous");
  }
  Address address{.parameters = {},
                  .schema = options.schema,
                  .connections = options.connections,
                  .demands_fsync = options.demands_fsync,
                  .demands_synchronous_standby = options.demands_synchronous_standby};
  const std::string url = "postgresql://" + TakeOwnParameters(std::string(rest), address);
  if (Status read = ReadParameters(url, address); !read.ok()) return read;
  address.has_default_tls = NeedsTls(address.parameters);
  if (address.has_default_tls) address.parameters["sslmode"] = "verify-full";
  address.has_default_connect_timeout = !address.parameters.contains("connect_timeout") &&
                                        std::getenv("PGCONNECT_TIMEOUT") == nullptr;
  address.checks_writable = !OnePerHost(address.parameters).empty() &&
                            !address.parameters.contains("target_session_attrs") &&
                            std::getenv("PGTARGETSESSIONATTRS") == nullptr;
  if (address.checks_writable) address.parameters["target_session_attrs"] = "any";
  for (const auto& [name, variable, value] : kDefaults) {
    if (variable == nullptr || std::getenv(variable) == nullptr)
      address.parameters.emplace(name, value);
  }
  address.parameters["client_encoding"] = "UTF8";
  if (address.connections < 1 || address.connections > kPostgresConnectionsMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("`connections` must be a number from 1 to ", kPostgresConnectionsMax));
  }
  const auto is_plain = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '_' || c == '-';
  };
  if (address.schema.empty() || address.schema.size() > kNameBytesMax ||
      !std::ranges::all_of(address.schema, is_plain)) {
    return absl::InvalidArgumentError("`schema` must have 1 to 63 letters, digits, _ or -");
  }
  return address;
}

std::vector<Address::Parameters> Address::Attempts() const {
  return checks_writable ? OnePerHost(parameters) : std::vector{parameters};
}

std::string Address::ToString() const {
  const auto value_of = [this](const char* name, const char* variable, const char* otherwise) {
    const auto found = parameters.find(name);
    if (found != parameters.end() && !found->second.empty()) return found->second;
    const char* const set = std::getenv(variable);
    return std::string(set != nullptr ? set : otherwise);
  };
  return "PostgreSQL at " + value_of("host", "PGHOST", "the local socket") + ":" +
         value_of("port", "PGPORT", kDefaultPort) + "/" + value_of("dbname", "PGDATABASE", "") +
         ", schema " + schema;
}

}  // namespace quern::postgres
