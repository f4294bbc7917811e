#include "event/event_hub.h"

#include <algorithm>
#include <utility>

#include <absl/cleanup/cleanup.h>
#include <absl/strings/str_cat.h>

#include "base/type_twin.h"
#include "quern/runtime/internal/cause.h"
#include "scheduler/own_thread.h"

namespace quern::internal {

Status EventHub::Add(const EventType& type, EventSink& sink) {
  CellPtr<Audience> former;  // destroyed after the lock is released
  absl::MutexLock lock(&mutex_);
  if (closed_) return StopError("subscribe: the system has stopped");
  if (count_ >= subscriptions_max_) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "subscribe: the system has ", subscriptions_max_,
        " subscriptions already, the maximum; let one actor subscribe and tell the others"));
  }
  auto entry = std::ranges::find(entries_, &type, &Entry::type);
  if (entry == entries_.end()) {
    entry = entries_.insert(entry, Entry{&type});
    NoteWanted();
  }
  sink.listing() = {&type, ++last_serial_};
  entry->sinks.Add(&sink, last_serial_, sink.local_actor());
  entry->taking_chains += sink.takes_chains() ? 1 : 0;
  former = std::move(entry->audience);
  ++count_;
  return absl::OkStatus();
}

void EventHub::End(std::shared_ptr<EventSink> sink) {
  const std::vector<const SinkReader*> readers = Remove(*sink);
  if (readers.empty()) return;
  if (OwnThread::EndsProcess()) {  // exit() was called in a callback, perhaps in this one
    absl::MutexLock lock(&mutex_);
    left_at_exit_.push_back(std::move(sink));
    return;
  }
  SinkReader::Fence();
  for (const SinkReader* reader : readers) reader->AwaitLeft(sink->listing().serial);
}

std::vector<const SinkReader*> EventHub::Remove(EventSink& sink) {
  const auto [type, serial] = sink.listing();
  CellPtr<Audience> former;  // destroyed after the lock is released
  absl::MutexLock lock(&mutex_);
  const auto entry = std::ranges::find(entries_, type, &Entry::type);
  if (entry != entries_.end() && entry->sinks.Remove(serial)) {
    --count_;
    entry->taking_chains -= sink.takes_chains() ? 1 : 0;
    former = std::move(entry->audience);
    if (entry->sinks.empty()) {
      entries_.erase(entry);
      NoteWanted();
    }
  }
  std::vector<const SinkReader*> inside;
  for (const auto& reader : readers_) {
    if (reader->Remove(serial)) inside.push_back(reader.get());
  }
  return inside;
}

void EventHub::NoteWanted() {
  uint64_t bits = 0;
  for (const Entry& entry : entries_) bits |= entry.type->bit;
  wanted.store(bits, std::memory_order_relaxed);
}

SinkReader* EventHub::BeginReading(const SinkList& sinks) {
  auto idle = std::ranges::find_if(readers_, [](const auto& reader) { return !reader->busy(); });
  if (idle == readers_.end()) idle = readers_.insert(idle, std::make_unique<SinkReader>());
  (*idle)->Begin(sinks);
  return idle->get();
}

bool EventHub::Deliver(const EventType& type, FanOut& out) {
  bool has_twin = false;
  SinkReader* reader = nullptr;
  {
    absl::MutexLock lock(&mutex_);
    for (const Entry& entry : entries_) {
      if (entry.type == &type) {
        reader = BeginReading(entry.sinks);
      } else if (AreTwins(entry.type->name, type.name)) {
        has_twin = true;
      }
    }
  }
  if (reader == nullptr) return !has_twin;
  const absl::Cleanup end = [reader] { reader->End(); };
  for (size_t i = 0, size = reader->size(); i < size; ++i) {
    reader->Prefetch(i);
    EventSink* const sink = reader->Enter(i);
    if (sink == nullptr || sink->Offer(out)) continue;
    sink->Close();
    Remove(*sink);
  }
  return !has_twin;
}

CellPtr<Audience> EventHub::AudienceOf(const EventType& type) {
  absl::MutexLock lock(&mutex_);
  const auto entry = std::ranges::find(entries_, &type, &Entry::type);
  if (entry == entries_.end() || entry->taking_chains < Audience::kSinksMin ||
      entry->taking_chains != entry->sinks.size()) {
    return {};
  }
  if (!entry->audience) {
    Audience::Sinks sinks;
    sinks.reserve(entry->sinks.size());
    entry->sinks.ForEach([&](EventSink& sink) { sinks.push_back(sink.shared_from_this()); });
    entry->audience = CellPtr<Audience>::Adopt(new Audience(std::move(sinks)));
  }
  return entry->audience;
}

void EventHub::Close() {
  std::vector<Entry> entries;
  std::vector<SinkReader*> readers;
  {
    absl::MutexLock lock(&mutex_);
    closed_ = true;
    for (const Entry& entry : entries_) readers.push_back(BeginReading(entry.sinks));
    entries.swap(entries_);
    count_ = 0;
    NoteWanted();
  }
  for (SinkReader* reader : readers) {
    for (size_t i = 0; i < reader->size(); ++i) {
      if (EventSink* const sink = reader->Enter(i); sink != nullptr) sink->Close();
    }
    reader->End();
  }
}

}  // namespace quern::internal
