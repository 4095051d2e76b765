#include "datatypes/stream/producers_codec.h"

#include "types/stream/producers.h"

namespace kvasir {

namespace {

bool load_producer(RdbInput& in, StreamProducers* producers) {
  std::string scratch;
  Slice text;
  if (!in.string(&text, &scratch)) return false;
  const std::string name = text.str();
  uint64_t ids;
  if (!in.length(&ids)) return false;
  for (; ids > 0; ids--) {
    if (!in.string(&text, &scratch)) return false;
    const std::string idempotency_id = text.str();
    StreamId entry;
    if (!in.length(&entry.ms) || !in.length(&entry.seq)) return false;
    if (name.empty() || idempotency_id.empty()) return in.refuse("Empty stream producer or idempotency ID");
    producers->record(name, idempotency_id, entry);
    producers->expire_some(in.now_ms);
  }
  return true;
}

}  // namespace

void rdb_save_producers(RdbWriter& out, const Stream& s) {
  const StreamProducers none;
  const StreamProducers& producers = s.producers() != nullptr ? *s.producers() : none;
  out.length(producers.limits().seconds);
  out.length(producers.limits().ids);
  out.length(producers.all().size());
  for (const auto& [name, producer] : producers.all()) {
    out.string(Slice(name.data(), name.size()));
    out.length(producer.records.size());
    for (const StreamProducers::Record& r : producer.records) {
      out.string(Slice(r.idempotency_id));
      out.length(r.entry.ms);
      out.length(r.entry.seq);
    }
  }
  out.length(producers.added);
  out.length(producers.duplicates);
}

bool rdb_load_producers(RdbInput& in, Stream* s) {
  IdempotencyLimits limits;
  uint64_t producers, added, duplicates;
  if (!in.length(&limits.seconds) || !in.length(&limits.ids) || !in.length(&producers)) return false;
  if (limits.seconds == 0 || limits.seconds > IdempotencyLimits::kMaxSeconds || limits.ids == 0 ||
      limits.ids > IdempotencyLimits::kMaxIds) {
    return in.refuse("Stream IDMP limits out of range");
  }
  if (limits != IdempotencyLimits()) s->edit_producers().set_limits(limits);
  for (; producers > 0; producers--) {
    if (!load_producer(in, &s->edit_producers())) return false;
  }
  if (!in.length(&added) || !in.length(&duplicates)) return false;
  if (s->producers() != nullptr) {
    s->edit_producers().added = added;
    s->edit_producers().duplicates = duplicates;
  }
  return true;
}

void aof_write_producers(AofCommands& out, Slice key, const Stream& s) {
  if (s.producers() == nullptr) return;
  if (const IdempotencyLimits& limits = s.producers()->limits(); limits != IdempotencyLimits()) {
    out.command({"XCFGSET", key, "IDMP-DURATION", std::to_string(limits.seconds), "IDMP-MAXSIZE",
                 std::to_string(limits.ids)});
  }
  for (const auto& [name, producer] : s.producers()->all()) {
    for (const StreamProducers::Record& r : producer.records)
      out.command(
          {"XIDMPRECORD", key, std::string_view(name), r.idempotency_id, StreamIdText(r.entry).slice()});
  }
}

}  // namespace kvasir
