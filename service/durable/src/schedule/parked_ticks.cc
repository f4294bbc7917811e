#include "schedule/parked_ticks.h"

#include <string>
#include <utility>

#include "delivery/tickets.h"
#include "quern/runtime/future.h"
#include "quern/runtime/system.h"

namespace quern::schedule {
namespace {

constexpr char kTickRoute[] = "schedule";

}  // namespace

void OfferTickRoute(System& system) {
  const auto deliver = [&system](const durable::ParkedLetter& letter, Duration timeout,
                                 durable::Route::Done done) {
    ScheduleTick tick;
    if (Status read = Codec<ScheduleTick>::Decode(letter.bytes, &tick); !read.ok()) {
      return done(std::move(read));
    }
    const size_t slash = letter.receiver.find('/');
    AskThen(system.Grain<ScheduledApi>(letter.receiver.substr(slash + 1),
                                       letter.receiver.substr(0, slash)),
            std::move(tick), timeout, std::move(done));
  };
  system.Service<durable::Parking>().Keep({kTickRoute, deliver});
}

void ParkTick(System& system, ScheduleTable::Delivery delivery, const durable::Route::Done& done) {
  ScheduleTick& tick = delivery.tick;
  tick.was_parked = true;
  const std::string receiver = delivery.receiver.kind + "/" + delivery.receiver.key;
  const auto due = static_cast<uint64_t>(Nanoseconds(tick.due));
  durable::ParkedLetter letter{
      .route = kTickRoute,
      .source = "schedule \"" + tick.name + "\" of " + receiver,
      .receiver = receiver,
      .type = "quern.ScheduleTick",
      .stream = StableHash(delivery.receiver, delivery::StreamOfSchedule(tick.name, due))};
  Codec<ScheduleTick>::Encode(tick, &letter.bytes);
  system.Service<durable::Parking>().Park(std::move(letter), static_cast<int>(delivery.failures),
                                          delivery.park_for, done);
}

}  // namespace quern::schedule
