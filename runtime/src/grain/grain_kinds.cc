#include "grain/grain_kinds.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include "base/short_name.h"
#include "grain/kind_registration.h"
#include "grain/required_keys.h"
#include "quern/runtime/history_store.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/limits.h"

namespace quern::internal {
namespace {

std::string_view LabelOfMessage(const HandlerTable& table, size_t message) {
  const std::string_view name = table.signatures[message]->message_name;
  for (size_t i = 0; i < table.count; ++i) {
    if (i != message && ShortName(table.signatures[i]->message_name) == ShortName(name))
      return name;
  }
  return ShortName(name);
}

constexpr size_t kIndexesMax = 16;
constexpr size_t kIndexFieldsMax = 8;

// The names become a part of SQL.
Status CheckIndexes(const GrainOptions& options) {
  std::vector<std::vector<std::string>> all = options.indexes;
  for (const std::string& field : options.unique) all.push_back({field});
  if (!all.empty() && !options.keep_json)
    return absl::InvalidArgumentError("indexes and unique need keep_json");
  const auto is_plain = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '_' || c == '.';
  };
  for (const std::vector<std::string>& fields : all) {
    if (all.size() > kIndexesMax || fields.empty() || fields.size() > kIndexFieldsMax) {
      return absl::InvalidArgumentError(absl::StrCat("a kind has at most ", kIndexesMax,
                                                     " indexes, each with 1 to ", kIndexFieldsMax,
                                                     " fields"));
    }
    for (const std::string& field : fields) {
      if (!field.empty() && std::ranges::all_of(field, is_plain)) continue;
      return absl::InvalidArgumentError("the indexed field \"" + field +
                                        "\" must be one name, such as placed or address.city");
    }
  }
  return absl::OkStatus();
}

// A Codec of the program may give any name.
Status CheckMessageTypes(const WireTable* wire) {
  for (size_t i = 0; wire != nullptr && i < wire->count; ++i) {
    const WireEntry& entry = wire->entries[i];
    if (!entry.type_name().empty()) continue;
    return absl::InvalidArgumentError("the Codec of " + std::string(entry.signature->message_name) +
                                      " has an empty kName: make it a constexpr std::string_view");
  }
  return absl::OkStatus();
}

// A grain must not depend on a store that it does not use. Only a node describes kinds in a store without tables.
void Register(GrainKind& kind, bool is_of_node) {
  StateStore& store = *kind.state_store;
  std::vector<KindTables*> tables = KindTables::Of(store);
  const bool has_history = kind.options.keep_events || kind.options.keep_json;
  if (!IsProgramKind(kind.kind) || (kind.SpansStores() && tables.size() == 1 && !has_history))
    tables.clear();
  const auto in = [&](KindTables* own) {
    DescriptionPlace place = own != nullptr ? own->descriptions() : DescriptionPlace();
    if (own == nullptr && is_of_node && IsProgramKind(kind.kind)) place.store = &store;
    return std::make_shared<KindRegistration>(kind.kind, place, own, kind.type.wire,
                                              /*checks_store=*/!is_of_node);
  };
  kind.local_registration = in(tables.empty() ? nullptr : tables.front());
  const bool has_second =
      tables.size() > 1 && kind.options.placement.home_state != HomeState::kMirrored;
  kind.global_registration = has_second ? in(tables.back()) : kind.local_registration;
}

}  // namespace

bool GrainKind::SpansStores() const {
  HistoryStore* const history = state_store->history();
  return history != nullptr && dynamic_cast<HistoryTables*>(history) == nullptr;
}

Status GrainKind::Check() const {
  const auto wrong = [&](const auto&... what) {
    return absl::InvalidArgumentError(absl::StrCat("host ", kind, ": ", what...));
  };
  if (Status valid = GrainId(kind, "key").Validate(); !valid.ok()) return valid;
  if (options.idle_timeout <= Duration::zero())
    return wrong("idle_timeout must be positive; kNeverIdle keeps a grain active");
  if (options.state_timeout <= Duration::zero()) return wrong("state_timeout must be positive");
  if (options.activate_timeout <= Duration::zero())
    return wrong("activate_timeout must be positive");
  if (options.activate_tries < 1 || options.activate_tries > kActivateTriesMax) {
    return wrong("activate_tries must be from 1 to ", kActivateTriesMax);
  }
  if (options.stateless_workers < 0 || options.stateless_workers > kStatelessWorkersMax) {
    return wrong("stateless_workers must be from 0 (an ordinary grain) to ", kStatelessWorkersMax);
  }
  if (options.keep_replies < Duration::zero()) return wrong("keep_replies must not be negative");
  if (options.stateless_workers > 0 &&
      (options.keep_replies != Duration::zero() || options.keep_events || options.keep_json)) {
    return wrong("a kind with stateless_workers keeps neither replies, events nor JSON");
  }
  if (options.transactional &&
      (options.reentrancy != Reentrancy::kOff || options.stateless_workers > 0 ||
       options.mailbox_capacity != 0 || options.placement.home_state == HomeState::kMirrored)) {
    return wrong(
        "a transactional kind cannot be reentrant or mirrored, nor have stateless_workers or a "
        "mailbox_capacity");
  }
  if (const Status indexes = CheckIndexes(options); !indexes.ok()) return wrong(indexes.message());
  if (const Status types = CheckMessageTypes(type.wire); !types.ok()) return wrong(types.message());
  if (std::ranges::count(options.filters, nullptr) != 0) return wrong("a filter is null");
  for (const std::string& label : options.placement.labels) {
    const size_t equals = label.find('=');
    if (equals == 0 || equals == std::string::npos) {
      return wrong("the label \"", label, "\" of its placement is not of the form key=value");
    }
  }
  return absl::OkStatus();
}

