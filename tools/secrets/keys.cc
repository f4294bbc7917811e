// `quern keys`: makes, replaces and checks the keys of a cluster.

#include <boost/json.hpp>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "quern/remoting/security.h"
#include "quern/runtime/clock.h"
#include "security/key_ring.h"
#include "tools/command_line.h"
#include "tools/commands.h"
#include "tools/files.h"
#include "tools/output/text.h"
#include "tools/secrets/key_file.h"

namespace quern::tools {
namespace {

namespace json = boost::json;
using remoting::RingKey;

constexpr char kKeysHelp[] =
    R"(Makes and checks the keys with which the nodes and clients of a cluster recognise each other.

Usage: quern keys FILE [options]

Examples
  quern keys shop.keys                                      the first key: copy the file to every node
  quern keys shop.keys --role web --client-file web.keys    a key for clients, which get web.keys alone
  quern keys shop.keys --check                              what the file holds, without the secrets

To replace a key without an interruption, copy the file to every node after each step:
  quern keys shop.keys               adds the new key, which every node then accepts
  quern keys shop.keys --first ID    makes nodes dial with it
  quern keys shop.keys --remove ID   removes the old one
)";

struct KeyOptions {
  std::string file;
  std::string role{remoting::kRoleOfNodes};
  std::string client_file;
  std::string first;
  std::string remove;
  bool check = false;
  bool json = false;

  bool for_clients() const { return role != remoting::kRoleOfNodes; }
};

json::object ToJson(const RingKey& key) { return {{"id", key.id}, {"role", key.role}}; }

void PrintResult(const KeyOptions& options, const json::object& result, const std::string& text) {
  std::cout << (options.json ? PrintableJson(json::serialize(result)) + "\n" : text);
}

StatusOr<KeyFile> Read(const std::string& path) {
  StatusOr<std::string> text = ReadFile(path);
  if (!text.ok()) return text.status();
  StatusOr<KeyFile> file = KeyFile::Parse(*text);
  return file.ok() ? std::move(file) : InFile(path, file.status());
}

Status Write(const std::string& path, const KeyFile& file) {
  const bool shared = (ModeOf(path) & ~kSecretMode) != 0;
  Status status = WriteFile(path, file.text(), kSecretMode);
  if (status.ok() && shared) {
    std::cerr << "quern: other users could read " << path << "; now only its owner can"
              << (HasAcl(path) ? ", and those that its access control list names.\n" : ".\n");
  }
  return status;
}

// Adds `key` to a file, which is created if there is none. Returns true if it is the
// one to dial with.
StatusOr<bool> AddTo(const std::string& path, const RingKey& key) {
  const FolderLock lock(path);
  StatusOr<KeyFile> file = Read(path);
  if (absl::IsNotFound(file.status())) file = KeyFile::Parse("");
  if (!file.ok()) return file.status();
  const auto now = std::chrono::floor<std::chrono::seconds>(SystemClock().WallNow());
  file->Add(key, TimeText(now));
  if (Status status = Write(path, *file); !status.ok()) return status;
  return KeyToDialWith(file->keys()).id == key.id;
}

Status Add(const KeyOptions& options) {
  const StatusOr<RingKey> key = remoting::MakeKey(options.role);
  if (!key.ok()) return key.status();
  const StatusOr<bool> first = AddTo(options.file, *key);
  if (!first.ok()) return first.status();
  const StatusOr<bool> clients_dial_with_it =
      options.client_file.empty() ? true : AddTo(options.client_file, *key);
  if (!clients_dial_with_it.ok()) return clients_dial_with_it.status();

  std::string next = "Copy it to every node and set key_file (QUERN_KEY_FILE).\n";
  if (!*clients_dial_with_it) {
    next = "Copy it to every node, then: quern keys " + options.client_file + " --first " +
           key->id + "\nOnce all clients have that file, remove their old key from both files.\n";
  } else if (!options.client_file.empty()) {
    next = "Copy it to every node, and " + options.client_file + " to the clients.\n";
  } else if (options.for_clients()) {
    next = "Copy it to every node. Clients need a file with the line of this key alone.\n";
  } else if (!*first) {
    next = "Copy it to every node, then: quern keys " + options.file + " --first " + key->id + "\n";
  }
  PrintResult(options, {{"file", options.file}, {"added", ToJson(*key)}},
              options.file + " has the new key " + key->id + " (" + key->role + "). " + next);
  return absl::OkStatus();
}

Status MoveToTop(const KeyOptions& options) {
  const FolderLock lock(options.file);
  StatusOr<KeyFile> file = Read(options.file);
  if (!file.ok()) return file.status();
  const std::string old = file->keys().empty() ? "" : KeyToDialWith(file->keys()).id;
  if (Status status = file->MoveToTop(options.first); !status.ok()) {
    return InFile(options.file, status);
  }
  if (Status status = Write(options.file, *file); !status.ok()) return status;
  const std::string next =
      old == options.first ? "." : ", then: quern keys " + options.file + " --remove " + old;
  PrintResult(options, {{"file", options.file}, {"first", options.first}},
              options.file + " dials with the key " + options.first +
                  ". Copy it to every machine that uses it" + next + "\n");
  return absl::OkStatus();
}

Status Remove(const KeyOptions& options) {
  const FolderLock lock(options.file);
  StatusOr<KeyFile> file = Read(options.file);
  if (!file.ok()) return file.status();
  if (Status status = file->Remove(options.remove); !status.ok()) {
    return InFile(options.file, status);
  }
  if (Status status = Write(options.file, *file); !status.ok()) return status;
  PrintResult(options, {{"file", options.file}, {"removed", options.remove}},
              options.file + " no longer has the key " + options.remove +
                  ". Copy it to every machine that uses it.\n");
  return absl::OkStatus();
}

int Check(const KeyOptions& options) {
  const StatusOr<KeyFile> file = Read(options.file);
  if (!file.ok()) return Fail(file.status());
  std::vector<std::vector<std::string>> rows = {{"ID", "ROLE", "LINE", "USE"}};
  json::array keys;
  for (const RingKey& key : file->keys()) {
    rows.push_back({key.id, key.role, std::to_string(key.line),
                    &key == &KeyToDialWith(file->keys()) ? "dial, accept" : "accept"});
    keys.emplace_back(ToJson(key));
  }
  std::string problem;
  if (keys.empty()) {
    problem = "there is no key; \"quern keys " + options.file + "\" adds one";
  } else if ((ModeOf(options.file) & 0007) != 0) {
    problem = "every user of this machine can read it; chmod 600 " + options.file;
  }
  PrintResult(options, {{"file", options.file}, {"keys", keys}, {"problem", problem}},
              keys.empty() ? "" : Table(rows));
  if (problem.empty()) return kExitOk;
  return Fail(absl::FailedPreconditionError(options.file + ": " + problem));
}

}  // namespace

