#include "relocation/eager_list.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/internal/typed_records.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster {
namespace {

constexpr size_t kSmallPartBytesMax = size_t{8} << 10;

size_t BytesOf(const GrainId& id) {
  constexpr size_t kFieldBytesMax = 9;
  return id.kind.size() + id.key.size() + kFieldBytesMax;
}

}  // namespace

EagerList::EagerList(EagerRecords records, const remoting::ProcessId& self, uint64_t incarnation,
                     std::function<bool()> may_write)
    : records_(std::move(records)),
      incarnation_(incarnation),
      may_write_(std::move(may_write)),
      host_{.key = records_.HostKey(self)} {}

void EagerList::AddNow(const GrainId& id, std::function<void()> done) {
  AddTo(id, kSmallPartBytesMax);
  Part& part = *part_of_[id];
  part.await_next.push_back(std::move(done));
  Changed(part);
  Flush();
}

void EagerList::AddTo(const GrainId& id, size_t part_bytes_max) {
  if (Contains(id)) return;
  if (parts_.empty()) Changed(host_);
  const size_t limit = std::min(part_bytes_max, records_.plane().value_bytes_max());
  auto part = std::ranges::find_if(parts_, [&](const Part& one) {
    return one.bytes_max == limit && one.bytes + BytesOf(id) <= limit;
  });
  if (part == parts_.end()) {
    const std::string number = std::to_string(parts_.size());
    part = parts_.insert(part, Part{{.key = records_.PartsPrefix(host_.key) + "." + number}});
    part->bytes_max = limit;
  }
  part->grains.insert(id);
  part->bytes += BytesOf(id);
  part_of_[id] = &*part;
  Changed(*part);
}

void EagerList::Remove(const GrainId& id) {
  const auto found = part_of_.extract(id);
  if (found.empty()) return;
  Part& part = *found.mapped();
  part.grains.erase(id);
  part.bytes -= BytesOf(id);
  Changed(part);
}

void EagerList::Changed(Stored& record) {
  record.changed = true;
  if (std::exchange(flush_is_due_, true)) return;
  records_.After(kEagerWriteEvery, [this] {
    flush_is_due_ = false;
    if (!Flush() && !may_write_()) Changed(host_);  // looks again later
  });
}

bool EagerList::Flush() {
  const auto is_due = [this](const Stored& record) {
    return record.changed && !record.writing && may_write_();
  };
  if (is_due(host_)) {
    v1::EagerHost host;
    host.set_incarnation(incarnation_);
    Write(host_, host.SerializeAsString());
  }
  bool done = !host_.changed && !host_.writing;
  for (Part& part : parts_) {
    if (is_due(part)) {
      v1::EagerGrains list;
      for (const GrainId& id : part.grains) {
        v1::EagerGrains::Grain& grain = *list.add_grains();
        grain.set_kind(id.kind);
        grain.set_key(id.key);
      }
      Write(part, part.grains.empty() ? std::nullopt : std::optional(list.SerializeAsString()));
    }
    done = done && !part.changed && !part.writing;
  }
  return done;
}

void EagerList::Write(Stored& record, std::optional<std::string> value) {
  record.changed = false;
  if (!value && record.revision == 0) return;
  record.writing = true;
  for (auto& waiting : std::exchange(record.await_next, {})) {
    record.await_this.push_back(std::move(waiting));
  }
  const auto done = records_.Posted([this, &record, deletes = !value](const CasResult& result) {
    if (result.outcome != CasOutcome::kApplied) return ReadRevision(record);
    record.revision = deletes ? 0 : result.revision;
    OnWritten(record);
  });
  ControlPlane& plane = records_.plane();
  constexpr Duration kTimeout = EagerRecords::kTimeout;
  if (!value) return plane.Delete(Table::kControl, record.key, record.revision, kTimeout, done);
  internal::WriteRecord(plane, Table::kControl, record.key, *std::move(value), record.revision,
                        kTimeout, done);
}

// A part is found only through the record of its host, so its callers wait for that one, too.
void EagerList::OnWritten(Stored& record) {
  record.writing = false;
  for (auto& done : std::exchange(record.await_this, {})) {
    host_.revision != 0 ? done() : host_.await_this.push_back(std::move(done));
  }
  if (record.changed) Changed(record);
  if (!record.await_next.empty()) Flush();
}

// This process is the only writer, so it simply writes again at the revision that it finds.
void EagerList::ReadRevision(Stored& record) {
  records_.plane().Get(Table::kControl, record.key, EagerRecords::kTimeout,
                       records_.Posted([this, &record](const StatusOr<Record>& read) {
                         if (read.ok()) record.revision = read->revision;
                         if (absl::IsNotFound(read.status())) record.revision = 0;
                         record.writing = false;
                         Changed(record);
                       }));
}

}  // namespace quern::cluster
