#include "quern/runtime/internal/description_place.h"

#include <memory>
#include <string>
#include <utility>

#include "description/former_names.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/state_row.h"

namespace quern::internal {
namespace {

// No grain has a key with the first character, so this also suits a store that ignores kinds.
constexpr std::string_view kDescriptionKeyPrefix = "\177kind.";
constexpr int kDescriptionTriesMax = 50;

// One call of Change(). Its callbacks share it.
class DescriptionChange : public std::enable_shared_from_this<DescriptionChange> {
 public:
  DescriptionChange(const DescriptionPlace& place, GrainId id, DescriptionPlace::Edit edit,
                    Duration timeout, DescriptionPlace::Done done)
      : place_(place),
        id_(std::move(id)),
        edit_(std::move(edit)),
        timeout_(timeout),
        done_(std::move(done)) {}

  // A read comes first, because a claim would make the changes of other processes fail.
  void Begin() {
    if (++tries_ > kDescriptionTriesMax)
      return done_(
          absl::UnavailableError("other processes keep changing the description of the kind"));
    if (place_.catalog == nullptr) return Claim();
    place_.catalog->Find(
        id_, timeout_, [self = shared_from_this()](const StatusOr<StoredState>& found) {
          if (!found.ok()) return self->done_(found.status());
          self->Changes(found->snapshot) ? self->Claim() : self->done_(self->edited_);
        });
  }

 private:
  bool Changes(const StateSnapshot& stored) {
    edited_ = DecodeDescription(stored);
    if (edit_ == nullptr) return false;
    const std::string before = EncodeDescription(edited_).data;
    edit_(edited_);
    return EncodeDescription(edited_).data != before;
  }

  void Claim() {
    place_.store->Claim(id_, Epoch{.counter = 1}, timeout_,
                        [self = shared_from_this()](const StatusOr<ClaimedState>& claimed) {
                          if (!claimed.ok()) return self->End(claimed.status());
                          self->Changes(claimed->snapshot) ? self->Save(claimed->claim)
                                                           : self->End({});
                        });
  }

  void Save(const StateClaim& claim) {
    place_.store->Save(claim, EncodeDescription(edited_), timeout_,
                       [self = shared_from_this()](const StatusOr<StateClaim>& saved) {
                         self->End(saved.status());
                       });
  }

  void End(const Status& status) {
    if (absl::IsAborted(status)) return Begin();
    status.ok() ? done_(edited_) : done_(status);
  }

  const DescriptionPlace place_;
  const GrainId id_;
  const DescriptionPlace::Edit edit_;
  const Duration timeout_;
  const DescriptionPlace::Done done_;
  KindDescription edited_;
  int tries_ = 0;
};

}  // namespace

GrainId DescriptionId(std::string_view kind) {
  return {kStoreKind, std::string(kDescriptionKeyPrefix).append(kind)};
}

bool IsDescription(const GrainId& id) {
  return id.kind == kStoreKind && id.key.starts_with(kDescriptionKeyPrefix);
}

KindDescription DecodeDescription(const StateSnapshot& snapshot) {
  KindDescription description;
  if (!DerivedCodec<KindDescription>::Decode(snapshot.data, &description).ok()) return {};
  if (!description.renames.has_value()) description.renames = FormerRenamesIn(description);
  return description;
}

StateSnapshot EncodeDescription(const KindDescription& description) {
  StateSnapshot snapshot{.data = {}, .schema_version = 1, .marks = {}};
  DerivedCodec<KindDescription>::Encode(description, &snapshot.data);
  return snapshot;
}

void DescriptionPlace::Change(std::string_view kind, Edit edit, Duration timeout, Done done) const {
  std::make_shared<DescriptionChange>(*this, DescriptionId(kind), std::move(edit), timeout,
                                      std::move(done))
      ->Begin();
}

}  // namespace quern::internal
