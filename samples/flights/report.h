// The output of a run: its progress on standard error, and its result as text or JSON.

#ifndef QUERN_SAMPLES_FLIGHTS_REPORT_H_
#define QUERN_SAMPLES_FLIGHTS_REPORT_H_

#include <absl/strings/str_join.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <format>
#include <functional>
#include <iostream>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "flights/batch.h"

namespace flights {

struct Result {
  uint64_t flights = 0;
  double seconds = 0;
  double p99_ms = 0;  // of a batch
  double cross_dc_share = 0;
  uint64_t batches_resent = 0;
  std::optional<uint64_t> bytes_saved;  // only with --compress

  std::string victim;  // the node that was killed or paused, if any
  bool paused = false;
  uint64_t grains_moved = 0;
  std::optional<double> first_answer_ms;  // of a moved grain, after the kill or the stop
  uint64_t refused_writes = 0;

  std::map<std::string, Summary> airports;
  std::vector<std::string> differences;  // from the file
};

// 1234567 -> "1,234,567"
inline std::string WithCommas(uint64_t number) {
  if (number < 1000) return std::to_string(number);
  return std::format("{},{:03}", WithCommas(number / 1000), number % 1000);
}

inline constexpr size_t kRowsShown = 10;

inline double FlightsPerSecond(const Result& result) {
  return static_cast<double>(result.flights) / std::max(result.seconds, 1e-3);
}

inline std::string VictimLine(const Result& result) {
  std::string text = std::format("{} {}   {} grains moved   ", result.paused ? "paused" : "killed",
                                 result.victim, WithCommas(result.grains_moved));
  text += result.first_answer_ms ? std::format("first answer of one of them after {:.2f} s",
                                               *result.first_answer_ms / 1000)
                                 : "none of them had work left";
  if (result.paused) text += "   " + WithCommas(result.refused_writes) + " late writes refused";
  return text + "   " + WithCommas(result.batches_resent) + " batches resent\n";
}

inline std::string BusiestAirports(const Result& result) {
  std::vector<std::pair<std::string, Summary>> rows(result.airports.begin(), result.airports.end());
  std::ranges::stable_sort(rows, std::greater(), [](const auto& row) {
    return row.second.totals.departures + row.second.totals.arrivals;
  });
  rows.resize(std::min(rows.size(), kRowsShown));

  std::string text = "AIRPORT  DEPARTURES  ARRIVALS  MEAN DELAY  ON TIME  BUSIEST HOUR  NODE\n";
  for (const auto& [code, summary] : rows) {
    const Totals& totals = summary.totals;
    const double arrivals = static_cast<double>(std::max<uint64_t>(totals.arrivals, 1));
    text += std::format("{:<7}{:>12}{:>10}{:>8.1f} min{:>7.1f} %         {:02}:00  {}\n", code,
                        WithCommas(totals.departures), WithCommas(totals.arrivals),
                        static_cast<double>(totals.delay_sum) / arrivals,
                        100 * static_cast<double>(totals.on_time) / arrivals, summary.busiest_hour,
                        summary.node);
  }
  return text;
}

inline std::string TextReport(const Result& result) {
  std::string text = result.victim.empty() ? "" : VictimLine(result);
  text += std::format(
      "{} flights in {:.1f} s   {}/s   p99 of a batch {:.1f} ms   "
      "between the datacenters {:.1f} % of flights\n",
      WithCommas(result.flights), result.seconds,
      WithCommas(static_cast<uint64_t>(FlightsPerSecond(result))), result.p99_ms,
      100 * result.cross_dc_share);
  if (result.bytes_saved)
    text += "compression saved " + WithCommas(*result.bytes_saved) + " bytes\n";
  text += "\n" + BusiestAirports(result) + "\n";
  if (result.differences.empty()) {
    return text + "totals checked: all " + WithCommas(result.airports.size()) +
           " airports agree with the file in every field   OK\n";
  }
  for (size_t i = 0; i < std::min(result.differences.size(), kRowsShown); ++i) {
    text += "  " + result.differences[i] + "\n";
  }
  return text + "totals checked: " + WithCommas(result.differences.size()) +
         " differences from the file   WRONG\n";
}

// The only strings are airport codes and the name of a node, which need no escaping.
inline std::string JsonReport(const Result& result) {
  std::vector<std::string> airports;
  for (const auto& [code, summary] : result.airports) {
    const Totals& totals = summary.totals;
    airports.push_back(
        std::format(R"("{}":{{"departures":{},"arrivals":{},"delay_sum":{},"on_time":{},)"
                    R"("histogram":[{}],"busiest_hour":{}}})",
                    code, totals.departures, totals.arrivals, totals.delay_sum, totals.on_time,
                    absl::StrJoin(totals.histogram, ","), summary.busiest_hour));
  }
  const bool killed = !result.victim.empty() && !result.paused;
  return std::format(
      R"({{"airports":{{{}}},"killed":{},"grains_moved":{},"first_answer_ms":{},)"
      R"("flights_per_s":{:.0f},"p99_ms":{:.3f},"cross_dc_share":{:.6f},"refused_writes":{},)"
      R"({}"verified":{}}})"
      "\n",
      absl::StrJoin(airports, ","), killed ? '"' + result.victim + '"' : "null",
      result.grains_moved,
      result.first_answer_ms ? std::format("{:.1f}", *result.first_answer_ms) : "null",
      FlightsPerSecond(result), result.p99_ms, result.cross_dc_share, result.refused_writes,
      result.bytes_saved ? std::format(R"("bytes_saved":{},)", *result.bytes_saved) : "",
      result.differences.empty());
}

// Shows a bar on a terminal, and elsewhere one line for each tenth. Owner only.
class ProgressMeter {
 public:
  void Show(uint64_t percent, double flights_per_s, double p99_ms) {
    const bool is_terminal = ::isatty(STDERR_FILENO) == 1;
    if (is_terminal ? percent == percent_ : percent / 10 == percent_ / 10) return;
    percent_ = percent;
    const std::string figures =
        std::format("{} %   {} flights/s   p99 {:.1f} ms", percent,
                    WithCommas(static_cast<uint64_t>(flights_per_s)), p99_ms);
    Clear();
    has_bar_ = is_terminal;
    std::cerr << (is_terminal ? std::format("[{:25}]  {}", std::string(percent / 4, '='), figures)
                              : figures + "\n");
  }

  // Erases the bar, so that a line can be printed.
  void Clear() {
    if (std::exchange(has_bar_, false)) std::cerr << "\r\033[K";
  }

 private:
  uint64_t percent_ = 0;
  bool has_bar_ = false;
};

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_REPORT_H_
