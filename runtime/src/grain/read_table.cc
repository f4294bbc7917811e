#include "grain/read_table.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/check.h"
#include "quern/runtime/limits.h"

namespace quern::internal {
namespace {

constexpr size_t kReadEntryBytes = 512;  // beside its key and its reply

// Returns the age from which a read starts a refresh, so that the next reply arrives in time.
Duration RefreshAge(Duration max_age, Duration took) {
  return max_age - std::clamp(SaturatingMultiply(took, 2), max_age / 8, max_age / 2);
}

}  // namespace

ReadTable::Begun ReadTable::Read(const Key& key, const Reader& reader, Time now) {
  Grain& grain = grains_[key.grain];
  Entry& entry = grain.entries[key.read];
  entry.max_age = std::max(entry.max_age, reader.max_age);
  // The next read is expected after the same pause, and may come too late for a refresh.
  const Duration pause = now - std::exchange(entry.last_read, now);
  if (entry.reply != nullptr && now - entry.as_of < reader.max_age) {
    used_.splice(used_.end(), used_, entry.used);
    if (entry.flight || now - entry.as_of + pause < RefreshAge(reader.max_age, entry.took))
      return {entry.reply, std::nullopt};
    entry.flight = Flight{now, reader.deadline, /*is_current=*/true, {}};
    return {entry.reply, Request{reader.ask, reader.deadline}};
  }
  if (!entry.flight) return {nullptr, Start(grain, entry, {reader}, now)};
  const bool shares = entry.flight->is_current && now - entry.flight->sent < reader.max_age;
  (shares ? entry.flight->readers : entry.waiting).push_back(reader);
  return {};
}

ReadTable::Request ReadTable::Start(const Grain& grain, Entry& entry, std::vector<Reader> readers,
                                    Time now) {
  const Reader last = std::ranges::max(readers, {}, &Reader::deadline);
  entry.flight = Flight{now, last.deadline, grain.messages == 0, std::move(readers)};
  return {last.ask, last.deadline};
}

ReadTable::Ended ReadTable::End(const Key& key, Reply reply, Outcome outcome, Time now) {
  Grain& grain = grains_.find(key.grain)->second;
  auto& [read, entry] = *grain.entries.find(key.read);
  Flight flight = *std::exchange(entry.flight, std::nullopt);
  Ended ended;
  // A search or a busy grain also refuses a request because its time is short.
  const auto tries_again = [&](const Reader& reader) {
    if (outcome == Outcome::kAnswered || reader.deadline <= flight.deadline) return false;
    return outcome == Outcome::kTimedOut || (reader.deadline - now) / 2 > flight.deadline - now;
  };
  for (const Reader& reader : flight.readers)
    (tries_again(reader) ? entry.waiting : ended.readers).push_back(reader);
  if (outcome == Outcome::kAnswered) DropReply(entry);
  if (reply != nullptr && flight.is_current && reply->size() <= kLocalReadBytesMax) {
    entry.reply = std::move(reply);
    entry.as_of = flight.sent;
    entry.took = now - flight.sent;
    entry.used = used_.insert(used_.end(), {key.grain, &read});
    bytes_ += BytesOf(entry);
  }
  if (!entry.waiting.empty())
    ended.next = Start(grain, entry, std::exchange(entry.waiting, {}), now);
  RemoveIfEmpty(key.grain, key.read);
  Trim(now);
  return ended;
}

void ReadTable::BeginMessage(uint64_t grain_id) {
  Grain& grain = grains_[grain_id];
  if (grain.messages++ != 0) return;
  for (auto next = grain.entries.begin(); next != grain.entries.end();) {
    const auto at = next++;
    DropReply(at->second);
    if (at->second.flight) {
      at->second.flight->is_current = false;
    } else {
      grain.entries.erase(at);
    }
  }
}

void ReadTable::EndMessage(uint64_t grain_id) {
  const auto grain = grains_.find(grain_id);
  QUERN_DCHECK(grain != grains_.end() && grain->second.messages != 0);
  if (--grain->second.messages == 0 && grain->second.entries.empty()) grains_.erase(grain);
}

size_t ReadTable::BytesOf(const Entry& entry) {
  return kReadEntryBytes + entry.used->read->capacity() + entry.reply->capacity();
}

void ReadTable::DropReply(Entry& entry) {
  if (entry.reply == nullptr) return;
  bytes_ -= BytesOf(entry);
  used_.erase(entry.used);
  entry.reply = nullptr;
}

void ReadTable::RemoveIfEmpty(uint64_t grain_id, const std::string& read) {
  const auto grain = grains_.find(grain_id);
  const auto entry = grain->second.entries.find(read);
  if (entry->second.reply != nullptr || entry->second.flight) return;
  grain->second.entries.erase(entry);
  if (grain->second.entries.empty() && grain->second.messages == 0) grains_.erase(grain);
}

void ReadTable::Trim(Time now) {
  while (!used_.empty()) {
    const Place oldest = used_.front();
    Entry& entry = grains_.find(oldest.grain)->second.entries.find(*oldest.read)->second;
    if (bytes_ <= bytes_max_ && now - entry.as_of < entry.max_age) return;
    DropReply(entry);
    RemoveIfEmpty(oldest.grain, *oldest.read);
  }
}

}  // namespace quern::internal
