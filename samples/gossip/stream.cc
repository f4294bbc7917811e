// A duplex stream between two members: one sends a text, and the other sends it back in capitals.

#include <quern/gossip/gossip.h>

#include <array>
#include <cctype>
#include <iostream>

using quern::gossip::Gossip;

std::string ReadAll(quern::remoting::ByteStream& stream) {
  std::string text;
  std::array<char, 4096> buffer{};
  while (const size_t bytes = stream.ReadSome(buffer).value()) text.append(buffer.data(), bytes);
  return text;
}

int main() {
  auto server = Gossip::Start().value();
  auto listener = server->ListenForStreams("shout").value();
  auto client = Gossip::Start().value();
  if (!client->Join({server->address()}).ok()) return 1;

  auto near = client->OpenStream(server->self().id, "shout").value();
  if (!near.Write("hello, ").ok() || !near.Write("stream").ok()) return 1;
  near.CloseWrite();

  auto far = listener.Accept().value();
  std::string text = ReadAll(far);
  for (char& c : text) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  if (!far.Write(text).ok()) return 1;
  far.CloseWrite();

  std::cout << ReadAll(near) << "\n";
}
