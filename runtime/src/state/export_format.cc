#include "state/export_format.h"

#include <algorithm>
#include <istream>
#include <ostream>
#include <string>
#include <string_view>
#include <utility>

#include <xxhash.h>

#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/loss_id.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/row_archive.h"

namespace quern::internal {
namespace {

constexpr std::string_view kVersion = "1\n";
constexpr std::string_view kVersionWithParts = "2\n";
constexpr std::string_view kJsonPart = "quern.store.json";
constexpr uint64_t kRowsBarrier = UINT64_MAX;
constexpr size_t kNumberBytes = 8;
// A frame is read in such pieces, so that a damaged length allocates no more than the stream has.
constexpr size_t kPieceBytes = 1 << 20;

void PutNumber(uint64_t number, std::string& out) {
  for (size_t i = 0; i < kNumberBytes; ++i) out.push_back(static_cast<char>(number >> (8 * i)));
}

void PutText(std::string_view text, std::string& out) {
  PutNumber(text.size(), out);
  out.append(text);
}

// Takes numbers and texts from the front of some bytes. Past their end it is no longer ok().
class Fields {
 public:
  explicit Fields(std::string_view bytes) : rest_(bytes) {}

  uint64_t Number() {
    uint64_t number = 0;
    const std::string_view bytes = Take(kNumberBytes);
    for (size_t i = 0; i < bytes.size(); ++i) {
      number |= uint64_t{static_cast<uint8_t>(bytes[i])} << (8 * i);
    }
    return number;
  }
  std::string Text() { return std::string(Take(Number())); }

  bool ok() const { return ok_; }
  bool empty() const { return rest_.empty(); }

 private:
  std::string_view Take(size_t count) {
    ok_ &= count <= rest_.size();
    const std::string_view taken = rest_.substr(0, count);
    rest_.remove_prefix(taken.size());
    return taken;
  }

