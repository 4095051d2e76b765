// Consumer group commands: XGROUP, XACK, XPENDING, XCLAIM and XAUTOCLAIM.
#include <algorithm>
#include <limits>
#include <vector>

#include "commands/integer_args.h"
#include "commands/module_dialect.h"
#include "datatypes/stream/descriptor.h"
#include "datatypes/stream/stream_args.h"

namespace kvasir {

namespace {

// ------------------------------------------------------------------ XGROUP

struct GroupArguments {
  const Stream* stream = nullptr;
  const StreamGroup* group = nullptr;
  bool mkstream = false;
  int64_t entries_read = StreamGroup::kUnknown;
};

// False: an error was replied.
bool parse_group_options(const Call& call, bool creates, bool sets, GroupArguments* a) {
  for (int i = 5; i < call.argc();) {
    if (creates && equals_nocase(call.arg(i), "mkstream")) {
      a->mkstream = true;
      i++;
    } else if ((creates || sets) && i + 1 < call.argc() && equals_nocase(call.arg(i), "entriesread")) {
      if (!parse_number(call, i + 1, &a->entries_read)) return false;
      if (a->entries_read < 0 && a->entries_read != StreamGroup::kUnknown) {
        call.reply().error("ERR value for ENTRIESREAD must be positive or -1");
        return false;
      }
      i += 2;
    } else {
      subcommand_syntax_error(call, "XGROUP");
      return false;
    }
  }
  return true;
}

// Finds the stream and the group. False: an error was replied.
bool find_stream_and_group(const Call& call, const KeyWriter& key, bool needs_group, GroupArguments* a) {
  const FoundStream found = view_stream(call, key);
  if (found.wrong) return false;
  a->stream = found.stream;
  if (a->mkstream) return true;
  if (!found) {
    call.reply().error(
        "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the "
        "MKSTREAM option to create an empty stream automatically.");
    return false;
  }
  a->group = found->group(call.arg(3));
  if (a->group == nullptr && needs_group) {
    call.reply().errorf("NOGROUP No such consumer group '%s' for key name '%s'", call.arg(3).str().c_str(),
                        call.arg(2).str().c_str());
    return false;
  }
  return true;
}

void declare_group_change(KeyWriter& key, const char* event) {
  key.changed_without_event();
  key.add_event(kNotifyStream, event);
}

// XGROUP CREATE key group id|$ [MKSTREAM] [ENTRIESREAD n]
void create_command(Call& call) {
  GroupArguments a;
  if (!parse_group_options(call, true, false, &a)) return;
  KeyWriter key = write_key(call, 2);
  if (!find_stream_and_group(call, key, false, &a)) return;
  if (call.argc() > 8) return subcommand_syntax_error(call, "XGROUP");
  StreamId id;
  if (is_sign(call.arg(4), '$')) {
    if (a.stream != nullptr) id = a.stream->last_id;
  } else if (!parse_stream_id(call, 4, &id)) {
    return;
  }
  if (a.stream == nullptr) {
    key.create(Type::kStream, Stream::make());
    key.changed_uncounted();
  }
  if (edit_stream(key)->add_group(call.arg(3), id, a.entries_read) == nullptr) {
    key.unchanged();
    return call.reply().error("BUSYGROUP Consumer Group name already exists");
  }
  declare_group_change(key, "xgroup-create");
  call.reply().ok();
}

// XGROUP SETID key group id|$ [ENTRIESREAD n]
void setid_command(Call& call) {
  GroupArguments a;
  if (!parse_group_options(call, false, true, &a)) return;
  KeyWriter key = write_key(call, 2);
  if (!find_stream_and_group(call, key, true, &a)) return;
  if (call.argc() != 5 && call.argc() != 7) return subcommand_syntax_error(call, "XGROUP");
  StreamId id;
  if (is_sign(call.arg(4), '$')) {
    id = a.stream->last_id;
  } else if (!parse_stream_bound(call, 4, &id, 0)) {
    return;
  }
  StreamGroup* group = edit_group(key, call.arg(3));
  group->last_id = id;
  group->entries_read = a.entries_read;
  declare_group_change(key, "xgroup-setid");
  call.reply().ok();
}

void destroy_command(Call& call) {
  GroupArguments a;
  if (!parse_group_options(call, false, false, &a)) return;
  KeyWriter key = write_key(call, 2);
  if (!find_stream_and_group(call, key, false, &a)) return;
  if (a.group == nullptr) return call.reply().integer(0);
  edit_stream(key)->remove_group(edit_group(key, call.arg(3)));
  declare_group_change(key, "xgroup-destroy");
  call.reply().integer(1);
  key.wake_blocked();
}

void createconsumer_command(Call& call) {
  GroupArguments a;
  if (!parse_group_options(call, false, false, &a)) return;
  KeyWriter key = write_key(call, 2);
  if (!find_stream_and_group(call, key, true, &a)) return;
  if (a.group->consumer(call.arg(4)) != nullptr) return call.reply().integer(0);
  edit_group(key, call.arg(3))->add_consumer(call.arg(4))->seen_ms = call.ks().now_ms;
  declare_group_change(key, "xgroup-createconsumer");
  call.reply().integer(1);
}

void delconsumer_command(Call& call) {
  GroupArguments a;
  if (!parse_group_options(call, false, false, &a)) return;
  KeyWriter key = write_key(call, 2);
  if (!find_stream_and_group(call, key, true, &a)) return;
  if (a.group->consumer(call.arg(4)) == nullptr) return call.reply().integer(0);
  StreamGroup* group = edit_group(key, call.arg(3));
  Consumer* c = group->consumer(call.arg(4));
  call.reply().integer(static_cast<int64_t>(c->pending.size()));
  group->remove_consumer(c);
  declare_group_change(key, "xgroup-delconsumer");
}

// ------------------------------------------------------------------ XACK, XPENDING

void xack_command(Call& call) {
  KeyWriter key = write_key(call, 1, Lookup::kRead);
  const FoundStream s = view_stream(call, key);
  if (s.wrong) return;
  if (!s || s->group(call.arg(2)) == nullptr) return call.reply().integer(0);
  StreamIds ids(static_cast<size_t>(call.argc() - 3));
  if (!parse_stream_ids(call, 3, &ids)) return;
  StreamGroup* g = edit_group(key, call.arg(2));
  int64_t acknowledged = 0;
  for (const StreamId& id : ids) acknowledged += g->acknowledge(id) ? 1 : 0;
  key.changed_without_event(static_cast<uint64_t>(acknowledged));
  call.reply().integer(acknowledged);
}

void reply_pending_summary(const Call& call, const StreamGroup& g) {
  Reply& reply = call.reply();
  reply.array(4);
  reply.integer(static_cast<int64_t>(g.pending().size()));
  if (g.pending().empty()) {
    reply.null();
    reply.null();
    reply.null_array();
    return;
  }
  reply_id(call, g.pending().first().key());
  reply_id(call, g.pending().last().key());
  const Output::Mark head = reply.begin_aggregate();
  int64_t consumers = 0;
  for (Consumers::Place p = g.consumers().first(); p; p.next()) {
    const Consumer& c = *p.key();
    if (c.pending.empty()) continue;
    reply.array(2);
    reply.bulk(c.name());
    reply.bulk_integer(static_cast<int64_t>(c.pending.size()));
    consumers++;
  }
  reply.end_array(head, consumers);
}

struct PendingRange {
  StreamId from, to;
  int64_t count = 0;
  int64_t min_idle_ms = 0;
  int consumer_arg = 0;  // 0: all consumers
};

// [IDLE ms] start end count [consumer]
bool parse_pending_range(const Call& call, PendingRange* r) {
  int arg = 3;
  if (equals_nocase(call.arg(arg), "idle")) {
    if (!parse_number(call, arg + 1, &r->min_idle_ms)) return false;
    if (call.argc() < 8) {
      call.syntax_error();
      return false;
    }
    arg += 2;
  }
  if (!parse_number(call, arg + 2, &r->count)) return false;
  if (!parse_interval_start(call, arg, &r->from) || !parse_interval_end(call, arg + 1, &r->to)) return false;
  if (arg + 3 < call.argc()) r->consumer_arg = arg + 3;
  return true;
}

// A released entry has been idle for longer than any limit.
int64_t idle_time(const Call& call, const PendingEntry& p) {
  if (p.released()) return INT64_MAX;
  return static_cast<int64_t>(static_cast<uint64_t>(call.ks().now_ms) -
                              static_cast<uint64_t>(p.delivered_ms));
}

// Writes the entries of an extended XPENDING reply, applying IDLE and counting towards the limit.
class PendingReply {
 public:
  PendingReply(const Call& call, const PendingRange& range) : call_(call), range_(range) {}
  [[nodiscard]] bool full() const { return n_ >= range_.count; }
  void entry(const StreamId& id, const PendingEntry& p) {
    const int64_t idle = idle_time(call_, p);
    if (range_.min_idle_ms != 0 && idle < range_.min_idle_ms) return;
    Reply& reply = call_.reply();
    reply.array(4);
    reply_id(call_, id);
    reply.bulk(p.consumer_name());
    reply.integer(p.released() ? -1 : std::max<int64_t>(idle, 0));
    reply.integer(static_cast<int64_t>(p.deliveries));
    n_++;
  }
  [[nodiscard]] int64_t entries() const { return n_; }

