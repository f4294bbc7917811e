// Amendments correct objects of the first two migrations in ways that older nodes do not notice, so they need
// no step of an upgrade. Only the owner of the tables can make them, and a store also works without them.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_AMENDMENTS_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_AMENDMENTS_H_

#include "session.h"

namespace quern::postgres {

// Raises the sequence of events above the stored ids, because logical replication copies only the rows.
inline constexpr char kRaiseEventIds[] = R"(
DO $$ BEGIN
  IF to_regproc('{schema}.raise_event_ids') IS NOT NULL THEN PERFORM {schema}.raise_event_ids(); END IF;
END $$)";

// Makes the amendments that are missing, and runs kRaiseEventIds. Blocks the thread.
//   FAILED_PRECONDITION  The server has refused one of them.
//   UNAVAILABLE          The connection is lost.
Status Amend(Session& session);

// Runs kRaiseEventIds on a new connection. Returns false if that is lost. Blocks the thread.
bool RaiseEventIds(Connection& connection, const Address& address, Connection::Patience patience);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_AMENDMENTS_H_
