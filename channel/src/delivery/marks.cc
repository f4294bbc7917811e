#include "quern/channel/delivery/marks.h"

#include <algorithm>
#include <limits>

#include <absl/cleanup/cleanup.h>

#include "quern/runtime/internal/utf8.h"
#include "quern/support/cause.h"

namespace quern {
namespace delivery {

// The stored form of Marks: a protobuf message.
struct MarksRecord {
  uint32_t version = 0;
  uint64_t forgotten = 0;
  std::vector<uint64_t> streams;  // the most recent one last
  std::vector<uint64_t> marks;
};

void EncodeParcel(const Parcel& parcel, std::string* out) {
  DerivedCodec<Parcel>::Encode(parcel, out);
}

Status DecodeParcel(std::string_view bytes, Parcel* parcel) {
  return DerivedCodec<Parcel>::Decode(bytes, parcel);
}

}  // namespace delivery

namespace {

constexpr uint32_t kMarksVersion = 1;

void Refuse(const Status& why, Confirmation* confirmation) {
  const std::string_view text(why.message().data(), why.message().size());
  confirmation->refusal_code = static_cast<int32_t>(why.code());
  confirmation->refusal = quern::internal::Utf8Prefix(text, kRefusalBytesMax);
  const std::string causes = support::CausesToWire(why);
  if (!causes.empty()) confirmation->refusal_causes = causes;
}

}  // namespace

// `handle` may suspend, and other handlers may change the entries meanwhile. So no reference to an
// entry is kept across it.
Confirmation Marks::ApplyEncoded(const delivery::Parcel& parcel,
                                 const std::function<Status(std::string_view)>& handle) {
  Confirmation confirmation;
  if (parcel.first == 0 ||
      parcel.first > std::numeric_limits<uint64_t>::max() - parcel.messages.size()) {
    Refuse(absl::InvalidArgumentError("the numbers of the batch are out of range"), &confirmation);
    return confirmation;
  }
  Entry& entry = Touch(parcel.stream);
  if (entry.applying) {
    confirmation.mark = entry.mark;
    Refuse(absl::UnavailableError("the consumer still handles an earlier batch"), &confirmation);
    return confirmation;
  }
  entry.mark = std::max(entry.mark, parcel.first - 1);
  entry.applying = true;
  confirmation.mark = entry.mark;
  const absl::Cleanup finish = [&] { Touch(parcel.stream).applying = false; };
  uint64_t sequence = parcel.first - 1;
  for (const std::string& message : parcel.messages) {
    if (++sequence <= confirmation.mark) {
      ++confirmation.duplicates;
      continue;
    }
    if (const Status handled = handle(message); !handled.ok()) {
      Refuse(handled, &confirmation);
      break;
    }
    confirmation.mark = sequence;
    Touch(parcel.stream) = {parcel.stream, sequence, /*applying=*/true};
  }
  return confirmation;
}

Marks::Entry& Marks::Touch(uint64_t stream) {
  const auto found = std::find_if(entries_.rbegin(), entries_.rend(),
                                  [stream](const Entry& entry) { return entry.stream == stream; });
  if (found != entries_.rend()) {
    std::rotate(std::prev(found.base()), found.base(), entries_.end());
    return entries_.back();
  }
  while (entries_.size() >= producers_max_) {
    const auto oldest = std::ranges::find(entries_, false, &Entry::applying);
    if (oldest == entries_.end()) break;
    entries_.erase(oldest);
    ++forgotten_;
  }
  return entries_.emplace_back(Entry{.stream = stream});
}

void Codec<Marks>::Encode(const Marks& marks, std::string* out) {
  delivery::MarksRecord record{kMarksVersion, marks.forgotten_, {}, {}};
  for (const Marks::Entry& entry : marks.entries_) {
    record.streams.push_back(entry.stream);
    record.marks.push_back(entry.mark);
  }
  DerivedCodec<delivery::MarksRecord>::Encode(record, out);
}

Status Codec<Marks>::Decode(std::string_view bytes, Marks* marks) {
  delivery::MarksRecord record;
  Status read = DerivedCodec<delivery::MarksRecord>::Decode(bytes, &record);
  if (!read.ok()) return read;
  if (record.version > kMarksVersion) {
    return absl::FailedPreconditionError("the marks have format " + std::to_string(record.version) +
                                         ", which needs a newer version of Quern");
  }
  if (record.streams.size() != record.marks.size()) {
    return absl::DataLossError("malformed marks: not every producer has exactly one");
  }
  marks->forgotten_ = record.forgotten;
  marks->entries_.clear();
  for (size_t i = 0; i < record.streams.size(); ++i) {
    marks->entries_.push_back({.stream = record.streams[i], .mark = record.marks[i]});
  }
  return absl::OkStatus();
}

}  // namespace quern
