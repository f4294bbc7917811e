// Passes any bytes along the way from a request of the HTTP port to its message. The first lines are the
// path, the query, the idempotency key and the timeout; the rest is the body, as JSON, as a form and as protobuf.
// The same bytes also pass the parser of HTTP, and become the headers and cookies of a function's reply.
// Terminates the program if a refusal is not valid, an accepted message changes in a round trip, or a reply
// breaks out of its headers.

#ifndef QUERN_HTTP_FUZZ_CALL_FUZZ_H_
#define QUERN_HTTP_FUZZ_CALL_FUZZ_H_

#include <string_view>

namespace quern::http {

// Returns true if the JSON was accepted.
bool FuzzCall(std::string_view input);

}  // namespace quern::http

#endif  // QUERN_HTTP_FUZZ_CALL_FUZZ_H_
