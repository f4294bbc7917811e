#include "flights/verifier.h"

#include <cstdio>
#include <format>
#include <fstream>
#include <optional>

#include "flights/table.h"

namespace flights {
namespace {

struct Row {
  int hour = 0;
  int delay = 0;
  char origin[5] = {};
  char destination[5] = {};
};

void Count(const Row& row, std::map<std::string, Totals>& airports) {
  Totals& origin = airports[row.origin];
  ++origin.departures;
  ++origin.departures_by_hour.at(row.hour);

  Totals& destination = airports[row.destination];
  ++destination.arrivals;
  destination.delay_sum += row.delay;
  if (row.delay < 15) ++destination.on_time;
  int bin = 0;
  while (bin < 17 && row.delay >= -60 + 15 * bin) ++bin;
  ++destination.histogram.at(bin);
}

// Returns nothing unless every line is in the plain form.
std::optional<std::map<std::string, Totals>> CountPlainFile(const ImportOptions& options) {
  TextFile file(options.path);
  if (file.Next() != "departure,delay_minutes,distance_miles,origin,destination") return {};
  std::map<std::string, Totals> airports;
  for (std::string line; options.row_limit == 0 || file.line() <= options.row_limit;) {
    const std::optional<std::string_view> text = file.Next();
    if (!text) break;
    line = *text;
    Row row;
    size_t length = 0;
    std::sscanf(line.c_str(), "%*10[-0-9]T%2d:%*2[0-9]Z,%9d,%*[0-9],%4[A-Z0-9],%4[A-Z0-9]%zn",
                &row.hour, &row.delay, row.origin, row.destination, &length);
    if (length == 0 || length != line.size() || row.hour < 0 || row.hour > 23) return {};
    Count(row, airports);
  }
  return airports;
}

}  // namespace

std::map<std::string, Totals> Recount(const ImportOptions& file, const Imported& imported) {
  if (imported.malformed == 0) {
    if (auto airports = CountPlainFile(file)) return *airports;
  }
  std::map<std::string, Totals> airports;
  for (const std::string& path : imported.parts) {
    std::ifstream part(path);
    for (Row row; part >> row.hour >> row.delay >> row.origin >> row.destination;)
      Count(row, airports);
  }
  return airports;
}

std::vector<std::string> Compare(std::map<std::string, Totals> expected,
                                 std::map<std::string, Summary> answers) {
  // An airport that one side lacks has zeros there.
  for (const auto& [airport, answer] : answers) expected.try_emplace(airport);

  std::vector<std::string> differences;
  for (const auto& [airport, file] : expected) {
    const auto check = [&](const std::string& field, auto in_file, auto in_grain) {
      if (in_file == in_grain) return;
      differences.push_back(
          std::format("{} {}: the file says {}, the grain {}", airport, field, in_file, in_grain));
    };
    const Totals& grain = answers[airport].totals;
    check("departures", file.departures, grain.departures);
    check("arrivals", file.arrivals, grain.arrivals);
    check("delay_sum", file.delay_sum, grain.delay_sum);
    check("on_time", file.on_time, grain.on_time);
    for (size_t bin = 0; bin < file.histogram.size(); ++bin) {
      check(std::format("histogram[{}]", bin), file.histogram[bin], grain.histogram[bin]);
    }
    uint32_t busiest = 0;
    for (uint32_t hour = 0; hour < 24; ++hour) {
      const uint64_t departures = file.departures_by_hour[hour];
      check(std::format("departures_by_hour[{}]", hour), departures,
            grain.departures_by_hour[hour]);
      if (departures > file.departures_by_hour[busiest]) busiest = hour;
    }
    check("busiest_hour", busiest, answers[airport].busiest_hour);
  }
  return differences;
}

}  // namespace flights
