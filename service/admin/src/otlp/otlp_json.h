// The JSON of OTLP/HTTP. It is protobuf's mapping of the messages in opentelemetry-proto, except that
// ids are hexadecimal and enums are numbers; so protobuf's own printer cannot write it.

#ifndef QUERN_ADMIN_SRC_OTLP_OTLP_JSON_H_
#define QUERN_ADMIN_SRC_OTLP_OTLP_JSON_H_

#include <cstdint>
#include <span>
#include <string>

#include "quern/runtime/span_exporter.h"

namespace quern::admin::otlp {

// Returns an ExportTraceServiceRequest.
std::string EncodeRequest(std::span<const LogField> resource, std::span<const SpanData> spans);

struct Remarks {
  uint64_t rejected = 0;  // spans, in a partial success
  std::string message;
};

// Reads an ExportTraceServiceResponse, or the Status of a failure. Other bodies have no remarks.
Remarks DecodeRemarks(const std::string& body);

}  // namespace quern::admin::otlp

#endif  // QUERN_ADMIN_SRC_OTLP_OTLP_JSON_H_
