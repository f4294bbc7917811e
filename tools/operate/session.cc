#include "tools/operate/session.h"

#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <memory>
#include <utility>

#include <absl/strings/str_join.h>
#include <google/protobuf/reflection.h>

#include "tools/output/text.h"

namespace quern::tools {
namespace {

using Field = google::protobuf::FieldDescriptor;
using std::chrono::milliseconds;

constexpr std::chrono::minutes kRequestTimeoutMax{1};  // a limit of the API
constexpr milliseconds kDefaultTimeoutMin = std::chrono::seconds(2);
constexpr int kPagedRowsDefault = 200;
constexpr int kLimitedRowsDefault = 20;

// Returns at least the timeout that a node applies if the request has none.
milliseconds DefaultTimeoutOf(const std::string& method) {
  const auto& options =
      v1::Error::descriptor()->file()->service(0)->FindMethodByName(method)->options();
  return std::max(milliseconds(options.GetExtension(v1::default_timeout_ms)), kDefaultTimeoutMin);
}

const Field* FieldOf(const Message& message, const std::string& name) {
  return message.GetDescriptor()->FindFieldByName(name);
}

// These treat a field that the message does not have as an empty one.
std::string TextOf(const Message& message, const std::string& name) {
  const Field* const field = FieldOf(message, name);
  return field == nullptr ? "" : message.GetReflection()->GetString(message, field);
}
void SetText(Message& message, const std::string& name, const std::string& value) {
  if (const Field* field = FieldOf(message, name)) {
    message.GetReflection()->SetString(&message, field, value);
  }
}

// Sets a number unless it is set. Returns its value.
uint32_t FillNumber(Message& message, const std::string& name, int64_t value) {
  const Field* const field = FieldOf(message, name);
  if (field == nullptr) return 0;
  if (!message.GetReflection()->HasField(message, field)) {
    message.GetReflection()->SetUInt32(&message, field, static_cast<uint32_t>(value));
  }
  return message.GetReflection()->GetUInt32(message, field);
}

std::unique_ptr<Message> CopyOf(const Message& message) {
  std::unique_ptr<Message> copy(message.New());
  copy->CopyFrom(message);
  return copy;
}

auto UnansweredOf(const Message& response) {
  return response.GetReflection()->GetRepeatedFieldRef<v1::Unanswered>(
      response, FieldOf(response, "unanswered"));
}

bool LacksDatacenter(const Message& response) {
  bool lacks = false;
  for (const v1::Unanswered& missing : UnansweredOf(response))
    lacks |= missing.node().ends_with('/');
  return lacks;
}

const Field* RowsOf(const Message& response, const std::string& name) {
  if (!name.empty()) return FieldOf(response, name);
  int index = 1;  // behind `unanswered`
  while (!response.GetDescriptor()->field(index)->is_repeated()) ++index;
  return response.GetDescriptor()->field(index);
}

void PrintRows(const Message& response, const Field* rows) {
  const google::protobuf::Reflection& reflection = *response.GetReflection();
  for (int i = 0; i < reflection.FieldSize(response, rows); ++i) {
    std::cout << ToJson(reflection.GetRepeatedMessage(response, rows, i)) << '\n';
  }
  std::cout.flush();
}

// Appends the rows of `page`, and its unanswered nodes that are new.
void Join(const Message& page, const Field* rows, Message* whole) {
  const google::protobuf::Reflection& reflection = *whole->GetReflection();
  reflection.GetMutableRepeatedFieldRef<Message>(whole, rows)
      .MergeFrom(reflection.GetRepeatedFieldRef<Message>(page, rows));
  for (const v1::Unanswered& missing : UnansweredOf(page)) {
    bool known = false;
    for (const v1::Unanswered& other : UnansweredOf(*whole))
      known |= other.node() == missing.node();
    if (!known) reflection.AddMessage(whole, FieldOf(page, "unanswered"))->CopyFrom(missing);
  }
  SetText(*whole, "next", TextOf(page, "next"));
}

// Returns DATACENTER/NODE for a name without its datacenter. The API would look for it only in the
// datacenter of the node that happens to be asked. A name that no datacenter has is left for the API to refuse.
StatusOr<std::string> FullNodeName(AdminClient& client, const std::string& node, bool changes) {
  if (node.empty() || node.find('/') != std::string::npos) return node;
  constexpr milliseconds kTimeout = std::chrono::seconds(2);
  v1::DatacentersRequest all;
  all.set_limit(Session::kPageRowsMax);
  v1::DatacentersResponse known;
  const Status listed = client.Call("Datacenters", all, &known, kTimeout + kAnswerGrace);
  if (absl::IsDeadlineExceeded(listed)) return listed;
  if (!listed.ok() || known.datacenters_size() < 2) return node;

  std::vector<std::string> found;
  std::vector<std::string> silent;
  for (const v1::Datacenter& row : known.datacenters()) {
    v1::LogLevelsRequest probe;  // the cheapest request that every node answers
    probe.set_node(row.name() + "/" + node);
    probe.set_timeout_ms(static_cast<uint32_t>(kTimeout.count()));
    v1::LogLevelsResponse answer;
    const Status status = client.Call("LogLevels", probe, &answer, kTimeout + kAnswerGrace);
    if (absl::IsNotFound(status)) continue;
    if (!status.ok()) return status;
    if (!LacksDatacenter(answer)) {
      found.push_back(probe.node());
    } else if (row.state() != "stale") {  // a lost datacenter must not hinder work in the others
      silent.push_back(probe.node());
    }
  }
  const bool is_unsure = !silent.empty() && (changes || found.empty());
  if (!is_unsure && found.size() < 2) return found.empty() ? node : found.front();
  const std::string why = found.size() > 1 ? "is in several datacenters"
                                           : "may be in a datacenter that does not answer";
  found.insert(found.end(), silent.begin(), silent.end());
  return absl::InvalidArgumentError("\"" + node + "\" " + why + ": write " +
                                    absl::StrJoin(found, " or "));
}

// Lines on standard error are not wrapped, so that a command in them can be copied.
void Complain(std::string_view text) {
  std::cout.flush();
  std::cerr << Terminal::Of(STDERR_FILENO).Paint(Tone::kBad, "quern:") + " " + Printable(text) +
                   "\n";
}

// Removes the hidden rows, and those beyond `count`. Returns false if there were such further ones.
bool KeepRows(Message& page, const Field* field, const std::function<bool(const Message&)>& hides,
              int64_t count) {
  const auto& reflection = *page.GetReflection();
  int kept = 0;
  for (int i = 0; i < reflection.FieldSize(page, field); ++i) {
    if (!hides(reflection.GetRepeatedMessage(page, field, i)))
      reflection.SwapElements(&page, field, kept++, i);
  }
  while (reflection.FieldSize(page, field) > std::min<int64_t>(kept, count))
    reflection.RemoveLast(&page, field);
  return kept <= count;
}

}  // namespace

Session::Session(std::string command, std::string help, int features)
    : line_(std::move(command), std::move(help)),
      features_(features),
      limit_((features & kPaged) != 0 ? kPagedRowsDefault : kLimitedRowsDefault) {}

std::optional<int> Session::Parse(std::vector<std::string> arguments) {
  if ((features_ & kScoped) != 0) {
    line_.Add("--node", "NODE", "only this node, as NODE or DATACENTER/NODE", &node_);
    line_.Add("--datacenter,--dc", "DATACENTER", "only the nodes of this datacenter", &datacenter_);
  }
  if ((features_ & kPaged) != 0) {
    line_.AddNumber("--limit", "at most so many rows; 0: all", 0, kListRowsMax, &limit_);
    line_.Add("--after", "NEXT", "continues a list, with the field next of its JSON", &after_);
  } else if ((features_ & kLimited) != 0) {
    line_.AddNumber("--limit", "at most so many rows", 1, kPageRowsMax, &limit_);
  }
  output_.AddTo(line_, (features_ & kVerdict) != 0 ? OutputOption::Result::kVerdict
                                                   : OutputOption::Result::kRows);
  line_.AddDuration("--timeout", "how long to wait for the nodes, such as 2s",
                    (features_ & kLongTimeout) != 0 ? std::chrono::hours(24) : kRequestTimeoutMax,
                    &timeout_);
  choice_.AddOptions(line_);
  line_.RefuseEmptyValues();
  return line_.Parse(std::move(arguments));
}

Status Session::Call(const std::string& method, const Message& request, Message* response,
                     milliseconds extra) {
  if (!client_) {
    StatusOr<Endpoint> endpoint = choice_.Choose();
    if (!endpoint.ok()) return endpoint.status();
    client_.emplace(*std::move(endpoint));
  }
  const std::unique_ptr<Message> filled = CopyOf(request);
  if (!node_.empty()) SetText(*filled, "node", node_);
  SetText(*filled, "datacenter", datacenter_);
  if (datacenter_.empty()) {
    const StatusOr<std::string> node =
        FullNodeName(*client_, TextOf(*filled, "node"), !OnlyReads(method));
    if (!node.ok()) return node.status();
    SetText(*filled, "node", *node);
    if (!node_.empty()) node_ = *node;
  }
  if ((features_ & kLimited) != 0) FillNumber(*filled, "limit", limit_);
  const milliseconds timeout(FillNumber(*filled, "timeout_ms", timeout_.count()));
  const milliseconds patience =
      (timeout.count() > 0 ? timeout : DefaultTimeoutOf(method)) + extra + kAnswerGrace;

  const Status status = client_->Call(method, *filled, response, patience);
  if (!status.ok() || UnansweredOf(*response).empty() || !may_repeat_ || !OnlyReads(method)) {
    return status;
  }
  may_repeat_ = false;
  // A new connection to another datacenter takes several round trips, and these two visit every grain.
  if (LacksDatacenter(*response) || method == "Grains" || method == "Kinds") {
    FillNumber(*filled, "timeout_ms", DefaultTimeoutOf(method).count());
  }
  const std::unique_ptr<Message> second(response->New());
  if (client_->Call(method, *filled, second.get(), patience).ok()) response->CopyFrom(*second);
  return absl::OkStatus();
}

Status Session::List(const std::string& method, const Message& request, Message* response,
                     const std::string& rows) {
  rows_field_ = rows;
  const Field* const field = RowsOf(*response, rows);
  const bool streams = format() == OutputFormat::kJsonLines;
  const int64_t wanted = (features_ & kPaged) != 0 && limit_ > 0 ? limit_
                         : streams                               ? INT64_MAX
                                                                 : kListRowsMax;
  std::string after = after_;
  for (bool first = true;; first = false) {
    const std::unique_ptr<Message> next = CopyOf(request);
    const std::unique_ptr<Message> page(response->New());
    SetText(*next, "after", after);
    const bool hides = hides_ != nullptr && prints_table();
    FillNumber(
        *next, "limit",
        hides && !first ? kPageRowsMax : std::min<int64_t>(wanted - rows_listed_, kPageRowsMax));
    if (Status status = Call(method, *next, page.get()); !status.ok()) return status;

    if (hides && !KeepRows(*page, field, hides_, wanted - rows_listed_))
      SetText(*page, "next", "more");
    rows_listed_ += page->GetReflection()->FieldSize(*page, field);
    if (streams) {
      PrintRows(*page, field);
      page->GetReflection()->ClearField(page.get(), field);
    }
    first ? response->CopyFrom(*page) : Join(*page, field, response);
    const std::string previous = std::exchange(after, TextOf(*page, "next"));
    if (after.empty() || rows_listed_ >= wanted || !std::cout) return absl::OkStatus();
    if (after == previous) return absl::InternalError("the node repeats a page of the list");
  }
}

int Session::Show(const Message& response, std::string_view text) {
  if (format() == OutputFormat::kJsonLines) {
    PrintRows(response, RowsOf(response, rows_field_));
    NameUnanswered(response);
  } else {
    ShowResult(response, text);
  }
  if (!TextOf(response, "next").empty() && format() != OutputFormat::kJson && std::cout.flush()) {
    std::cerr << "There are more than these " << rows_listed_ << " rows. "
              << (limit_ == 0 ? "--output jsonl" : "--limit 0") << " shows all.\n";
  }
  return UnansweredOf(response).empty() ? kExitOk : kExitUnanswered;
}

int Session::ShowResult(const Message& response, std::string_view text) {
  if (prints_table()) {
    std::cout << text;
  } else {
    std::cout << ToJson(response, /*indented=*/format() == OutputFormat::kJson) << '\n';
  }
  NameUnanswered(response);
  return kExitOk;
}

void Session::Remark(std::string_view text) const {
  if (prints_table() && std::cout.flush()) {
    std::cerr << Paragraph("", Printable(text), Terminal::Of(STDERR_FILENO).columns);
  }
}

int Session::Fail(const Status& status) const {
  Complain(std::string(status.message()));
  return ExitCodeOf(status);
}

Terminal Session::terminal() const { return Terminal::Of(STDOUT_FILENO); }

void Session::NameUnanswered(const Message& response) const {
  for (const v1::Unanswered& missing : UnansweredOf(response)) {
    Complain("no answer from " + missing.node() + ": " + missing.why());
  }
}

int ExitCodeOf(const Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kOk:
      return kExitOk;
    case absl::StatusCode::kInvalidArgument:
      return kExitUsage;
    case absl::StatusCode::kNotFound:
      return kExitNotFound;
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
      return kExitUnanswered;
    default:
      return kExitFailure;
  }
}

}  // namespace quern::tools
