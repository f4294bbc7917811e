#include "discovery/custom_resolver.h"

#include <exception>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include "discovery/discovery_limits.h"
#include "quern/remoting/internal/address.h"
#include "quern/support/scoped_executor.h"

namespace quern::gossip {
namespace {

// Parses a name or an IP address without a port. An IPv6 address may have brackets.
std::optional<remoting::Address> ParseBareHost(const std::string& text) {
  const std::string host(absl::StripAsciiWhitespace(text));
  const bool lacks_brackets = host.find(':') != std::string::npos && !host.starts_with('[');
  StatusOr<remoting::Address> address =
      remoting::Address::Parse((lacks_brackets ? "[" + host + "]" : host) + ":1");
  if (!address.ok() || address->kind == remoting::Address::Kind::kUnix) return std::nullopt;
  return *std::move(address);
}

// Returns the IP address that `host` spells, or that of "localhost". Returns "" for other names.
std::string SpelledAddress(const std::string& host) {
  const std::optional<remoting::Address> address = ParseBareHost(host);
  if (!address.has_value()) return "";
  if (address->kind != remoting::Address::Kind::kName) return address->host;
  return address->host == "localhost" ? "127.0.0.1" : "";
}

// Returns the answer with a bounded number of records, each in its usual form.
StatusOr<DnsAnswer> CheckedAnswer(Resolver::Query query, DnsAnswer answer) {
  if (answer.records.empty()) return absl::NotFoundError("the resolver has no records for it");
  if (answer.records.size() > limits::kDnsRecordsMax) {
    answer.omitted += answer.records.size() - limits::kDnsRecordsMax;
    answer.records.resize(limits::kDnsRecordsMax);
  }
  for (DnsRecord& record : answer.records) {
    const auto refuse = [&](const char* why) {
      return absl::UnavailableError("the resolver's record \"" +
                                    absl::CHexEscape(record.host.substr(0, 80)) + "\" " + why);
    };
    if (query == Resolver::Query::kAddresses) {
      std::string ip = SpelledAddress(record.host);
      if (ip.empty()) return refuse("is not an IP address without a port");
      record.host = std::move(ip);
      continue;
    }
    const std::optional<remoting::Address> target = ParseBareHost(record.host);
    if (!target.has_value()) return refuse("is not a name or an IP address without a port");
    if (record.port == 0) return refuse("needs a port in DnsRecord::port");
    record.host = target->host;
  }
  return answer;
}

class CustomResolver final : public Resolver {
 public:
  CustomResolver(std::shared_ptr<NameResolver> custom, std::unique_ptr<Resolver> dns,
                 Executor& executor)
      : custom_(std::move(custom)),
        dns_(std::move(dns)),
        executor_(std::make_shared<support::ScopedExecutor>(executor)) {}

  ~CustomResolver() override {
    for (const auto& [id, question] : questions_) executor_->Cancel(question.timer);
    executor_->Stop();
  }

  void Lookup(Query query, const std::string& name, Done done) override {
    const auto answer_now = [&](StatusOr<DnsAnswer> answer) {
      executor_->Post([done = std::move(done), answer = std::move(answer)] { done(answer); });
    };
    // The target of a service may be an address already. It lives as long as the service's record.
    if (const std::string ip = SpelledAddress(name); query == Query::kAddresses && !ip.empty()) {
      return answer_now(DnsAnswer{.records = {{ip}}, .ttl = Duration::max()});
    }
    if (questions_.size() >= limits::kDnsLookupsMax) {
      return answer_now(
          absl::ResourceExhaustedError("cannot look up " + name + ": too many lookups"));
    }
    const uint64_t id = ++last_id_;
    const Executor::TimerId timer = executor_->PostAfter(limits::kDnsTimeout, [this, id] {
      Finish(id, absl::DeadlineExceededError("the resolver does not answer"));
    });
    questions_[id] = {query, name, std::move(done), timer};
    Ask(query, name,
        executor_->Wrap<StatusOr<DnsAnswer>>(
            [this, id](const StatusOr<DnsAnswer>& answer) { Finish(id, answer); }));
  }

 private:
  struct Question {
    Query query = Query::kAddresses;
    std::string name;
    Done done;
    Executor::TimerId timer = 0;
  };

  void Ask(Query query, const std::string& name, const Done& answered) {
    try {
      query == Query::kAddresses ? custom_->LookUpAddresses(name, answered)
                                 : custom_->LookUpService(name, answered);
    } catch (const std::exception& error) {
      answered(absl::UnavailableError(std::string("the resolver has thrown: ") + error.what()));
    } catch (...) {
      answered(absl::UnavailableError("the resolver has thrown an exception"));
    }
  }

  void Finish(uint64_t id, const StatusOr<DnsAnswer>& answer) {
    const auto entry = questions_.extract(id);
    if (entry.empty()) return;  // it has timed out, or this is a second answer
    Question& question = entry.mapped();
    executor_->Cancel(question.timer);
    if (absl::IsUnimplemented(answer.status())) {
      return dns_->Lookup(question.query, question.name, std::move(question.done));
    }
    StatusOr<DnsAnswer> checked = answer.ok() ? CheckedAnswer(question.query, *answer) : answer;
    if (checked.ok()) return question.done(std::move(checked));
    // Join() gives other codes meanings of their own.
    const bool keeps_code =
        absl::IsNotFound(checked.status()) || absl::IsDeadlineExceeded(checked.status());
    question.done(
        Status(keeps_code ? checked.status().code() : absl::StatusCode::kUnavailable,
               "cannot look up " + question.name + ": " + std::string(checked.status().message())));
  }

  const std::shared_ptr<NameResolver> custom_;  // the options share it
  const std::unique_ptr<Resolver> dns_;
  const std::shared_ptr<support::ScopedExecutor> executor_;  // the program's callbacks share it
  std::map<uint64_t, Question> questions_;
  uint64_t last_id_ = 0;
};

}  // namespace

std::unique_ptr<Resolver> NewCustomResolver(std::shared_ptr<NameResolver> custom,
                                            std::unique_ptr<Resolver> dns, Executor& executor) {
  return std::make_unique<CustomResolver>(std::move(custom), std::move(dns), executor);
}

}  // namespace quern::gossip
