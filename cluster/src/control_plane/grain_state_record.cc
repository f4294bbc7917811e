#include "grain_state_record.h"

#include <utility>

#include <google/protobuf/unknown_field_set.h>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/wire_convert.h"

namespace quern::cluster {
namespace {

// Protobuf parses most messages of other types, too: it keeps a field whose number it knows, but
// whose wire type differs, among the unknown ones. A newer version only adds numbers.
bool HasFieldOfAnotherType(const google::protobuf::Message& message) {
  const google::protobuf::UnknownFieldSet& unknown =
      message.GetReflection()->GetUnknownFields(message);
  for (int i = 0; i < unknown.field_count(); ++i) {
    if (message.GetDescriptor()->FindFieldByNumber(unknown.field(i).number()) != nullptr)
      return true;
  }
  return false;
}

}  // namespace

StatusOr<GrainId> IdOfStateKey(std::string_view cluster, const std::string& key) {
  const std::string root = EscapeKeyToken(cluster) + ".state.";
  const size_t dot = key.find('.', root.size());
  if (key.starts_with(root) && dot != std::string::npos) {
    const auto kind = UnescapeKeyToken(key.substr(root.size(), dot - root.size()));
    const auto rest = UnescapeKeyToken(key.substr(dot + 1));
    if (kind.ok() && rest.ok()) return GrainId(*kind, *rest);
  }
  return absl::DataLossError("the record " + key + " is not a state");
}

StatusOr<GrainStateRecord> GrainStateRecord::Parse(std::string_view bytes, uint64_t revision) {
  GrainStateRecord record;
  record.revision_ = revision;
  if (bytes.empty() ||
      !record.state_.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
      HasFieldOfAnotherType(record.state_) || HasFieldOfAnotherType(record.state_.epoch())) {
    return absl::DataLossError("the stored bytes are not a grain's state");
  }
  return record;
}

Epoch GrainStateRecord::epoch() const { return FromProto(state_.epoch()); }

StateSnapshot GrainStateRecord::snapshot() const {
  StateSnapshot snapshot;
  if (!exists()) return snapshot;
  snapshot.data = state_.data();
  snapshot.schema_version = state_.schema_version();
  for (const v1::SourceMark& mark : state_.marks()) {
    snapshot.marks.insert_or_assign(mark.source(), mark.sequence());
  }
  return snapshot;
}

ResolvedWrite GrainStateRecord::Resolve(const UnknownWrite& write) const {
  return ResolveWrite(write, SeenRecord{revision_, nonce()}, state_.recent_writes());
}

void GrainStateRecord::Stamp(const Epoch& epoch, uint64_t nonce, const std::string& writer) {
  ToProto(epoch, state_.mutable_epoch());
  state_.set_nonce(nonce);
  state_.set_writer(writer);
}

GrainStateRecord GrainStateRecord::Claimed() const {
  GrainStateRecord next = *this;
  if (revision_ == 0) {
    next.state_.set_tombstone(true);  // claimed, never saved
  } else {
    PushWriteMark(next.state_.mutable_recent_writes(), revision_, "", nonce(),
                  kStateRecentWritesMax);
  }
  return next;
}

GrainStateRecord GrainStateRecord::Saved(const StateSnapshot& snapshot) const {
  GrainStateRecord next = *this;
  next.state_.set_tombstone(false);
  next.state_.set_data(snapshot.data);
  next.state_.set_schema_version(snapshot.schema_version);
  next.state_.clear_marks();
  for (const auto& [source, sequence] : snapshot.marks) {
    v1::SourceMark* mark = next.state_.add_marks();
    mark->set_source(source);
    mark->set_sequence(sequence);
  }
  return next;
}

GrainStateRecord GrainStateRecord::Cleared() const {
  GrainStateRecord next = WithoutData();
  next.state_.set_tombstone(true);
  return next;
}

GrainStateRecord GrainStateRecord::WithoutData() const {
  GrainStateRecord emptied = *this;
  emptied.state_.clear_data();
  emptied.state_.clear_marks();
  emptied.state_.clear_schema_version();
  // Protobuf keeps the memory of a cleared field, but does not copy it.
  return GrainStateRecord(std::as_const(emptied));
}

}  // namespace quern::cluster
