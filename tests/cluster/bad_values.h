// Values that a wrong program or a damaged store may leave in place of a record.

#ifndef QUERN_TESTS_CLUSTER_BAD_VALUES_H_
#define QUERN_TESTS_CLUSTER_BAD_VALUES_H_

#include <ostream>
#include <string>
#include <vector>

#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster {

struct BadValue {
  std::string name;
  std::string bytes;

  friend std::ostream& operator<<(std::ostream& out, const BadValue& value) {
    return out << value.name;
  }
};

inline std::vector<BadValue> BadValues() {
  // Protobuf parses this as a view, a lease, a list of grains or a state, without an error.
  v1::StoreIncarnation other;
  other.set_id(7);
  other.set_number(1);
  v1::StoreIncarnation large = other;
  large.set_stream_id(std::string(1 << 20, 'x'));
  return {{"Garbage", "\xff\xff garbage"},
          {"Empty", ""},
          {"AnotherSchema", other.SerializeAsString()},
          {"OneMibOfGarbage", std::string(1 << 20, '\xff')},
          {"OneMibOfAnotherSchema", large.SerializeAsString()}};
}

}  // namespace quern::cluster

#endif  // QUERN_TESTS_CLUSTER_BAD_VALUES_H_
