#include "quarantine/node_quarantine.h"

#include <elf.h>
#include <link.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>
#include <string>
#include <utility>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

#include "quarantine/crash_recorder.h"
#include "quern/cluster/events.h"
#include "quern/runtime/random.h"
#include "quern/runtime/shutdown.h"

namespace quern::internal {
namespace {

// Copies the build id from the notes of the first object, which is the program (dl_iterate_phdr(3), elf(5)).
int ReadBuildId(dl_phdr_info* program, size_t /*size*/, void* id) {
  for (size_t i = 0; i < program->dlpi_phnum; ++i) {
    const ElfW(Phdr)& segment = program->dlpi_phdr[i];
    if (segment.p_type != PT_NOTE) continue;
    const size_t align = segment.p_align == 8 ? 8 : 4;
    const auto padded = [align](size_t offset) { return (offset + align - 1) / align * align; };
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader gives addresses as integers
    const auto* const notes = reinterpret_cast<const char*>(program->dlpi_addr + segment.p_vaddr);
    for (size_t at = 0; at + sizeof(ElfW(Nhdr)) <= segment.p_memsz;) {
      ElfW(Nhdr) note;
      std::memcpy(&note, notes + at, sizeof note);
      const size_t value = padded(at + sizeof note + note.n_namesz);
      if (note.n_type == NT_GNU_BUILD_ID && value + note.n_descsz <= segment.p_memsz)
        static_cast<std::string*>(id)->assign(notes + value, note.n_descsz);
      at = padded(value + note.n_descsz);
    }
  }
  return 1;
}

// Returns a name that changes with app_version, and with each other build of the program.
std::string ReleaseOf(const ClusterNodeOptions& options) {
  std::string id;
  dl_iterate_phdr(&ReadBuildId, &id);
  if (!id.empty()) return options.app_version + "/" + absl::BytesToHexString(id);
  std::error_code ignored;
  return absl::StrCat(options.app_version, "/",
                      std::filesystem::file_size("/proc/self/exe", ignored));
}

// The nodes of one process share this name. The pid distinguishes a child of fork().
std::string NameOfProcess() {
  static const uint64_t number = SystemRandom().Next();
  return absl::StrCat(absl::Hex(number), "-", getpid());
}

}  // namespace

NodeQuarantine::~NodeQuarantine() {
  subscriptions_.clear();
  if (recorder_ != nullptr) recorder_->Stop();
}

Status NodeQuarantine::Start(System& system, const ClusterNodeOptions& options,
                             const Stores& stores, std::function<cluster::ViewInfo()> view) {
  if (stores.plane == nullptr && stores.catalog == nullptr) return absl::OkStatus();
  const ProcessRecord self{
      .process = NameOfProcess(), .node = options.node, .release = ReleaseOf(options)};
  auto& quarantine = system.Service<Quarantine>();
  recorder_ = std::make_shared<CrashRecorder>(CrashRecorder::Parts{
      stores.plane == nullptr
          ? CrashStoreIn(*stores.catalog)
          : CrashStoreIn(*stores.plane, options.cluster, self.process + "-" + self.node),
      self, std::move(view), quarantine, system.logger()});
  if (Status started = recorder_->Start(); !started.ok()) return started;
  quarantine.Attach(recorder_);
  CrashRecorder* const recorder = recorder_.get();
  if (stores.plane == nullptr) recorder->AwaitRecord();
  auto evicted = system.events().Subscribe<cluster::MemberEvicted>(
      [recorder](const cluster::MemberEvicted&) { recorder->OnViewChange(); });
  if (!evicted.ok()) return evicted.status();
  subscriptions_.push_back(*std::move(evicted));
  auto joined = system.events().Subscribe<cluster::MemberJoined>(
      [recorder, node = self.node](const cluster::MemberJoined& member) {
        if (member.node == node) recorder->OnViewChange();
      });
  if (!joined.ok()) return joined.status();
  subscriptions_.push_back(*std::move(joined));
  return system.shutdown().On(ShutdownPhase::kBeforeStop, "note the orderly stop", [recorder] {
    recorder->Retire();
    return absl::OkStatus();
  });
}

void NodeQuarantine::OnJoined() {
  if (recorder_ != nullptr) recorder_->AwaitRecord();
}

}  // namespace quern::internal
