#include "trusted_cas.h"

#include <curl/curl.h>
#include <sys/mman.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <ranges>
#include <utility>

#include <absl/strings/ascii.h>

namespace quern::fetch {
namespace {

// Maps the certificates of a PEM file (RFC 7468), without their line breaks, to their text.
using Certificates = std::map<std::string, std::string>;

Certificates CertificatesIn(const std::filesystem::path& path) {
  Certificates certificates;
  std::string joined;
  std::string text;
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) {
    absl::StripAsciiWhitespace(&line);
    if (line.starts_with("-----BEGIN ")) joined = text = "";
    joined += line;
    text += line + "\n";
    if (line.starts_with("-----END ") && line.ends_with(" CERTIFICATE-----"))
      certificates.emplace(joined, text);
  }
  return certificates;
}

// OpenSSL reads only files such as 5ad8a5d6.0.
bool IsNamedByHash(const std::filesystem::path& path) {
  const std::string name = path.filename();
  return name.size() > 9 && name[8] == '.' &&
         std::ranges::all_of(name.substr(0, 8), absl::ascii_isxdigit) &&
         std::ranges::all_of(name.substr(9), absl::ascii_isdigit);
}

}  // namespace

CaFiles DefaultCaFiles() {
  const std::unique_ptr<CURL, void (*)(CURL*)> handle(curl_easy_init(), curl_easy_cleanup);
  const auto path = [&](CURLINFO which) {
    const char* text = nullptr;
    curl_easy_getinfo(handle.get(), which, &text);
    return text == nullptr ? "" : text;
  };
  return {path(CURLINFO_CAINFO), path(CURLINFO_CAPATH)};
}

TrustedCas::TrustedCas(const CaFiles& files) {
  Certificates all = CertificatesIn(files.bundle);
  const size_t in_bundle = all.size();
  if (in_bundle == 0) return;
  std::error_code error;
  for (std::filesystem::directory_iterator file(files.folder, error), end; !error && file != end;
       file.increment(error)) {
    if (IsNamedByHash(*file)) all.merge(CertificatesIn(*file));
  }
  if (error && error != std::errc::no_such_file_or_directory) return;
  if (all.size() == in_bundle) {
    file_ = files.bundle;
    return;
  }
  // libcurl does not cache CURLOPT_CAINFO_BLOB either.
  merged_ = internal::Fd(memfd_create("quern-cas", MFD_CLOEXEC));
  std::string path = "/proc/self/fd/" + std::to_string(merged_.get());
  std::ofstream merged(path);
  for (const std::string& text : std::views::values(all)) merged << text;
  if (merged.flush()) file_ = std::move(path);
}

}  // namespace quern::fetch
