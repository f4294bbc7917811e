#include "jetstream_log_note.h"

#include <algorithm>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "quern/channel/durable_limits.h"

namespace quern::jetstream {
namespace {

constexpr char kLogDescription[] = "quern log 1 ";  // and the two fields of the note

Duration DurationOf(const boost::json::value& setting) {
  return Duration(setting.is_int64() ? setting.get_int64() : 0);
}

}  // namespace

std::string DescriptionOfLog(const LogNote& note) {
  return absl::StrCat(kLogDescription, note.retention.count(), " ", note.protected_from);
}

LogNote NoteOfLog(const std::string& description) {
  const std::vector<std::string> words = absl::StrSplit(description, ' ');
  int64_t retention = 0;
  uint64_t from = 0;
  if (!description.starts_with(kLogDescription) || words.size() < 5 ||
      !absl::SimpleAtoi(words[3], &retention) || retention <= 0 ||
      !absl::SimpleAtoi(words[4], &from)) {
    return {};
  }
  return {Duration(retention), from};
}

// A short max age has limited the duplicate window (nats-server, server/stream.go, checkStreamCfg).
std::optional<std::string> KeepingRecords(const std::string& config, uint64_t first) {
  boost::system::error_code malformed;
  boost::json::value parsed = boost::json::parse(config, malformed);
  if (!parsed.is_object()) return std::nullopt;
  boost::json::object& settings = parsed.get_object();
  const Duration age = DurationOf(settings["max_age"]);
  if (age <= Duration::zero() && settings["discard"] == boost::json::value("new"))
    return std::nullopt;
  const boost::json::string* const described = settings["description"].if_string();
  LogNote note = NoteOfLog(described != nullptr ? described->c_str() : "");
  if (age > Duration::zero()) note.retention = age;
  note.protected_from = std::max<uint64_t>(first, 1);
  const Duration window =
      std::max(DurationOf(settings["duplicate_window"]), durable_limits::kDuplicateWindow);
  settings["description"] = DescriptionOfLog(note);
  settings["discard"] = "new";
  settings["max_age"] = 0;
  settings["duplicate_window"] = window.count();
  return boost::json::serialize(parsed);
}

}  // namespace quern::jetstream
