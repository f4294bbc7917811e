// The processes of other datacenters whose forwarded tells a node refuses, because no caller flushes them
// (home_fence.h). A bar applies to the tells that were accepted before a term of their home. Bars only ever add up,
// so any order of arrival is safe. Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_FORWARDER_BARS_H_
#define QUERN_CLUSTER_SRC_NODE_FORWARDER_BARS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "quern/cluster/process_id.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster {

class ForwarderBars {
 public:
  using Processes = std::set<remoting::ProcessId>;
  // Gets a term whose bars are left out. It must become a floor, which refuses all that they would.
  using LeftOut = std::function<void(uint64_t term)>;

  explicit ForwarderBars(std::function<uint64_t(uint64_t term)> base_term_of)
      : base_term_of_(std::move(base_term_of)) {}

  static void Fill(uint64_t term, const Processes& processes, v1::ForwarderBars::Processes* out) {
    out->set_term(term);
    for (const remoting::ProcessId& process : processes) out->add_process_ids(ToBytes(process));
  }

  bool Admits(const remoting::ProcessId& from, uint64_t accepted_in, bool lacks_epoch) const {
    const auto home = homes_.find(base_term_of_(accepted_in));
    if (home == homes_.end()) return true;
    return std::none_of(home->second.upper_bound(accepted_in), home->second.end(),
                        [&](const auto& term) {
                          const Bar& bar = term.second;
                          return bar.lost.contains(from) ||
                                 (lacks_epoch && bar.asked && !bar.asked->contains(from));
                        });
  }

  void Merge(const v1::ForwarderBars& bars, const LeftOut& left_out) {
    for (const auto& asked : bars.asked()) {
      Processes both = Read(asked);
      std::optional<Processes>& known = Of(asked.term(), left_out).asked;
      if (known) std::erase_if(both, [&](const auto& one) { return !known->contains(one); });
      known = std::move(both);
    }
    for (const auto& lost : bars.lost()) Of(lost.term(), left_out).lost.merge(Read(lost));
  }

  // Returns as many bars as one message may have.
  v1::ForwarderBars All(const LeftOut& left_out) const {
    v1::ForwarderBars bars;
    size_t entries = 0;
    for (const auto& [base, terms] : homes_) {
      for (const auto& [term, bar] : terms) {
        entries += 1 + bar.lost.size() + (bar.asked ? bar.asked->size() : 0);
        if (entries > kBarEntriesSentMax) {
          left_out(term);
          continue;
        }
        if (bar.asked) Fill(term, *bar.asked, bars.add_asked());
        if (!bar.lost.empty()) Fill(term, bar.lost, bars.add_lost());
      }
    }
    return bars;
  }

 private:
  static constexpr size_t kBarredTermsKept = 8;  // per home
  static constexpr size_t kBarEntriesSentMax = 16384;

  struct Bar {
    std::optional<Processes> asked;  // by each roll; the others are barred
    Processes lost;
  };

  static Processes Read(const v1::ForwarderBars::Processes& listed) {
    Processes processes;
    for (const auto& id : listed.process_ids()) processes.insert(ProcessIdFromBytes(id));
    return processes;
  }

  Bar& Of(uint64_t term, const LeftOut& left_out) {
    std::map<uint64_t, Bar>& terms = homes_[base_term_of_(term)];
    if (!terms.contains(term) && terms.size() == kBarredTermsKept)
      left_out(terms.extract(terms.begin()).key());
    return terms[term];
  }

  const std::function<uint64_t(uint64_t)> base_term_of_;
  std::map<uint64_t, std::map<uint64_t, Bar>> homes_;  // by base term, and by term
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_FORWARDER_BARS_H_
