// The verifier counts the flights again in a plain loop, and compares that with the answers of the
// grains. It has its own parser and its own arithmetic, so that it does not repeat their mistakes.

#ifndef QUERN_SAMPLES_FLIGHTS_VERIFIER_H_
#define QUERN_SAMPLES_FLIGHTS_VERIFIER_H_

#include <map>
#include <string>
#include <vector>

#include "flights/batch.h"
#include "flights/import.h"

namespace flights {

// Returns the totals per airport. A file in the plain form of data/README.md is read itself. For
// any other file, the loop reads the parts that the import has written.
std::map<std::string, Totals> Recount(const ImportOptions& file, const Imported& imported);

// Returns one line for each number that differs.
std::vector<std::string> Compare(std::map<std::string, Totals> expected,
                                 std::map<std::string, Summary> answers);

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_VERIFIER_H_
