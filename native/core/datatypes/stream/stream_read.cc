// XREAD and XREADGROUP, blocking or not.
//
// A blocked client re-runs its whole command when an entry is added to one of its streams. XREADGROUP also
// re-runs when the key or the group is deleted, to reply with the error. With CLAIM it also re-runs when the
// oldest pending entry has been idle for long enough.
#include <algorithm>
#include <string>
#include <vector>

#include "commands/block_timeout.h"
#include "datatypes/stream/descriptor.h"
#include "datatypes/stream/stream_args.h"
#include "state/waiting/blocking.h"
#include "types/stream/delivery_order.h"

namespace kvasir {

namespace {

struct ReadArguments {
  bool group_command;
  int group_arg = 0;  // index of the group's name, which the consumer's name follows
  int first = 0;      // index of the first key; the ids follow the keys
  int streams = 0;
  uint64_t count = 0;  // 0: all
  bool blocks = false, acknowledged = false;
  int64_t deadline_ms = kNoDeadline;
  bool claims_idle = false;  // CLAIM
  int64_t min_idle_ms = 0;

  [[nodiscard]] int key_arg(int i) const { return first + i; }
  [[nodiscard]] int id_arg(int i) const { return first + streams + i; }
};

// One of the streams that the command reads.
struct StreamSource {
  const Stream* stream = nullptr;      // nullptr: the key is missing
  const StreamGroup* group = nullptr;  // XREADGROUP
  StreamId after;                      // read entries with ids above this
  bool undelivered = false;            // ">": entries that the group has not delivered
};
using Sources = SmallArray<StreamSource>;

bool only_for_groups(const Call& call, const char* option) {
  call.reply().errorf("ERR The %s option is only supported by XREADGROUP. You called XREAD instead.", option);
  return false;
}

bool parse_read(const Call& call, ReadArguments* a) {
  Reply& reply = call.reply();
  for (int i = 1; i < call.argc() && a->first == 0; i++) {
    const int more = call.argc() - i - 1;
    const Slice word = call.arg(i);
    if (more > 0 && equals_nocase(word, "block")) {
      if (!parse_block_ms(call, ++i, &a->deadline_ms)) return false;
      a->blocks = true;
    } else if (more > 0 && equals_nocase(word, "count")) {
      int64_t n;
      if (!parse_number(call, ++i, &n)) return false;
      a->count = n < 0 ? 0 : static_cast<uint64_t>(n);
    } else if (more > 0 && equals_nocase(word, "streams")) {
      if (more % 2 != 0) {
        reply.errorf(
            "ERR Unbalanced '%s' list of streams: for each stream key an ID or '%c' must be specified.",
            call.command.fullname.c_str(), a->group_command ? '>' : '$');
        return false;
      }
      a->first = i + 1;
      a->streams = more / 2;
    } else if (more > 0 && equals_nocase(word, "claim")) {
      if (!a->group_command) return only_for_groups(call, "CLAIM");
      const bool number = parse_i64(call.arg(++i), &a->min_idle_ms);
      if (!number || a->min_idle_ms < 0) {
        reply.errorf("ERR min-idle-time %s",
                     number ? "must be a positive integer" : "is not an integer or out of range");
        return false;
      }
      a->claims_idle = true;
    } else if (more > 1 && equals_nocase(word, "group")) {
      if (!a->group_command) return only_for_groups(call, "GROUP");
      a->group_arg = i + 1;
      i += 2;
    } else if (equals_nocase(word, "noack")) {
      if (!a->group_command) return only_for_groups(call, "NOACK");
      a->acknowledged = true;
    } else {
      call.syntax_error();
      return false;
    }
  }
  if (a->first == 0) {
    call.syntax_error();
    return false;
  }
  if (a->group_command && a->group_arg == 0) {
    reply.error("ERR Missing GROUP option for XREADGROUP");
    return false;
  }
  return true;
}

bool reject_special_id(const Call& call, char sign) {
  call.reply().errorf(
      "ERR The %c ID is meaningless in the context of XREADGROUP: you want to read the history of this "
      "consumer "
      "by specifying a proper ID, or use the > ID to get new messages. The %c ID would just return an empty "
      "result set.",
      sign, sign);
  return false;
}

bool parse_position(const Call& call, const ReadArguments& a, int i, StreamSource* from) {
  const int arg = a.id_arg(i);
  const Slice text = call.arg(arg);
  if (is_sign(text, '$')) {
    if (a.group_command) return reject_special_id(call, '$');
    if (from->stream != nullptr) from->after = from->stream->last_id;
    return true;
  }
  if (is_sign(text, '+')) {
    if (a.group_command) return reject_special_id(call, '+');
    if (from->stream == nullptr || from->stream->length == 0) return true;
    from->after = from->stream->last_id;
    if (from->after.decrement()) return true;
    call.reply().error("ERR the stream last element ID is 0-0");
    return false;
  }
  if (is_sign(text, '>')) {
    if (!a.group_command) {
      call.reply().error(
          "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> "
          "option.");
      return false;
    }
    from->after = StreamId::greatest();
  } else if (!parse_stream_id(call, arg, &from->after)) {
    return false;
  }
  from->undelivered = a.group_command && from->after == StreamId::greatest();
  return true;
}

bool find_sources(const Call& call, const ReadArguments& a, Sources* sources) {
  for (int i = 0; i < a.streams; i++) {
    StreamSource& from = (*sources)[static_cast<size_t>(i)];
    const FoundStream found = read_stream(call, a.key_arg(i));
    if (found.wrong) return false;
    from.stream = found.stream;
    if (a.group_command) {
      from.group = found ? found->group(call.arg(a.group_arg)) : nullptr;
      if (from.group == nullptr) {
        call.reply().errorf("NOGROUP No such key '%s' or consumer group '%s' in XREADGROUP with GROUP option",
                            call.arg(a.key_arg(i)).str().c_str(), call.arg(a.group_arg).str().c_str());
        return false;
      }
    }
    if (!parse_position(call, a, i, &from)) return false;
  }
  return true;
}

// ------------------------------------------------------------------ CLAIM

// Clamps the delivery time, because one from a file or a former primary can be negative or in the future.
int64_t idle_since(const Call& call, int64_t delivered_ms) {
  return call.ks().now_ms - std::clamp<int64_t>(delivered_ms, 0, call.ks().now_ms);
}

// Pending entries that were deleted from the stream cannot be claimed.
bool is_claimable(const Stream& s, const StreamId& id) { return id >= s.first_id && s.contains(id); }

// The pending entries that CLAIM takes now, longest idle first.
std::vector<StreamId> find_idle_entries(const Call& call, const ReadArguments& a, const StreamSource& from,
                                        StreamGroup& g) {
  std::vector<StreamId> ids;
  if (!a.claims_idle || !from.undelivered) return ids;
  for (auto p = g.delivery_order().oldest(); p && (a.count == 0 || ids.size() < a.count); p.next()) {
    if (idle_since(call, p.key().delivered_ms) < a.min_idle_ms) break;
    if (is_claimable(*from.stream, p.value())) ids.push_back(p.value());
  }
  return ids;
}

void reply_entry_with_history(const Call& call, const StreamReader& reader, int64_t idle_ms,
                              uint64_t deliveries) {
  reply_entry(call, reader, 2);
  call.reply().integer(idle_ms);
  call.reply().integer(static_cast<int64_t>(deliveries));
}

void claim_idle_entry(const Call& call, KeyWriter& key, const StreamSource& from, StreamGroup& g, Consumer* c,
                      const StreamId& id) {
  StreamReader reader(*from.stream, id, id);
  reader.next();
  PendingEntry& entry = g.assign(id, c);
  reply_entry_with_history(call, reader, idle_since(call, entry.delivered_ms), entry.deliveries);
  record_delivery(key, &g, id, &entry, call.ks().now_ms);
  c->active_ms = call.ks().now_ms;
  entry.count_delivery();
  propagate_claim(call, key.name(), g, StreamIdText(id).slice(), entry);
}

// Schedules the blocked client to run again when the first pending entry reaches the idle time.
void schedule_claim(const Call& call, const ReadArguments& a, Sources* sources) {
  int64_t longest_idle = -1;
  for (int i = 0; i < a.streams; i++) {
    const StreamSource& from = (*sources)[static_cast<size_t>(i)];
    // delivery_order() builds its index on first use.
    KeyWriter key = write_key(call, a.key_arg(i), Lookup::kRaw);
    auto p = edit_group(key, call.arg(a.group_arg))->delivery_order().oldest();
    key.unchanged();
    while (p && !is_claimable(*from.stream, p.value())) p.next();
    if (p) longest_idle = std::max(longest_idle, idle_since(call, p.key().delivered_ms));
  }
  if (longest_idle < 0) return;
  // Idle times follow the wall clock. The limit bounds the delay after that clock has been set forward.
  constexpr int64_t kLongestWaitMs = 10'000;
  call.core.waiting.retry_at(&call.client,
                             call.core.elapsed_ms() + std::min(a.min_idle_ms - longest_idle, kLongestWaitMs));
}

// ------------------------------------------------------------------ replying

// Replies with the consumer's pending entries, in id order.
void reply_history(const Call& call, KeyWriter& key, const Stream& s, StreamGroup& g, const Consumer& c,
                   const StreamId& from, uint64_t count) {
  const Output::Mark head = call.reply().begin_aggregate();
  uint64_t n = 0;
  for (PendingIds::Place p = c.pending.at_or_after(from); p && (count == 0 || n < count); p.next(), n++) {
    StreamReader reader(s, p.key(), p.key());
    if (!reader.next()) {
      // The entry was deleted from the stream but is still pending.
      call.reply().array(2);
      reply_id(call, p.key());
      call.reply().null_array();
      continue;
    }
    reply_entry(call, reader);
    PendingEntry& entry = g.change(p.key());
    record_delivery(key, &g, p.key(), &entry, call.ks().now_ms);
    entry.count_delivery();
    propagate_claim(call, key.name(), g, StreamIdText(p.key()).slice(), entry);
  }
  key.changed_without_event(n > 0 ? 1 : 0);
  call.reply().end_array(head, static_cast<int64_t>(n));
}

// Gives the consumer the `idle` pending entries, then those that the group has not delivered yet.
void deliver(const Call& call, const ReadArguments& a, KeyWriter& key, const StreamSource& from,
             StreamGroup& g, Consumer* c, std::span<const StreamId> idle) {
  const Output::Mark head = call.reply().begin_aggregate();
  for (const StreamId& id : idle) claim_idle_entry(call, key, from, g, c, id);
  StreamId start = from.after;
  const bool has_new = start.increment();
  StreamReader reader(*from.stream, start, StreamId::greatest());
  uint64_t n = idle.size();
  bool advanced = false;
  while (has_new && (a.count == 0 || n < a.count) && reader.next()) {
    n++;
    if (reader.id() > g.last_id) {
      from.stream->advance(&g, reader.id());
      advanced = true;
    }
    a.claims_idle ? reply_entry_with_history(call, reader, 0, 0) : reply_entry(call, reader);
    if (a.acknowledged) continue;
    // After XGROUP SETID the entry may already be pending, for any consumer.
    PendingEntry& entry = g.assign(reader.id(), c);
    record_delivery(key, &g, reader.id(), &entry, call.ks().now_ms);
    c->active_ms = call.ks().now_ms;
    entry.deliveries = 1;
    propagate_claim(call, key.name(), g, StreamIdText(reader.id()).slice(), entry);
  }
  if (advanced) propagate_group_id(call, key.name(), g);
  call.reply().end_array(head, static_cast<int64_t>(n));
}

// Whether the source has anything to reply with. If so, for ">" it sets from->after to the group's last id.
bool has_entries_to_deliver(StreamSource* from) {
  if (from->group != nullptr && !from->undelivered) return true;
  const StreamId after = from->group != nullptr ? from->group->last_id : from->after;
  if (from->stream->length == 0 || from->stream->last_id <= after) return false;
  if (from->stream->last_live() <= after) return false;
  from->after = after;
  return true;
}

// Replies for each stream that has data, and returns their number. The caller completes the header at *head.
int serve(const Call& call, const ReadArguments& a, Sources* sources, Output::Mark* head) {
  int served = 0;
  const auto begin_stream = [&](int i) {
    if (served++ == 0) *head = call.reply().begin_aggregate();
    if (call.reply().resp == 2) call.reply().array(2);
    call.reply().bulk(call.arg(a.key_arg(i)));
  };
  for (int i = 0; i < a.streams; i++) {
    StreamSource& from = (*sources)[static_cast<size_t>(i)];
    if (from.stream == nullptr) {
      // Valkey looks the key up twice, and counts both in the keyspace statistics.
      call.ks().lookup_read(call.db(), call.key(a.key_arg(i)));
      continue;
    }
    call.ks().stats.hits++;
    if (from.group == nullptr) {
      // A plain read from the start is no sign that the client keeps a position.
      if (a.blocks || !from.after.is_zero()) {
        call.core.stream_followers.note_read(call.execution.client.id, call.client.db, call.arg(a.key_arg(i)),
                                             from.stream->last_id);
      }
      if (!has_entries_to_deliver(&from)) continue;
      begin_stream(i);
      StreamId start = from.after;
      start.increment();
      reply_entries(call.reply(), *from.stream, start, StreamId::greatest(), a.count);
      continue;
    }
    KeyWriter key = write_key(call, a.key_arg(i), Lookup::kRaw);
    StreamGroup& g = *edit_group(key, call.arg(a.group_arg));
    const std::vector<StreamId> idle = find_idle_entries(call, a, from, g);
    const bool has_entries = has_entries_to_deliver(&from) || !idle.empty();
    const bool claims = has_entries && from.undelivered && !a.acknowledged;
    Consumer* c = seen_consumer(call, key, &g, call.arg(a.group_arg + 1), claims);
    key.changed_without_event(has_entries && from.undelivered ? 1 : 0);
    if (!has_entries) continue;
    begin_stream(i);
    if (from.undelivered) {
      deliver(call, a, key, from, g, c, idle);
    } else {
      StreamId start = from.after;
      start.increment();
      reply_history(call, key, *from.stream, g, *c, start, a.count);
    }
  }
  return served;
}

void wait_for_entries(const Call& call, const ReadArguments& a, Sources* sources) {
  std::vector<std::string> keys;
  keys.reserve(static_cast<size_t>(a.streams));
  for (int i = 0; i < a.streams; i++) keys.push_back(call.arg(a.key_arg(i)).str());
  BlockedOnKeys& waits = call.block(Type::kStream, std::move(keys), a.deadline_ms, a.group_command);
  if (a.claims_idle) schedule_claim(call, a, sources);
  for (int i = 0; i < a.streams; i++) {
    if (!is_sign(call.arg(a.id_arg(i)), '$')) continue;
    // Replace "$" with the current last id, so that the re-run returns the entries added since now.
    waits.new_args.emplace_back(static_cast<size_t>(a.id_arg(i)),
                                StreamIdText((*sources)[static_cast<size_t>(i)].after).slice().str());
  }
}

void xread_generic(const Call& call, bool group_command) {
  ReadArguments a;
  a.group_command = group_command;
  if (!parse_read(call, &a)) return;
  // Only the effects on the group are propagated, never the command.
  if (group_command) call.propagation().suppress();
  Sources sources(static_cast<size_t>(a.streams));
  if (!find_sources(call, a, &sources)) return;
  Output::Mark head;
  const int served = serve(call, a, &sources, &head);
  if (served > 0) {
    call.reply().resp == 2 ? call.reply().end_array(head, served) : call.reply().end_map(head, served);
  } else if (a.blocks && call.may_block()) {
    wait_for_entries(call, a, &sources);
  } else {
    call.reply().null_array();
  }
}

void xread_command(Call& call) { xread_generic(call, false); }
void xreadgroup_command(Call& call) { xread_generic(call, true); }

}  // namespace

void register_stream_read_commands(HandlerMap& map) {
  map["xread"] = xread_command;
  map["xreadgroup"] = xreadgroup_command;
}

}  // namespace kvasir
