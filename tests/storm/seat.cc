#include "seat.h"

#include <string>

namespace quern::storm {
namespace {

// A caller that was paused or had no node leaves out older pieces.
constexpr Millis kLatenessMax = 500;

struct NextPiece {};
struct PieceSent {};

// Sends the pieces of a caller when they are due, each on a fiber of its own.
class CallerActor : public Actor<Protocol<void(NextPiece), void(PieceSent)>> {
 public:
  CallerActor(Stage* stage, Route* route, const Caller* caller, Seat* seat, int turn)
      : stage_(*stage), route_(*route), caller_(*caller), seat_(*seat), turn_(turn) {}

  void On(const NextPiece&, Context& context) {
    for (; seat_.turn == turn_ && seat_.next < caller_.pieces.size(); ++seat_.next) {
      Piece& piece = stage_.ledger.pieces[caller_.pieces[seat_.next]];
      const Millis early = piece.due - stage_.Now();
      if (early > 0) {
        After(FromMillis(early), NextPiece{});
        return;
      }
      if (-early <= kLatenessMax) Send(piece, context);
    }
  }
  void On(const PieceSent&) {}

 private:
  void Send(Piece& piece, Context& context) {
    const auto send = [&stage = stage_, &route = route_, &process = *seat_.process, &piece] {
      piece.sent = stage.Now();
      piece.node = process.node;
      stage.Note(Change::kSent, piece);
      if (stage.trace != nullptr)
        stage.Trace(piece.node, "sends piece " + std::to_string(piece.id));
      piece.answer = route.Send(process, piece);
      piece.answered = stage.Now();
      stage.Note(Change::kAnswered, piece);
      if (stage.trace != nullptr) stage.Trace(piece.node, Describe(piece));
      return absl::OkStatus();
    };
    // Beyond the limit of pipes, the piece stays unsent.
    context.PipeTo(Self(), send, [](const Status&) { return PieceSent{}; }).IgnoreError();
  }

  Stage& stage_;
  Route& route_;
  const Caller& caller_;
  Seat& seat_;
  const int turn_;
};

}  // namespace

void StartCaller(Stage& stage, const Routes& routes, size_t index, Seat& seat) {
  const Caller& caller = stage.ledger.callers[index];
  const int turn = seat.turn;
  const std::string name = "caller-" + std::to_string(index) + "-" + std::to_string(turn);
  seat.process->system
      ->Spawn<CallerActor>(name, &stage, &RouteOf(routes, caller.stream), &caller, &seat, turn)
      .value()
      .Tell(NextPiece{});
}

}  // namespace quern::storm
