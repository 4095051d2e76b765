#include "state/core.h"

#include <algorithm>
#include <cstdarg>
#include <cstdio>

namespace kvasir {

Client::Client(uint64_t client_id, ReplyArena* arena) : id(client_id), reply(&out, arena) { flags = {}; }
Client::~Client() = default;

size_t Client::limited_output(bool ignore_exemption, size_t more) const {
  const size_t n = out.bytes() + sliced.reply_memory + more;
  if (n == 0 || (n <= kExemptOutput && !ignore_exemption)) return 0;
  // Counts at least kExemptOutput, the minimum size of a reply block.
  return std::max(kExemptOutput, out.total_memory() + sliced.reply_memory + more);
}

size_t Client::unsent_log() const { return replica == nullptr ? 0 : replica->behind(); }

size_t Client::memory() const {
  return object_size() + out.total_memory() + sliced.reply_memory + argv_memory() +
         argv.size() * sizeof(Slice) + query_size() + query_free() + name.capacity() + lib_name.capacity() +
         lib_ver.capacity() + transaction_memory() +
         (subscriptions == nullptr ? 0 : subscriptions->memory()) +
         (tracking == nullptr ? 0 : tracking->memory());
}

size_t Client::argv_memory() const {
  size_t n = postponed_size();
  for (const Slice& s : argv) n += s.size;
  return n;
}

size_t Client::transaction_memory() const {
  size_t n = 0;
  if (transaction != nullptr) {
    n += transaction->bytes + transaction->queue.capacity() * sizeof(Transaction::Queued);
  }
  if (watching != nullptr) n += watching->bytes;
  return n;
}

void Core::book_database_stats(int db) {
  database_stats.enter(db, {.commands = counters.commands_processed,
                            .ns = counters.eventloop_cmd_ns,
                            .hits = keyspace.stats.hits,
                            .misses = keyspace.stats.misses});
}

void Core::update_clock() {
  wall_us = clock.unix_us(kvasir::wall_us());
  wall_ms = wall_us / 1000;
  wall_s = wall_ms / 1000;
  mono_us = kvasir::mono_us();
  mono_ms = static_cast<int64_t>(mono_us / 1000);
  mono_s = mono_ms / 1000;
  if (execution == nullptr) keyspace.now_ms = wall_ms;
  const int64_t elapsed_s = elapsed_ms() / 1000;
  keyspace.lru_clock = static_cast<uint32_t>(elapsed_s) & 0xffffff;
  keyspace.lfu_clock = static_cast<uint32_t>(elapsed_s / 60);
  last_ticks = ticks();
}

void Core::log(LogLevel level, const char* format, ...) {
  if (!logs(level)) return;
  char text[1024];
  va_list ap;
  va_start(ap, format);
  const int n = vsnprintf(text, sizeof text, format, ap);
  va_end(ap);
  if (n < 0) return;
  const size_t len = static_cast<size_t>(n) < sizeof text ? static_cast<size_t>(n) : sizeof text - 1;
  hooks->log(level, {text, len});
}

}  // namespace kvasir
