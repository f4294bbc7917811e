// Decides whether a JetStream stream that already exists can be trusted with records. An operator
// may have created or edited it, and the server acknowledges a write even if a setting drops it a
// moment later. Users never include this header.
//
// A configuration is the JSON of nats-server's StreamConfig (server/stream.go). It stays JSON,
// because the struct of the client library lacks the settings of newer servers. Pure functions.

#ifndef QUERN_CLUSTER_INTERNAL_STREAM_SETTINGS_H_
#define QUERN_CLUSTER_INTERNAL_STREAM_SETTINGS_H_

#include <string>
#include <string_view>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

// The way in which Quern uses a stream.
struct StreamUse {
  std::string subject = {};   // the stream has to list it
  bool work_queue = false;    // an acknowledgement removes a record
  bool keyed = false;         // a record replaces the previous one of its subject
  bool expires = false;       // old records may go
  bool drops_oldest = false;  // a full stream may make room
  Duration ids_for = {};      // it has to drop a repeated id for this long, or for its max age
};

// Returns OK if a stream with this configuration keeps its records for `use`.
//   FAILED_PRECONDITION  It does not. The message names the setting and the way out.
Status CheckStreamSettings(const std::string& stream, std::string_view config,
                           const StreamUse& use);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_INTERNAL_STREAM_SETTINGS_H_
