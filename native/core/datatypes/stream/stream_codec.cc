// nodes: number, (id as a string of 16 bytes, listpack) ...
// length, last id, [first id, highest deleted id, entries added]
// groups: number, (name, last id, [entries read], pending: number, (raw id, time, deliveries) ...,
//         consumers: number, (name, seen, [active], pending: number, raw id ...) ...) ...
//
// An id is stored as two RDB lengths, unless noted otherwise. The fields in brackets were added in RDB type
// 19, and `active` in type 21. Redis's type 26 appends the state of idempotent producers. Its type 27 also
// ends each group with the entries that XNACK has released.
//
// Type 127 is written only for a stream that type 21 cannot describe. The producers precede its groups, and a
// released entry is a pending entry that no consumer lists, with its rank as its time.
#include <algorithm>

#include "base/math/numbers.h"
#include "datatypes/stream/descriptor.h"
#include "datatypes/stream/producers_codec.h"
#include "persist/element_codec.h"
#include "persist/type_codec.h"
#include "types/stream/producers.h"
#include "types/stream/stream.h"

namespace kvasir {

namespace {

bool needs_extended_type(const Stream& s) {
  for (StreamGroups::Place p = s.first_group(); p; p.next()) {
    if (!p.key()->owned()) return true;
  }
  return s.producers() != nullptr && !s.producers()->is_default();
}

RdbType type(CollectionView c) {
  return needs_extended_type(Stream::of(c)) ? RdbType::kExtendedStream : RdbType::kStreamListpacks3;
}

// ------------------------------------------------------------------ writing

void save_id(RdbWriter& out, const StreamId& id) {
  out.length(id.ms);
  out.length(id.seq);
}

void save_group(RdbWriter& out, const StreamGroup& g) {
  rdb_save_group(out, g.name(), g.last_id, g.entries_read, g.pending().size());
  for (PendingEntries::Place p = g.pending().first(); p; p.next()) {
    rdb_save_pending(out, p.key(), p.value().delivered_ms, p.value().deliveries);
  }
  out.length(g.consumers().size());
  for (Consumers::Place p = g.consumers().first(); p; p.next()) {
    const Consumer& c = *p.key();
    rdb_save_consumer(out, c.name(), c.seen_ms, c.active_ms, c.pending.size());
    for (PendingIds::Place own = c.pending.first(); own; own.next()) rdb_save_raw_id(out, own.key());
  }
}

void save(RdbWriter& out, CollectionView c) {
  const Stream& s = Stream::of(c);
  out.length(s.nodes().size());
  for (StreamNodes::Place p = s.nodes().first(); p; p.next()) rdb_save_node(out, p.id(), p.listpack());
  rdb_save_numbers(out, s);
  out.length(s.group_count());
  for (StreamGroups::Place p = s.first_group(); p; p.next()) save_group(out, *p.key());
}

// ------------------------------------------------------------------ reading

bool load_id(RdbInput& in, StreamId* id) { return in.length(&id->ms) && in.length(&id->seq); }

bool load_raw_id(RdbInput& in, StreamId* id) {
  Slice raw;
  if (!in.bytes(StreamId::kBytes, &raw)) return false;
  *id = StreamId::decode(raw.data);
  return true;
}

bool load_signed(RdbInput& in, int64_t* v) {
  uint64_t bits;
  if (!in.le64(&bits)) return false;
  *v = static_cast<int64_t>(bits);
  return true;
}

// *live: how many entries are not deleted.
bool load_nodes(RdbInput& in, Stream* s, uint64_t* live) {
  uint64_t nodes;
  if (!in.length(&nodes)) return in.miss("Stream listpacks len loading failed.");
  std::string scratch;
  Slice bytes;
  for (; nodes > 0; nodes--) {
    if (!in.string(&bytes, &scratch)) {
      return in.miss("Stream primary ID loading failed: invalid encoding or I/O error.");
    }
    if (bytes.size != StreamId::kBytes)
      return in.refuse("Stream node key entry is not the size of a stream ID");
    const StreamId id = StreamId::decode(bytes.data);
    uint64_t entries;
    if (!in.string(&bytes, &scratch)) return in.miss("Stream listpacks loading failed.");
    in.normalize_listpack(&bytes, &scratch);
    if (!StreamNode::valid(bytes, &entries)) return in.refuse("Stream listpack integrity check failed.");
    Listpack lp = Listpack::copy_of(bytes);
    if (!s->load_node(id, lp)) {
      lp.destroy();
      return in.refuse("Listpack re-added with existing key");
    }
    *live += entries;
  }
  return true;
}

bool load_consumer(RdbInput& in, RdbType type, StreamGroup* g) {
  std::string scratch;
  Slice name;
  if (!in.string(&name, &scratch)) return in.miss("Error reading the consumer name from Stream group.");
  Consumer* c = g->add_consumer(name);
  if (c == nullptr) return in.refuse("Duplicate stream consumer detected.");
  if (!load_signed(in, &c->seen_ms)) return in.miss("Stream short read reading seen time.");
  c->active_ms = c->seen_ms;
  if (type >= RdbType::kStreamListpacks3 && !load_signed(in, &c->active_ms)) {
    return in.miss("Stream short read reading active time.");
  }
  uint64_t pending;
  if (!in.length(&pending)) return in.miss("Stream consumer PEL num loading failed.");
  for (; pending > 0; pending--) {
    StreamId id;
    if (!load_raw_id(in, &id)) return in.miss("Stream short read reading PEL streamID.");
    const PendingEntries::Place place = g->pending().find(id);
    if (!place) return in.refuse("Consumer entry not found in group global PEL");
    const Consumer* owner = place.value().consumer;
    if (owner == c) return in.refuse("Duplicated consumer PEL entry loading a stream consumer group");
    if (owner != nullptr) {
      return in.refuse(
          "NACK already assigned to a different consumer, shared NACKs across consumers are not valid");
    }
    g->load_owner(place, c);
  }
  return true;
}

bool load_pending(RdbInput& in, StreamGroup* g) {
  uint64_t n;
  if (!in.length(&n)) return in.miss("Stream PEL size loading failed.");
  for (; n > 0; n--) {
    StreamId id;
    int64_t delivered_ms;
    uint64_t deliveries;
    if (!load_raw_id(in, &id)) return in.miss("Stream PEL ID loading failed.");
    if (!load_signed(in, &delivered_ms) || !in.length(&deliveries)) {
      return in.miss("Stream PEL NACK loading failed.");
    }
    if (!g->load_pending(id, delivered_ms, deliveries)) {
      return in.refuse("Duplicated global PEL entry loading stream consumer group");
    }
  }
  return true;
}

// Renumbers the ranks from a file, so that later releases follow them.
void rank_released(StreamGroup* g) {
  ReleasedEntries released;
  for (PendingEntries::Place p = g->pending().first(); p; p.next()) {
    if (p.value().released()) released.emplace_back(p.value().delivered_ms, p.key());
  }
  std::ranges::sort(released);
  for (const auto& [rank, id] : released) g->release(id);
}

bool load_released(RdbInput& in, RdbType type, StreamGroup* g) {
  if (type == RdbType::kExtendedStream) {
    if (!g->owned()) rank_released(g);
    return true;
  }
  uint64_t released = 0;
  if (type == RdbType::kRedisStream5 && !in.length(&released)) return false;
  if (released != g->count_released()) return in.refuse("Stream CG PEL entry without consumer");
  for (StreamId id; released > 0; released--) {
    if (!load_raw_id(in, &id)) return false;
    const PendingEntries::Place place = g->pending().find(id);
    if (!place || !place.value().released() || PendingEntry::is_rank(place.value().delivered_ms))
      return in.refuse("Released stream entry is repeated, has a consumer or is not pending");
    g->release(id);
  }
  return true;
}

bool load_group(RdbInput& in, RdbType type, Stream* s) {
  std::string scratch;
  Slice text;
  if (!in.string(&text, &scratch)) return in.miss("Error reading the consumer group name from Stream");
  const std::string name = text.str();
  StreamId last;
  if (!load_id(in, &last)) return in.miss("Stream cgroup ID loading failed.");
  uint64_t read;
  if (type == RdbType::kStreamListpacks) {
    read = static_cast<uint64_t>(s->estimate_read(last));
  } else if (!in.length(&read)) {
    return in.miss("Stream cgroup offset loading failed.");
  }
  StreamGroup* g = s->add_group(name, last, static_cast<int64_t>(read));
  if (g == nullptr) return in.refuse("Duplicated consumer group name");
  uint64_t consumers;
  if (!load_pending(in, g)) return false;
  if (!in.length(&consumers)) return in.miss("Stream consumers num loading failed.");
  for (; consumers > 0; consumers--) {
    if (!load_consumer(in, type, g)) return false;
  }
  return load_released(in, type, g);
}

bool load_stream(RdbInput& in, RdbType type, Stream* s) {
  uint64_t live = 0, groups;
  if (!load_nodes(in, s, &live)) return false;
  bool read = in.length(&s->length) && load_id(in, &s->last_id);
  if (type == RdbType::kStreamListpacks) {
    s->entries_added = s->length;
    s->find_first();
  } else {
    read =
        read && load_id(in, &s->first_id) && load_id(in, &s->max_deleted_id) && in.length(&s->entries_added);
  }
  if (!read) return in.miss("Stream object metadata loading failed.");
  if (s->length > 0 && s->nodes().size() == 0) {
    return in.refuse("Stream length inconsistent with rax entries");
  }
  if (s->length != live) return in.refuse("Stream length inconsistent with the number of valid entries");
  if (type == RdbType::kExtendedStream && !rdb_load_producers(in, s)) return false;
  if (!in.length(&groups)) return in.miss("Stream cgroup count loading failed.");
  for (; groups > 0; groups--) {
    if (!load_group(in, type, s)) return false;
  }
  return (type != RdbType::kRedisStream4 && type != RdbType::kRedisStream5) || rdb_load_producers(in, s);
}

RdbLoaded load(RdbInput& in, RdbType type, const EncodingLimits&, Collection* c) {
  *c = Stream::make();
  if (load_stream(in, type, &Stream::of(*c))) return RdbLoaded::kOk;
  kStreamOps.destroy(*c);
  return RdbLoaded::kCorrupt;
}

constexpr RdbType kRdbTypes[] = {RdbType::kStreamListpacks,  RdbType::kStreamListpacks2,
                                 RdbType::kStreamListpacks3, RdbType::kRedisStream4,
                                 RdbType::kRedisStream5,     RdbType::kExtendedStream};
// Not batched: each entry is a command of its own (aof_write_node).
constexpr AofAddCommand kAddCommand = {"XADD", 0};

void write_id(AofCommands& out, const StreamId& id) { out.arg(StreamIdText(id).slice()); }

// Commands accept counters only up to INT64_MAX.
void write_counter(AofCommands& out, uint64_t n) { out.arg(std::min<uint64_t>(n, INT64_MAX)); }

void write_group(AofCommands& out, Slice key, const StreamGroup& group) {
  aof_write_group(out, key, group.name(), group.last_id, group.entries_read);
  ReleasedEntries released;
  for (PendingEntries::Place p = group.pending().first(); p; p.next()) {
    const PendingEntry& entry = p.value();
    aof_write_pending(out, key, group.name(), entry.consumer_name(), p.key(), entry.delivered_ms,
                      entry.deliveries, &released);
  }
  aof_write_pending_end(out, key, group.name(), std::move(released));
  for (Consumers::Place p = group.consumers().first(); p; p.next()) {
    if (p.key()->pending.empty()) aof_write_consumer(out, key, group.name(), p.key()->name());
  }
}

void write_metadata(AofCommands& out, Slice key, CollectionView c) {
  const Stream& s = Stream::of(c);
  // Creates an empty stream by adding an entry that is trimmed at once.
  if (s.length == 0) out.command({"XADD", key, "MAXLEN", "0", "0-1", "x", "y"});
  out.begin(7);
  out.arg(Slice("XSETID"));
  out.arg(key);
  write_id(out, s.last_id);
  out.arg(Slice("ENTRIESADDED"));
  write_counter(out, s.entries_added);
  out.arg(Slice("MAXDELETEDID"));
  write_id(out, s.max_deleted_id);
  aof_write_producers(out, key, s);
}

void write_stream(AofCommands& out, Slice key, CollectionView c) {
  const Stream& s = Stream::of(c);
  for (StreamGroups::Place p = s.first_group(); p; p.next()) write_group(out, key, *p.key());
  for (StreamNodes::Place p = s.nodes().first(); p; p.next()) aof_write_node(out, key, p.id(), p.listpack());
  write_metadata(out, key, c);
}

void save_metadata(RdbWriter& out, CollectionView c) { rdb_save_numbers(out, Stream::of(c)); }

uint64_t scan_elements(CollectionView c, const ElementSizeVisitor& visit) {
  const Stream& s = Stream::of(c);
  StreamReader reader(s, {}, StreamId::greatest());
  while (reader.next()) {
    reader.for_each_field(
        [&](const ListpackItem& field, const ListpackItem& value) { visit(field.size() + value.size()); });
  }
  return s.length;
}

}  // namespace

void rdb_save_node(RdbWriter& out, const StreamId& id, const ListpackView& entries) {
  char raw[StreamId::kBytes];
  id.encode(raw);
  out.string({raw, sizeof raw});
  out.listpack(entries.image());
}

void rdb_save_numbers(RdbWriter& out, const Stream& s) {
  out.length(s.length);
  save_id(out, s.last_id);
  save_id(out, s.first_id);
  save_id(out, s.max_deleted_id);
  out.length(s.entries_added);
  if (needs_extended_type(s)) rdb_save_producers(out, s);
}

void rdb_save_group(RdbWriter& out, Slice name, const StreamId& last_id, int64_t entries_read,
                    size_t pending) {
  out.string(name);
  save_id(out, last_id);
  out.length(static_cast<uint64_t>(entries_read));
  out.length(pending);
}

void rdb_save_pending(RdbWriter& out, const StreamId& id, int64_t delivered_ms, uint64_t deliveries) {
  rdb_save_raw_id(out, id);
  out.le64(static_cast<uint64_t>(delivered_ms));
  out.length(deliveries);
}

void rdb_save_consumer(RdbWriter& out, Slice name, int64_t seen_ms, int64_t active_ms, size_t pending) {
  out.string(name);
  out.le64(static_cast<uint64_t>(seen_ms));
  out.le64(static_cast<uint64_t>(active_ms));
  out.length(pending);
}

void rdb_save_raw_id(RdbWriter& out, const StreamId& id) {
  char raw[StreamId::kBytes];
  id.encode(raw);
  out.bytes({raw, sizeof raw});
}

void aof_write_node(AofCommands& out, Slice key, const StreamId& id, const ListpackView& lp) {
  char number[kInt64Chars + 1];
  const StreamNode node(lp, id);
  for (StreamEntry e = node.skip_deleted(node.first()); e; e = node.skip_deleted(node.next(e))) {
    out.begin(3 + e.fields * 2);
    out.arg(Slice("XADD"));
    out.arg(key);
    write_id(out, e.id);
    node.for_each_field(e, [&](const ListpackItem& field, const ListpackItem& value) {
      out.arg(field.str(number));
      out.arg(value.str(number));
    });
  }
}

void aof_write_group(AofCommands& out, Slice key, Slice group, const StreamId& last_id,
                     int64_t entries_read) {
  out.begin(8);
  for (const Slice word : {Slice("XGROUP"), Slice("CREATE"), key, group}) out.arg(word);
  write_id(out, last_id);
  out.arg(Slice("MKSTREAM"));
  out.arg(Slice("ENTRIESREAD"));
  out.arg(std::max(entries_read, StreamGroup::kUnknown));
}

void aof_write_pending(AofCommands& out, Slice key, Slice group, Slice consumer, const StreamId& id,
                       int64_t delivered_ms, uint64_t deliveries, ReleasedEntries* released) {
  if (id.is_zero()) return;  // only from a crafted payload; XADD rejects it
  out.command({"XADD", key, StreamIdText(id).slice(), "x", "y"});
  if (consumer.empty() && PendingEntry::is_rank(delivered_ms)) {
    released->emplace_back(delivered_ms, id);
    out.command({"XNACK", key, group, "FAIL", "IDS", "1", StreamIdText(id).slice(), "RETRYCOUNT",
                 std::to_string(std::min<uint64_t>(deliveries, INT64_MAX)), "FORCE"});
    return;
  }
  out.begin(12);
  for (const Slice word : {Slice("XCLAIM"), key, group, consumer, Slice("0")}) out.arg(word);
  write_id(out, id);
  out.arg(Slice("TIME"));
  out.arg(delivered_ms);
  out.arg(Slice("RETRYCOUNT"));
  write_counter(out, deliveries);
  out.arg(Slice("JUSTID"));
  out.arg(Slice("FORCE"));
}

void aof_write_pending_end(AofCommands& out, Slice key, Slice group, ReleasedEntries released) {
  if (!std::ranges::is_sorted(released)) {
    std::ranges::sort(released);
    for (const auto& [rank, id] : released)
      out.command({"XNACK", key, group, "FAIL", "IDS", "1", StreamIdText(id).slice()});
  }
  out.command({"XTRIM", key, "MAXLEN", "0"});
  out.command({"XSETID", key, "0-0"});
}

void aof_write_consumer(AofCommands& out, Slice key, Slice group, Slice consumer) {
  out.command({"XGROUP", "CREATECONSUMER", key, group, consumer});
}

constinit const TypeCodec kStreamCodec = {
    .rdb_types = kRdbTypes,
    .rdb_type = type,
    .rdb_save = save,
    .rdb_load = load,
    .aof_write = write_stream,
    .aof_add = kAddCommand,
    .scan_elements = scan_elements,
    .rdb_save_metadata = save_metadata,
    .aof_write_metadata = write_metadata,
};

}  // namespace kvasir
