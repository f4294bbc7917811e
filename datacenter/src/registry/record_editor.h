// A RecordEditor makes an operator's changes to the record of any datacenter. It reads the record,
// changes it, and writes it back by compare-and-set, until that succeeds or the time is up. It never
// touches the lease counter, so a stale record stays stale.
//
// SetDrained(), SetLabels() and Refresh() are thread-safe.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_RECORD_EDITOR_H_
#define QUERN_DATACENTER_SRC_REGISTRY_RECORD_EDITOR_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "registry/record_store.h"
#include "registry/registry_context.h"

namespace quern::datacenter {

class RecordEditor {
 public:
  using Done = std::function<void(Status)>;

  RecordEditor(RegistryContext& context, RecordStore& store);

  // Act as the functions of Registry.
  void SetDrained(const std::string& id, bool drained, const std::string& to, Done done);
  void SetLabels(const std::string& id, std::vector<std::string> labels, Done done);
  void Refresh(const std::string& id, Done done);

  // Ends all unfinished edits with CANCELLED. The executor must have stopped.
  void Cancel();

 private:
  struct Edit;
  using EditPtr = std::shared_ptr<Edit>;  // shared with its timer and its requests

  void Submit(Edit edit, Status valid);
  void Try(const EditPtr& edit);
  void OnRead(const EditPtr& edit, const std::string& id, const StatusOr<cluster::Record>& read);
  void TryLater(const EditPtr& edit);
  void Finish(const EditPtr& edit, const Status& status);
  std::vector<EditPtr> Unfinished() const;

  RegistryContext& context_;
  RecordStore& store_;
  mutable absl::Mutex mutex_;
  std::vector<EditPtr> unfinished_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_RECORD_EDITOR_H_
