#include "state_store/last_save.h"

#include <fcntl.h>
#include <sys/mman.h>

#include <cerrno>
#include <cstddef>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <span>
#include <string_view>
#include <system_error>

#include "quern/cluster/internal/blocking_calls.h"
#include "quern/runtime/internal/layout.h"
#include "quern/support/fd.h"
#include "quern/support/private_files.h"

namespace quern::internal {

// Stored, in the byte order of the machine.
struct LastSave::Entry {
  // Returns the bytes from `number` to the end of the id.
  std::string_view Content() const {
    return {reinterpret_cast<const char*>(this) + offsetof(Entry, number),
            offsetof(Entry, id) - offsetof(Entry, number) + kind_bytes + key_bytes};
  }
  bool IsWhole() const {
    return size_t{kind_bytes} + key_bytes <= sizeof id && checksum == ChecksumOfValue(Content());
  }
  std::string_view kind() const { return {id, kind_bytes}; }
  std::string_view key() const { return {id + kind_bytes, key_bytes}; }

  uint64_t checksum;
  uint64_t number;  // the entry with the higher one counts
  uint64_t boot;
  uint64_t store_id;
  uint64_t round;
  uint64_t position;
  uint64_t revision;  // 0: no save follows the pulse
  uint32_t may_be_cleared;
  uint16_t kind_bytes;
  uint16_t key_bytes;
  char id[4032];
};

namespace {

constexpr size_t kLastSaveSlots = 2;

// Returns 0 if the kernel does not tell.
uint64_t NumberOfBoot() {
  std::string id;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> id;
  return id.empty() ? 0 : uint64_t{ChecksumOfValue(id)} + 1;
}

}  // namespace

// The blocks are allocated first, because a full disk would otherwise raise SIGBUS.
StatusOr<std::unique_ptr<LastSave>> LastSave::Open(const std::string& path) {
  constexpr size_t kBytes = kLastSaveSlots * sizeof(Entry);
  support::CreatePrivateFolder(std::filesystem::path(path).parent_path());
  const support::Fd file(
      ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, support::kPrivateFileMode));
  int error = file.valid() ? ::posix_fallocate(file.get(), 0, kBytes) : errno;
  if (error == 0) {
    void* const slots = ::mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
    if (slots != MAP_FAILED)
      return std::unique_ptr<LastSave>(new LastSave(static_cast<Entry*>(slots)));
    error = errno;
  }
  return absl::FailedPreconditionError(
      "cannot write " + path + ", without which a restart may miss the loss of the last saves: " +
      std::generic_category().message(error) +
      ": free space in the data folder, or let this user write to that file");
}

LastSave::LastSave(Entry* slots)
    : boot_(NumberOfBoot()), slots_(slots), entry_(std::make_unique<Entry>()) {
  for (const Entry& slot : std::span(slots, kLastSaveSlots)) {
    if (slot.IsWhole() && slot.number > entry_->number) *entry_ = slot;
  }
}

LastSave::~LastSave() { ::munmap(slots_, kLastSaveSlots * sizeof(Entry)); }

// After a power failure the file may have any earlier save, whose grain may have been cleared since.
StatusOr<StoreMark> LastSave::Witness(StateStore& store, Duration timeout) {
  absl::ReleasableMutexLock lock(&mutex_);
  const Entry left = *entry_;
  lock.Release();
  StoreMark mark{left.store_id, left.round, left.position};
  if (left.revision == 0 || left.boot != boot_ || boot_ == 0) return mark;
  const GrainId id{left.kind(), left.key()};
  const StatusOr<ClaimedState> found =
      BlockFor<ClaimedState>(timeout, [&](auto done) { store.Claim(id, Epoch(), timeout, done); });
  // The grain reports a damaged record itself, and one that is active again shows nothing.
  if (absl::IsDataLoss(found.status()) || absl::IsAborted(found.status())) return mark;
  if (!found.ok()) return found.status();
  // The claim has raised the revision. The record of a cleared grain is deleted.
  const bool is_lost =
      found->exists ? found->claim.revision <= left.revision : left.may_be_cleared == 0;
  if (is_lost) mark.position |= (uint64_t{1} << StoreMark::kPulseBits) - 1;
  return mark;
}

uint64_t LastSave::saves() const {
  const absl::MutexLock lock(&mutex_);
  return saves_;
}

void LastSave::NotePulse(const StoreMark& mark, uint64_t saves_before) {
  const absl::MutexLock lock(&mutex_);
  entry_->store_id = mark.id;
  entry_->round = mark.round;
  entry_->position = mark.position;
  if (saves_ == saves_before) entry_->revision = entry_->kind_bytes = entry_->key_bytes = 0;
  Publish();
}

void LastSave::NoteWrite(const StateClaim& written, bool is_cleared) {
  const GrainId& id = written.id;
  const absl::MutexLock lock(&mutex_);
  if (id.kind.size() + id.key.size() > sizeof entry_->id) return;
  ++saves_;
  entry_->revision = written.revision;
  entry_->may_be_cleared = is_cleared ? 1 : 0;
  entry_->kind_bytes = static_cast<uint16_t>(id.kind.copy(entry_->id, id.kind.size()));
  entry_->key_bytes =
      static_cast<uint16_t>(id.key.copy(entry_->id + id.kind.size(), id.key.size()));
  Publish();
}

void LastSave::NoteClearing(const GrainId& id) {
  const absl::MutexLock lock(&mutex_);
  if (entry_->kind() != id.kind || entry_->key() != id.key) return;
  entry_->may_be_cleared = 1;
  Publish();
}

void LastSave::Publish() {
  entry_->boot = boot_;
  ++entry_->number;
  const std::string_view content = entry_->Content();
  entry_->checksum = ChecksumOfValue(content);
  std::memcpy(&slots_[entry_->number % kLastSaveSlots], entry_.get(),
              offsetof(Entry, number) + content.size());
}

}  // namespace quern::internal
