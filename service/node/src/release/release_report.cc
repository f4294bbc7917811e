#include "release/release_report.h"

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <utility>

#include <absl/strings/str_cat.h>

#include "control_plane/source_options.h"
#include "homes/home_check.h"
#include "options/environment.h"
#include "quern/runtime/internal/description_place.h"
#include "quern/runtime/internal/message_type.h"
#include "quern/runtime/internal/release_check.h"
#include "quern/runtime/internal/store_front.h"
#include "release/queue_check.h"
#include "state/home_record.h"
#include "state_store/database.h"

namespace quern::internal {
namespace {

constexpr size_t kCheckedStatesPerLogLine = 100'000;

}  // namespace

// To open another kind of control plane would start a server on the files of a running node.
StatusOr<cluster::ControlPlane*> ReleaseReport::Visit(const Plane& plane) {
  using Kind = ControlPlaneUrl::Kind;
  if (plane.url.kind == Kind::kEmbedded) return nullptr;
  if (plane.url.kind != Kind::kNats && plane.url.kind != Kind::kEtcd) {
    return absl::FailedPreconditionError(
        OptionName(plane.options.option) +
        ": the check starts no server: give the nats:// address of the running one");
  }
  auto source = OpenControlPlane(plane.url, plane.options);
  if (!source.ok()) return source.status();
  auto visited = sources_.emplace_back(*std::move(source))->Visit(plane.options.Place());
  if (!visited.ok()) return visited.status();
  return planes_.emplace_back(*std::move(visited)).get();
}

Status ReleaseReport::AddStore(const std::string& database, const Plane& plane) {
  if (!database.empty()) {
    StatusOr<StateDatabase> opened =
        StateDatabase::Open({database, plane.options.Place(), options_.join_timeout, &logger_,
                             /*creates=*/false, /*only_reads=*/true});
    if (!opened.ok()) return opened.status();
    stores_.push_back(
        CheckedStore::Of(opened->name, *databases_.emplace_back(std::move(opened->catalog))));
    return absl::OkStatus();
  }
  const StatusOr<cluster::ControlPlane*> visited = Visit(plane);
  if (!visited.ok()) return visited.status();
  const std::string file = options_.data + "/state.db";
  std::error_code error;
  if (*visited != nullptr) {
    stores_.push_back(CheckedStore::Of(sources_.back()->ToString(), **visited, options_.cluster));
  } else if (stores_.empty() && plane.url.kind == ControlPlaneUrl::Kind::kEmbedded &&
             std::filesystem::exists(file, error)) {
    stores_.push_back(CheckedStore::OfFile(file));
  }
  return absl::OkStatus();
}

void ReleaseReport::AddProgramsStore(std::vector<CheckedStore>& stores, const std::string& name,
                                     StateStore& store) {
  if (auto* const catalog = dynamic_cast<StateCatalog*>(&store))
    return stores.push_back(CheckedStore::Of(name, *catalog));
  Skip(name + " is no StateCatalog, so it cannot be listed");
}

Status ReleaseReport::HostKinds() {
  SystemOptions options = options_.system;
  options.state_store = &memory_.store();
  options.logger = &logger_;
  StatusOr<std::unique_ptr<System>> started = System::Start(std::move(options));
  if (!started.ok()) return started.status();
  system_ = *std::move(started);
  system_->Service<CheckingSystem>().is_set = true;
  system_->network_port().SetServingUntil(kNever - Duration(1));  // so that it activates no grain
  SetKindStoreHook(*system_,
                   [this](const std::string& kind, StateStore& store) -> StatusOr<StateStore*> {
                     if (&store != &memory_.store())
                       AddProgramsStore(stores_of_kinds_[kind], "the store of " + kind, store);
                     return &memory_.store();
                   });
  for (const HostedKind& kind : options_.kinds) {
    if (const Status hosted = kind(*system_); !hosted.ok()) Refuse(std::string(hosted.message()));
  }
  return absl::OkStatus();
}

void ReleaseReport::Refuse(const std::string& text) {
  verdict_.refuses = true;
  out_ << "  refused: " << text << "\n";
}

void ReleaseReport::Skip(const std::string& text) {
  verdict_.is_incomplete = true;
  out_ << "not checked: " << text << "\n";
}

// The outbox of one kind has messages for others, so this precedes all kinds.
Status ReleaseReport::CompareMessageTypes() {
  std::vector<std::string> kinds = ReleaseCheck::KindsOf(*system_);
  kinds.emplace_back(kMessagesKind);
  for (const std::string& kind : kinds) {
    const auto found = stores_of_kinds_.find(kind);
    for (const CheckedStore& store : found == stores_of_kinds_.end() ? stores_ : found->second) {
      const StatusOr<StoredState> description = store.find(DescriptionId(kind));
      if (!description.ok()) return description.status();
      MessageType::CompareWith(DecodeDescription(description->snapshot).messages);
    }
  }
  return absl::OkStatus();
}

Status ReleaseReport::CheckKind(const std::string& kind, const CheckedStore& store) {
  const StatusOr<StoredState> description = store.find(DescriptionId(kind));
  if (!description.ok()) return description.status();
  StatusOr<ReleaseCheck> check =
      ReleaseCheck::Begin(*system_, kind, DecodeDescription(description->snapshot));
  if (absl::IsNotFound(check.status())) return absl::OkStatus();
  if (!check.ok()) {
    Skip(absl::StrCat(kind, ": ", check.status().message()));
    return absl::OkStatus();
  }
  Status read = store.for_each(kind, [&](const StoredState& state) {
    datacenter::HomeRecord record = datacenter::HomeRecord::Decode(true, state.snapshot);
    if (record.content != datacenter::HomeRecord::Content::kState || record.moved)
      return absl::OkStatus();
    check->Add({.id = state.id, .exists = true, .snapshot = std::move(record.snapshot)});
    if (check->states() % kCheckedStatesPerLogLine == 0)
      logger_.Log(LogLevel::kInfo, "checking the states of a kind",
                  {{"kind", kind}, {"states", check->states()}});
    return absl::OkStatus();
  });
  if (!read.ok()) return read;
  out_ << kind << ": " << check->states() << (check->states() == 1 ? " state" : " states") << " in "
       << store.name << (description->exists ? "\n" : ", which has no description of the kind\n");
  for (const std::string& text : check->Refusals()) Refuse(text);
  for (const std::string& text : check->Risks()) {
    verdict_.refuses = true;
    out_ << "  possible: " << text << "\n";
  }
  for (const std::string& text : check->Delays()) out_ << "  delayed: " << text << "\n";
  return absl::OkStatus();
}

// Only NATS keeps queues beyond a process.
Status ReleaseReport::CheckWaitingMessages(const Plane& own) {
  using Kind = ControlPlaneUrl::Kind;
  if (own.url.kind == Kind::kEmbedded || own.url.kind == Kind::kEtcd) return absl::OkStatus();
  if (own.url.kind != Kind::kNats) {
    Skip("durable queues and topics: " + std::string(Visit(own).status().message()));
    return absl::OkStatus();
  }
  ControlPlaneSource::Options unguarded = own.options;
  unguarded.guards = nullptr;  // a guard writes notes
  const auto source = OpenControlPlane(own.url, unguarded);
  if (!source.ok()) return source.status();
  const StatusOr<std::shared_ptr<DurableStore>> store = (*source)->Queues();
  if (!store.ok()) return store.status();
  const StatusOr<std::vector<CheckedQueue>> queues = CheckQueues(**store, *system_);
  if (!queues.ok()) return queues.status();
  for (const CheckedQueue& queue : *queues) {
    out_ << queue.name << ": " << queue.count << " waiting\n";
    for (const auto& [why, count] : queue.refused)
      Refuse(absl::StrCat(count, " of ", queue.count, " messages: ", why));
    for (const std::string& type : queue.unknown_types) {
      Skip(absl::StrCat(queue.name, " has a ", type,
                        ", which this program uses in no channel or topic. Check with the program "
                        "that receives it, or give a renamed type its former kQuernName"));
    }
  }
  return absl::OkStatus();
}

StatusOr<ReleaseReport::Verdict> ReleaseReport::Write(const Plane& own, const Plane& global) {
  const bool has_datacenters = !options_.datacenter.empty();
  Status status;
  if (options_.system.state_store != nullptr) {
    AddProgramsStore(stores_, "the store of the program", *options_.system.state_store);
  } else {
    status = AddStore(options_.state_store, own);
    const std::string& region = options_.region_state_store;
    if (status.ok() && !region.empty()) {
      status = AddStore(IsDatabaseUrl(region) ? region : "",
                        {ParseControlPlaneUrl("", region).value_or(ControlPlaneUrl()),
                         RegionSourceOptionsOf(options_, global.options)});
    } else if (status.ok() && has_datacenters) {
      status = AddStore(options_.global_state_store, global);
    }
  }
  if (status.ok()) status = HostKinds();
  if (status.ok()) status = CompareMessageTypes();
  if (!status.ok()) return status;
  if (stores_.empty() && stores_of_kinds_.empty() && !verdict_.is_incomplete)
    return absl::NotFoundError(
        "there is no stored state to compare with: give the settings of the running nodes");
  for (const std::string& kind : ReleaseCheck::KindsOf(*system_)) {
    const auto found = stores_of_kinds_.find(kind);
    for (const CheckedStore& store : found == stores_of_kinds_.end() ? stores_ : found->second) {
      if (Status checked = CheckKind(kind, store); !checked.ok()) return checked;
    }
  }
  if (Status checked = CheckWaitingMessages(own); !checked.ok()) return checked;
  if (!has_datacenters) return verdict_;
  const StatusOr<cluster::ControlPlane*> plane = Visit(global);
  HomeStores listed;
  if (stores_.size() == 2) listed = {.own = stores_[0].for_each, .global = stores_[1].for_each};
  const auto refusals =
      plane.ok() ? HomeRefusals(options_, *plane, *system_, listed) : plane.status();
  if (!refusals.ok()) return refusals.status();
  out_ << "the home rule and the scopes\n";
  for (const std::string& text : *refusals) Refuse(text);
  return verdict_;
}

void ExitWithReport(const ClusterNodeOptions& options, Logger& logger,
                    const ReleaseReport::Plane& own, const ReleaseReport::Plane& global) {
  std::ostringstream report;
  const auto verdict = ReleaseReport(options, logger, report).Write(own, global);
  const int code = !verdict.ok() ? 2 : verdict->refuses ? 1 : verdict->is_incomplete ? 2 : 0;
  if (!verdict.ok()) {
    report << "cannot check the release: " << verdict.status().message() << "\n";
  } else {
    report << (code == 0   ? "Nothing would be refused.\n"
               : code == 1 ? "Some data would be refused. Nothing was changed.\n"
                           : "Some data was not checked. Nothing was changed.\n");
  }
  std::FILE* const stream = verdict.ok() ? stdout : stderr;
  const std::string text = report.str();
  if (std::fwrite(text.data(), 1, text.size(), stream) != text.size() || std::fflush(stream) != 0)
    std::_Exit(2);
  std::_Exit(code);
}

}  // namespace quern::internal
