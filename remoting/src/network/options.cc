#include "network/options.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "compression/algorithms.h"

namespace quern::remoting {
namespace {

constexpr int64_t kBudgetMax = int64_t{1} << 48;  // keeps sums from overflowing

template <typename Number>
Status CheckRange(const char* name, Number value, int64_t least, int64_t most,
                  const char* why = "") {
  if (std::cmp_less(value, least)) {
    return absl::InvalidArgumentError(
        absl::StrCat("wire.", name, " is ", value, ", but must be at least ", least, why));
  }
  if (std::cmp_less_equal(value, most)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("wire.", name, " is ", value, ", but must be at most ", most));
}

bool IsCompressorName(std::string_view name) {
  return !name.empty() && name.size() <= limits::kCompressorNameBytesMax && name != "auto" &&
         name != "none" && name != "off" &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") ==
             std::string_view::npos;
}

Status CheckCompression(const WireOptions& options) {
  std::set<std::string_view> own;
  for (const auto& compressor : options.compressors) {
    if (compressor == nullptr)
      return absl::InvalidArgumentError("wire.compressors has a null pointer");
    if (IsCompressorName(compressor->name()) && own.insert(compressor->name()).second) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("wire.compressors has \"", absl::CEscape(std::string(compressor->name())),
                     "\"; each needs a name of its own, of 1 to 32 characters of a-z 0-9 . _ -"));
  }
  std::vector<std::string> names = CompressorsOf(options)->names();
  if (names.size() > limits::kCompressorsMax) {
    return absl::InvalidArgumentError(absl::StrCat("wire.compressors: a node has at most ",
                                                   limits::kCompressorsMax,
                                                   ", the built-in ones included"));
  }
  names.insert(names.end(), {"auto", "none"});
  if (std::ranges::find(names, CompressionOf(options)) != names.end()) return absl::OkStatus();
  const std::string remedy = HowToBuildWith(CompressionOf(options));
  return absl::InvalidArgumentError(absl::StrCat(
      "wire.compression is \"", absl::CEscape(options.compression), "\"; this program has ",
      absl::StrJoin(names, ", "), remedy.empty() ? "" : "; ", remedy));
}

}  // namespace

std::string CompressionOf(const WireOptions& options) {
  const std::string name = absl::AsciiStrToLower(absl::StripAsciiWhitespace(options.compression));
  if (name.empty()) return "auto";
  return name == "off" ? "none" : name;
}

std::shared_ptr<Compressors> CompressorsOf(const WireOptions& options) {
  std::vector<std::shared_ptr<const Compressor>> all = BuiltInCompressors();
  for (const auto& own : options.compressors) {
    const auto same = std::ranges::find(all, own->name(), &Compressor::name);
    (same == all.end() ? all.emplace_back() : *same) = own;
  }
  // Snappy came last, so it leaves its place to a program that has used all others.
  if (all.size() == limits::kCompressorsMax + 1 && CompressionOf(options) != "snappy") {
    std::erase_if(all, [&](const std::shared_ptr<const Compressor>& one) {
      return one->name() == "snappy" && std::ranges::count(options.compressors, one) == 0;
    });
  }
  return std::make_shared<Compressors>(std::move(all));
}

Status WireOptions::Validate() const {
  constexpr int64_t kMebibyte = 1 << 20;
  Status valid = CheckCompression(*this);
  valid.Update(CheckRange("user_lanes", user_lanes, 1, limits::kUserLanesMax));
  valid.Update(CheckRange("io_threads", io_threads, 1, 64));
  valid.Update(CheckRange("message_bytes_max", message_bytes_max, 1, limits::kLargeBytesMax));
  valid.Update(CheckRange("large_above_bytes", large_above_bytes, limits::kChunkBytes,
                          limits::kMessageBytesMax));
  // Credits return in batches, so with less even one ask after the other could be refused.
  valid.Update(CheckRange("receiver_messages_max", receiver_messages_max, 16, kBudgetMax));
  valid.Update(
      CheckRange("receiver_bytes_max", receiver_bytes_max, limits::kChunkBytes, kBudgetMax));
  if (!valid.ok()) return valid;
  const int64_t least = std::max(kMebibyte, 2 * static_cast<int64_t>(message_bytes_max));
  const char* const why = " (1 MiB, and twice wire.message_bytes_max)";
  valid.Update(CheckRange("connection_bytes_max", connection_bytes_max, least, kBudgetMax, why));
  valid.Update(CheckRange("node_bytes_max", node_bytes_max, least, kBudgetMax, why));
  return valid;
}

}  // namespace quern::remoting
