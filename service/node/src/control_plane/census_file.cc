#include "control_plane/census_file.h"

#include <charconv>
#include <utility>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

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
  const StatusOr<std::optional<std::string>> text = ReadNote(path);
  if (!text.ok()) return text.status();
  const std::optional<KnownCensus> found = *text ? ParseCensusLine(**text) : KnownCensus();
  if (!found) {
    return absl::DataLossError(path +
                               " is corrupt, so this node cannot recognise its store: check that "
                               "the control plane is the right one, and remove the file");
  }
  auto writer =
      NoteWriter::Start({std::move(path), CensusLine(*found), "an emptied store", logger});
  if (!writer.ok()) return writer.status();
  return std::unique_ptr<CensusFile>(new CensusFile(*found, *std::move(writer)));
}

void CensusFile::Keep(const KnownCensus& census) {
  const bool has_id = id_.exchange(census.id) == census.id;
  const bool has_round = round_.exchange(census.round) == census.round;
  writer_->Keep(CensusLine(census), has_id && has_round ? kCensusWriteDelay : Duration::zero());
}

}  // namespace quern::internal
