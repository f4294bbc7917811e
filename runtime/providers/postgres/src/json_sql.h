// The expressions on the JSON of states, which queries and indexes share, and the statements that refresh it. Each
// statement has the contract of its namesake in KindTables, blocks the thread, and fails as a Session does.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_JSON_SQL_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_JSON_SQL_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/kind_tables.h"
#include "session.h"

namespace quern::postgres {

// Returns a constant whose meaning depends on no setting of the server.
std::string TextLiteral(std::string_view text);
// Returns the value of a field in the column `json`, as internal::ValueOfField() does.
std::string FieldText(const internal::JsonField& field);

// An entry of a B-tree has at most 2,704 bytes, so an index has only this many bytes of each text.
inline constexpr size_t kIndexedTextBytes = 200;
// Returns what an index has of a field. If it is unbounded, that is its beginning as a bytea.
std::string IndexedText(const internal::JsonField& field);
// Returns the SHA-256 of an unbounded field that fills its entry, and no bytes for a shorter one.
std::string LongTextHash(const internal::JsonField& field);

StatusOr<std::vector<internal::StoredRevision>> ReadStates(Session& session,
                                                           const std::string& cluster,
                                                           const GrainId& after, size_t count_max);
StatusOr<std::vector<std::string>> ReplaceJson(Session& session, const std::string& cluster,
                                               const std::string& kind,
                                               const std::vector<internal::NewJson>& rows);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_JSON_SQL_H_
