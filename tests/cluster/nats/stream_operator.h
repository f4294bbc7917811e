// Creates, edits and reads streams through JetStream's API, as an operator of the server does.

#ifndef QUERN_TESTS_CLUSTER_NATS_STREAM_OPERATOR_H_
#define QUERN_TESTS_CLUSTER_NATS_STREAM_OPERATOR_H_

#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <string_view>

#include <gtest/gtest.h>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "quern/cluster/internal/nats_client.h"

namespace quern::cluster {

class StreamOperator {
 public:
  explicit StreamOperator(const std::string& url)
      : client_(NatsClient::Create({.url = url}, [this] { OnChange(); }).value()) {
    client_->Post([] {});
    connected_.get_future().wait();
  }

  // Returns the answer to a request of the API, which must succeed.
  boost::json::object Ask(const std::string& request, const std::string& payload = "") {
    std::promise<std::string> text;
    client_->Post([&] {
      client_->Request("$JS.API." + request, {}, payload, std::chrono::seconds(60),
                       [&](const StatusOr<std::string_view>& answer) {
                         text.set_value(std::string(answer.value_or(R"({"error":"no answer"})")));
                       });
    });
    boost::json::object answer = boost::json::parse(text.get_future().get()).as_object();
    EXPECT_FALSE(answer.contains("error")) << request << ": " << boost::json::serialize(answer);
    return answer;
  }

  // Sends messages with a subject, headers and a payload, and waits for the answer to the last one.
  template <typename Messages>
  void Publish(const Messages& messages) {
    std::promise<void> answered;
    client_->Post([&] {
      for (const auto& message : messages) {
        client_->Request(message.subject, message.headers, message.payload,
                         std::chrono::seconds(60),
                         [&answered, is_last = &message == &messages.back()](const auto&) {
                           if (is_last) answered.set_value();
                         });
      }
    });
    answered.get_future().wait();
  }

  boost::json::object Config(const std::string& stream) {
    return Ask("STREAM.INFO." + stream).at("config").as_object();
  }

  // Creates a stream with `config`, in which `settings` replace those of the same names.
  void Add(const std::string& config, const std::string& settings) {
    Send("CREATE", boost::json::parse(config).as_object(), settings);
  }

  void Edit(const std::string& stream, const std::string& settings) {
    Send("UPDATE", Config(stream), settings);
  }

  // Returns true if the server is 2.12 or later, which has all settings that the tests use.
  bool HasNewSettings() {
    const boost::json::object api = Ask("INFO").at("api").as_object();
    return api.contains("level") && api.at("level").as_int64() >= 2;
  }

  // Returns true if the server is 2.10 or later, whose streams have a compression.
  bool KeepsRecordsAtMaxBytes() {
    Add(R"({"name":"probe"})", R"("max_bytes":1024)");
    const bool is_new = Config("probe").contains("compression");
    Ask("STREAM.DELETE.probe");
    return is_new;
  }

 private:
  void Send(const std::string& verb, boost::json::object config, const std::string& settings) {
    const boost::json::object changes = boost::json::parse("{" + settings + "}").as_object();
    for (const auto& change : changes) config[change.key()] = change.value();
    Ask("STREAM." + verb + "." + config.at("name").as_string().c_str(),
        boost::json::serialize(config));
  }

  void OnChange() {
    if (is_connected_ || !client_->state().ok()) return;
    is_connected_ = true;
    connected_.set_value();
  }

  bool is_connected_ = false;
  std::promise<void> connected_;
  const std::unique_ptr<NatsClient> client_;
};

}  // namespace quern::cluster

#endif  // QUERN_TESTS_CLUSTER_NATS_STREAM_OPERATOR_H_
