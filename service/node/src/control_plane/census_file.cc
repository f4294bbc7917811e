#include "control_plane/census_file.h"

#include <charconv>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include "control_plane/replace_file.h"
#include "options/text_file.h"

namespace quern::internal {
namespace {

using cluster::KnownCensus;

constexpr Duration kCensusWriteDelay = std::chrono::seconds(1);

std::string CensusLine(const KnownCensus& census) {
  const std::string revision =
      census.revision == 0 ? "" : " revision=" + std::to_string(census.revision);
  return absl::StrCat("id=", cluster::CensusIdText(census.id), " round=", census.round,
                      " records=", census.records, revision, "\n");
}

std::optional<KnownCensus> ParseCensusLine(const std::string& line) {
  const std::vector<std::string> words = absl::StrSplit(line, absl::ByAnyChar("= \n"));
  KnownCensus census;
  if (words.size() < 7 || !absl::SimpleAtoi(words[3], &census.round) ||
      !absl::SimpleAtoi(words[5], &census.records)) {
    return std::nullopt;
  }
  const bool has_revision = words.size() > 7 && words[6] == "revision";
  if (has_revision && !absl::SimpleAtoi(words[7], &census.revision)) return std::nullopt;
  census.id = ParseCensusId(words[1]).value_or(0);
  return census.id != 0 ? std::optional(census) : std::nullopt;
}

}  // namespace

std::optional<uint64_t> ParseCensusId(std::string_view text) {
  uint64_t id = 0;
  const char* const end = text.data() + text.size();
  const bool is_id = text.size() == 16 && std::from_chars(text.data(), end, id, 16).ptr == end;
  return is_id && id != 0 ? std::optional(id) : std::nullopt;
}

StatusOr<std::unique_ptr<CensusFile>> CensusFile::Open(std::string path, Logger& logger) {
  std::optional<KnownCensus> found = KnownCensus();
  if (std::error_code ignored; std::filesystem::exists(path, ignored)) {
    const StatusOr<std::string> text = ReadSmallFile(path);
    if (!text.ok()) return text.status();
    found = ParseCensusLine(*text);
  }
  if (!found) {
    return absl::DataLossError(path +
                               " is corrupt, so this node cannot recognise its store: check that "
                               "the control plane is the right one, and remove the file");
  }
  auto thread = remoting::AsioIo::Start({.name = "quern-census", .spin = Duration::zero()});
  if (!thread.ok()) return thread.status();
  return std::unique_ptr<CensusFile>(
      new CensusFile(std::move(path), *found, logger, *std::move(thread)));
}

CensusFile::CensusFile(std::string path, KnownCensus found, Logger& logger,
                       std::unique_ptr<remoting::AsioIo> thread)
    : path_(std::move(path)), found_(found), logger_(logger), thread_(std::move(thread)) {}

CensusFile::~CensusFile() {
  thread_->Run([this] { WritePending(); });
  thread_->Stop();
}

void CensusFile::Keep(const KnownCensus& census) {
  thread_->Post([this, census] {
    const KnownCensus before = std::exchange(pending_, census);
    if (census.id != before.id || census.round != before.round) return WritePending();
    if (std::exchange(is_scheduled_, true)) return;
    thread_->PostAfter(kCensusWriteDelay, [this] {
      is_scheduled_ = false;
      WritePending();
    });
  });
}

void CensusFile::WritePending() {
  if (pending_ == written_) return;
  const std::error_code error = ReplaceFile(path_, CensusLine(pending_));
  if (!error) written_ = pending_;
  if (std::exchange(has_warned_, bool(error)) || !error) return;
  logger_.Log(LogLevel::kWarn,
              "cannot write to the data folder, so a restart may not notice an emptied store",
              {{"path", path_}, {"why", error.message()}});
}

}  // namespace quern::internal
