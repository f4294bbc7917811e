#include "ledger_file.h"

#include <fstream>
#include <iomanip>
#include <sstream>
#include <utility>

#include "quern/runtime/check.h"

namespace quern::storm {
namespace {

void WriteStatus(std::ostream& out, const Status& status) {
  out << ' ' << status.raw_code() << ' ' << std::quoted(std::string(status.message()));
}

Status ReadStatus(std::istream& in) {
  int code = 0;
  std::string message;
  in >> code >> std::quoted(message);
  return {static_cast<absl::StatusCode>(code), message};
}

void ReadTrouble(std::istream& in, Ledger& ledger) {
  std::string kind;
  Trouble trouble{.nodes = {0}};
  int exit_status = 0;
  in >> kind >> trouble.from >> trouble.until >> trouble.nodes[0] >> exit_status;
  trouble.event = PlanFromText("event " + kind).value().events[0];
  trouble.is_stop = trouble.event.kind == EventKind::kDeploy;
  if (exit_status != 0) trouble.result = absl::UnknownError("the stop has failed");
  ledger.troubles.push_back(trouble);
}

void ReadChange(std::istream& in, Ledger& ledger) {
  int id = 0;
  int change = 0;
  Millis at = 0;
  in >> id >> change >> at;
  Piece& piece = ledger.pieces.at(id);
  switch (static_cast<Change>(change)) {
    case Change::kSent:
      piece.sent = at;
      in >> piece.node;
      break;
    case Change::kAnswered:
      piece.answered = at;
      in >> piece.was_in_doubt >> piece.copies;
      piece.answer = ReadStatus(in);
      break;
    case Change::kBegun:
      ++piece.tries;
      break;
    case Change::kInterrupted:
      piece.interrupted = ReadStatus(in);
      break;
    case Change::kDone:
      if (++piece.times_done == 1) piece.done = at;
      break;
    case Change::kGivenUp:
      piece.given_up = ReadStatus(in);
      break;
  }
}

}  // namespace

LedgerFile::LedgerFile(std::string path)
    : path_(std::move(path)), file_(std::fopen(path_.c_str(), "a"), &std::fclose) {
  // Without a buffer each line is one write, so the lines of processes do not mix.
  QUERN_CHECK(file_ != nullptr && std::setvbuf(file_.get(), nullptr, _IONBF, 0) == 0);
}

void LedgerFile::Append(Change change, const Piece& piece, Millis now) const {
  std::ostringstream out;
  out << "piece " << piece.id << ' ' << static_cast<int>(change) << ' ' << now;
  if (change == Change::kSent) out << ' ' << piece.node;
  if (change == Change::kAnswered) {
    WriteStatus(out << ' ' << piece.was_in_doubt << ' ' << piece.copies, piece.answer);
  }
  if (change == Change::kInterrupted) WriteStatus(out, piece.interrupted);
  if (change == Change::kGivenUp) WriteStatus(out, piece.given_up);
  out << '\n';
  QUERN_CHECK(std::fputs(out.str().c_str(), file_.get()) != EOF);
}

Ledger LedgerFile::Read(const Plan& plan) const {
  Ledger ledger(plan);
  std::ifstream in(path_);
  for (std::string word; in >> word;) {
    word == "trouble" ? ReadTrouble(in, ledger) : ReadChange(in, ledger);
  }
  return ledger;
}

}  // namespace quern::storm
