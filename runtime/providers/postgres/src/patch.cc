#include "patch.h"

#include <algorithm>
#include <cstdint>
#include <cstring>

#include <xxhash.h>

namespace quern::postgres {
namespace {

// Older versions read this as the length of a mark, and so refuse the record.
constexpr std::string_view kPatchSign = "\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF";

// These two are stored in little-endian order. Steps follow the head until the value has its size.
struct PatchHead {
  uint64_t checksum;  // of the value
  uint64_t size;
};
// A step copies bytes of the base, passes over some, and then adds the bytes that follow the step.
struct PatchStep {
  uint32_t copied;
  uint32_t dropped;
  uint32_t added;
};

constexpr size_t kChangedShare = 16;
constexpr size_t kAnchorBytes = 32;
constexpr size_t kSearchedPerSkipped = 16;

template <typename T>
void AppendStruct(const T& fields, std::string& out) {
  out.append(reinterpret_cast<const char*>(&fields), sizeof fields);
}

template <typename T>
bool TakeStruct(std::string_view& bytes, T& fields) {
  if (bytes.size() < sizeof fields) return false;
  std::memcpy(&fields, bytes.data(), sizeof fields);
  bytes.remove_prefix(sizeof fields);
  return true;
}

size_t CommonPrefix(std::string_view a, std::string_view b) {
  constexpr size_t kStride = 256;
  const size_t size = std::min(a.size(), b.size());
  size_t same = 0;
  while (same + kStride <= size && a.substr(same, kStride) == b.substr(same, kStride))
    same += kStride;
  while (same < size && a[same] == b[same]) ++same;
  return same;
}

struct PatchGap {
  size_t dropped;
  size_t added;
};

// Returns where two texts that differ at their start agree again, or else their ends (galloping search).
PatchGap GapOf(std::string_view base, std::string_view value, size_t budget) {
  for (size_t skip = 8; skip <= 2 * budget && skip + kAnchorBytes <= value.size(); skip *= 2) {
    const std::string_view anchor = value.substr(skip, kAnchorBytes);
    const std::string_view near = base.substr(0, skip * kSearchedPerSkipped);
    PatchGap gap{skip, skip};  // this is tried first, because repetitive data match in many places
    if (skip > near.size() || !near.substr(skip).starts_with(anchor)) {
      const void* const found = memmem(near.data(), near.size(), anchor.data(), anchor.size());
      if (found == nullptr) continue;
      gap.dropped = static_cast<size_t>(static_cast<const char*>(found) - near.data());
    }
    while (gap.dropped > 0 && gap.added > 0 && base[gap.dropped - 1] == value[gap.added - 1]) {
      gap = {gap.dropped - 1, gap.added - 1};
    }
    return gap;
  }
  return {base.size(), value.size()};
}

}  // namespace

std::optional<std::string> MakePatch(std::string_view base, std::string_view value) {
  const size_t budget = value.size() / kChangedShare;
  if (base.size() > value.size() + budget) return std::nullopt;
  std::string steps;
  for (std::string_view rest = value; !rest.empty();) {
    const size_t copied = CommonPrefix(base, rest);
    const PatchGap gap = GapOf(base.substr(copied), rest.substr(copied), budget);
    if (steps.size() + gap.added > budget) return std::nullopt;
    AppendStruct(PatchStep{static_cast<uint32_t>(copied), static_cast<uint32_t>(gap.dropped),
                           static_cast<uint32_t>(gap.added)},
                 steps);
    steps.append(rest.substr(copied, gap.added));
    base.remove_prefix(copied + gap.dropped);
    rest.remove_prefix(copied + gap.added);
  }
  std::string patch(kPatchSign);
  AppendStruct(PatchHead{XXH3_64bits(value.data(), value.size()), value.size()}, patch);
  return patch + steps;
}

std::optional<std::string> ApplyPatch(std::string_view base, std::string_view& marks) {
  if (!marks.starts_with(kPatchSign)) return std::string(base);
  marks.remove_prefix(kPatchSign.size());
  PatchHead head{};
  if (!TakeStruct(marks, head) || head.size > base.size() + marks.size()) return std::nullopt;
  std::string value;
  value.reserve(head.size);
  while (value.size() < head.size) {
    PatchStep step{};
    if (!TakeStruct(marks, step)) return std::nullopt;
    const size_t passed = size_t{step.copied} + step.dropped;
    if (passed > base.size() || step.added > marks.size()) return std::nullopt;
    value.append(base.substr(0, step.copied)).append(marks.substr(0, step.added));
    base.remove_prefix(passed);
    marks.remove_prefix(step.added);
  }
  if (XXH3_64bits(value.data(), value.size()) != head.checksum) return std::nullopt;
  return value;
}

}  // namespace quern::postgres