int RunKeys(std::vector<std::string> arguments) {
  KeyOptions options;
  CommandLine line("keys", kKeysHelp);
  line.Add("FILE", &options.file);
  line.Add("--role", "ROLE", "who uses the key: node (default), or a role of clients",
           &options.role);
  line.Add("--client-file", "FILE", "adds the key to this file, too, for the clients",
           &options.client_file);
  line.Add("--first", "ID", "moves this key to the top: nodes dial with it", &options.first);
  line.Add("--remove", "ID", "removes this key", &options.remove);
  line.Add("--check", "checks the file and lists the ids of its keys", &options.check);
  line.Add("--json", "the result as JSON", &options.json);
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;

  if (!remoting::IsRoleName(options.role)) {
    return line.Refuse("--role takes letters, digits, '-', '_' and '.'");
  }
  if (!options.client_file.empty() && !options.for_clients()) {
    return line.Refuse("--client-file needs --role: clients must not have the nodes' key");
  }
  const bool changes = !options.first.empty() || !options.remove.empty();
  if (options.check + !options.first.empty() + !options.remove.empty() > 1) {
    return line.Refuse("--check, --first and --remove exclude each other");
  }
  if ((changes || options.check) && options.for_clients())
    return line.Refuse("--role is for a new key");
  if (options.check) return Check(options);
  Status status = !options.first.empty()    ? MoveToTop(options)
                  : !options.remove.empty() ? Remove(options)
                                            : Add(options);
  return status.ok() ? kExitOk : Fail(status);
}

}  // namespace quern::tools