Status GrainKind::CheckStore() const {
  if (!options.keep_events && !options.keep_json) return absl::OkStatus();
  HistoryStore* const history = state_store->history();
  const Status admitted =
      history != nullptr
          ? history->Admits(options.placement)
          : absl::FailedPreconditionError(
                "its state store keeps only states: set state_store (QUERN_STATE_STORE) to a "
                "PostgreSQL database; a single process may also use memory or SQLite");
  if (admitted.ok() && !options.unique.empty() &&
      (KindTables::Of(*state_store).empty() ||
       (SpansStores() && options.placement.scope != GrainScope::kGlobal))) {
    return absl::FailedPreconditionError("host " + kind +
                                         ": unique fields need all its grains in one store in "
                                         "memory, SQLite or PostgreSQL. With datacenters, set "
                                         "placement.scope to kGlobal");
  }
  if (admitted.ok()) return admitted;
  return absl::FailedPreconditionError(
      absl::StrCat("host ", kind, ": it has ", options.keep_events ? "keep_events" : "keep_json",
                   ", but ", admitted.message()));
}

Status GrainKind::NoHandlerFor(const Envelope& envelope) const {
  return absl::NotFoundError("grain kind " + kind + " has no handler for " +
                             std::string(envelope.signature->message_name));
}

Status GrainKinds::Add(std::unique_ptr<GrainKind> kind) {
  if (Status required = RequireKeys(*kind); !required.ok()) return required;
  const GrainKind& added = *kind;
  const bool stateless = added.options.stateless_workers > 0;
  std::shared_ptr<StoreRun> new_run;
  {
    absl::MutexLock lock(&mutex_);
    if (kinds_.contains(added.kind)) {
      return absl::AlreadyExistsError("host " + added.kind +
                                      ": the kind is already hosted; give another class a kind of "
                                      "its own in GrainOptions");
    }
    kind->number = static_cast<uint32_t>(kinds_.size());
    if (!stateless) {
      Register(*kind, /*is_of_node=*/store_hook_ != nullptr);
      std::shared_ptr<StoreRun>& run = store_runs_[added.state_store];
      if (run == nullptr) run = new_run = std::make_shared<StoreRun>(*added.state_store);
      kind->store_run = run;
    }
    kinds_.emplace(added.kind, std::move(kind));
  }
  if (new_run != nullptr) new_run->Begin(added.options.state_timeout);
  if (stateless) has_stateless_.store(true, std::memory_order_release);
  return absl::OkStatus();
}

void GrainKinds::SetStoreHook(KindStoreHook hook) {
  absl::MutexLock lock(&mutex_);
  store_hook_ = std::move(hook);
}

StatusOr<StateStore*> GrainKinds::AdmitStore(const std::string& kind, StateStore& store) const {
  absl::ReleasableMutexLock lock(&mutex_);
  if (store_hook_ == nullptr || kinds_.contains(kind)) return &store;  // Add() refuses the latter
  const KindStoreHook hook = store_hook_;
  lock.Release();
  return hook(kind, store);
}

StorePacers& GrainKinds::PacersOf(StateStore* store, Environment& environment) {
  absl::MutexLock lock(&mutex_);
  return pacers_.try_emplace(store, environment).first->second;
}

void GrainKinds::StopPacers() {
  for (const std::string& name : Names()) {
    StorePacers& pacers = *Find(name)->pacers;
    pacers.local.Stop();
    pacers.global.Stop();
  }
}

const GrainKind* GrainKinds::Find(std::string_view kind) const {
  absl::MutexLock lock(&mutex_);
  const auto found = kinds_.find(kind);
  return found == kinds_.end() ? nullptr : found->second.get();
}

const GrainKind* GrainKinds::FindStateless(std::string_view kind) const {
  if (!has_stateless_.load(std::memory_order_acquire)) return nullptr;
  const GrainKind* hosted = Find(kind);
  return hosted != nullptr && hosted->options.stateless_workers > 0 && hosted->fits_node ? hosted
                                                                                         : nullptr;
}

std::vector<std::string> GrainKinds::Names() const {
  std::vector<std::string> names;
  absl::MutexLock lock(&mutex_);
  for (const auto& [name, kind] : kinds_) names.push_back(name);
  return names;
}

std::vector<CallStats> GrainKinds::Calls(Time now) const {
  std::vector<CallStats> all;
  for (const std::string& name : Names()) {
    const GrainKind& kind = *Find(name);
    for (size_t message = 0; message < kind.type.handlers->count; ++message) {
      CallStats stats = kind.calls->Read(message, now);
      if (stats.calls == 0) continue;
      stats.kind = name;
      stats.message = LabelOfMessage(*kind.type.handlers, message);
      all.push_back(std::move(stats));
    }
  }
  return all;
}

}  // namespace quern::internal
