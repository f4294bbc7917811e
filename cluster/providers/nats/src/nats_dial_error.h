// Explains why no connection to a NATS server came about, and what to change.
//
// Pure functions.

#ifndef QUERN_CLUSTER_SRC_NATS_DIAL_ERROR_H_
#define QUERN_CLUSTER_SRC_NATS_DIAL_ERROR_H_

#include <string>

#include <nats/nats.h>

#include "quern/runtime/status.h"

namespace quern::cluster {

struct FailedDial {
  std::string server;  // host and port
  natsStatus status = NATS_OK;
  std::string words;                // of the client library
  int alert = 0;                    // with which the server refused TLS (TlsWatch)
  bool has_certificate = false;     // a client certificate was configured
  std::string credentials = {};     // names those that were shown; empty: none
  std::string refusal = {};         // the result of ReadRefusal()
  bool is_beyond_loopback = false;  // and only that has demanded TLS
};

// Returns true if the server may have sent a reason that the client library has lost. It discards
// what arrives together with the greeting (nats.c 3.4.1, _readOp), and then finds the connection
// closed.
bool MayHideRefusal(const FailedDial& dial);

// Returns the reason.
//   PERMISSION_DENIED  The server refuses the credentials or the client's certificate, asks for
//                      them in vain, or has no TLS for them.
//   UNAVAILABLE        All other cases.
Status ExplainFailedDial(const FailedDial& dial);

// Return true if a result of ExplainFailedDial() has this fault of the server's certificate.
bool HasUnknownAuthority(const Status& failure);
bool IsForAnotherHost(const Status& failure);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_DIAL_ERROR_H_
