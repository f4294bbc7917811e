// The short plans of faults that the storm has found. They stay the same when the plans of seeds change.

#include <gtest/gtest.h>

#include <ostream>
#include <string>

#include "oracles.h"
#include "verdict.h"

namespace quern::storm::found_faults_test {

struct Found {
  std::string behaviour;
  std::string plan;
};

void PrintTo(const Found& found, std::ostream* out) { *out << found.behaviour; }

class FoundFaultsTest : public ::testing::TestWithParam<Found> {};

TEST_P(FoundFaultsTest, ThePlanViolatesNoOracle) {
  const Verdict verdict = RunAndJudge(PlanFromText(GetParam().plan).value());

  for (const Violation& violation : verdict.violations) {
    ADD_FAILURE() << violation.name << "\n" << verdict.troubles << violation.example;
  }
}

INSTANTIATE_TEST_SUITE_P(
    Plans, FoundFaultsTest,
    ::testing::Values(
        Found{"ARefusedAskDoesNotMoveWithItsGrain",
              "world seed=151 seconds=5 datacenters=2 nodes=1 "
              "stream grain callers=2 period_ms=4000 work_ms=250 timeout_ms=5000 "
              "stream workflow period_ms=8000 work_ms=3000 scope=1 "
              "event overload stream=grain for_ms=4500 amount=2 event deploy at_ms=4113"},
        Found{"AnActorThatOftenThrowsKeepsWorking",
              "world seed=103 seconds=22 nodes=1 stream actor tells=1 callers=3 "
              "event throw stream=actor for_ms=25000 amount=2000"},
        Found{
            "AMovedBacklogUsesAllStatelessWorkers",
            "world seed=178 seconds=4 nodes=1 stream stateless tells=1 period_ms=2000 work_ms=250 "
            "event overload stream=stateless for_ms=1500 amount=10 "
            "event overload stream=stateless for_ms=3000 amount=10 event deploy at_ms=19259"},
        Found{"TransactionsAndPlainAsksShareAnOverloadedGrain",
              "world seed=2 seconds=18 nodes=1 stream transaction variant=2 work_ms=250 "
              "timeout_ms=5000 "
              "event overload stream=transaction for_ms=18000 amount=2"},
        Found{"AFloodOfTransactionsDoesNotBreakTheLock",
              "world seed=681 seconds=10 nodes=1 stream transaction period_ms=16000 work_ms=250 "
              "timeout_ms=2000 event overload stream=transaction for_ms=12000 amount=10"},
        Found{"ABoundedMailboxRefusesLateAsks",
              "world seed=441 seconds=10 nodes=1 stream actor period_ms=16000 work_ms=250 "
              "timeout_ms=2000 mailbox=16 event overload stream=actor for_ms=12000 amount=2"},
        Found{
            "AGrainThatKeepsEndingRefusesLateAsks",
            "world seed=813 seconds=11 nodes=1 stream grain period_ms=16000 work_ms=250 "
            "timeout_ms=2000 deactivate_every=3 event overload stream=grain for_ms=12000 amount=2"},
        Found{"ASubscriptionWaitsForAGrainThatCannotStart",
              "world seed=84 seconds=2 nodes=1 stream topic idle_ms=400 event failing_start "
              "stream=topic"},
        Found{"TellsToAnEndedNodeOfAnotherDatacenterAreRefused",
              "world seed=55 seconds=9 datacenters=2 nodes=1 stream remote_actor tells=1 "
              "period_ms=2000 "
              "event deploy"},
        Found{"AStashOutlastsThePassivationOfItsActor",
              "world seed=1 seconds=12 nodes=1 stream actor tells=1 deactivate_every=3 "
              "event stash stream=actor at_ms=1000 for_ms=8000"},
        Found{"AnOutboxSendsAlthoughItsGrainEnds",
              "world seed=474 seconds=2 nodes=1 stream outbox period_ms=2000 deactivate_every=1"},
        Found{"ProducersOfTwoNodesDoNotStarveEachOther",
              "world seed=789 seconds=34 stream producer callers=3 period_ms=32000 work_ms=3000 "
              "nested=1"},
        Found{"AnAskThatMovesToTheNodeOfItsAskerGetsItsReply",
              "world seed=231 seconds=22 nodes=1 stream workflow work_ms=8000 "
              "stream outbox period_ms=2000 keys=4 start_ms=1500 event deploy"},
        Found{"TheTransactionOfAWorkflowOutlastsASlowActivation",
              "world seed=193 seconds=2 nodes=1 stream workflow variant=2 keys=4 work_ms=3000 "
              "timeout_ms=120000 idle_ms=400 start_ms=6000 width=8 event deploy at_ms=19645"},
        Found{"AStopFinishesTheValuesOfItsOwnSenders",
              "world seed=893 seconds=6 nodes=1 stream channel period_ms=4000 work_ms=250 "
              "event overload stream=channel for_ms=6000 amount=2 "
              "event overload stream=channel for_ms=1500 amount=2 event deploy at_ms=7936"},
        Found{"TellsResumeIfThePeerHasConnectedWhileADialFailed",
              "world seed=127 seconds=88 datacenters=2 nodes=1 stream relay tells=1 callers=3 "
              "stream remote_actor callers=3 period_ms=8000 "
              "event isolate_datacenter at_ms=14061 for_ms=12000"}),
    ::testing::PrintToStringParamName());

// These need a move, a failover or a wrong clock at the right moment.
INSTANTIATE_TEST_SUITE_P(
    RarePlans, FoundFaultsTest,
    ::testing::Values(
        Found{"TellsOfAGrainThatMovesOutlastASlowActivation",
              "world seed=482 seconds=18 stream relay tells=1 period_ms=4800 idle_ms=1000 "
              "start_ms=6000 event deploy"},
        Found{"ASubscriptionMovesToADrainedNodeWithItsMessages",
              "world seed=342 seconds=16 stream topic callers=2 period_ms=2000 placement=4 "
              "event drain_node at_ms=11911 event scale_in at_ms=12637 node=1"},
        Found{"AStopAwaitsTheStepOfAWorkflowThatMovesAlready",
              "world seed=624 seconds=2 nodes=1 stream workflow work_ms=3000 "
              "event drain_node event deploy"},
        Found{"NoCallTakesALocationFromBeforeAFailover",
              "world seed=980 seconds=56 datacenters=2 lease_s=6 stream topic period_ms=4000 "
              "stream named_actor variant=1 period_ms=16000 event isolate_datacenter "
              "event scale_out"},
        Found{"ARouterSkipsTheActorsOfADatacenterThatHasStopped",
              "world seed=1046 seconds=11 datacenters=2 nodes=1 stream remote_router "
              "period_ms=4000 event drain_datacenter for_ms=4000 amount=1"},
        Found{"ANodeThatJoinsAgainRefusesTellsToFormerMembers",
              "world seed=1115 seconds=52 lease_s=6 stream remote_actor tells=1 callers=3 "
              "period_ms=48000 event crash at_ms=7501 event isolate at_ms=8396 for_ms=12000"},
        Found{"AReceiverThatOftenThrowsDoesNotHoldUpItsChannel",
              "world seed=1012 seconds=36 nodes=3 stream channel timeout_ms=2000 "
              "event throw stream=channel for_ms=25000 amount=2000 "
              "event slow stream=channel amount=15000"},
        Found{"AReplyOutlastsTheCorrectionOfAClock",
              "world seed=1350 seconds=6 nodes=1 stream keyed keys=16 "
              "event hang stream=keyed for_ms=40000 "
              "event all_clocks_jump at_ms=3231 for_ms=4000 amount=-172800"},
        Found{"AHomeThatMovesServesTheAsksOfItsLastHandlers",
              "world seed=1769 seconds=3 datacenters=2 nodes=1 stream keyed variant=1 callers=2 "
              "keys=2 work_ms=100 idle_ms=100 stop_ms=200 eager=1 scope=1 "
              "event drain_datacenter at_ms=2164"},
        Found{
            "AWorkflowContinuesAlthoughItsNodeHadAWrongClockAndHasCrashed",
            "world seed=1553 seconds=6 nodes=1 database=1 stream workflow period_ms=4000 "
            "work_ms=1000 width=8 event clock_jump for_ms=4000 amount=3600 event crash at_ms=6455"},
        Found{"AWorkflowThatStartsDuringAStopRuns",
              "world seed=46 seconds=3 database=1 stream workflow callers=2 period_ms=2000 "
              "start_ms=1500 event deploy amount=1"}),
    ::testing::PrintToStringParamName());

}  // namespace quern::storm::found_faults_test
