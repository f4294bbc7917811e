// A name server on a free port of 127.0.0.1, by UDP and TCP, that behaves as badly as a test wants.
// It writes the messages of RFC 1035 itself. Executor only.

#ifndef QUERN_TESTS_GOSSIP_CARRIER_NAME_SERVER_H_
#define QUERN_TESTS_GOSSIP_CARRIER_NAME_SERVER_H_

#include <arpa/inet.h>

#include <list>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_split.h>

#include "quern/remoting/asio_io.h"
#include "quern/remoting/datagram_transport.h"

namespace quern::gossip {

class NameServer final : private remoting::DatagramEvents {
 public:
  enum class Fault : uint8_t { kNone, kStall, kWrongId, kWrongName, kGarbage, kFailure };

  explicit NameServer(remoting::AsioIo& io) {
    while (socket_ == nullptr) {
      listener_ = io.transport()
                      .Listen("127.0.0.1:0",
                              [this](auto stream) {
                                return &clients_.emplace_back(*this, std::move(stream));
                              })
                      .value();
      auto socket = io.datagrams()->Bind({.address = address()}, this);
      if (socket.ok()) socket_ = *std::move(socket);
    }
  }

  std::string address() const { return listener_->bound_address(); }

  void AddAddress(const std::string& name, const std::string& ip) {
    const bool is_ipv6 = ip.find(':') != std::string::npos;
    std::string data(is_ipv6 ? 16 : 4, '\0');
    ::inet_pton(is_ipv6 ? AF_INET6 : AF_INET, ip.c_str(), data.data());
    records_[Encoded(name) + Short(is_ipv6 ? 28 : 1)].push_back(data);
  }

  void AddService(const std::string& name, size_t priority, size_t weight, size_t port,
                  const std::string& target) {
    records_[Encoded(name) + Short(33)].push_back(Short(priority) + Short(weight) + Short(port) +
                                                  Encoded(target));
  }

  Fault fault = Fault::kNone;
  std::string broken_domain;  // questions below it get SERVFAIL
  bool drops_ipv6_questions = false;
  size_t alias_ttl = 0;  // if above 0, answers lead through a CNAME with this lifetime in seconds
  // A message holds about 4,000 addresses. With this, its header counts the others, too.
  bool counts_all_records = false;

 private:
  struct Client : remoting::StreamEvents {
    Client(NameServer& owner, std::unique_ptr<remoting::Stream> accepted)
        : server(owner), stream(std::move(accepted)) {}
    void OnBytes(std::string_view bytes) override {
      received.append(bytes);
      while (received.size() >= 2 && received.size() >= 2u + static_cast<uint8_t>(received[1])) {
        const size_t size = static_cast<uint8_t>(received[1]);
        const std::string answer = server.Answer(received.substr(2, size), 65535);
        stream->Write(Short(answer.size()) + answer);
        received.erase(0, 2 + size);
      }
    }
    void OnWritable() override {}
    void OnEnd(remoting::StreamEnd) override {}

    NameServer& server;
    std::unique_ptr<remoting::Stream> stream;
    std::string received;
  };

  static std::string Short(size_t number) {
    return {static_cast<char>(number >> 8), static_cast<char>(number)};
  }

  static std::string Encoded(const std::string& name) {
    std::string bytes;
    for (const auto label : absl::StrSplit(name, '.', absl::SkipEmpty())) {
      bytes.append(1, static_cast<char>(label.size())).append(label.data(), label.size());
    }
    return bytes + '\0';
  }

  void OnDatagram(const std::string& from, std::string_view query) override {
    const std::string_view type = query.substr(query.find('\0', 12) + 1, 2);
    if (drops_ipv6_questions && type == Short(28)) return;
    if (fault != Fault::kStall) socket_->Send(from, Answer(std::string(query), 512)).IgnoreError();
  }

  std::string Answer(const std::string& query, size_t bytes_max) {
    std::string question = query.substr(12, query.find('\0', 12) + 5 - 12);
    const std::string type = question.substr(question.size() - 4, 2);
    const std::vector<std::string>& all = records_[question.substr(0, question.size() - 2)];
    std::string answers;
    std::string owner = Short(0xc00c);
    if (alias_ttl > 0) {
      const std::string target = Encoded("target.test");
      answers =
          owner + Short(5) + Short(1) + Short(0) + Short(alias_ttl) + Short(target.size()) + target;
      owner = target;
    }
    size_t count = 0;
    for (; count < all.size(); ++count) {
      const std::string record =
          owner + type + Short(1) + Short(0) + Short(7) + Short(all[count].size()) + all[count];
      if (12 + question.size() + answers.size() + record.size() > bytes_max) break;
      answers += record;
    }
    const bool truncated = count < all.size() && bytes_max == 512;
    const bool fails =
        fault == Fault::kFailure ||
        (!broken_domain.empty() && question.find(Encoded(broken_domain)) != std::string::npos);
    const size_t flags = 0x8180 | (truncated ? 0x200 : 0) | (fails ? 2 : 0);
    std::string id = query.substr(0, 2);
    if (fault == Fault::kWrongId) id[0] ^= 0x55;
    if (fault == Fault::kWrongName) question[1] = 'z';
    if (fault == Fault::kGarbage) answers.assign(answers.size(), '\xc0');
    const size_t counted = (counts_all_records ? all.size() : count) + (alias_ttl > 0 ? 1 : 0);
    return id + Short(flags) + Short(1) + Short(counted) + Short(0) + Short(0) + question + answers;
  }

  std::map<std::string, std::vector<std::string>> records_;  // by name and type
  std::list<Client> clients_;
  std::unique_ptr<remoting::Listener> listener_;
  std::unique_ptr<remoting::DatagramSocket> socket_;
};

}  // namespace quern::gossip

#endif  // QUERN_TESTS_GOSSIP_CARRIER_NAME_SERVER_H_
