#include "tools/secrets/key_file.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include "quern/remoting/security.h"

namespace quern::tools {
namespace {

using remoting::KeyRing;
using remoting::RingKey;

constexpr std::string_view kMade = "# key ";  // begins the comment above a key that Add() writes
constexpr std::string_view kBanner =
    "# Keys of a Quern cluster. Keep them secret.\n"
    "# The first one is used to dial. All of them are accepted.\n\n";

bool IsComment(std::string_view line) {
  const size_t begin = line.find_first_not_of(" \t");
  return begin != std::string_view::npos && line[begin] == '#';
}

bool IsOfNodes(const RingKey& key) { return key.role == remoting::kRoleOfNodes; }

}  // namespace

StatusOr<KeyFile> KeyFile::Parse(std::string_view text) {
  KeyFile file;
  while (!text.empty()) {
    const size_t end = std::min(text.find('\n'), text.size());
    file.lines_.emplace_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  if (Status status = file.Update(); !status.ok()) return status;
  return file;
}

std::string KeyFile::text() const {
  std::string text;
  for (const std::string& line : lines_) text.append(line).append("\n");
  return text;
}

// Reads the keys again after a change of the lines.
Status KeyFile::Update() {
  StatusOr<KeyRing> ring = KeyRing::Parse(text());
  if (!ring.ok() && !absl::IsNotFound(ring.status())) return ring.status();
  keys_ = ring.ok() ? ring->entries() : std::vector<RingKey>();
  return absl::OkStatus();
}

StatusOr<RingKey> KeyFile::Find(std::string_view id) const {
  for (const RingKey& key : keys_) {
    if (key.id == id) return key;
  }
  return absl::NotFoundError("there is no key " + std::string(id) + "; --check lists the keys");
}

size_t KeyFile::KeysOfNodes() const {
  return static_cast<size_t>(std::ranges::count_if(keys_, IsOfNodes));
}

void KeyFile::Add(const RingKey& key, std::string_view made) {
  std::string text = this->text();
  if (text.empty()) text = kBanner;
  text.append(kMade).append(key.id).append(", made ").append(made).append("\n");
  key.AppendLine(&text);
  *this = *Parse(text);
}

Status KeyFile::MoveToTop(std::string_view id) {
  const StatusOr<RingKey> key = Find(id);
  if (!key.ok()) return key.status();
  if (!IsOfNodes(*key) && KeysOfNodes() > 0) {
    return absl::FailedPreconditionError("the key " + key->id +
                                         " is for clients; nodes dial with a key of nodes");
  }
  const auto block = [&](size_t line) {  // the key with the comments directly above it
    size_t begin = line - 1;
    while (begin > 0 && IsComment(lines_[begin - 1])) --begin;
    return lines_.begin() + static_cast<ptrdiff_t>(begin);
  };
  std::rotate(block(keys_.front().line), block(key->line),
              lines_.begin() + static_cast<ptrdiff_t>(key->line));
  return Update();
}

Status KeyFile::Remove(std::string_view id) {
  StatusOr<RingKey> key = Find(id);
  if (!key.ok()) return key.status();
  if (keys_.size() == 1 || (IsOfNodes(*key) && KeysOfNodes() == 1)) {
    return absl::FailedPreconditionError("the key " + key->id +
                                         " is the only one; add its successor first");
  }
  for (; key.ok(); key = Find(id)) {  // a key may have been pasted twice
    const auto end = lines_.begin() + static_cast<ptrdiff_t>(key->line);
    const bool commented = key->line > 1 && end[-2].starts_with(kMade);
    lines_.erase(end - (commented ? 2 : 1), end);
    if (Status status = Update(); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace quern::tools