  std::string_view rest_;
  bool ok_ = true;
};

Status Checked(const std::ostream& out) {
  if (out) return absl::OkStatus();
  return absl::UnavailableError(
      "export states: cannot write: is the file open, and is there space?");
}

Status WriteFrame(const std::string& body, std::ostream& out) {
  std::string frame;
  PutText(body, frame);
  PutNumber(XXH3_64bits(body.data(), body.size()), frame);
  return Checked(out << frame);
}

Status WriteEndFrame(uint64_t number, std::ostream& out) {
  std::string body;
  PutText("", body);
  PutNumber(number, body);
  return WriteFrame(body, out);
}

// Returns fewer bytes at the end of the stream, which has then failed.
std::string ReadBytes(std::istream& in, uint64_t count) {
  std::string bytes;
  while (in && bytes.size() < count) {
    const size_t had = bytes.size();
    bytes.resize(had + std::min<uint64_t>(count - had, kPieceBytes));
    in.read(bytes.data() + had, static_cast<std::streamsize>(bytes.size() - had));
    bytes.resize(had + static_cast<size_t>(in.gcount()));
  }
  return bytes;
}

uint64_t ReadNumber(std::istream& in) { return Fields(ReadBytes(in, kNumberBytes)).Number(); }

Status Damaged(const char* problem, size_t count) {
  return absl::DataLossError(std::string("import states: the export ") + problem + " after " +
                             std::to_string(count) + " states: export them again");
}

}  // namespace

ExportWriter::ExportWriter(std::ostream& out, bool has_parts) : out_(out) {
  out_ << kExportMagic << (has_parts ? kVersionWithParts : kVersion);
}

Status ExportWriter::Add(const StoredState& state) {
  const bool is_rows = state.id.kind == kRowsPart;
  const bool follows_rows = std::exchange(follows_rows_, is_rows);
  if (HasRows(state.snapshot)) {
    if (!follows_rows) return LacksRows(state.id);
    ++frames_;
    if (Status written = WriteEndFrame(kRowsBarrier, out_); !written.ok()) return written;
  }
  std::string body;
  if (!state.snapshot.json.empty()) {
    for (const std::string_view text :
         {kJsonPart, std::string_view(), std::string_view(state.snapshot.json)})
      PutText(text, body);
    PutNumber(0, body);
    ++frames_;
    if (Status written = WriteFrame(std::exchange(body, {}), out_); !written.ok()) return written;
  }
  PutText(state.id.kind, body);
  PutText(state.id.key, body);
  PutText(state.snapshot.data, body);
  PutNumber(state.snapshot.schema_version, body);
  for (const auto& [source, sequence] : state.snapshot.marks) {
    PutText(source, body);
    PutNumber(sequence, body);
  }
  ++frames_;
  if (!is_rows && !IsHistoryPart(state)) ++count_;
  return WriteFrame(body, out_);
}

StatusOr<size_t> ExportWriter::Finish() {
  Status written = WriteEndFrame(frames_, out_);
  written.Update(Checked(out_.flush()));
  if (!written.ok()) return written;
  return count_;
}

void RecordsDigest::Add(const StoredState& record) {
  uint64_t hash = record.snapshot.schema_version;
  const auto mix = [&hash](const std::string& text) {
    hash = XXH3_64bits_withSeed(text.data(), text.size(), hash);
  };
  mix(record.id.kind);
  mix(record.id.key);
  mix(record.snapshot.data);
  for (const auto& [source, sequence] : record.snapshot.marks)
    mix(source + "=" + std::to_string(sequence));
  sum_ += hash;
}

std::string RecordsDigest::ToString() const { return LossIdOf(sum_); }

Status ReadExport(std::istream& in, const StateCatalog::Visitor& visit) {
  if (!in) return absl::InvalidArgumentError("import states: cannot read: is the file open?");
  if (ReadBytes(in, kExportMagic.size()) != kExportMagic) {
    return absl::InvalidArgumentError("import states: the input was not made by ExportStates()");
  }
  const std::string version = ReadBytes(in, kVersion.size());
  if (version != kVersion && version != kVersionWithParts) {
    return absl::InvalidArgumentError("import states: the export needs a newer version of Quern");
  }
  std::string json;
  for (size_t count = 0;; ++count) {
    const std::string body = ReadBytes(in, ReadNumber(in));
    const uint64_t hash = ReadNumber(in);
    if (!in) return Damaged("ends too early", count);
    if (hash != XXH3_64bits(body.data(), body.size())) return Damaged("is damaged", count);
    Fields fields(body);
    StoredState state{.id = {}, .exists = true};
    state.id.kind = fields.Text();
    if (state.id.kind.empty()) {
      const uint64_t number = fields.Number();
      if (number == kRowsBarrier) continue;
      return number == count ? absl::OkStatus() : Damaged("has a wrong count", count);
    }
    state.id.key = fields.Text();
    state.snapshot.data = fields.Text();
    state.snapshot.schema_version = static_cast<uint32_t>(fields.Number());
    while (!fields.empty()) {
      const std::string source = fields.Text();
      state.snapshot.marks[source] = fields.Number();
    }
    if (!fields.ok()) return Damaged("is damaged", count);
    if (state.id.kind == kJsonPart) {
      json = std::move(state.snapshot.data);
      continue;
    }
    state.snapshot.json = std::exchange(json, {});
    if (Status visited = visit(state); !visited.ok()) return visited;
  }
}

StoredState RecordOfPart(const HistoryPart& part) {
  StoredState record{.id = {kFeedPart, part.kind}, .exists = true};
  std::string& out = record.snapshot.data;
  const auto put = [&out](std::initializer_list<uint64_t> numbers) {
    for (const uint64_t number : numbers) PutNumber(number, out);
  };
  if (const auto* const archived = std::get_if<ArchivedEvent>(&part.content)) {
    const auto& [position, key, event] = archived->entry;
    record.id.kind = kEventPart;
    for (const std::string* text : {&key, &event.type, &event.data, &event.json})
      PutText(*text, out);
    put({position, event.number, static_cast<uint64_t>(event.time.time_since_epoch().count()),
         uint64_t{archived->deleted}});
  } else if (const auto* const named = std::get_if<ArchivedOffset>(&part.content)) {
    const ProjectionOffset& offset = named->offset;
    record.id.kind = kOffsetPart;
    PutText(named->name, out);
    put({offset.revision, offset.position, offset.stream, uint64_t{offset.paused}});
  } else {
    put({std::get<ArchivedFeed>(part.content).last});
  }
  return record;
}

// The elements of a braced list are evaluated in order.
StatusOr<HistoryPart> PartOfRecord(const StoredState& record) {
  HistoryPart part{.kind = record.id.key};
  Fields in(record.snapshot.data);
  if (record.id.kind == kEventPart) {
    FeedEvent entry{.key = in.Text(),
                    .event = {.type = in.Text(), .data = in.Text(), .json = in.Text()}};
    entry.position = in.Number();
    entry.event.number = in.Number();
    entry.event.time = WallTime(Duration(static_cast<int64_t>(in.Number())));
    part.content = ArchivedEvent{std::move(entry), in.Number() != 0};
  } else if (record.id.kind == kOffsetPart) {
    part.content = ArchivedOffset{
        in.Text(), {in.Number(), in.Number(), in.Number(), in.Number() != 0, /*restored=*/true}};
  } else {
    part.content = ArchivedFeed{in.Number()};
  }
  if (in.ok()) return part;
  return absl::DataLossError("import states: the history of " + part.kind + " is damaged");
}

StoredState RecordOfRows(const StoredState& state, const std::vector<StoredRow>& rows) {
  StoredState record{.id = {kRowsPart, state.id.kind}, .exists = true};
  record.snapshot.marks = state.snapshot.marks;
  std::string& out = record.snapshot.data;
  PutText(state.id.key, out);
  for (const StoredRow& row : rows) {
    for (const std::string* text : {&row.part, &row.key, &*row.data}) PutText(*text, out);
    PutNumber(uint64_t{row.due.has_value()}, out);
    if (row.due) PutNumber(static_cast<uint64_t>(row.due->time_since_epoch().count()), out);
  }
  return record;
}

StatusOr<GrainId> AppendRowsOfRecord(const StoredState& record, std::vector<StoredRow>& rows) {
  Fields in(record.snapshot.data);
  GrainId id(record.id.key, in.Text());
  while (!in.empty()) {
    StoredRow& row = rows.emplace_back(StoredRow{in.Text(), in.Text(), in.Text()});
    if (in.Number() != 0) row.due = WallTime(Duration(static_cast<int64_t>(in.Number())));
  }
  if (in.ok() && !id.kind.empty()) return id;
  return absl::DataLossError("import states: the rows of " + id.ToString() + " are damaged");
}

Status LacksRows(const GrainId& id) {
  return absl::FailedPreconditionError(
      "the state of " + id.ToString() +
      " has rows that its catalog does not show: export it from the catalog of the store itself");
}

}  // namespace quern::internal
