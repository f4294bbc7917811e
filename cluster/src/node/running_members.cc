#include "quern/cluster/internal/running_members.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "member/member_list.h"
#include "node/node_options.h"
#include "node/store_probe.h"
#include "process/exit_lock.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/network_host.h"
#include "quern/cluster/run_and_wait.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "view/view_record.h"

namespace quern::cluster::internal {
namespace {

constexpr Duration kSurveyTimeout = std::chrono::seconds(2);  // of one call
// A read may be stale, and members that share the control plane may be about to notice its loss.
constexpr int kRenewalsSurveyed = 3;
constexpr int kSurveysPerRenewal = 4;

struct RunningMember {
  Member member;
  ViewPtr view;  // its own
  Status probe;
};

// A client of the cluster that asks nodes for their view, and to read its store probe.
class MemberSurvey final : private remoting::NetworkHandler {
 public:
  MemberSurvey(const NodeOptions& options, ControlPlane* global)
      : options_(options), global_(global) {}
  ~MemberSurvey() override {
    if (io_ == nullptr) return;
    io_->Run([this] {
      if (network_ != nullptr) network_->Stop();
      network_.reset();
    });
    io_->Stop();
  }
  MemberSurvey(const MemberSurvey&) = delete;
  MemberSurvey& operator=(const MemberSurvey&) = delete;

  Status Start() {
    remoting::Network::Options network = NetworkOptionsFrom(options_, process_);
    network.identity.role = remoting::NodeRole::kClient;
    network.identity.advertised_address.clear();
    network.listen_address.clear();
    network.logger = &NullLogger();
    auto io = StartIoFor(network);
    if (!io.ok()) return io.status();
    io_ = *std::move(io);
    Status status;
    io_->Run([&] {
      auto started = remoting::Network::Start(std::move(network), io_->transport(), *io_,
                                              SystemClock(), SystemRandom(), this);
      status = started.status();
      if (started.ok()) network_ = *std::move(started);
    });
    return status;
  }

  // Returns the members that answer, or only the first that has found the probe.
  std::vector<RunningMember> Run(const std::vector<std::string>& addresses) {
    WriteProbe();
    const auto round = std::make_shared<Round>();  // its calls may end later
    round->open = addresses.size();
    RunAndWait(*io_, Duration::max(), [&](const std::function<void()>& done) {
      round->done = done;
      for (const std::string& address : addresses) Ask(address, round);
    });
    io_->Run([] {});  // the loop above has ended
    return round->members;
  }

  // Returns true if the probe was stored before the last Run() asked for it.
  bool has_probe() const { return has_probe_; }
  bool is_global() const { return global_ != nullptr; }

 private:
  struct Round {
    void Add(std::optional<RunningMember> running) {
      if (done == nullptr) return;
      const bool decides = running.has_value() && running->probe.ok();
      if (decides) members.clear();
      if (running.has_value()) members.push_back(*std::move(running));
      if (--open == 0 || decides) std::exchange(done, nullptr)();
    }

    size_t open = 0;
    std::vector<RunningMember> members;
    std::function<void()> done;  // null once the result stands
  };

  // Each round writes it, because the control plane may have been replaced since the last one.
  void WriteProbe() {
    ControlPlane& plane = is_global() ? *global_ : *options_.leases;
    const auto result = quern::internal::BlockFor<CasResult>(kSurveyTimeout, [&](auto done) {
      plane.Create(Table::kLease, StoreProbeKey(options_.cluster_id, process_), "1", kSurveyTimeout,
                   done);
    });
    has_probe_ = result.ok() && (result->outcome == CasOutcome::kApplied ||
                                 (result->outcome == CasOutcome::kRefused && !result->permanent));
  }

  // Any process may answer, because a member may have restarted at its address.
  void Ask(const std::string& address, const std::shared_ptr<Round>& round) {
    const auto on_view = [this, address, round](const StatusOr<remoting::SystemBody>& answer) {
      const ViewPtr view = ReadMembers(answer).value_or(nullptr);
      if (view == nullptr) return round->Add({});
      const auto member = std::ranges::find_if(view->members, [&](const Member& listed) {
        return listed.address == address && witnesses_.contains(listed.process_id);
      });
      if (member == view->members.end()) return round->Add({});
      network_->CallSystem(member->peer(),
                           {.type = is_global() ? kGlobalStoreProbeType : kStoreProbeType},
                           kSurveyTimeout, [=](const StatusOr<remoting::SystemBody>& probe) {
                             round->Add(RunningMember{*member, view, probe.status()});
                           });
    };
    network_->CallSystem({.address = address}, MembersRequestFor(nullptr), kSurveyTimeout, on_view);
  }

