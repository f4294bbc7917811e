#include "account.h"

#include "quern/delivery/marks.h"
#include "quern/schedules.h"
#include "quern/topics.h"

namespace quern::storm {

struct Book {
  std::vector<int32_t> ids;
  Marks marks;
};

namespace {

Status FromEarlierRelease(uint32_t /*release*/, std::string_view bytes, Book* book) {
  return Codec<Book>::Decode(bytes, book);
}

// Each release raises the version of its state, so an older one cannot read what a newer one has saved.
class Account : public SiteGrain<AccountApi> {
 public:
  explicit Account(const Site& its_site)
      : SiteGrain(its_site), book_(this, its_site.release, &FromEarlierRelease) {}

  Status OnActivate() override {
    if (Status started = SiteGrain::OnActivate(); !started.ok()) return started;
    const Stage& stage = *site().stage;
    if (key() == "0" &&
        stage.ledger.Find(EventKind::kFailingStart, site().stream->feature, stage.Now())) {
      return absl::UnavailableError("the provider is down");
    }
    const absl::MutexLock lock(&site().stage->mutex);
    std::vector<Activation>& activations = site().stage->ledger.activations;
    activation_ = activations.size();
    activations.push_back(
        {site().stream->feature, std::stoi(key()), site().node, stage.Now(), {}, epoch()});
    return absl::OkStatus();
  }
  void OnDeactivate(const Status& why) override {
    {
      const absl::MutexLock lock(&site().stage->mutex);
      site().stage->ledger.activations[activation_].until = site().stage->Now();
    }
    SiteGrain::OnDeactivate(why);
  }

  Status On(const Job& job, Context& context) {
    CountMessage(job);
    Status result = site().Work(job, context.system(), context.path());
    if (result.ok()) {
      const auto add = [&](Book& book) { book.ids.push_back(job.id); };
      result = site().stream->save_soon != 0 ? book_.UpdateSoon(add) : book_.Update(add);
    }
    // The work of a workflow is done when the workflow ends.
    const bool is_part = job.is_light || site().stream->feature == Feature::kWorkflow;
    return is_part ? result : site().Finish(job.id, result);
  }

  StatusOr<Confirmation> On(const Batch<Job>& batch, Context& context) {
    return Consume(batch, context, [](const Job& job) { return job; });
  }
  StatusOr<Confirmation> On(const Batch<Recorded<Job>>& batch, Context& context) {
    return Consume(batch, context, [](const Recorded<Job>& recorded) { return recorded.event; });
  }

  Status On(const Remind& remind) {
    const Status set =
        SetSchedule(Self(), std::to_string(remind.id), When::After(FromMillis(kWaitOfWork)));
    return set.ok() ? book_.Save() : set;
  }
  Status On(const ScheduleTick& tick, Context& context) {
    std::vector<int> applied;
    const Status result = tick.ApplyOnce(
        book_->marks, [&] { return Apply(Job{std::stoi(tick.name)}, context, applied); });
    return result.ok() ? Save(applied) : result;
  }

  Status On(const Follow&, Context& context) {
    SubscriptionOptions options;
    if (site().stream->feature == Feature::kDurableTopic) {
      options.name = "reader-" + key();
      options.local = true;
    }
    return context.system().topics().Subscribe<Job>(id().kind + "." + key(), Self(), options);
  }

  Stored On(const ListStored&) const { return {book_->ids}; }

 private:
  template <typename Message, typename ToJob>
  StatusOr<Confirmation> Consume(const Batch<Message>& batch, Context& context, ToJob to_job) {
    std::vector<int> applied;
    const Confirmation confirmation = book_->marks.Apply(
        batch, [&](const Message& message) { return Apply(to_job(message), context, applied); });
    if (Status saved = Save(applied); !saved.ok()) return saved;
    return confirmation;
  }

  Status Apply(const Job& job, Context& context, std::vector<int>& applied) {
    CountMessage(job);
    const Status worked = site().Work(job, context.system(), context.path());
    if (!worked.ok()) return site().Finish(job.id, worked);
    book_->ids.push_back(job.id);
    applied.push_back(job.id);
    return worked;
  }

  Status Save(const std::vector<int>& applied) {
    Status saved = book_.Save();
    for (const int piece : applied) site().Finish(piece, saved).IgnoreError();
    return saved;
  }

  State<Book> book_;
  size_t activation_ = 0;  // in the ledger
};

}  // namespace

Ref<AccountApi> FindAccount(System& system, const Site& site, int key) {
  return system.Grain<AccountApi>(std::to_string(key), site.Kind("account"));
}

AccountRoute::AccountRoute(Stage& stage, const Stream& stream) : Route(stage, stream) {
  if (stage.file == nullptr) return;
  // Other processes may have used any account.
  for (int key = 0; key <= std::max(stream.keys, kPoolSize); ++key) {
    used_.insert({key, kSecondAccounts + key});
  }
}

void AccountRoute::Host(const Process& process, Kinds& kinds) {
  const Site site = SiteOf(process);
  const Feature feature = stream().feature;
  GrainOptions options = site.OptionsOfGrains("account");
  // Without either, a crash between a save and its reply stalls the workflow that has called.
  if (feature == Feature::kKeyed || (feature == Feature::kWorkflow && stream().save_soon == 0)) {
    options.keep_replies = std::chrono::hours(1);
  }
  options.transactional = IsOneOf(feature, {Feature::kTransaction, Feature::kWorkflow});
  kinds.emplace_back(
      [site, options](System& system) { return system.Host<Account>(options, site); });
}

Ref<AccountApi> AccountRoute::AccountOf(System& system, int key) {
  if (stage().file == nullptr) used_.insert(key);
  return FindAccount(system, SiteOf({}), key);
}

void AccountRoute::Act(const Process& process, EventKind kind, bool /*begins*/) {
  if (kind != EventKind::kPassivate) return;
  for (const int key : used_) {
    process.system->Deactivate(AccountOf(*process.system, key))
        .IgnoreError();  // it may be elsewhere
  }
}

Status AccountRoute::Audit(const Process& process) {
  std::vector<Pending<Stored>> lists;
  lists.reserve(used_.size());
  for (const int key : used_) {
    lists.push_back(AccountOf(*process.system, key).AskAsync(ListStored{}, kLongTimeout));
  }
  Status result;
  for (const StatusOr<Stored>& list : AwaitAll(lists)) {
    result.Update(list.status());
    for (const int id : list.value_or(Stored()).ids) ++stage().ledger.pieces[id].stored;
  }
  return result;
}

}  // namespace quern::storm
