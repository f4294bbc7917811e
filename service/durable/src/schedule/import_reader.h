// An ImportReader makes wake-up entries and schedules of the lists that imports leave in a store
// (quern/runtime/internal/imported_work.h). A list is cleared only when all its entries are stored.
//
// Owner only: the turn of the first shard, or of `owner`. Never suspends.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_IMPORT_READER_H_
#define QUERN_DURABLE_SRC_SCHEDULE_IMPORT_READER_H_

#include <cstdint>
#include <functional>
#include <optional>

#include "quern/runtime/internal/imported_work.h"
#include "schedule/continuations.h"

namespace quern::schedule {

class ImportReader {
 public:
  enum class Source : uint8_t { kOwnStore, kGlobalStore };

  ImportReader(System& system, Source source);
  // Reads the store of a kind. `owner` gets a Poll when Advance() has a step to take.
  ImportReader(System& system, StateStore& store, Ref<PolledApi> owner);

  StateStore* store() const { return &store_; }

  // Takes the steps whose answers have arrived, and looks for lists if that is due. Returns the time
  // of the next look.
  Time Advance();

 private:
  using Use = std::function<void(const StateClaim&, const internal::ImportedWork&)>;

  // Calls `use`, or continues with the next list if the record is empty or cannot be read.
  void Claim(uint32_t number, Use use);
  void ClaimHead();
  void NextList();
  void SetEntries(const StateClaim& list, const internal::ImportedWork& work);

  System& system_;
  StateStore& store_;
  StateCatalog* const catalog_ = nullptr;  // with it, a look that finds nothing writes nothing
  const Epoch epoch_;
  Continuations answers_;
  Time look_at_ = Time::min();
  bool looking_ = false;
  std::optional<StateClaim> head_;  // while no step has failed
  uint32_t lists_left_ = 0;
  size_t entries_left_ = 0;  // of the present list
  Status entries_status_;
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_IMPORT_READER_H_
