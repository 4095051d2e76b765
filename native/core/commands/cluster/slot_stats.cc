// CLUSTER SLOT-STATS
#include "state/stats/slot_stats.h"

#include <algorithm>

#include "commands/handlers.h"
#include "state/core.h"

namespace kvasir {

namespace {

enum class Metric : uint8_t { kKeys, kCpu, kBytesIn, kBytesOut, kMemory };

constexpr std::pair<const char*, Metric> kMetrics[] = {{"key-count", Metric::kKeys},
                                                       {"cpu-usec", Metric::kCpu},
                                                       {"network-bytes-in", Metric::kBytesIn},
                                                       {"network-bytes-out", Metric::kBytesOut},
                                                       {"memory-bytes", Metric::kMemory}};

// The metrics that cost time to collect are reported only while collection is enabled. Valkey has no
// memory-bytes, so that is reported only if the request names it.
bool is_reported(const Core& core, Metric metric, Metric named) {
  if (metric == Metric::kMemory) return named == metric;
  return metric == Metric::kKeys || core.slot_stats.on();
}

struct SlotSizes {
  SlotSizes(const Keyspace& ks, int first_slot, int last)
      : first(first_slot), all(ks.slot_sizes(first, last)) {}
  [[nodiscard]] Keyspace::SlotSize of(int slot) const { return all[static_cast<size_t>(slot - first)]; }

  int first;
  std::vector<Keyspace::SlotSize> all;
};

uint64_t value_of(const Core& core, const SlotSizes& sizes, int slot, Metric metric) {
  switch (metric) {
    case Metric::kKeys:
      return sizes.of(slot).keys;
    case Metric::kMemory:
      return sizes.of(slot).charge;
    case Metric::kCpu:
      return core.slot_stats.of(slot).cpu_us;
    case Metric::kBytesIn:
      return core.slot_stats.of(slot).bytes_in;
    case Metric::kBytesOut:
      return core.slot_stats.of(slot).bytes_out;
  }
  return 0;
}

void reply_slots(const Call& call, const SlotSizes& sizes, const std::vector<int>& slots, Metric named) {
  Reply& reply = call.reply();
  const Core& core = call.core;
  const auto reported = [&](const auto& metric) { return is_reported(core, metric.second, named); };
  reply.array(static_cast<int64_t>(slots.size()));
  for (const int slot : slots) {
    reply.array(2);
    reply.integer(slot);
    reply.map(std::ranges::count_if(kMetrics, reported));
    for (const auto& metric : kMetrics) {
      if (!reported(metric)) continue;
      reply.bulk(metric.first);
      reply.integer(static_cast<int64_t>(value_of(core, sizes, slot, metric.second)));
    }
  }
}

bool parse_slot(const Call& call, int arg, int* slot) {
  int64_t n;
  if (!parse_i64(call.arg(arg), &n) || n < 0 || n >= Database::kSlots) {
    call.reply().error("ERR Invalid or out of range slot");
    return false;
  }
  *slot = static_cast<int>(n);
  return true;
}

// The slots in [first, last] that belong to our shard.
std::vector<int> our_slots(const Core& core, int first, int last) {
  std::vector<int> slots;
  for (int s = first; s <= last; s++) {
    if (core.cluster.in_shard(s)) slots.push_back(s);
  }
  return slots;
}

// SLOTSRANGE first last
void range(const Call& call) {
  int first, last;
  if (!parse_slot(call, 3, &first) || !parse_slot(call, 4, &last)) return;
  if (first > last) {
    return call.reply().errorf("ERR Start slot number %d is greater than end slot number %d", first, last);
  }
  reply_slots(call, SlotSizes(call.ks(), first, last), our_slots(call.core, first, last), Metric::kKeys);
}

// ORDERBY metric [LIMIT n] [ASC | DESC]
void ordered(const Call& call) {
  const auto* metric = std::find_if(std::begin(kMetrics), std::end(kMetrics),
                                    [&](const auto& m) { return equals_nocase(call.arg(3), m.first); });
  if (metric == std::end(kMetrics) || !is_reported(call.core, metric->second, metric->second)) {
    return call.reply().error("ERR Unrecognized sort metric for ORDERBY.");
  }
  int64_t limit = Database::kSlots;
  bool descending = true;
  int limits = 0, directions = 0;
  for (int i = 4; i < call.argc(); i++) {
    const Slice word = call.arg(i);
    if (equals_nocase(word, "limit") && i + 1 < call.argc()) {
      if (!parse_i64(call.arg(++i), &limit) || limit < 1 || limit > Database::kSlots) {
        return call.reply().error("ERR Limit has to lie in between 1 and 16384 (maximum number of slots).");
      }
      limits++;
    } else if (equals_nocase(word, "asc") || equals_nocase(word, "desc")) {
      descending = equals_nocase(word, "desc");
      directions++;
    } else {
      return call.syntax_error();
    }
    if (limits > 1 || directions > 1) {
      return call.reply().error("ERR Multiple filters of the same type are disallowed.");
    }
  }
  const SlotSizes sizes(call.ks(), 0, Database::kSlots - 1);
  std::vector<std::pair<uint64_t, int>> values;
  for (const int slot : our_slots(call.core, 0, Database::kSlots - 1)) {
    values.emplace_back(value_of(call.core, sizes, slot, metric->second), slot);
  }
  // Ties go to the lower slot, in both directions.
  std::sort(values.begin(), values.end(), [&](const auto& a, const auto& b) {
    if (a.first == b.first) return a.second < b.second;
    return descending ? a.first > b.first : a.first < b.first;
  });
  values.resize(std::min(values.size(), static_cast<size_t>(limit)));
  std::vector<int> slots;
  slots.reserve(values.size());
  for (const auto& [value, slot] : values) slots.push_back(slot);
  reply_slots(call, sizes, slots, metric->second);
}

void slot_stats_command(Call& call) {
  if (!call.ks().clustered()) return call.reply().error("ERR This instance has cluster support disabled");
  if (call.argc() == 5 && equals_nocase(call.arg(2), "slotsrange")) return range(call);
  if (call.argc() >= 4 && equals_nocase(call.arg(2), "orderby")) return ordered(call);
  call.reply().errorf("ERR unknown subcommand or wrong number of arguments for '%.128s'. Try CLUSTER HELP.",
                      call.arg(1).str().c_str());
}

}  // namespace

void register_slot_stats_command(HandlerMap& map) { map["cluster|slot-stats"] = slot_stats_command; }

}  // namespace kvasir
