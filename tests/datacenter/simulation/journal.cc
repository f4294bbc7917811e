#include "journal.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "home/era.h"
#include "home/home_table.h"
#include "quern/datacenter/v1/home.pb.h"

namespace quern::testing {
namespace {

using datacenter::v1::HomeLease;

constexpr uint64_t kTermsPerGeneration = 1'000'000'000;
constexpr size_t kViolationsBytesMax = 1000;

std::string Describe(const Author& author) {
  return author.grain + " in " + author.datacenter + " under " + author.epoch.ToString();
}

}  // namespace

void Journal::Attach(cluster::ControlPlane& global, Clock& clock) {
  clock_ = &clock;
  watch_ = global.Watch(cluster::Table::kControl, "test.homes", [this](const auto& event) {
    if (event.kind == cluster::WatchEvent::Kind::kPut) OnLease(event.record);
  });
}

void Journal::Detach() {
  watch_.reset();
  clock_ = nullptr;
}

void Journal::Fail(std::string_view promise, const std::string& what) {
  if (clock_ == nullptr || violations_.size() > kViolationsBytesMax) return;
  const auto time = clock_->Now().time_since_epoch() / std::chrono::milliseconds(1);
  violations_ +=
      "[" + std::string(promise) + "] at " + std::to_string(time) + " ms: " + what + "\n";
}

int64_t Journal::count(const std::string& event) const {
  const auto found = counts_.find(event);
  return found == counts_.end() ? 0 : found->second;
}

// Each record keeps old tenures, so only the first sight of a term is checked against the newest.
void Journal::OnLease(const cluster::Record& stored) {
  HomeLease lease;
  if (!lease.ParseFromString(stored.value)) return;
  // The former era may still serve when a recovery writes the first record of the next one.
  if (lease.era() > 0 && lease.sequence() == 0) return Count("lease sealed");
  const bool was_closed = closed_.contains(lease.datacenter());
  if (lease.state() == HomeLease::STATE_CLOSED) closed_.insert(lease.datacenter());
  if (lease.state() == HomeLease::STATE_ALIVE) closed_.erase(lease.datacenter());
  for (const datacenter::v1::Tenure& tenure : lease.tenures()) {
    const uint64_t term = datacenter::TermOf(tenure.home(), tenure.generation());
    Home& home = homes_[term % kTermsPerGeneration];
    home.name = tenure.home();
    const auto [known, is_new] = home.holders.emplace(term, tenure.holder());
    const std::string what = "the term " + std::to_string(term) + " of " + home.name;
    if (known->second != tenure.holder()) {
      Fail(Promise::kOneHolder, what + " is held by " + known->second + " and " + tenure.holder());
    }
    if (!is_new || tenure.generation() % datacenter::Era::kGenerations == 1) continue;
    if (term != home.holders.rbegin()->first) Fail(Promise::kOneHolder, what + " goes back");
    const bool is_verdict = lease.state() == HomeLease::STATE_LOST && !was_closed;
    if (is_verdict) cut_short_.insert(term - kTermsPerGeneration);
    Count(is_verdict ? "verdict" : "hand-over");
  }
}

void Journal::OnStoreLost(const std::string& datacenter) {
  std::erase_if(books_, [&](const auto& book) { return book.first.ends_with("@" + datacenter); });
  std::erase_if(replies_,
                [&](const auto& reply) { return reply.first.second.ends_with("@" + datacenter); });
  for (const auto& [digits, home] : homes_) {
    const auto& [term, holder] = *home.holders.rbegin();
    if (holder == datacenter) cut_short_.insert(term);
  }
}

void Journal::OnGlobalWritesLost() {
  for (auto& [grain, book] : books_) book.claim_is_lost = grain.find('@') == std::string::npos;
}

bool Journal::MayBeLost(const Author& author, uint64_t term) const {
  return author.mirrored && cut_short_.contains(term);
}

void Journal::OnActivated(const Author& author, const Balance& loaded) {
  if (clock_ == nullptr) return;
  Book& book = books_[author.grain];
  if (!book.activated.insert(author.epoch).second) {
    Fail(Promise::kOneActivation, Describe(author) + " starts twice");
  }
  if (IsSuperseded(author)) return;  // it must not run a handler, which OnHandler() checks
  const uint64_t era = author.epoch.home_term / kTermsPerGeneration / datacenter::Era::kGenerations;
  if (std::exchange(book.era, era) != era) {  // the state is as old as the copy of the store
    book.claim_is_lost = false;
    book.saved.clear();
    book.dropped.clear();
  }
  if (book.dropped.contains(loaded.call)) {
    Fail(Promise::kOldWrite, Describe(author) + " loads a save that an earlier one has lacked");
  }
  const auto same = book.saved.find(loaded.total);
  if (same != book.saved.end() && same->second.call != loaded.call) {
    Fail(Promise::kNoLoss, Describe(author) + " loads another entry than was acknowledged");
  }
  for (auto it = book.saved.upper_bound(loaded.total); it != book.saved.end();) {
    if (!MayBeLost(author, it->second.term)) {
      Fail(Promise::kNoLoss, Describe(author) + " loads " + std::to_string(loaded.total) +
                                 ", but the term " + std::to_string(it->second.term) +
                                 " has saved " + std::to_string(it->first));
    }
    Count("mirrored save lost with its datacenter");
    book.dropped.insert(it->second.call);
    it = book.saved.erase(it);
  }
}

// The watch lags behind the store, so a term that it knows to be over is over for certain.
void Journal::CheckTenure(const Author& author) {
  const uint64_t term = author.epoch.home_term;
  if (term == 0) {
    if (!author.grain.ends_with("@" + author.datacenter)) {
      Fail(Promise::kOneHolder, Describe(author) + " runs without a term");
    }
    return;
  }
  const auto found = homes_.find(term % kTermsPerGeneration);
  if (found == homes_.end()) return;
  Home& home = found->second;
  if (term < std::max(home.handled, home.holders.rbegin()->first)) {
    Fail(Promise::kOneHolder, Describe(author) + " starts a handler after its home has moved");
  }
  home.handled = std::max(home.handled, term);
  const auto holder = home.holders.find(term);
  if (holder != home.holders.end() && holder->second != author.datacenter) {
    Fail(Promise::kOneHolder, Describe(author) + " runs, but the holder is " + holder->second);
  }
}

void Journal::OnHandler(const Author& author, int64_t call, int64_t teller) {
  if (clock_ == nullptr) return;
  Trace(static_cast<uint64_t>(call + clock_->Now().time_since_epoch().count()));
  Count(teller == 0 ? "ask" : "tell");
  CheckTenure(author);
  Book& book = books_[author.grain];
  if (author.epoch < book.handled) {
    Fail(Promise::kOneActivation,
         Describe(author) + " starts a handler after " + book.handled.ToString());
  }
  book.handled = std::max(book.handled, author.epoch);
  if (!handled_.insert(call).second) Fail(Promise::kOnce, Describe(author) + " repeats a call");
  if (teller == 0) return;
  int64_t& last = book.last_tell[teller];
  last = std::max(last, call);
  if (call == last) return;
  // An activation that ends sends the rest of its mailbox on, and newer tells may arrive before that.
  if (call <= book.ended_at_call) return Count("tell overtaken in a move");
  Fail(Promise::kOrder, Describe(author) + " gets the tell " + std::to_string(call) + " of " +
                            std::to_string(teller) + " after a later one");
}

bool Journal::IsSuperseded(const Author& author) const {
  const auto book = books_.find(author.grain);
  return book != books_.end() && !book->second.activated.empty() &&
         author.epoch < *book->second.activated.rbegin();
}

void Journal::OnSaved(const Author& author, const Balance& saved, bool was_superseded) {
  if (clock_ == nullptr) return;
  Count("save");
  Book& book = books_[author.grain];
  const uint64_t term = author.epoch.home_term;
  if (was_superseded && book.claim_is_lost) return Count("old write into a store that went back");
  if (was_superseded) Fail(Promise::kOldWrite, Describe(author) + " has saved after a newer one");
  if (!book.saved.emplace(saved.total, Saved{saved.call, term}).second) {
    Fail(Promise::kNoLoss, Describe(author) + " saves " + std::to_string(saved.total) + " again");
  }
}

void Journal::OnSaveFailed(bool was_superseded) {
  Count(was_superseded ? "old write refused" : "save failed");
}

// Replies that are accepted in one instant may resume their askers in any order.
void Journal::OnReply(int64_t process, const std::string& grain, const Epoch& epoch) {
  if (clock_ == nullptr) return;
  auto& [newest, since] = replies_[{process, grain}];
  if (epoch < newest && clock_->Now() > since) {
    Fail(Promise::kOldReply,
         grain + " answers under " + epoch.ToString() + " after " + newest.ToString());
  }
  if (epoch <= newest) return;
  newest = epoch;
  since = clock_->Now();
}

}  // namespace quern::testing
