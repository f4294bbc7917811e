#include "quern/cluster/internal/exit_proof.h"

#include <utility>

#include "process/exit_lock.h"
#include "process/process_identity.h"
#include "quern/cluster/process_id.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {

struct ExitProof::Parts {
  explicit Parts(std::string folder) : lock(std::move(folder), id, own) {}

  const remoting::ProcessId id = NewProcessId(SystemRandom());
  const ProcessIdentity own = OwnProcessIdentity();
  const LivingNode living{id};
  const ExitLock lock;
};

ExitProof::ExitProof(std::string folder) : parts_(std::make_unique<Parts>(std::move(folder))) {}

ExitProof::~ExitProof() { parts_->lock.DeleteFilesOutside(View()); }

std::string ExitProof::Describe() const {
  v1::Member self;
  self.set_process_id(ToBytes(parts_->id));
  self.set_pid(parts_->own.pid);
  self.set_pid_start_time(parts_->own.start_time);
  self.set_boot_id(parts_->own.boot_id);
  self.set_host_name(parts_->own.host_name);
  return self.SerializeAsString();
}

bool ExitProof::ShowsExitOf(const std::string& description) const {
  v1::Member stored;
  if (!stored.ParseFromString(description)) return false;
  Member other;
  other.process_id = ProcessIdFromBytes(stored.process_id());
  other.pid = stored.pid();
  other.pid_start_time = stored.pid_start_time();
  other.boot_id = stored.boot_id();
  return parts_->lock.ShowsExitOf(other.process_id) ||
         (stored.host_name() == parts_->own.host_name && ProcessIsGone(other, parts_->own));
}

}  // namespace quern::cluster::internal
