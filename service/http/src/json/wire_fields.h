// Walks over the fields of a message in protobuf's wire format, without a decoding. Pure.

#ifndef QUERN_HTTP_SRC_JSON_WIRE_FIELDS_H_
#define QUERN_HTTP_SRC_JSON_WIRE_FIELDS_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

namespace quern::http {

// Calls `visit` with the number of each field, and its bytes if it has a length. It stops at malformed ones,
// which the codec refuses.
template <typename Visit>
void ForEachWireField(std::string_view bytes, const Visit& visit) {
  using Format = google::protobuf::internal::WireFormatLite;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()),
                                            static_cast<int>(bytes.size()));
  for (uint32_t tag = in.ReadTag(); tag != 0; tag = in.ReadTag()) {
    int length = 0;
    const bool has_length = Format::GetTagWireType(tag) == Format::WIRETYPE_LENGTH_DELIMITED;
    if (!(has_length ? in.ReadVarintSizeAsInt(&length) && in.Skip(length)
                     : Format::SkipField(&in, tag)))
      return;
    visit(Format::GetTagFieldNumber(tag),
          bytes.substr(static_cast<size_t>(in.CurrentPosition() - length),
                       static_cast<size_t>(length)));
  }
}

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_JSON_WIRE_FIELDS_H_