  void OnSessionUp(const remoting::NodeIdentity& peer) override {
    if (is_global() || peer.datacenter == options_.datacenter) witnesses_.insert(peer.process_id);
  }
  void OnSessionDown(const remoting::SessionEnd&) override {}
  void OnUserMessage(const remoting::NodeIdentity&, remoting::UserMessage, ReplyUser) override {}
  void OnSystemMessage(const remoting::NodeIdentity&, remoting::SystemBody, ReplySystem) override {}
  void OnHigherViewVersion(const remoting::NodeIdentity&, uint64_t) override {}
  Status AdmitPeer(const remoting::NodeIdentity&) override { return absl::OkStatus(); }

  const NodeOptions& options_;
  ControlPlane* const global_;
  const remoting::ProcessId process_ = NewProcessId(SystemRandom());
  bool has_probe_ = false;
  std::unique_ptr<remoting::AsioIo> io_;

  // Used by that thread only.
  std::unique_ptr<remoting::Network> network_;
  std::set<remoting::ProcessId> witnesses_;  // the peers that should share the control plane
};

// Returns the view in the control plane, which is empty if there is none.
//   ABORTED  The control plane is being recovered, or is damaged. The join deals with both.
StatusOr<View> ReadStoredView(const NodeOptions& options) {
  using quern::internal::ReadControl;
  StatusOr<Record> read =
      ReadControl(*options.records, StoreIncarnationKey(options.cluster_id), kSurveyTimeout);
  if (!read.ok()) return read.status();
  if (read->revision == 0) return View();
  v1::StoreIncarnation store;
  if (!store.ParseFromString(read->value) || store.id() == 0)
    return absl::AbortedError("no identity");
  read = ReadControl(*options.records, KeySpace(options.cluster_id, store.id()).Key("view", "main"),
                     kSurveyTimeout);
  if (!read.ok()) return read.status();
  if (read->revision == 0) return View();
  const auto view = ParseViewRecord(read->value);
  if (!view.ok()) return absl::AbortedError("no view");
  return ToView(*view);
}

// A member that is missing from a later view has been evicted, and has yet to learn that.
bool HasForgotten(const View& stored, const RunningMember& running) {
  const auto age = [](const View& view) {
    return std::pair(view.control_plane_incarnation, view.version);
  };
  return stored.Find(running.member.process_id) == nullptr && age(stored) <= age(*running.view);
}

// The stored view is read last, so that of the right control plane is not behind those of the members.
Status SurveyOnce(MemberSurvey& survey, const NodeOptions& options,
                  const std::vector<std::string>& addresses) {
  const std::vector<RunningMember> members = survey.Run(addresses);
  if (members.empty()) return absl::OkStatus();
  const StatusOr<View> stored =
      survey.is_global() ? absl::AbortedError("it has no view") : ReadStoredView(options);
  for (const RunningMember& running : members) {
    const bool uses_another = survey.has_probe() && absl::IsNotFound(running.probe);
    if (!uses_another && !(stored.ok() && HasForgotten(*stored, running))) continue;
    return absl::FailedPreconditionError(
        "the member " + running.member.node_id + " runs at " + running.member.address + ", but " +
        (uses_another ? "uses another control plane than this node"
                      : "is unknown to this node's control plane") +
        ", which may have been wiped, restored or copied. Give all nodes the same one, or stop the "
        "others first");
  }
  return absl::IsAborted(stored.status()) ? absl::OkStatus() : stored.status();
}

}  // namespace

Status CheckRunningMembers(const NodeOptions& options, const std::vector<std::string>& addresses,
                           ControlPlane* global) {
  if (addresses.empty() || options.records == nullptr || options.leases == nullptr)
    return absl::OkStatus();
  MemberSurvey survey(options, global);
  if (!survey.Start().ok())
    return absl::OkStatus();  // the node fails likewise, and names the option
  const Time began = SystemClock().Now();
  const Duration renewal = options.lease.renew_every;
  for (;; quern::internal::PauseThread(renewal / kSurveysPerRenewal)) {
    Status status = SurveyOnce(survey, options, addresses);
    const Duration patience = absl::IsFailedPrecondition(status)
                                  ? SaturatingMultiply(renewal, kRenewalsSurveyed)
                                  : options.join_timeout;
    if (status.ok() || SystemClock().Now() - began >= patience) return status;
  }
}

bool HasRunningNode(const std::string& exit_lock_folder) {
  return ExitLock::IsHeldIn(exit_lock_folder);
}

}  // namespace quern::cluster::internal
