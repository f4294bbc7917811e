#include "relocation/eager_list.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/cluster/internal/typed_records.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster {
namespace {

constexpr size_t kSmallPartBytesMax = size_t{16} << 10;
constexpr Duration kReservationLasts = std::chrono::seconds(10);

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

void EagerList::Add(const GrainId& id) {
  reserved_.erase(id);
  AddTo(id, kEagerRecordBytesMax);
}

// A reservation is in each version of its part, because that part was new.
void EagerList::AddNow(const GrainId& id, std::function<void()> done) {
  if (reserved_.erase(id) > 0) {
    Part& part = *part_of_[id];
    if (part.revision != 0 && host_.revision != 0) return done();
    return (part.revision == 0 ? part.await_this : host_.await_this).push_back(std::move(done));
  }
  AddTo(id, kSmallPartBytesMax);
  Part& part = *part_of_[id];
  part.await_next.push_back(std::move(done));
  Changed(part);
  Flush();
}

void EagerList::Reserve(std::vector<GrainId> grains) {
  std::erase_if(grains, [this](const GrainId& id) { return part_of_.contains(id); });
  const size_t limit = std::min(kEagerRecordBytesMax, records_.plane().value_bytes_max());
  Part* part = nullptr;
  for (const GrainId& id : grains) {
    if (!reserved_.insert(id).second) continue;
    if (part == nullptr || part->bytes + BytesOf(id) > limit) part = &NewPart(limit);
    Insert(id, *part);
  }
  Flush();
  records_.After(kReservationLasts, [this, grains = std::move(grains)] {
    for (const GrainId& id : grains) {
      if (IsReserved(id)) Remove(id);
    }
  });
}

void EagerList::AddTo(const GrainId& id, size_t part_bytes_max) {
  if (part_of_.contains(id)) return;
  const size_t limit = std::min(part_bytes_max, records_.plane().value_bytes_max());
  const auto part = std::ranges::find_if(parts_, [&](const Part& one) {
    return one.bytes_max == limit && one.bytes + BytesOf(id) <= limit;
  });
  Insert(id, part == parts_.end() ? NewPart(limit) : *part);
}

EagerList::Part& EagerList::NewPart(size_t bytes_max) {
  if (parts_.empty()) Changed(host_);
  auto part = std::ranges::find_if(parts_, [](const Part& one) {
    return one.grains.empty() && one.revision == 0 && !one.writing;
  });
  if (part == parts_.end()) {
    const std::string number = std::to_string(parts_.size());
    part = parts_.insert(part, Part{{.key = records_.PartsPrefix(host_.key) + "." + number}});
  }
  part->bytes_max = bytes_max;
  return *part;
}

void EagerList::Insert(const GrainId& id, Part& part) {
  part.grains.insert(id);
  part.bytes += BytesOf(id);
  part_of_[id] = &part;
  Changed(part);
}

void EagerList::Remove(const GrainId& id) {
  reserved_.erase(id);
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
