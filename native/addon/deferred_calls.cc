#include "deferred_calls.h"

#include <algorithm>
#include <list>
#include <string>
#include <variant>

#include "base/check.h"
#include "state/events.h"

namespace kvasir {

namespace {

constexpr size_t kMaxDeferredCalls = 1000;

struct DeferredCall {
  Hooks* server;
  std::variant<LogLevel, Event> what;
  std::list<std::string> texts;  // a log line, or the bytes that the event refers to
};

thread_local bool is_interrupted = false;
thread_local std::list<DeferredCall> deferred_calls;

// Makes an event refer to copies of its bytes.
struct TextKeeper {
  template <class... Slices>
  void keep(Slices&... slices) const {
    ((slices = Slice(texts->emplace_back(slices.str()))), ...);
  }
  void operator()(SaveFailedEvent& e) const { keep(e.operation, e.error); }
  void operator()(AclDeniedEvent& e) const { keep(e.reason, e.context, e.username, e.object, e.client_info); }
  void operator()(LinkEvent& e) const { keep(e.text); }
  void operator()(PublishEvent& e) const { keep(e.channel, e.message); }
  void operator()(ImportRefusedEvent& e) const { keep(e.command, e.error); }
  void operator()(SlotClientClosingEvent& e) const { keep(e.reason); }
  void operator()(LoadedEvent& /*e*/) const {}
  void operator()(ExportDrainedEvent& /*e*/) const {}
  void operator()(FlushedEvent& /*e*/) const {}
  template <class Small>
  void operator()(Small& /*e*/) const {
    static_assert(sizeof(Small) < sizeof(Slice), "an event that may hold a Slice needs its own overload");
  }

  std::list<std::string>* texts;
};

// Whether the same event is waiting, and only says that the replicas are worth a look.
bool is_repeated_signal(const Hooks* server, const Event& event) {
  if (!std::holds_alternative<ReplicaAckEvent>(event) && !std::holds_alternative<ReplicaCopyEvent>(event))
    return false;
  return std::ranges::any_of(deferred_calls, [&](const DeferredCall& call) {
    const Event* const waiting = std::get_if<Event>(&call.what);
    return call.server == server && waiting != nullptr && waiting->index() == event.index();
  });
}

}  // namespace

InterruptScope::InterruptScope() { is_interrupted = true; }

InterruptScope::~InterruptScope() { is_interrupted = false; }

bool in_v8_interrupt() { return is_interrupted; }

void defer_log(Hooks* server, LogLevel level, Slice message) {
  if (deferred_calls.size() < kMaxDeferredCalls) deferred_calls.push_back({server, level, {message.str()}});
}

void defer_event(Hooks* server, const Event& event) {
  if (deferred_calls.size() >= kMaxDeferredCalls && std::holds_alternative<AclDeniedEvent>(event)) return;
  if (is_repeated_signal(server, event)) return;
  deferred_calls.push_back({server, event, {}});
  DeferredCall& call = deferred_calls.back();
  std::visit(TextKeeper{&call.texts}, static_cast<EventVariant&>(std::get<Event>(call.what)));
}

void run_deferred_calls() {
  CHECK(!is_interrupted);
  while (!deferred_calls.empty()) {
    const DeferredCall call = std::move(deferred_calls.front());
    deferred_calls.pop_front();
    if (const Event* const event = std::get_if<Event>(&call.what)) {
      call.server->emit(*event);
    } else {
      call.server->log(std::get<LogLevel>(call.what), call.texts.front());
    }
  }
}

void drop_deferred_calls(const Hooks* server) {
  deferred_calls.remove_if([server](const DeferredCall& call) { return call.server == server; });
}

}  // namespace kvasir
