// Reads the lines and the rows of a CSV file. zlib and libarchive decompress it, and libcsv splits it.

#ifndef QUERN_SAMPLES_FLIGHTS_TABLE_H_
#define QUERN_SAMPLES_FLIGHTS_TABLE_H_

#include <archive.h>
#include <csv.h>
#include <zlib.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/status.h"

namespace flights {

// The lines of a UTF-8 file that is plain, or compressed with gzip or zstd. A line may end in LF,
// CRLF or CR. Owner only.
class TextFile {
 public:
  explicit TextFile(std::string path);

  // Returns the next line, which is valid until the next call. Returns nothing at the end of the
  // file or after an error.
  std::optional<std::string_view> Next();

  // Returns the first error, which names the file and the fix.
  const quern::Status& status() const { return status_; }
  const std::string& path() const { return path_; }
  size_t line() const { return line_; }  // the number of the last line, from 1

 private:
  static la_ssize_t ReadThroughZlib(archive* reader, void* self, const void** bytes);
  void ReadMore();
  void FailInArchive();

  const std::string path_;
  std::unique_ptr<gzFile_s, int (*)(gzFile)> file_{nullptr, gzclose};
  std::string block_ = std::string(64 << 10, 0);  // the last bytes from file_
  const std::unique_ptr<archive, int (*)(archive*)> archive_;
  quern::Status status_;
  std::string buffer_;
  std::string_view unread_;  // the end of buffer_
  bool at_end_ = false;
  size_t line_ = 0;
};

// The names that a column may have, the best first. Only their letters and digits are compared, in
// any letter case.
using Column = std::vector<std::string_view>;

// The rows of a CSV file, with the cells of the wanted columns. It finds the header below title
// rows, and takes the separator from it. It skips empty rows and comments. Owner only.
class Table {
 public:
  Table(const std::string& path, const std::vector<Column>& columns);
  ~Table() { csv_free(&parser_); }
  Table(const Table&) = delete;
  Table& operator=(const Table&) = delete;

  // Moves to the next row. Returns false at the end of the file or after an error.
  bool Next();

  // Returns why the row does not fit the header, or "" if it does. Only then does it have cells.
  std::string Misfit() const;
  std::string_view cell(size_t column) const { return fields_[positions_[column]]; }
  size_t line() const { return line_; }  // where the row begins

  // Returns an error that begins with "PATH:LINE: ".
  quern::Status Error(const std::string& what) const;
  // Returns the first error, which names the file and the fix.
  const quern::Status& status() const { return file_.status().ok() ? status_ : file_.status(); }

 private:
  quern::Status FindHeader(const std::vector<Column>& columns);
  quern::Status UseHeader(const std::vector<Column>& columns);
  bool ReadRecord();
  bool Parse(std::string_view text);

  TextFile file_;
  csv_parser parser_;
  quern::Status status_;
  std::vector<std::string> fields_;
  bool record_ended_ = false;
  size_t line_ = 0;
  size_t width_ = 0;               // of the header
  std::vector<size_t> positions_;  // of the wanted columns among the fields
};

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_TABLE_H_
