#include "actor/children.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <absl/hash/hash.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/string_view.h>

#include "actor/actor_node.h"
#include "actor/marks.h"
#include "base/actor_name.h"
#include "quern/runtime/limits.h"

namespace quern::internal {
namespace {

// gone_ needs the top byte and bit 0 of an address.
static_assert(sizeof(void*) == 8 && alignof(ActorNode) > 1 && kChildrenGoneMax < 256);

// Generated names begin with a mark with which no given name begins. So the mark alone says where
// they come among the given names.
std::string_view SortName(const ActorNode* cell) {
  return cell->named() ? cell->given_name() : std::string_view(&ActorName::kGeneratedMark, 1);
}

bool Precedes(const ActorNode* a, const ActorNode* b) {
  if (a->named() || b->named()) return SortName(a) < SortName(b);
  return a->id() < b->id();
}

void RestartOrStop(ActorNode& actor) {
  if (!actor.Request(LifeOrder::kRestart).ok()) actor.RequestStop();
}

}  // namespace

Children::Key::Key(const ActorNode* cell) : name(cell->given_name()) {}

size_t Children::KeyHash::operator()(Key key) const {
  return absl::Hash<absl::string_view>()({key.name.data(), key.name.size()});
}

Status Children::Add(ActorNode* child) {
  Ended ended;
  absl::MutexLock lock(&mutex_);
  if (stopping_ != Stopping::kNone) {
    const bool restarts = stopping_ == Stopping::kStarted;
    return absl::UnavailableError(absl::StrCat("spawn ", child->Path(), ": its parent is ",
                                               restarts ? "restarting" : "stopping"));
  }
  if (!child->named()) {
    unnamed_.Add(child);
  } else {
    TakeGone(&ended);  // an ended child may still have the name
    if (const auto [holder, added] = named_.insert(child); !added) {
      const ActorNode& other = **holder;
      const bool ends =
          other.stopping() || other.StopRequested() || other.closed() || other.winds_down();
      return absl::AlreadyExistsError(absl::StrCat(
          "spawn ", child->Path(), ": that name is taken",
          ends ? " by an actor that is still stopping; StopAndWait() returns when it is free"
               : ""));
    }
  }
  if (child->spawned_by_start()) ++started_;
  child->AddRef();
  return absl::OkStatus();
}

void Children::GiveNameBack(ActorNode* child) {
  if (!child->named()) return;
  absl::MutexLock lock(&mutex_);
  const auto named = named_.find(child);
  if (named == named_.end() || *named != child) return;  // another child may have the name by now
  named_.erase(named);
  unnamed_.Add(child);
}

void Children::End(ActorNode* child) {
  CellPtr<ActorNode> held;  // held if this child takes the lock below
  bool takes = false;
  uintptr_t gone = gone_.load(std::memory_order_relaxed);
  uintptr_t next = 0;
  // Pushes the child onto the stack. Release publishes the link, and everything that the child
  // wrote, to the thread that removes it. The stack is only pushed to and taken as a whole, so
  // there is no ABA problem.
  do {
    // This child removes the batch if it makes the stack full, or if it is the first one on it
    // while the parent waits.
    constexpr uintptr_t kFull = kChildrenGoneMax * kOne;
    const uintptr_t count = std::min((gone & kCount) + kOne, kFull);
    takes = (gone & kWaitedFor) != 0 ? CellOf(gone) == nullptr
                                     : count == kFull && (gone & kCount) != count;
    // After the exchange another thread may remove and free this child, then its parent with the
    // mutex. A child that takes the lock below holds itself, and so keeps its parent alive
    // (LeaveParent).
    if (takes && !held) held = CellPtr<ActorNode>::Share(child);
    child->SetNextGone(CellOf(gone));
    next = reinterpret_cast<uintptr_t>(child) | (gone & kWaitedFor) | count;
  } while (!gone_.compare_exchange_weak(gone, next, std::memory_order_acq_rel,
                                        std::memory_order_relaxed));
  if (!takes) return;
  Ended ended;
  absl::MutexLock lock(&mutex_);
  TakeGone(&ended);
}

void Children::TakeGone(Ended* ended) {
  const uintptr_t none = stopping_ == Stopping::kNone ? 0 : kWaitedFor;
  if (gone_.load(std::memory_order_acquire) == none) return;
  // Takes the whole stack, and sets or clears kWaitedFor for children that end later.
  ended->first = CellOf(gone_.exchange(none, std::memory_order_acq_rel));
  if (ended->first == nullptr) return;
  for (ActorNode* cell = ended->first; cell != nullptr; cell = cell->next_gone()) TakeOut(cell);
  ended->tell = NoneLeft();
}

void Children::TakeOut(ActorNode* child) {
  const auto named = child->named() ? named_.find(child) : named_.end();
  if (named != named_.end() && *named == child) {
    named_.erase(named);
  } else {
    unnamed_.Remove(child);  // also a child that has given its name back
  }
  if (child->spawned_by_start()) --started_;
  child->LeaveParent();
}

Children::Ended::~Ended() {
  // The parent is alive: the caller holds it, or a child that does. Signal first, because the last
  // child that is released may free its parent.
  if (tell) first->parent()->Signal(ActorNode::kChildrenGoneSignal);
  while (first != nullptr) std::exchange(first, first->next_gone())->Release();
}

bool Children::NoneLeft() const {
  if (stopping_ == Stopping::kNone) return false;
  if (stopping_ == Stopping::kStarted) return started_ == 0;
  return named_.empty() && unnamed_.size() == 0;
}

bool Children::AllGone() {
  Ended ended;
  absl::MutexLock lock(&mutex_);
  TakeGone(&ended);
  ended.tell = false;
  return NoneLeft();
}

bool Children::IsAwaited(const ActorNode& child) {
  absl::MutexLock lock(&mutex_);
  return stopping_ == Stopping::kAll ||
         (stopping_ == Stopping::kStarted && child.spawned_by_start());
}

bool Children::Stop(Stopping which) {
  Ended ended;
  std::vector<CellPtr<ActorNode>> asked;
  bool none = false;
  {
    absl::MutexLock lock(&mutex_);
    stopping_ = which;
    TakeGone(&ended);
    ended.tell = false;
    none = NoneLeft();
    ForEach([&](ActorNode* cell) {
      if (which == Stopping::kStarted && !cell->spawned_by_start()) return;
      asked.push_back(CellPtr<ActorNode>::Share(cell));
    });
  }
  std::ranges::sort(asked, {},
                    [](const CellPtr<ActorNode>& cell) { return cell->id(); });  // as All()
  for (const auto& cell : asked) cell->RequestStop();
  return none;
}

void Children::Reopen() {
  Ended ended;
  absl::MutexLock lock(&mutex_);
  stopping_ = Stopping::kNone;
  TakeGone(&ended);
}

std::vector<CellPtr<ActorNode>> Children::All() {
  Ended ended;
  std::vector<CellPtr<ActorNode>> all;
  absl::MutexLock lock(&mutex_);
  TakeGone(&ended);
  all.reserve(named_.size() + unnamed_.size());
  for (ActorNode* cell : named_) all.push_back(CellPtr<ActorNode>::Share(cell));
  // The order of the table differs between runs, and a simulation must repeat from its seed.
  std::ranges::sort(all, {}, [](const CellPtr<ActorNode>& cell) { return cell->id(); });
  unnamed_.ForEach([&](ActorNode* cell) {
    if (!cell->named()) all.push_back(CellPtr<ActorNode>::Share(cell));
  });
  return all;
}

std::vector<CellPtr<ActorNode>> Children::From(std::string_view first, size_t max) {
  Ended ended;
  std::vector<CellPtr<ActorNode>> found;
  std::vector<ActorNode*> lowest;  // a heap of at most `max`, so that memory stays bounded
  const auto offer = [&](ActorNode* cell) {
    if (lowest.size() == max) {
      if (max == 0 || !Precedes(cell, lowest.front())) return;
      std::ranges::pop_heap(lowest, Precedes);
      lowest.pop_back();
    }
    lowest.push_back(cell);
    std::ranges::push_heap(lowest, Precedes);
  };
  const std::optional<uint64_t> first_id = ActorName::IdOf(first);
  absl::MutexLock lock(&mutex_);
  TakeGone(&ended);
  for (ActorNode* cell : named_) {
    if (cell->given_name() >= first) offer(cell);
  }
  unnamed_.ForEach([&](ActorNode* cell) {
    if (cell->named()) return;  // it has given its name back
    const bool from =
        first_id.has_value() ? cell->id() >= *first_id : SortName(cell) >= first.substr(0, 1);
    if (from) offer(cell);
  });
  std::ranges::sort_heap(lowest, Precedes);
  found.reserve(lowest.size());
  for (ActorNode* cell : lowest) found.push_back(CellPtr<ActorNode>::Share(cell));
  return found;
}

std::vector<CellPtr<ActorNode>> Children::Parents() {
  Ended ended;
  std::vector<CellPtr<ActorNode>> parents;
  absl::MutexLock lock(&mutex_);
  TakeGone(&ended);
  ForEach([&](ActorNode* cell) {
    if (cell->family_if_any() != nullptr) parents.push_back(CellPtr<ActorNode>::Share(cell));
  });
  return parents;
}

size_t Children::Count() {
  Ended ended;
  absl::MutexLock lock(&mutex_);
  TakeGone(&ended);
  return named_.size() + unnamed_.size();
}

CellPtr<ActorNode> Children::Find(std::string_view name) {
  Ended ended;
  absl::MutexLock lock(&mutex_);
  TakeGone(&ended);
  if (const std::optional<uint64_t> id = ActorName::IdOf(name); id.has_value()) {
    return CellPtr<ActorNode>::Share(unnamed_.Find(*id));
  }
  const auto it = named_.find(name);
  return it == named_.end() ? CellPtr<ActorNode>() : CellPtr<ActorNode>::Share(*it);
}

void Children::RestartKept() {
  for (const CellPtr<ActorNode>& child : All()) {
    if (!child->spawned_by_start()) RestartOrStop(*child);
  }
}

void Children::PassOn(const ActorNode& failed, Strategy strategy, Directive directive) {
  if (strategy == Strategy::kOneForOne) return;
  for (const CellPtr<ActorNode>& sibling : All()) {
    // Ids increase with every spawn, so a lower id means an older sibling.
    const bool older = sibling->id() < failed.id();
    if (sibling.get() == &failed || (older && strategy == Strategy::kRestForOne)) continue;
    if (HasMark<HelperActor>(*sibling)) continue;
    if (directive == Directive::kStop) {
      sibling->RequestStop();
    } else {
      RestartOrStop(*sibling);
    }
  }
}

CellPtr<ActorNode> FindBelow(ActorNode& top, std::string_view path) {
  CellPtr<ActorNode> found = CellPtr<ActorNode>::Share(&top);
  while (found && !path.empty()) {
    const size_t slash = std::min(path.find('/'), path.size());
    Family* const family = found->family_if_any();
    found = family == nullptr ? CellPtr<ActorNode>() : family->children.Find(path.substr(0, slash));
    path.remove_prefix(std::min(slash + 1, path.size()));
  }
  return found;
}

}  // namespace quern::internal
