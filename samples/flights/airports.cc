#include "flights/airports.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "flights/csv_table.h"

namespace flights {
namespace {

constexpr ColumnNames kAirportColumns[] = {
    {"iata", "iata code, airport code, code, airport"},
    {"longitude", "lon, long, lng, longitude degrees"},
};

bool ParseDegrees(std::string text, double* degrees) {
  std::replace(text.begin(), text.end(), ',', '.');  // a decimal comma
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, *degrees);
  return error == std::errc() && stop == end && *degrees >= -180 && *degrees <= 180;
}

}  // namespace

quern::StatusOr<Airports> Airports::Load(const std::string& path, Options options) {
  auto table = CsvTable::Open(path, kAirportColumns);
  if (!table.ok()) return table.status();
  CsvTable& row = **table;
  Airports airports;
  airports.path_ = path;
  airports.options_ = options;
  for (;;) {
    auto more = row.Next();
    if (!more.ok()) return more.status();
    if (!*more) break;
    const std::string_view code = row.cell(0);
    double longitude = 0;
    if (!row.fits() || code.empty() || !ParseDegrees(std::string(row.cell(1)), &longitude)) {
      return absl::InvalidArgumentError(
          path + ":" + std::to_string(row.line()) +
          ": the row has no airport code or no valid longitude; repair it");
    }
    airports.longitudes_.emplace(code, longitude);
  }
  if (airports.longitudes_.empty()) {
    return absl::InvalidArgumentError(path + " holds no airport; give another with --airports");
  }
  return airports;
}

quern::Status Airports::Unknown(const std::string& code, const std::string& path,
                                uint64_t line) const {
  return absl::NotFoundError(path + ":" + std::to_string(line) + ": unknown airport \"" + code +
                             "\"; add it to " + path_ + " or give another list with --airports");
}

std::string Airports::Home(std::string_view code) const {
  const auto found = longitudes_.find(code);
  const bool west = found != longitudes_.end() && found->second < -options_.border_west;
  return std::string(west ? kWest : kEast);
}

}  // namespace flights
