// The part of Select that does not depend on the types of its cases. Users never include this header.

#ifndef QUERN_CHANNEL_INTERNAL_SELECT_CASE_H_
#define QUERN_CHANNEL_INTERNAL_SELECT_CASE_H_

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <ranges>
#include <span>
#include <stop_token>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/channel/internal/handles.h"
#include "quern/channel/receipt.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::channel {

struct CaseSpec {
  enum class Kind : uint8_t { kOff, kReceive, kSend, kTime, kStop, kPolledStop, kOtherwise };

  Kind kind = Kind::kOff;
  const ReceiveHandle* receiver = nullptr;
  const SendHandle* sender = nullptr;
  void* object = nullptr;  // the slot of a receive, the value of a send, or the token
  std::string_view key{};
  Duration timeout = Duration::max();
  Time deadline = kNever;
  bool (*stop_requested)(void* token) = nullptr;
};

struct Selected {
  size_t index = 0;
  Status status{};                   // of a receive; with OK, its slot has a value
  std::optional<Receipt> receipt{};  // of a send
};

// Waits until a case is ready, and performs its send or receive. Fails as Select().
Status RunSelect(std::span<const CaseSpec> cases, Selected* selected);

// The handler of a case that was given none.
struct DoNothing {
  void operator()(auto&&... /*arguments*/) const {}
};

// The base of all cases.
template <typename Derived>
class Case {
 public:
  // Leaves the case out unless `condition` holds.
  Derived If(bool condition) && {
    on_ = on_ && condition;
    return std::move(static_cast<Derived&>(*this));
  }

  CaseSpec Spec() { return on_ ? static_cast<Derived*>(this)->Describe() : CaseSpec(); }

 private:
  friend Derived;
  Case() = default;

  bool on_ = true;
};

template <typename T, typename F>
class ReceiveCase : public Case<ReceiveCase<T, F>> {
 public:
  ReceiveCase(const ReceiveHandle& handle, F handler)
      : handle_(&handle), handler_(std::move(handler)) {}

  CaseSpec Describe() {
    if (handle_->end() == nullptr) return {};
    return {.kind = CaseSpec::Kind::kReceive, .receiver = handle_, .object = slot_.get()};
  }
  void Run(Selected& selected) {
    if (!selected.status.ok()) return void(handler_(StatusOr<T>(std::move(selected.status))));
    const auto run = [&] { return handler_(slot_.template Take<StatusOr<T>>(absl::in_place)); };
    RefuseIfFailing(*handle_, run).IgnoreError();
  }

 private:
  const ReceiveHandle* handle_;
  F handler_;
  Slot<T> slot_{};
};

// `Value` is T, or T& for a value that stays with the caller unless it is sent.
template <typename Value, typename F>
class SendCase : public Case<SendCase<Value, F>> {
 public:
  SendCase(const SendHandle& handle, Value value, F handler)
      : handle_(&handle), value_(std::forward<Value>(value)), handler_(std::move(handler)) {}

  // Sets SendCall::key.
  SendCase WithKey(std::string_view key) && {
    key_ = key;
    return std::move(*this);
  }

  CaseSpec Describe() {
    if (handle_->end() == nullptr) return {};
    return {.kind = CaseSpec::Kind::kSend,
            .sender = handle_,
            .object = std::addressof(value_),
            .key = key_};
  }
  void Run(Selected& selected) {
    if constexpr (std::invocable<F&, Receipt>) {
      if (selected.receipt.has_value()) handler_(*std::move(selected.receipt));
    } else {
      handler_();
    }
  }

 private:
  const SendHandle* handle_;
  Value value_;
  F handler_;
  std::string_view key_;
};

// A timer, or the case that runs when no other is ready.
template <typename F>
class PlainCase : public Case<PlainCase<F>> {
 public:
  PlainCase(const CaseSpec& spec, F handler) : spec_(spec), handler_(std::move(handler)) {}

  CaseSpec Describe() { return spec_; }
  void Run(Selected& /*selected*/) { handler_(); }

 private:
  CaseSpec spec_;
  F handler_;
};

template <typename Token, typename F>
class StopCase : public Case<StopCase<Token, F>> {
 public:
  StopCase(Token token, F handler) : token_(std::move(token)), handler_(std::move(handler)) {}

  CaseSpec Describe() {
    using enum CaseSpec::Kind;
    return {
        .kind = std::is_same_v<Token, std::stop_token> ? kStop : kPolledStop,
        .object = &token_,
        .stop_requested = [](void* token) { return static_cast<Token*>(token)->stop_requested(); }};
  }
  void Run(Selected& /*selected*/) { handler_(); }

 private:
  Token token_;
  F handler_;
};

template <typename C>
concept OneCase = std::derived_from<std::remove_reference_t<C>, Case<std::remove_reference_t<C>>>;
template <typename C>
concept CaseOrRange =
    OneCase<C> || (std::ranges::sized_range<C> && OneCase<std::ranges::range_reference_t<C>>);

// Calls `visit` with the case, or with each case of a range.
template <typename C, typename Visit>
void ForEachCase(C& cases, Visit& visit) {
  if constexpr (OneCase<C>) {
    visit(cases);
  } else {
    for (auto& one : cases) visit(one);
  }
}

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_INTERNAL_SELECT_CASE_H_
