// The names of the attributes that Quern gives to spans. Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_SPAN_ATTRIBUTES_H_
#define QUERN_RUNTIME_INTERNAL_SPAN_ATTRIBUTES_H_

namespace quern::internal::span_attribute {

inline constexpr char kTarget[] = "quern.target";
inline constexpr char kMessage[] = "quern.message";
inline constexpr char kKind[] = "quern.kind";
inline constexpr char kOutcome[] = "quern.outcome";

// These belong to the resource, which is the node that has recorded the span.
inline constexpr char kServiceName[] = "service.name";
inline constexpr char kServiceInstanceId[] = "service.instance.id";
inline constexpr char kNode[] = "quern.node";
inline constexpr char kCluster[] = "quern.cluster";
inline constexpr char kDatacenter[] = "quern.datacenter";

}  // namespace quern::internal::span_attribute

#endif  // QUERN_RUNTIME_INTERNAL_SPAN_ATTRIBUTES_H_