 private:
  const Call& call_;
  const PendingRange& range_;
  int64_t n_ = 0;
};

void reply_pending_entries(const Call& call, const StreamGroup& g, const PendingRange& r) {
  const Consumer* c = nullptr;
  if (r.consumer_arg != 0) {
    c = g.consumer(call.arg(r.consumer_arg));
    if (c == nullptr) return call.reply().array(0);
  }
  const Output::Mark head = call.reply().begin_aggregate();
  PendingReply out(call, r);
  if (c == nullptr) {
    for (auto p = g.pending().at_or_after(r.from); p && !out.full() && p.key() <= r.to; p.next()) {
      out.entry(p.key(), p.value());
    }
  } else {
    for (auto p = c->pending.at_or_after(r.from); p && !out.full() && p.key() <= r.to; p.next()) {
      out.entry(p.key(), g.pending().find(p.key()).value());
    }
  }
  call.reply().end_array(head, out.entries());
}

// XPENDING key group [[IDLE ms] start end count [consumer]]
void xpending_command(Call& call) {
  const bool summary = call.argc() == 3;
  if (!summary && (call.argc() < 6 || call.argc() > 9)) return call.syntax_error();
  PendingRange r;
  if (!summary && !parse_pending_range(call, &r)) return;
  const StreamGroup* g = find_group(call, read_stream(call, 1));
  if (g == nullptr) return;
  summary ? reply_pending_summary(call, *g) : reply_pending_entries(call, *g, r);
}

// ------------------------------------------------------------------ XCLAIM

struct ClaimArguments {
  int64_t min_idle_ms = 0;
  int ids = 0;  // the number of ids, which start at argument 5
  int64_t delivered_ms = -1;
  int64_t deliveries = -1;
  bool force = false, just_id = false;
  StreamId last_id;
};

// False: an error was replied.
bool parse_min_idle(const Call& call, const char* error, int64_t* ms) {
  if (!parse_i64(call.arg(4), ms)) {
    call.reply().error(error);
    return false;
  }
  *ms = std::max<int64_t>(*ms, 0);
  return true;
}

bool parse_claim_option(const Call& call, int* arg, ClaimArguments* a) {
  const Slice word = call.arg(*arg);
  const bool more = *arg + 1 < call.argc();
  const auto number = [&](const char* error, int64_t* v) {
    if (parse_i64(call.arg(++*arg), v)) return true;
    call.reply().error(error);
    return false;
  };
  if (equals_nocase(word, "force")) {
    a->force = true;
  } else if (equals_nocase(word, "justid")) {
    a->just_id = true;
  } else if (more && equals_nocase(word, "idle")) {
    if (!number("ERR Invalid IDLE option argument for XCLAIM", &a->delivered_ms)) return false;
    a->delivered_ms = static_cast<int64_t>(static_cast<uint64_t>(call.ks().now_ms) -
                                           static_cast<uint64_t>(a->delivered_ms));
  } else if (more && equals_nocase(word, "time")) {
    return number("ERR Invalid TIME option argument for XCLAIM", &a->delivered_ms);
  } else if (more && equals_nocase(word, "retrycount")) {
    return number("ERR Invalid RETRYCOUNT option argument for XCLAIM", &a->deliveries);
  } else if (more && equals_nocase(word, "lastid")) {
    return parse_stream_id(call, ++*arg, &a->last_id);
  } else {
    call.reply().errorf("ERR Unrecognized XCLAIM option '%s'", word.str().c_str());
    return false;
  }
  return true;
}

void reply_claimed(const Call& call, const Stream& s, const StreamId& id, bool just_id) {
  if (just_id) return reply_id(call, id);
  StreamReader reader(s, id, id);
  if (reader.next()) reply_entry(call, reader);
}

// Propagates the removal of a pending entry that was deleted from the stream, and the group's last ID.
void propagate_drop(const Call& call, Slice key, const StreamGroup& g, Slice id, const PendingEntry& p) {
  if (!p.released()) return propagate_claim(call, key, g, id, p);
  if (call.propagating()) call.propagation().also({"XACK", key, g.name(), id});
  propagate_group_id(call, key, g);
}

enum class Claimed : uint8_t {
  kNo,
  kYes,      // the entry is in the reply
  kDropped,  // the entry was deleted from the stream, and is no longer pending
};

Claimed claim(const Call& call, KeyWriter& key, StreamGroup* g, Consumer* c, const StreamId& id,
              Slice id_text, const ClaimArguments& a) {
  const Stream& s = Stream::of(key.view());
  const PendingEntries::Place place = g->pending().find(id);
  // Valkey's AOF and slot migration describe the pending entry of a deleted message in this way.
  const bool restores = !place && a.force && a.just_id && is_replayed(call);
  if (!restores && !s.contains(id)) {
    if (!place) return Claimed::kNo;
    propagate_drop(call, key.name(), *g, id_text, place.value());
    g->acknowledge(id);
    return Claimed::kDropped;
  }
  if (!place && !a.force) return Claimed::kNo;
  if (place && a.min_idle_ms != 0 && idle_time(call, place.value()) < a.min_idle_ms) return Claimed::kNo;
  bool added;
  PendingEntry& entry = g->assign(id, c, &added);
  if (added) entry.deliveries = 1;
  record_delivery(key, g, id, &entry, a.delivered_ms);
  if (a.deliveries >= 0) {
    entry.deliveries = static_cast<uint64_t>(a.deliveries);
  } else if (!a.just_id) {
    entry.count_delivery();
  }
  reply_claimed(call, s, id, a.just_id);
  c->active_ms = call.ks().now_ms;
  propagate_claim(call, key.name(), *g, id_text, entry);
  return Claimed::kYes;
}

// XCLAIM key group consumer min-idle-time id ... [IDLE ms] [TIME ms] [RETRYCOUNT n] [FORCE] [JUSTID] [LASTID
// id]
void xclaim_command(Call& call) {
  ClaimArguments a;
  KeyWriter key = write_key(call, 1, Lookup::kRead);
  const FoundStream s = view_stream(call, key);
  if (find_group(call, s) == nullptr) return;
  if (!parse_min_idle(call, "ERR Invalid min-idle-time argument for XCLAIM", &a.min_idle_ms)) return;
  StreamIds ids(static_cast<size_t>(call.argc() - 5));
  // The options start at the first argument that is not an id.
  int arg = 5;
  while (arg < call.argc() && parse_stream_id(call.arg(arg), 0, &ids[static_cast<size_t>(arg - 5)])) arg++;
  a.ids = arg - 5;
  for (; arg < call.argc(); arg++) {
    if (!parse_claim_option(call, &arg, &a)) return;
  }
  Keyspace& ks = call.ks();
  call.propagation().suppress();
  StreamGroup* g = edit_group(key, call.arg(2));
  Consumer* c = seen_consumer(call, key, g, call.arg(3));
  const bool advanced = a.last_id > g->last_id;
  if (advanced) g->last_id = a.last_id;
  // The primary's clock may be ahead of ours.
  if (a.delivered_ms < 0 || (a.delivered_ms > ks.now_ms && !call.is_replay())) a.delivered_ms = ks.now_ms;
  const Output::Mark head = call.reply().begin_aggregate();
  int64_t claimed = 0;
  uint64_t changes = 0;
  for (int i = 0; i < a.ids; i++) {
    const Claimed result = claim(call, key, g, c, ids[static_cast<size_t>(i)], call.arg(5 + i), a);
    if (result == Claimed::kYes) claimed++;
    if (result != Claimed::kNo) changes++;
  }
  // A propagated XCLAIM already carries the group's last ID, so XGROUP SETID is needed only if no XCLAIM was
  // propagated.
  if (advanced && changes == 0) {
    propagate_group_id(call, key.name(), *g);
    changes = 1;
  }
  key.changed_without_event(changes);
  call.reply().end_array(head, claimed);
}

// ------------------------------------------------------------------ XAUTOCLAIM

struct AutoclaimArguments {
  int64_t min_idle_ms = 0;
  StreamId start;
  int64_t count = 100;
  bool just_id = false;
};

// Pending entries examined for each one requested.
constexpr int64_t kAttempts = 10;
// A COUNT from this value on is refused: no machine has the memory for it.
constexpr int64_t kCountTooHigh = int64_t{1} << 43;

bool parse_autoclaim(const Call& call, AutoclaimArguments* a) {
  if (!parse_min_idle(call, "ERR Invalid min-idle-time argument for XAUTOCLAIM", &a->min_idle_ms))
    return false;
  if (!parse_interval_start(call, 5, &a->start)) return false;
  for (int i = 6; i < call.argc(); i++) {
    if (i + 1 < call.argc() && equals_nocase(call.arg(i), "count")) {
      constexpr int64_t kMost = std::numeric_limits<int64_t>::max() / StreamId::kBytes;
      if (!parse_in_range(call, ++i, 1, kMost, &a->count, "ERR COUNT must be > 0")) return false;
    } else if (equals_nocase(call.arg(i), "justid")) {
      a->just_id = true;
    } else {
      call.syntax_error();
      return false;
    }
  }
  return true;
}

struct Autoclaimed {
  std::vector<StreamId> claimed, deleted;
  StreamId next;  // the first pending entry that was not looked at; 0-0 at the end
};

void autoclaim(const Call& call, KeyWriter& key, StreamGroup* g, Consumer* c, const AutoclaimArguments& a,
               Autoclaimed* out) {
  const Stream& s = Stream::of(key.view());
  const int64_t now = call.ks().now_ms;
  int64_t wanted = a.count;
  PendingEntries::Place place = g->pending().at_or_after(a.start);
  for (int64_t attempts = a.count * kAttempts; place && attempts > 0 && wanted > 0; attempts--) {
    const StreamId id = place.key();
    const StreamIdText text(id);
    if (!s.contains(id)) {
      propagate_drop(call, key.name(), *g, text.slice(), place.value());
      g->acknowledge(id);
      out->deleted.push_back(id);
      place = g->pending().at_or_after(id);
    } else {
      const int64_t idle = idle_time(call, place.value());
      place.next();
      if (a.min_idle_ms != 0 && idle < a.min_idle_ms) continue;
      PendingEntry& entry = g->assign(id, c);
      record_delivery(key, g, id, &entry, now);
      c->active_ms = now;
      if (!a.just_id) entry.count_delivery();
      propagate_claim(call, key.name(), *g, text.slice(), entry);
      out->claimed.push_back(id);
    }
    wanted--;
  }
  if (place) out->next = place.key();
}

// XAUTOCLAIM key group consumer min-idle-time start [COUNT n] [JUSTID]
void xautoclaim_command(Call& call) {
  AutoclaimArguments a;
  // Look up the key first: it counts as read even if the other arguments are invalid.
  KeyWriter key = write_key(call, 1, Lookup::kRead);
  if (!parse_autoclaim(call, &a)) return;
  const FoundStream s = view_stream(call, key);
  if (find_group(call, s) == nullptr) return;
  Reply& reply = call.reply();
  if (a.count >= kCountTooHigh) {
    return reply.error("ERR Insufficient memory, failed allocating transient memory, COUNT too high.");
  }
  call.propagation().suppress();
  StreamGroup* g = edit_group(key, call.arg(2));
  Consumer* c = seen_consumer(call, key, g, call.arg(3));
  Autoclaimed done;
  autoclaim(call, key, g, c, a, &done);
  key.changed_without_event(done.claimed.size() + done.deleted.size());
  reply.array(3);
  reply_id(call, done.next);
  reply.array(static_cast<int64_t>(done.claimed.size()));
  for (const StreamId& id : done.claimed) reply_claimed(call, *s.stream, id, a.just_id);
  reply.array(static_cast<int64_t>(done.deleted.size()));
  for (const StreamId& id : done.deleted) reply_id(call, id);
}

}  // namespace

void register_stream_group_commands(HandlerMap& map) {
  map["xgroup|create"] = create_command;
  map["xgroup|setid"] = setid_command;
  map["xgroup|destroy"] = destroy_command;
  map["xgroup|createconsumer"] = createconsumer_command;
  map["xgroup|delconsumer"] = delconsumer_command;
  map["xack"] = xack_command;
  map["xpending"] = xpending_command;
  map["xclaim"] = xclaim_command;
  map["xautoclaim"] = xautoclaim_command;
}

}  // namespace kvasir
