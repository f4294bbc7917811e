#include "messaging/call_chain.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "quern/runtime/limits.h"

namespace quern::internal {

CallChain::CallChain(Cell* asker, std::string_view remote_path, CallChain* outer, Kind kind)
    : depth_(outer == nullptr ? 1 : outer->depth_ + 1),
      // An actor of another process has a path that begins with '#'.
      has_remote_((asker == nullptr && !remote_path.starts_with('#')) ||
                  (outer != nullptr && outer->has_remote_)),
      kind_(kind),
      has_links_(kind.is_link || (outer != nullptr && outer->has_links_)),
      link_(kind.is_link ? Link::kNone : Link::kWithAskers),
      asker_(asker),
      outer_(outer) {
  if (asker_ != nullptr) {
    asker_->AddRef();
  } else {
    remote_path_ = remote_path;
  }
  if (outer_ != nullptr) outer_->AddRef();
}

CallChain::~CallChain() {
  if (asker_ != nullptr) asker_->Release();
}

CallChain* CallChain::Local(Cell* asker, CallChain* outer, bool open) {
  return new CallChain(asker, {}, outer, {.open = open});
}

CallChain* CallChain::Unawaited(Cell* asker, CallChain* outer, bool open) {
  // Asks that are never awaited can extend a chain without limit. Cut off the far end.
  if (outer != nullptr && outer->depth() >= kCallChainMax) outer = nullptr;
  return new CallChain(asker, {}, outer, {.is_link = true, .open = open});
}

[[gnu::flatten]] CallChain* CallChain::FromPaths(std::span<const std::string> paths) {
  CallChain* chain = nullptr;
  for (const std::string& path : paths) {
    auto* inner = new CallChain(nullptr, path, chain, {});
    Release(chain);
    chain = inner;
  }
  return chain;
}

void CallChain::Release(CallChain* chain) {
  while (chain != nullptr && chain->refs_.fetch_sub(1, std::memory_order_acq_rel) == 1) {
    CallChain* outer = chain->outer_;
    delete chain;
    chain = outer;
  }
}

// Returns the next asker that waits, or null at the end of the chain.
const CallChain* CallChain::NextWaiting() const {
  return link_.load(std::memory_order_seq_cst) == Link::kWithAskers ? outer_ : nullptr;
}

bool CallChain::Finds(const Cell& cell) const {
  const std::string path = has_remote_ ? cell.Path() : std::string();
  for (const CallChain* c = this; c != nullptr; c = c->NextWaiting()) {
    if (c->asker_ != nullptr ? c->asker_->id() != cell.id()
                             : std::string_view(c->remote_path_) != path)
      continue;
    if (c->kind_.open) continue;
    if (!c->kind_.is_link) return true;
    // Pairs with PendingReply::Link(), which marks the link as awaited and then reads asked_back_.
    // Both sides are sequentially consistent, so at least one sees the other. Link() may still
    // search the mailbox before this ask is in it, so SendFromHandler() checks again after posting.
    c->asked_back_.store(true, std::memory_order_seq_cst);
    if (c->link_.load(std::memory_order_seq_cst) != Link::kNone) return true;
  }
  return false;
}

const Cell* CallChain::FindWaiting(uint64_t id, bool open_too) const {
  for (const CallChain* c = this; c != nullptr; c = c->NextWaiting()) {
    if (c->asker_ == nullptr || c->asker_->id() != id || (c->kind_.open && !open_too)) continue;
    if (!c->kind_.is_link) return c->asker_;
    // Pairs with PendingReply::Link(), as in Finds().
    c->asked_back_.store(true, std::memory_order_seq_cst);
    if (c->link_.load(std::memory_order_seq_cst) != Link::kNone) return c->asker_;
  }
  return nullptr;
}

bool CallChain::LeadsThrough(const Cell& cell) const {
  const std::string path = has_remote_ ? cell.Path() : std::string();
  for (const CallChain* c = this; c != nullptr; c = c->outer_) {
    if (c->asker_ != nullptr) {
      if (c->asker_->id() == cell.id()) return true;
      continue;
    }
    std::string_view asker = c->remote_path_;
    if (asker.starts_with(kOpenMark)) asker.remove_prefix(kOpenMark.size());
    if (asker == path) return true;
  }
  return false;
}

std::vector<std::string> CallChain::Paths() const {
  std::vector<std::string> paths;
  CopyPaths(&paths);
  return paths;
}

[[gnu::flatten]] void CallChain::CopyPaths(std::vector<std::string>* paths) const {
  size_t count = 0;
  for (const CallChain* c = this; c != nullptr; c = c->NextWaiting()) {
    if (c->link_.load(std::memory_order_seq_cst) == Link::kNone) break;
    if (count == paths->size()) paths->emplace_back();
    std::string& path = (*paths)[count++];
    path = c->asker_ != nullptr ? c->asker_->PathView() : std::string_view(c->remote_path_);
    if (c->kind_.open) path.insert(0, kOpenMark);
  }
  paths->resize(count);
  std::ranges::reverse(*paths);
}

Status CycleError(const CallChain& chain, std::string_view target) {
  const std::vector<std::string> paths = chain.Paths();
  const std::string name(target);
  return WithReason(
      absl::FailedPreconditionError(absl::StrCat(
          "ask cycle: ", absl::StrJoin(paths, " asks "), " asks ", name,
          ", which already waits for this answer. Use Tell() or "
          "PipeTo() for one of these asks. A reentrant grain must ask outside Update()")),
      Reason::kAskCycle);
}

}  // namespace quern::internal
