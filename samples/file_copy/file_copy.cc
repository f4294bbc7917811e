// Copies a file from one node to another through a compressed stream (docs/use/streams.md). Memory stays
// the same for any size, and a copy that is cut short never gets the final name.
//
//   file_copy FILE FOLDER     without arguments, the program copies itself to a temporary folder

#include <quern/cluster_node.h>
#include <quern/quern.h>

#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <iostream>
#include <string>
#include <vector>

namespace fs = std::filesystem;
using quern::remoting::ByteStream;
using quern::remoting::StreamListener;

constexpr size_t kBlockBytes = 64 << 10;

struct FileHeader {
  std::string name;
};
struct Stored {};

quern::Status SendFile(quern::ClusterNode& node, const fs::path& path) {
  std::ifstream file(path, std::ios::binary);
  const std::string name = path.filename();
  auto stream = node.OpenStream("archive", "files", {.compress = true});
  if (!stream.ok()) return stream.status();
  if (quern::Status sent = stream->Send(FileHeader{name}); !sent.ok()) return sent;
  for (std::vector<char> block(kBlockBytes); file;) {
    const size_t count = file.read(block.data(), kBlockBytes).gcount();
    if (quern::Status sent = stream->Write({block.data(), count}); !sent.ok()) return sent;
  }
  // A return without CloseWrite() is an error at the other end.
  if (!file.eof()) return absl::NotFoundError("cannot read " + path.string());
  stream->CloseWrite();
  return stream->Receive<Stored>().status();
}

quern::Status WriteFile(ByteStream& stream, const fs::path& path) {
  std::ofstream file(path, std::ios::binary);
  for (std::vector<char> block(kBlockBytes); file;) {
    stream.SetReadDeadline(std::chrono::seconds(30));
    const quern::StatusOr<size_t> count = stream.ReadSome(block);
    if (!count.ok()) return count.status();
    if (*count == 0) break;
    file.write(block.data(), static_cast<std::streamsize>(*count));
  }
  file.close();
  return file ? absl::OkStatus() : absl::FailedPreconditionError("cannot write " + path.string());
}

quern::Status Store(ByteStream& stream, const fs::path& path) {
  const fs::path partial = path.string() + ".partial";
  quern::Status status = WriteFile(stream, partial);
  std::error_code error;
  if (status.ok()) fs::rename(partial, path, error);
  if (error) status = absl::FailedPreconditionError(path.string() + ": " + error.message());
  fs::remove(partial, error);
  return status;
}

quern::Status ReceiveFile(StreamListener& listener, const fs::path& folder) {
  auto stream = listener.Accept();
  if (!stream.ok()) return stream.status();
  auto header = stream->Receive<FileHeader>();
  if (!header.ok() || !header->has_value()) return header.status();
  // The peer chooses the name, but not the folder. Files block their thread, so they are offloaded.
  const fs::path path = folder / fs::path((*header)->name).filename();
  quern::Status stored = quern::Offload([&] { return Store(*stream, path); });
  if (stored.ok()) return stream->Send(Stored{});
  stream->Abort(std::string(stored.message()));
  return stored;
}

struct Serve {
  StreamListener* listener;
  fs::path folder;
};
struct ArchiveApi : quern::Protocol<void(Serve)> {};
struct Archive : quern::Actor<ArchiveApi> {
  void On(const Serve& m) {  // until the node stops
    while (!absl::IsCancelled(ReceiveFile(*m.listener, m.folder))) {
    }
  }
};

bool AreEqual(const fs::path& one, const fs::path& other) {
  const auto next_block = [](std::ifstream& file) {
    std::string block(kBlockBytes, '\0');
    block.resize(file.read(block.data(), kBlockBytes).gcount());
    return block;
  };
  std::ifstream first(one, std::ios::binary);
  std::ifstream second(other, std::ios::binary);
  while (first && second) {
    if (next_block(first) != next_block(second)) return false;
  }
  return first.eof() && second.eof();
}

bool Copy(const fs::path& file, const fs::path& folder) {
  const auto start = [](const char* name) {
    return quern::ClusterNode::Start({.node = name, .log = quern::LogLevel::kError}).value();
  };
  const auto archive = start("archive");
  const auto desk = start("desk");
  StreamListener listener = archive->ListenForStreams("files").value();
  archive->Spawn<Archive>("archive").value().Tell(Serve{&listener, folder});

  quern::Status copied = SendFile(*desk, file);
  copied.Update(archive->Stop());
  if (!copied.ok()) {
    std::cerr << copied.message() << "\n";
    return false;
  }
  const bool same = AreEqual(file, folder / file.filename());
  std::cout << "the copy of " << file.filename() << (same ? " is identical\n" : " differs\n");
  return same;
}

int main(int argc, char** argv) {
  if (argc == 3) return Copy(argv[1], argv[2]) ? 0 : 1;
  std::string folder = fs::temp_directory_path() / "file-copy-XXXXXX";
  if (argc != 1 || mkdtemp(folder.data()) == nullptr) {
    std::cerr << "usage: file_copy FILE FOLDER\n";
    return 2;
  }
  const bool copied = Copy(fs::read_symlink("/proc/self/exe"), folder);
  fs::remove_all(folder);
  return copied ? 0 : 1;
}
