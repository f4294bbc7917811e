#include "verdict.h"

#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <sstream>

#include "quern/runtime/check.h"

namespace quern::storm {
namespace {

// Each field ends with a zero byte.
std::string Encode(Ledger ledger) {
  const std::vector<Violation> violations = Judge(ledger);
  std::ostringstream out;
  std::ranges::stable_sort(ledger.troubles, {}, &Trouble::from);
  for (const Trouble& trouble : ledger.troubles) out << "  " << Describe(trouble) << "\n";
  out << '\0';
  for (const auto& [name, example, stream, count] : violations) {
    out << name << '\0' << example << '\0' << (stream ? static_cast<int>(*stream) : -1) << ' '
        << count << '\0';
  }
  return out.str();
}

Verdict Decode(const std::string& bytes) {
  std::istringstream in(bytes);
  Verdict verdict;
  std::getline(in, verdict.troubles, '\0');
  for (Violation violation; std::getline(in, violation.name, '\0'); violation = {}) {
    int stream = -1;
    std::getline(in, violation.example, '\0');
    (in >> stream >> violation.count).ignore();
    if (stream >= 0) violation.stream = static_cast<Feature>(stream);
    verdict.violations.push_back(violation);
  }
  return verdict;
}

}  // namespace

std::optional<std::string> InChildProcess(const std::function<std::string()>& work) {
  std::FILE* const result = std::tmpfile();
  QUERN_CHECK(result != nullptr);
  std::fflush(nullptr);  // or both processes would write what is buffered
  const pid_t child = ::fork();
  QUERN_CHECK(child >= 0);
  if (child == 0) {
    const std::string bytes = work();
    const bool is_written = std::fwrite(bytes.data(), 1, bytes.size(), result) == bytes.size();
    ::_exit(is_written && std::fflush(nullptr) == 0 ? 0 : 1);
  }
  int status = 0;
  QUERN_CHECK(::waitpid(child, &status, 0) == child);
  std::string bytes;
  QUERN_CHECK(std::fseek(result, 0, SEEK_SET) == 0);
  for (int byte = 0; (byte = std::fgetc(result)) != EOF;) bytes += static_cast<char>(byte);
  std::fclose(result);
  return status == 0 ? std::optional(bytes) : std::nullopt;
}

Verdict RunAndJudge(const Plan& plan, const StormOptions& options) {
  const auto bytes = InChildProcess([&] { return Encode(RunStorm(plan, options)); });
  if (bytes) return Decode(*bytes);
  return {.violations = {{"recovery: cluster: the process dies", "see standard error", {}, 1}}};
}

}  // namespace quern::storm
