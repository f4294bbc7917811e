// An OwnLayout is the layout of one of this program's structs, with the translations between it and
// the layouts of other programs that have been met. It is made at its first use, and never
// destroyed. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_CODEC_OWN_LAYOUT_H_
#define QUERN_RUNTIME_SRC_CODEC_OWN_LAYOUT_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "codec/translation.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/internal/schema.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Shared, because only the first translations of a struct are kept.
using TranslationPtr = std::shared_ptr<const Translation>;

class OwnLayout {
 public:
  // `schema` is a kMessage.
  static const OwnLayout& Of(const Schema& schema);

  explicit OwnLayout(Layout layout) : layout_(std::move(layout)), bytes_(layout_.Encode()) {}

  const Layout& layout() const { return layout_; }
  std::string_view bytes() const { return bytes_; }
  const std::string& name() const { return layout_.nodes.front().name; }
  // Returns what is wrong with the declarations of its types, or "".
  const std::string& mistake() const { return layout_.mistake; }
  // Returns the slot for the ValueDigest of the struct, for MadeOnce().
  const void*& digest_slot() const { return digest_; }

  // Return the translation from or to the layout with these bytes. Fail as Layout::Parse() and
  // Translation::Between() do.
  StatusOr<TranslationPtr> From(std::string_view other) const { return Find(other, true); }
  StatusOr<TranslationPtr> To(std::string_view other) const { return Find(other, false); }

  // Returns another layout with this program's enumerators where it lacks their names, or "" if it lacks none.
  std::string WithEnumerators(std::string_view other) const;

 private:
  struct Known {
    std::string other;
    bool from_other;
    TranslationPtr translation;
  };

  StatusOr<TranslationPtr> Find(std::string_view other, bool from_other) const;

  const Layout layout_;
  const std::string bytes_;
  mutable const void* digest_ = nullptr;
  mutable std::array<std::atomic<const Known*>, 16> known_ = {};  // each is set once
};

// Returns the object in `slot`, which `make` creates at the first call. If two threads race, one
// result is kept. It takes no lock, so it also works in a forked child.
template <typename T, typename Make>
const T& MadeOnce(const void*& slot, const Make& make) {
  const std::atomic_ref<const void*> shared(slot);
  // Acquire and release make the object visible together with its address.
  const void* known = shared.load(std::memory_order_acquire);
  if (known == nullptr) [[unlikely]] {
    auto made = std::make_unique<const T>(make());
    if (shared.compare_exchange_strong(known, made.get(), std::memory_order_acq_rel)) {
      known = made.release();
    }
  }
  return *static_cast<const T*>(known);
}

// Protobuf reserves this number, so no .proto has a field with it, and all parsers skip it.
inline constexpr uint32_t kLayoutFieldNumber = 19000;
inline constexpr std::string_view kLayoutTag = "\xc2\xa3\x09";

std::string JoinLayout(const DescribedValue& described);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CODEC_OWN_LAYOUT_H_
