// Converts the records of members and their metadata to and from the wire, and checks their limits.
//
// Pure functions.

#ifndef QUERN_GOSSIP_SRC_SWIM_RECORDS_H_
#define QUERN_GOSSIP_SRC_SWIM_RECORDS_H_

#include <cstddef>
#include <cstdint>
#include <tuple>

#include "quern/gossip/v1/swim.pb.h"
#include "swim/member_table.h"

namespace quern::gossip {

// Records of one member are ordered by this; the higher one wins.
using Precedence = std::tuple<uint64_t, uint64_t, int>;

inline Precedence PrecedenceOf(const v1::MemberRecord& record) {
  return {record.incarnation(), record.run(), record.state()};
}

inline Precedence PrecedenceOf(const MemberEntry& entry) {
  return {entry.member.incarnation, entry.run, static_cast<int>(entry.member.state)};
}

// Checks all but the metadata.
//   INVALID_ARGUMENT  The message names the field and its limit.
Status CheckRecord(const v1::MemberRecord& record);

// Copies the fields that are fixed during one run of a member. The record must have been checked.
void ReadProfile(const v1::MemberRecord& record, MemberEntry& entry);

// Writes all but the accusers and the entries of the metadata.
void WriteRecord(const MemberEntry& entry, Time now, v1::MemberRecord& record);

class MetadataWire {
 public:
  enum class Merged : uint8_t { kYes, kIncomplete, kMalformed };

  // Adds the changes after the version `since` to the record, unless they have more than
  // `bytes_max`. Returns false in that case.
  static bool Write(const Metadata& metadata, uint64_t since, size_t bytes_max,
                    v1::MemberRecord& record);

  // Adds the version to the record, and as many of the latest changes as fit into `bytes_max`.
  static void WriteLatest(const Metadata& metadata, size_t bytes_max, v1::MemberRecord& record);

  // Raises `metadata` to the record's version, which must be higher. kIncomplete: the record lacks
  // some of the changes. Only kYes changes anything.
  static Merged Merge(const v1::MemberRecord& record, Metadata& metadata);
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_RECORDS_H_
