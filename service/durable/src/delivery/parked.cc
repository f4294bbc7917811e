#include "delivery/parked.h"

#include <memory>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"

namespace quern::delivery {
namespace {

using durable::ParkedLetter;
using durable::Parking;
using durable::Route;

Status VerdictOf(const StatusOr<Confirmation>& answer) {
  if (!answer.ok()) return answer.status();
  if (answer->mark != 0) return absl::OkStatus();
  return absl::FailedPreconditionError("its consumer refuses it: " + answer->refusal);
}

}  // namespace

void ParkMessage(System& system, ParkedLetter letter, Overdue message, const Route::Done& done) {
  letter.bytes = std::move(message.bytes);
  letter.sign = message.sign;
  // The lanes of an outbox share their stream, so the receiver takes part.
  const GrainId place("quern.parked", absl::StrCat(message.sequence, " ", letter.receiver));
  letter.stream = StableHash(place, message.stream);
  system.Service<Parking>().Park(std::move(letter), message.tries, message.why, done);
}

Route BatchRoute(std::string name, AskConsumer ask) {
  return {std::move(name),
          [ask = std::move(ask)](const ParkedLetter& letter, Duration timeout, Route::Done done) {
            Parcel parcel{letter.stream, 1};
            parcel.Add(letter.bytes, letter.sign);
            ask(letter, std::move(parcel), timeout,
                [done = std::move(done)](const auto& answer) { done(VerdictOf(answer)); });
          }};
}

JobParker::JobParker(const WorkPoolOptions& options, std::string label, JobType type)
    : parks_(options.park_after != Duration::max()),
      name_(options.name),
      label_(std::move(label)),
      type_(std::move(type)) {}

std::string JobParker::RouteTo(const AnyWorker& worker) const {
  if (!name_.empty()) return absl::StrCat("pool\n", type_.name, "\n", name_);
  return absl::StrCat("worker\n", type_.name, "\n", worker.path());
}

durable::RoutePtr JobParker::Offer(System& system, const AnyWorker& worker) const {
  if (!parks_) return nullptr;
  const auto deliver = [&system, worker, decode = type_.decode_job, sign = type_.sign](
                           const ParkedLetter& letter, Duration timeout, Route::Done done) {
    if (Status fits = internal::CheckSign(letter.sign, sign, letter.bytes); !fits.ok())
      return done(fits);
    StatusOr<std::shared_ptr<AnyJob>> job;
    internal::DecodeFor(system, [&] { job = decode(letter.bytes); });
    if (!job.ok()) return done(job.status());
    (*job)->Start(worker, timeout,
                  [keep = *job, done = std::move(done)](const Status& answer) { done(answer); });
  };
  return system.Service<Parking>().Offer({RouteTo(worker), deliver});
}

void JobParker::Park(System& system, const AnyJob& job, const AnyWorker& worker, int tries,
                     const Status& why, const Route::Done& done) const {
  ParkedLetter letter{.route = RouteTo(worker),
                      .source = name_.empty() ? label_ + " of " + worker.path() : label_,
                      .receiver = worker.path(),
                      .type = type_.name};
  if (const Status encoded = job.Encode(&letter.bytes); !encoded.ok()) return done(encoded);
  letter.sign = internal::SignBeside(type_.sign, letter.bytes);
  system.Service<Parking>().Park(std::move(letter), tries, why, done);
}

}  // namespace quern::delivery
