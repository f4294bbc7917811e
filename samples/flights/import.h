// Reads the airports and the flights before any process starts.

#ifndef QUERN_SAMPLES_FLIGHTS_IMPORT_H_
#define QUERN_SAMPLES_FLIGHTS_IMPORT_H_

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "quern/runtime/status.h"

namespace flights {

inline constexpr char kWest[] = "us-west";
inline constexpr char kEast[] = "us-east";

// The datacenter of each airport's grain: the one on its side of the border. A value type.
class Homes {
 public:
  // Reads a table with the columns iata and longitude. The border is in degrees west.
  static quern::StatusOr<Homes> Load(const std::string& path, double border_west);

  bool Knows(const std::string& airport) const { return is_west_.contains(airport); }

  // Returns kWest or kEast; kEast for an unknown airport.
  std::string Of(const std::string& airport) const {
    return Knows(airport) && is_west_.at(airport) ? kWest : kEast;
  }

 private:
  std::map<std::string, bool> is_west_;
};

struct ImportOptions {
  std::string path;
  uint64_t row_limit = 0;  // 0: all rows
  bool strict = false;     // a malformed row is an error, instead of being left out
};

struct Imported {
  // The files with the odd and the even flights. A line is "HOUR DELAY ORIGIN DESTINATION".
  std::array<std::string, 2> parts;
  uint64_t flights = 0;
  uint64_t crossing = 0;                        // flights between the two datacenters
  std::map<std::string, std::string> airports;  // the home of each airport that occurs
  uint64_t malformed = 0;
  std::vector<std::string> first_malformed;  // "line 7: REASON"
  std::string ambiguous_date;                // a note about the first one, if any
};

// Checks the flights, and deals them out to two files in `folder`, one per reader. An error is one
// line with the cause and the fix.
quern::StatusOr<Imported> Import(const ImportOptions& options, const Homes& homes,
                                 const std::string& folder);

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_IMPORT_H_
