#include "flights/table.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <filesystem>
#include <format>
#include <span>
#include <utility>

#include "quern/runtime/utf8_text.h"

namespace flights {
namespace {

constexpr size_t kLineBytesMax = 64 * 1024;
constexpr size_t kHeaderLineMax = 64;

// "Delay (Minutes)" -> "delayminutes"
std::string Fold(std::string_view name) {
  std::string folded;
  for (const char c : name) {
    if (absl::ascii_isalnum(c)) folded += absl::ascii_tolower(c);
  }
  return folded;
}

// Returns the positions of the fields that have the best of the column's names.
std::vector<size_t> PositionsOf(const Column& column, const std::vector<std::string>& fields) {
  std::vector<size_t> positions;
  for (const std::string_view name : column) {
    for (size_t i = 0; i < fields.size(); ++i) {
      if (Fold(fields[i]) == Fold(name)) positions.push_back(i);
    }
    if (!positions.empty()) break;
  }
  return positions;
}

// Returns true for an empty field, and for a rule such as "-----".
bool IsBlank(const std::string& field) { return std::ranges::none_of(field, absl::ascii_isalnum); }

}  // namespace

TextFile::TextFile(std::string path)
    : path_(std::move(path)), archive_(archive_read_new(), archive_read_free) {
  // A pipe will not do, because the verifier and the nodes read the files again.
  std::error_code error;
  if (std::filesystem::is_regular_file(path_, error)) file_.reset(gzopen(path_.c_str(), "rbe"));
  if (file_ == nullptr) {
    status_ = absl::NotFoundError("cannot open " + path_ +
                                  "; give the path of a readable file with --data or --airports");
    return;
  }
  archive_read_support_filter_zstd(archive_.get());
  archive_read_support_format_raw(archive_.get());  // the whole file is one entry
  archive_read_support_format_empty(archive_.get());
  archive_entry* entry = nullptr;
  int result = archive_read_open(archive_.get(), this, nullptr, ReadThroughZlib, nullptr);
  if (result == ARCHIVE_OK) result = archive_read_next_header(archive_.get(), &entry);
  at_end_ = result == ARCHIVE_EOF;
  if (result < ARCHIVE_OK) FailInArchive();
}

std::optional<std::string_view> TextFile::Next() {
  // This keeps the longest line and its CRLF in the buffer.
  while (status_.ok() && !at_end_ && unread_.size() < kLineBytesMax + 2) ReadMore();
  if (!status_.ok() || unread_.empty()) return std::nullopt;

  const auto end = std::ranges::find_if(unread_, [](char c) { return c == '\n' || c == '\r'; });
  const std::string_view bytes(unread_.begin(), end);
  unread_.remove_prefix(bytes.size());
  if (unread_.starts_with('\r')) unread_.remove_prefix(1);
  if (unread_.starts_with('\n')) unread_.remove_prefix(1);
  ++line_;

  if (bytes.size() > kLineBytesMax) {
    status_ = absl::InvalidArgumentError(std::format(
        "{}:{}: the line is longer than {} bytes; give a CSV file", path_, line_, kLineBytesMax));
    return std::nullopt;
  }
  const quern::StatusOr<std::string_view> text = quern::Utf8Text(bytes, line_);
  if (text.ok()) return *text;
  status_ = absl::InvalidArgumentError(std::format("{}: {}; if it is a zip archive, unpack it",
                                                   path_, std::string(text.status().message())));
  return std::nullopt;
}

// libarchive ignores the checksum of gzip. zlib checks it, and passes other files on unchanged.
la_ssize_t TextFile::ReadThroughZlib(archive* /*reader*/, void* self, const void** bytes) {
  auto& text = *static_cast<TextFile*>(self);
  const auto size = static_cast<unsigned>(text.block_.size());
  const int count = gzread(text.file_.get(), text.block_.data(), size);
  *bytes = text.block_.data();
  int error = Z_OK;
  gzerror(text.file_.get(), &error);
  return error == Z_OK ? count : -1;
}

void TextFile::ReadMore() {
  constexpr size_t kReadBytes = 4 * kLineBytesMax;
  const size_t kept = unread_.size();
  buffer_.erase(0, buffer_.size() - kept);
  buffer_.resize(kept + kReadBytes);
  const la_ssize_t count = archive_read_data(archive_.get(), &buffer_[kept], kReadBytes);
  if (count < 0) return FailInArchive();
  buffer_.resize(kept + count);
  unread_ = buffer_;
  at_end_ = count == 0;
}

void TextFile::FailInArchive() {
  status_ = absl::DataLossError("cannot decompress " + path_ +
                                ": it is damaged or incomplete; fetch it again");
}

Table::Table(const std::string& path, const std::vector<Column>& columns) : file_(path) {
  csv_init(&parser_, 0);
  status_ = FindHeader(columns);
}

bool Table::Next() {
  while (status_.ok() && ReadRecord()) {
    if (std::ranges::all_of(fields_, IsBlank)) continue;
    const bool is_comment = fields_[0].starts_with('#') && fields_.size() < width_;
    if (!is_comment) return true;
  }
  return false;
}

std::string Table::Misfit() const {
  const size_t count = fields_.size();
  const bool too_few = count <= std::ranges::max(positions_);
  const bool too_many =
      count > width_ && !std::ranges::all_of(std::span(fields_).subspan(width_), IsBlank);
  if (!too_few && !too_many) return "";
  return std::format("{} field{} instead of {}", count, count == 1 ? "" : "s", width_);
}

quern::Status Table::Error(const std::string& what) const {
  return absl::InvalidArgumentError(std::format("{}:{}: {}", file_.path(), line_, what));
}

// The header is the first line that has all the columns with one of the separators.
quern::Status Table::FindHeader(const std::vector<Column>& columns) {
  std::string missing;  // in the line that has the most columns
  size_t missing_count = columns.size() + 1;
  for (std::optional<std::string_view> text; line_ < kHeaderLineMax && (text = file_.Next());) {
    line_ = file_.line();
    for (const char separator : {',', ';', '\t', '|'}) {
      fields_.clear();
      csv_set_delim(&parser_, separator);
      Parse(*text);
      csv_fini(&parser_, nullptr, nullptr, nullptr);  // a title may have left a quote open

      std::string names;
      size_t count = 0;
      for (const Column& column : columns) {
        if (PositionsOf(column, fields_).empty())
          names += (count++ ? ", " : "") + std::string(column[0]);
      }
      if (count == 0) return UseHeader(columns);
      if (count < missing_count) missing = names;
      missing_count = std::min(count, missing_count);
    }
  }
  if (line_ == 0) return absl::InvalidArgumentError(file_.path() + " is empty; give another file");
  return absl::InvalidArgumentError(
      std::format("{} has no header with {}; name all columns in one of its first {} lines",
                  file_.path(), missing, kHeaderLineMax));
}

quern::Status Table::UseHeader(const std::vector<Column>& columns) {
  width_ = fields_.size();
  for (const Column& column : columns) {
    const std::vector<size_t> found = PositionsOf(column, fields_);
    if (found.size() > 1)
      return Error("two columns are named " + fields_[found[0]] + "; rename one");
    positions_.push_back(found[0]);
  }
  return absl::OkStatus();
}

// Reads one line, or several if a quoted field has line breaks.
bool Table::ReadRecord() {
  fields_.clear();
  std::optional<std::string_view> text = file_.Next();
  if (!text) return false;
  line_ = file_.line();
  csv_set_opts(&parser_, CSV_REPALL_NL);  // an empty line is a record, too
  for (size_t bytes = 0; text && bytes <= kLineBytesMax && Parse(*text); text = file_.Next()) {
    if (record_ended_) return true;
    bytes += text->size() + 1;
    // Strict parsing keeps a stray quote from swallowing the rows up to the next quoted field.
    csv_set_opts(&parser_, CSV_STRICT);
  }
  status_ = Error("a quote is not closed; close or remove it");
  return false;
}

// Appends the fields that end in this line. Returns false if libcsv refuses it.
bool Table::Parse(std::string_view text) {
  const auto on_field = [](void* bytes, size_t size, void* table) {
    static_cast<Table*>(table)->fields_.emplace_back(static_cast<const char*>(bytes), size);
  };
  const auto on_record = [](int, void* table) { static_cast<Table*>(table)->record_ended_ = true; };
  record_ended_ = false;
  return csv_parse(&parser_, text.data(), text.size(), on_field, on_record, this) == text.size() &&
         csv_parse(&parser_, "\n", 1, on_field, on_record, this) == 1;
}

}  // namespace flights
