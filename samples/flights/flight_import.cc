#include "flights/flight_import.h"

#include <array>
#include <cstdio>
#include <optional>

#include "flights/cell_text.h"
#include "flights/csv_table.h"
#include "flights/limits.h"
#include "flights/time_of_day.h"
#include "flights/whole_number.h"
#include "flights/zstd_file.h"

namespace flights {
namespace {

enum ColumnIndex : size_t { kDeparture, kDelay, kDistance, kOrigin, kDestination, kColumns };

constexpr std::array<ColumnNames, kColumns> kColumnNames = {{
    {"departure",
     "departure utc, scheduled departure, scheduled departure time, crs dep time, departure time, "
     "departure datetime, departure date time, dep time, dep, departs, datetime, date time, "
     "timestamp, time, departure date, date"},
    {"delay_minutes",
     "delay min, delay mins, delay in minutes, delay, arrival delay minutes, arrival delay min, "
     "arrival delay, arr delay minutes, arr delay, minutes late, minutes delayed"},
    {"distance_miles",
     "distance mi, distance in miles, distance, miles, great circle miles, flight distance"},
    {"origin", "origin airport, origin code, origin iata, from, from airport, departure airport"},
    {"destination",
     "destination airport, destination code, destination iata, dest, dest airport, to, to airport, "
     "arrival airport"},
}};

quern::Status MalformedCell(const std::string& what, std::string_view cell) {
  return absl::InvalidArgumentError(what + " " + Excerpt(cell));
}

// "33 min" -> "33". `units` are words with a space before and after each.
std::string_view WithoutUnit(std::string_view cell, std::string_view units) {
  const auto is_letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); };
  size_t number = cell.size();
  while (number > 0 && is_letter(cell[number - 1])) --number;
  const std::string unit = " " + std::string(cell.substr(number)) + " ";
  if (number == cell.size() || units.find(unit) == std::string_view::npos) return cell;
  return cell.substr(0, cell.find_last_not_of(' ', number - 1) + 1);
}

