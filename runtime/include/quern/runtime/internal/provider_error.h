// Marks the errors of calls to other services. Their text can name a provider's host or quote its
// response, so it is for logs and operators, and the HTTP port does not send it to clients.

#ifndef QUERN_RUNTIME_INTERNAL_PROVIDER_ERROR_H_
#define QUERN_RUNTIME_INTERNAL_PROVIDER_ERROR_H_

namespace quern::internal {

// The value is the provider's HTTP status in decimal, or "0" if there was no response.
inline constexpr char kProviderPayload[] = "quern.provider";
// Its value in an error that is final, although one of several requests may have run.
inline constexpr char kProviderMayHaveRun[] = "1";

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_PROVIDER_ERROR_H_
