// A JointSave implements SaveAll() on a control plane. All its records get the same nonce, so after a lost
// answer any one of them can prove the commit. Used by one callback at a time, except that reads run in parallel.

#ifndef QUERN_CLUSTER_SRC_CONTROL_PLANE_JOINT_SAVE_H_
#define QUERN_CLUSTER_SRC_CONTROL_PLANE_JOINT_SAVE_H_

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "state_operation.h"

namespace quern::cluster {

class JointSave : public std::enable_shared_from_this<JointSave> {
 public:
  using Core = ControlPlaneStateStore::Core;
  using Done = std::function<void(StatusOr<std::vector<StateClaim>>)>;

  JointSave(std::shared_ptr<Core> core, std::vector<StateWrite> writes, Duration timeout,
            Done done);

  void Start();

 private:
  struct Member {
    StateWrite write;
    std::string key;
    std::optional<GrainStateRecord> offered = {};  // it needs the record at the claim's revision
    StatusOr<GrainStateRecord> read = absl::UnknownError("");
    std::optional<uint64_t> written = {};  // once the record has shown the commit
  };

  void Rewrite(Member& member, const GrainStateRecord& base) const;
  void Offer();
  void OnOffered(const CasResult& result, const std::vector<uint64_t>& revisions);
  void ReadAll();
  void OnAllRead();
  void Later(void (JointSave::*step)());
  // Answers, and returns true, if the time is up or the store is closed.
  bool GivesUp();
  Status NotWritten() const;
  void Succeed();
  void Refuse(const Member& member);
  Duration Left() const { return deadline_ - core_->options.clock->Now(); }

  const std::shared_ptr<Core> core_;
  const uint64_t nonce_;
  const Time deadline_;
  const Done done_;
  std::vector<Member> members_;
  std::atomic<size_t> reads_{0};
  support::Backoff backoff_{kStoreBackoffMin, kStoreBackoffMax};
  std::string last_error_ = "no time left";
  bool in_doubt_ = false;
  bool is_stored_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_CONTROL_PLANE_JOINT_SAVE_H_
