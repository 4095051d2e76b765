// Implements src/native/benchmark.ts.
#include <algorithm>

#include "../load/threads.h"
#include "base/threads/signals_blocked.h"
#include "generated.h"

namespace kvasir::js {

namespace {

load::Options load_options_of(const LoadThread& thread) {
  load::Options options;
  options.host = thread.ip;
  options.ports = {static_cast<uint16_t>(thread.port)};
  options.login = thread.login;
  options.clients = thread.clients;
  options.pipeline = thread.pipeline;
  options.socket = thread.socket;
  options.rate = thread.rate;
  for (const LoadRequest& request : thread.mix)
    options.mix.push_back({request.commands, static_cast<uint32_t>(request.weight)});
  options.subscribers = thread.subscribers;
  options.subscription = thread.subscription;
  options.keyspace = thread.keys;
  options.tags = thread.tags;
  options.value_size = thread.value_size;
  options.seed = thread.seed;
  options.warmup = thread.warmup_seconds;
  options.seconds = thread.seconds;
  options.drain = options.login_seconds = thread.timeout_seconds;
  options.stops_at_error = options.spares_host = true;
  return options;
}

load::Threads& load_threads_of(const Napi::Value& handle) {
  return *handle.As<Napi::External<load::Threads>>().Data();
}

}  // namespace

Napi::Value BenchmarkBinding::start_load(const std::vector<LoadThread>& threads) {
  std::vector<load::Options> options(threads.size());
  std::ranges::transform(threads, options.begin(), load_options_of);
  const SignalsBlocked blocked;  // a signal would interrupt the blocking calls of a login
  return Napi::External<load::Threads>::New(env, new load::Threads(std::move(options)),
                                            [](Napi::Env, load::Threads* ended) { delete ended; });
}

void BenchmarkBinding::stop_load(const Napi::Value& load) { load_threads_of(load).stop(); }

std::optional<LoadOutcome> BenchmarkBinding::load_outcome(const Napi::Value& load) {
  const load::Threads& threads = load_threads_of(load);
  if (!threads.have_ended()) return std::nullopt;
  std::vector<LoadFailure> failures;
  load::Histogram latency;
  bool has_unanswered = false;
  uint64_t replies = 0;
  double rate = 0, busy = 0, waited = 0;
  for (size_t i = 0; i < threads.parts().size(); i++) {
    const load::Threads::Part& part = threads.parts()[i];
    const load::Result& result = part.result;
    if (!part.failure.empty()) failures.push_back({.thread = i, .reason = part.failure});
    has_unanswered |= part.has_unanswered;
    if (result.seconds == 0) continue;
    latency.merge(result.latency);
    replies += result.replies.replies / part.options.mix.front().commands.size();
    rate += result.requests / result.seconds;
    busy = std::max(busy, (result.load_cpu_ns + result.load_waited_ns) / 1e9 / result.seconds);
    waited = std::max(waited, result.load_waited_ns / 1e9 / result.seconds);
  }
  return LoadOutcome{.failures = std::move(failures),
                     .has_unanswered = has_unanswered,
                     .replies = replies,
                     .rate = rate,
                     .p50_us = latency.percentile(50) / 1e3,
                     .p99_us = latency.percentile(99) / 1e3,
                     .busy = busy,
                     .waited = waited};
}

}  // namespace kvasir::js
