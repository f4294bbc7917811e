#include "wire/registry.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <absl/strings/str_cat.h>
#include <xxhash.h>

#include "quern/gossip/internal/extension.h"
#include "quern/support/whole_number.h"
#include "wire/frames.h"

namespace quern::channel {
namespace {

constexpr size_t kDigits = 16;
constexpr std::string_view kPrefix = gossip::MetadataPrefixOf(gossip::ExtensionId::kChannels);

void SortAndDeduplicate(std::vector<uint64_t>& numbers) {
  std::ranges::sort(numbers);
  numbers.erase(std::unique(numbers.begin(), numbers.end()), numbers.end());
}

}  // namespace

uint64_t Registry::HashOf(std::string_view channel) {
  return XXH3_64bits(channel.data(), channel.size());
}

std::string Registry::KeyOf(std::string_view channel, uint64_t receiver) {
  return absl::StrCat(absl::Hex(HashOf(channel), absl::kZeroPad16),
                      absl::Hex(receiver, absl::kZeroPad16));
}

std::vector<uint64_t> Registry::Update(const gossip::Member& member) {
  std::vector<uint64_t> touched;
  if (auto before = members_.extract(member.id)) touched = std::move(before.mapped());
  for (const uint64_t channel : touched) {
    std::vector<Listing>& listings = channels_[channel];
    std::erase_if(listings, [&](const Listing& listing) { return listing.member == member.id; });
    if (listings.empty()) channels_.erase(channel);
  }
  if (!member.live()) return touched;

  const NodeName node = NameOf(member);
  std::vector<uint64_t> listed;
  for (const gossip::Metadata::Entry& entry : member.metadata.entries()) {
    const std::string_view key = entry.key;
    if (!key.starts_with(kPrefix) || key.size() != kPrefix.size() + 2 * kDigits) continue;
    const auto channel = support::WholeNumber<uint64_t>(key.substr(kPrefix.size(), kDigits), 16);
    const auto receiver = support::WholeNumber<uint64_t>(key.substr(kPrefix.size() + kDigits), 16);
    if (!channel || !receiver) continue;
    channels_[*channel].push_back({member.id, *receiver, entry.value.AsText(), node,
                                   member.state == gossip::MemberState::kSuspect});
    listed.push_back(*channel);
  }
  SortAndDeduplicate(listed);
  touched.insert(touched.end(), listed.begin(), listed.end());
  SortAndDeduplicate(touched);
  if (!listed.empty()) members_[member.id] = std::move(listed);
  return touched;
}

std::span<const Listing> Registry::Find(uint64_t channel) const {
  const auto found = channels_.find(channel);
  return found == channels_.end() ? std::span<const Listing>() : found->second;
}

}  // namespace quern::channel
