#include "flights/import.h"

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <format>
#include <fstream>

#include "flights/cells.h"
#include "flights/table.h"

namespace flights {
namespace {

constexpr uint64_t kDataBytesMax = 4ULL << 30;
constexpr size_t kMalformedShown = 3;

enum : size_t { kDeparture, kDelay, kOrigin, kDestination };

std::vector<Column> FlightColumns() {
  return {{"departure", "departure utc", "scheduled departure", "scheduled departure time",
           "crs dep time", "departure time", "departure datetime", "dep time", "dep", "departs",
           "datetime", "timestamp", "time", "departure date", "date"},
          {"delay_minutes", "delay min", "delay mins", "delay in minutes", "delay",
           "arrival delay minutes", "arrival delay min", "arrival delay", "arr delay minutes",
           "arr delay", "minutes late", "minutes delayed"},
          {"origin", "origin airport", "origin code", "origin iata", "from", "from airport",
           "departure airport"},
          {"destination", "destination airport", "destination code", "destination iata", "dest",
           "dest airport", "to", "to airport", "arrival airport"}};
}

// Returns a cell for a message: in quotes, short, and without control characters.
std::string Quoted(std::string_view cell) {
  constexpr size_t kBytesShown = 40;
  const std::string text(cell.substr(0, kBytesShown));
  return '"' +
         (cell.size() > kBytesShown ? absl::CEscape(text) + ".." : absl::Utf8SafeCEscape(text)) +
         '"';
}

class Importer {
 public:
  Importer(const ImportOptions& options, const Homes& homes)
      : options_(options), homes_(homes), table_(options.path, FlightColumns()) {}

  quern::StatusOr<Imported> Run(const std::string& folder) {
    result_.parts = {folder + "/odd-rows.txt", folder + "/even-rows.txt"};
    for (size_t i = 0; i < parts_.size(); ++i) parts_[i].open(result_.parts[i]);
    const uint64_t rows_max = options_.row_limit == 0 ? UINT64_MAX : options_.row_limit;
    for (uint64_t rows = 0; rows < rows_max && table_.Next(); ++rows) {
      if (quern::Status added = AddRow(); !added.ok()) return added;
    }
    if (!table_.status().ok()) return table_.status();
    if (!parts_[0].flush() || !parts_[1].flush()) {
      return absl::ResourceExhaustedError("cannot write in " + folder +
                                          "; free some space, or set TMPDIR to another folder");
    }
    if (result_.flights > 0) return result_;
    const std::string why = result_.malformed > 0 ? ": " + result_.first_malformed[0] : "";
    return absl::InvalidArgumentError(options_.path + " holds no flight" + why +
                                      "; give another file with --data");
  }

 private:
  quern::Status AddRow() {
    if (const std::string misfit = table_.Misfit(); !misfit.empty()) return LeaveOut(misfit);
    const std::string departure = Normalize(table_.cell(kDeparture));
    const std::string delay = Normalize(table_.cell(kDelay));
    const std::string origin = Normalize(table_.cell(kOrigin));
    const std::string destination = Normalize(table_.cell(kDestination));

    const std::optional<int32_t> hour = hours_.Read(departure);
    if (!hour) return LeaveOut("departure is not a time: " + Shown(kDeparture));
    if (!IsAirportCode(origin)) return LeaveOut("not an airport code: " + Shown(kOrigin));
    if (!IsAirportCode(destination)) return LeaveOut("not an airport code: " + Shown(kDestination));
    if (IsAmbiguousNumber(delay)) {
      return table_.Error("the delay " + Shown(kDelay) + " may have thousands or decimals; " +
                          "write whole minutes without a separator, such as 1234");
    }
    const std::optional<int32_t> minutes = ReadMinutes(delay);
    if (!minutes) return LeaveOut("delay is not a whole number: " + Shown(kDelay));
    if (result_.ambiguous_date.empty() && IsAmbiguousDate(departure)) {
      result_.ambiguous_date = std::format(
          "line {}: {} may begin with the day or the month. Only the hour is counted, so the "
          "totals are the same; write dates as YYYY-MM-DD to avoid this note",
          table_.line(), Shown(kDeparture));
    }
    return AddFlight(*hour, *minutes, origin, destination);
  }

  quern::Status AddFlight(int32_t hour, int32_t delay, const std::string& origin,
                          const std::string& destination) {
    const std::string& from = HomeOf(origin);
    const std::string& to = HomeOf(destination);
    if (from.empty() || to.empty()) {
      return table_.Error("unknown airport " + Quoted(from.empty() ? origin : destination) +
                          "; give a list that has it with --airports");
    }
    if (from != to) ++result_.crossing;
    parts_[result_.flights++ % 2] << absl::StrCat(hour, " ", delay, " ", origin, " ", destination,
                                                  "\n");
    return absl::OkStatus();
  }

  // Notes that the airport occurs. Returns its home, or "" if it is unknown.
  const std::string& HomeOf(const std::string& airport) {
    std::string& home = result_.airports[airport];
    if (home.empty() && homes_.Knows(airport)) home = homes_.Of(airport);
    return home;
  }

  quern::Status LeaveOut(const std::string& reason) {
    if (options_.strict) return table_.Error(reason + "; repair the row, or run without --strict");
    if (++result_.malformed <= kMalformedShown) {
      result_.first_malformed.push_back(std::format("line {}: {}", table_.line(), reason));
    }
    return absl::OkStatus();
  }

  std::string Shown(size_t column) const { return Quoted(table_.cell(column)); }

  const ImportOptions& options_;
  const Homes& homes_;
  Table table_;
  HourReader hours_;
  std::array<std::ofstream, 2> parts_;
  Imported result_;
};

}  // namespace

quern::StatusOr<Homes> Homes::Load(const std::string& path, double border_west) {
  Table table(path, {{"iata", "iata code", "airport code", "code", "airport"},
                     {"longitude", "lon", "long", "lng", "longitude degrees"}});
  Homes homes;
  while (table.Next()) {
    if (!table.Misfit().empty()) return table.Error(table.Misfit() + "; repair the row");
    const std::string code = Normalize(table.cell(0));
    std::string degrees = Normalize(table.cell(1));
    std::ranges::replace(degrees, ',', '.');  // no longitude has thousands
    double longitude = 0;
    if (code.empty() || !absl::SimpleAtod(degrees, &longitude) || !(std::abs(longitude) <= 180)) {
      return table.Error("the row has no airport code or no valid longitude; repair it");
    }
    homes.is_west_.emplace(code, longitude < -border_west);
  }
  if (!table.status().ok()) return table.status();
  return homes;
}

quern::StatusOr<Imported> Import(const ImportOptions& options, const Homes& homes,
                                 const std::string& folder) {
  std::error_code error;
  const uint64_t bytes = std::filesystem::file_size(options.path, error);
  if (!error && bytes > kDataBytesMax && options.row_limit == 0) {
    return absl::InvalidArgumentError(options.path +
                                      " is larger than 4 GiB; choose its first rows with --rows N");
  }
  return Importer(options, homes).Run(folder);
}

}  // namespace flights
