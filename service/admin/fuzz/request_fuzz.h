// Passes any bytes to what parses the requests of the admin port: as a query, as the JSON of a request, and as
// the body of a message. Terminates the program if an answer is not valid.

#ifndef QUERN_ADMIN_FUZZ_REQUEST_FUZZ_H_
#define QUERN_ADMIN_FUZZ_REQUEST_FUZZ_H_

#include <string_view>

namespace quern::admin {

void FuzzRequests(std::string_view input);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_FUZZ_REQUEST_FUZZ_H_
