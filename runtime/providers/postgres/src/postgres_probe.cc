#include "postgres_probe.h"

#include <memory>
#include <string_view>
#include <utility>

#include "array.h"
#include "batch.h"
#include "durability.h"

namespace quern::postgres {
namespace {

// The row with the number 0 has the server, and the others have the records that exist.
constexpr char kProbeRecords[] = R"(
SELECT 0::bigint, (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint, NULL::bytea
UNION ALL
SELECT g.number, s.revision, s.epoch
FROM unnest($2::text[], $3::text[]) WITH ORDINALITY AS g (kind, key, number),
     LATERAL (SELECT revision, epoch FROM {schema}.grain_state r
              WHERE r.cluster = $1::text AND r.kind = g.kind AND r.key = g.key OFFSET 0) AS s)";

Status ProbeRecords(Session& session, const std::string& cluster, const std::vector<GrainId>& ids,
                    internal::StoreProbe::Sight& sight) {
  const StatusOr<Rows> rows = session.Run(
      kProbeRecords,
      {cluster, ArrayOf(kText, ids, [](const GrainId& id) { return std::string_view(id.kind); }),
       ArrayOf(kText, ids, [](const GrainId& id) { return std::string_view(id.key); })});
  if (!rows.ok()) return rows.status();
  sight.records.assign(ids.size(), {});
  for (int row = 0; row < rows->size(); ++row) {
    const uint64_t number = rows->Number(row, 0);
    if (number == 0) {
      sight.server = rows->Number(row, 1);
    } else if (number <= ids.size()) {
      sight.records[number - 1] = {ids[number - 1], DecodeEpoch(rows->Bytes(row, 2)),
                                   rows->Number(row, 1)};
    }
  }
  return absl::OkStatus();
}

}  // namespace

void PostgresProbe::Probe(std::vector<GrainId> ids, bool reads_standbys, Duration timeout,
                          std::function<void(StatusOr<Sight>)> done) {
  const auto sight = std::make_shared<Sight>();  // the job fills it for the answer
  const auto read = [this, ids = std::move(ids), reads_standbys,
                     sight](Session& session) -> StatusOr<Row> {
    if (Status seen = ProbeRecords(session, probed_.cluster, ids, *sight); !seen.ok()) return seen;
    if (!reads_standbys) return Row{};
    const StatusOr<Durability> durability = Durability::Read(session);
    if (!durability.ok()) return durability.status();
    sight->has_only_async_standbys = durability->has_only_async_standbys;
    const Status durable = durability->Check(probed_.address);
    if (durable.ok()) return Row{};
    ++probed_.losses;  // each sender connects again, and so finds the same
    return absl::UnavailableError(probed_.name + ": " + std::string(durable.message()));
  };
  const auto answer = [sight, done = std::move(done)](const StatusOr<Row>& row) {
    row.ok() ? done(std::move(*sight)) : done(row.status());
  };
  probed_.Add({.operation = Operation::kJob, .job = read, .done = answer}, timeout);
}

std::optional<uint64_t> PostgresProbe::connections_opened() const {
  if (probed_.has_pooler) return std::nullopt;
  return probed_.connections_opened.load() + probed_.batches.tables_seen();
}

}  // namespace quern::postgres
