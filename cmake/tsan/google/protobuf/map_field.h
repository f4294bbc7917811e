// Hides ThreadSanitizer from this header of protobuf. With it MapFieldBase has two counters that the
// system's library does not know, and a message with a map crashes. Its code is still instrumented.

#ifndef QUERN_CMAKE_TSAN_GOOGLE_PROTOBUF_MAP_FIELD_H_
#define QUERN_CMAKE_TSAN_GOOGLE_PROTOBUF_MAP_FIELD_H_

// The headers of the standard library that this one includes have to see the sanitizer.
#include <google/protobuf/message.h>

#pragma push_macro("__SANITIZE_THREAD__")
#undef __SANITIZE_THREAD__
#include_next <google/protobuf/map_field.h>
#pragma pop_macro("__SANITIZE_THREAD__")

#endif  // QUERN_CMAKE_TSAN_GOOGLE_PROTOBUF_MAP_FIELD_H_