// Returns the airport code in upper case and without a final full stop, or nullopt if `cell` is not
// a code.
std::optional<std::string> ReadCode(std::string_view cell) {
  if (cell.ends_with('.')) cell.remove_suffix(1);
  std::string code(cell);
  for (char& c : code) {
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
    if (!((c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9'))) return std::nullopt;
  }
  if (code.size() < 3 || code.size() > 4) return std::nullopt;
  return code;
}

// A row of totals has numbers, but neither two airports nor an airport and a time.
bool IsTotal(const CsvTable& row) {
  int named = 0;
  for (const size_t column : {kDeparture, kOrigin, kDestination})
    named += !row.cell(column).empty();
  return named <= 1 && !(row.cell(kDelay).empty() && row.cell(kDistance).empty());
}

bool HasDigit(const CsvTable& row) {
  for (size_t column = 0; column < kColumns; ++column) {
    if (row.cell(column).find_first_of("0123456789") != std::string_view::npos) return true;
  }
  return false;
}

// One flag for the column of delays and one for that of distances.
using NumberColumns = std::array<bool, 2>;

class Import {
 public:
  Import(const std::string& path, FlightCsv::Options options, const Airports& airports,
         NumberColumns three_decimals = {})
      : path_(path), options_(options), airports_(airports), three_decimals_(three_decimals) {}

  quern::Status Run(const std::string& copy);

  // Returns which columns contain only numbers like "12,000" (see ReadWholeNumber).
  NumberColumns all_end_in_three_zeros() const { return all_end_in_three_zeros_; }
  const Imported& imported() const { return imported_; }

 private:
  quern::Status ReadRow(const CsvTable& row, Flight* flight, int* minute, int32_t* distance);
  quern::Status ReadNumber(const CsvTable& row, size_t column, int32_t* number);
  quern::Status CheckAirports(const CsvTable& row, const Flight& flight) const;
  quern::Status OnMalformed(uint64_t line, const quern::Status& why);

  const std::string& path_;
  const FlightCsv::Options options_;
  const Airports& airports_;
  const NumberColumns three_decimals_;
  NumberColumns all_end_in_three_zeros_ = {true, true};
  Imported imported_;
};

quern::Status Import::Run(const std::string& copy) {
  auto table = CsvTable::Open(path_, kColumnNames);
  if (!table.ok()) return table.status();
  CsvTable& row = **table;
  ZstdFile file(copy);
  file.Append(std::string(kPlainHeader) + "\n");
  for (uint64_t rows = 0; options_.row_limit == 0 || rows < options_.row_limit;) {
    auto more = row.Next();
    if (!more.ok()) return more.status();
    if (!*more) break;
    const bool names_units = rows == 0 && row.fits() && !HasDigit(row);
    if (names_units || IsTotal(row)) continue;
    ++rows;

    Flight flight;
    int minute = 0;
    int32_t distance = 0;
    if (quern::Status read = ReadRow(row, &flight, &minute, &distance); !read.ok()) {
      if (quern::Status status = OnMalformed(row.line(), read); !status.ok()) return status;
      continue;
    }
    if (quern::Status known = CheckAirports(row, flight); !known.ok()) return known;
    char text[64];
    const int size = std::snprintf(text, sizeof text, "2001-01-01T%02d:%02dZ,%d,%d,%s,%s\n",
                                   minute / 60, minute % 60, flight.delay_minutes, distance,
                                   flight.origin.c_str(), flight.destination.c_str());
    file.Append(std::string_view(text, static_cast<size_t>(size)));
    ++imported_.flights;
  }
  return file.Close();
}

quern::Status Import::ReadRow(const CsvTable& row, Flight* flight, int* minute, int32_t* distance) {
  if (!row.fits()) return absl::InvalidArgumentError(row.Misfit());
  const auto time = ReadTimeOfDay(row.cell(kDeparture));
  if (!time.ok()) {
    return absl::InvalidArgumentError("departure " + std::string(time.status().message()));
  }
  *minute = *time;
  if (quern::Status status = ReadNumber(row, kDelay, &flight->delay_minutes); !status.ok()) {
    return status;
  }
  if (quern::Status status = ReadNumber(row, kDistance, distance); !status.ok()) return status;
  if (*distance < 0) return MalformedCell("distance is negative:", row.cell(kDistance));
  for (const size_t column : {kOrigin, kDestination}) {
    std::optional<std::string> code = ReadCode(row.cell(column));
    if (!code) return MalformedCell("not an airport code:", row.cell(column));
    (column == kOrigin ? flight->origin : flight->destination) = *std::move(code);
  }
  return absl::OkStatus();
}

quern::Status Import::ReadNumber(const CsvTable& row, size_t column, int32_t* number) {
  const std::string_view units = column == kDelay ? " min mins minute minutes " : " mi mile miles ";
  const std::string_view cell = WithoutUnit(row.cell(column), units);
  const size_t index = column - kDelay;
  const std::optional<int64_t> value = ReadWholeNumber(cell, three_decimals_[index]);
  if (!value || *value < INT32_MIN || *value > INT32_MAX) {
    return MalformedCell(
        (column == kDelay ? "delay" : "distance") + std::string(" is not a whole number:"), cell);
  }
  all_end_in_three_zeros_[index] = all_end_in_three_zeros_[index] && EndsInThreeZeros(cell);
  *number = static_cast<int32_t>(*value);
  return absl::OkStatus();
}

quern::Status Import::CheckAirports(const CsvTable& row, const Flight& flight) const {
  for (const std::string* code : {&flight.origin, &flight.destination}) {
    if (!airports_.Knows(*code)) return airports_.Unknown(*code, path_, row.line());
  }
  return absl::OkStatus();
}

quern::Status Import::OnMalformed(uint64_t line, const quern::Status& why) {
  const std::string reason(why.message());
  if (options_.strict) return MalformedRowError(path_, line, reason);
  imported_.malformed.Add(line, reason);
  return absl::OkStatus();
}

}  // namespace

quern::StatusOr<Imported> ImportFlights(const std::string& path, const std::string& copy,
                                        FlightCsv::Options options, const Airports& airports) {
  Import import(path, options, airports);
  if (quern::Status status = import.Run(copy); !status.ok()) return status;
  if (import.imported().flights == 0) {
    const std::vector<MalformedRow>& first = import.imported().malformed.first;
    const std::string why =
        first.empty() ? "" : ": line " + std::to_string(first[0].line) + ": " + first[0].reason;
    return absl::FailedPreconditionError(path + " holds no flight" + why +
                                         "; give another file with --data");
  }
  const NumberColumns three_decimals = import.all_end_in_three_zeros();
  if (three_decimals == NumberColumns()) return import.imported();

  Import again(path, options, airports, three_decimals);
  if (quern::Status status = again.Run(copy); !status.ok()) return status;
  return again.imported();
}

}  // namespace flights
