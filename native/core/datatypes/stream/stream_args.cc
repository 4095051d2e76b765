#include "datatypes/stream/stream_args.h"

#include <algorithm>

#include "base/math/numbers.h"
#include "base/threads/time_slice.h"
#include "resp/reply_batch.h"

namespace kvasir {

namespace {

constexpr const char* kInvalidId = "ERR Invalid stream ID specified as stream command argument";
constexpr size_t kLongestId = 127;  // only an id with leading zeros could be this long and valid

Slice until_nul(const Slice& s) {
  return {s.data, static_cast<size_t>(std::find(s.begin(), s.end(), '\0') - s.begin())};
}

// seq_given is nullptr where `ms-*` is not allowed.
bool parse(Slice text, uint64_t missing_seq, StreamId* id, bool* seq_given) {
  if (text.size > kLongestId) return false;
  text = until_nul(text);
  if (seq_given != nullptr) *seq_given = true;
  const char* dash = std::find(text.begin(), text.end(), '-');
  const Slice ms(text.data, static_cast<size_t>(dash - text.begin()));
  StreamId found{0, missing_seq};
  if (!parse_u64(ms, &found.ms)) return false;
  if (dash != text.end()) {
    const Slice seq(dash + 1, static_cast<size_t>(text.end() - dash - 1));
    if (seq_given != nullptr && seq == Slice("*")) {
      *seq_given = false;
      found.seq = 0;
    } else if (!parse_u64(seq, &found.seq)) {
      return false;
    }
  }
  *id = found;
  return true;
}

bool invalid_id(const Call& call) { return refuse_arguments(call, kInvalidId); }

bool is_open(const Slice& arg) { return arg.size > 1 && arg[0] == '('; }

bool parse_open(const Call& call, int arg, StreamId* id, uint64_t missing_seq) {
  const Slice text = call.arg(arg);
  return parse({text.data + 1, text.size - 1}, missing_seq, id, nullptr) || invalid_id(call);
}

}  // namespace

bool is_sign(const Slice& arg, char sign) {
  return arg.size > 0 && arg[0] == sign && (arg.size == 1 || arg[1] == '\0');
}

bool parse_stream_id(const Slice& text, uint64_t missing_seq, StreamId* id) {
  return parse(text, missing_seq, id, nullptr);
}

bool parse_stream_id(const Call& call, int arg, StreamId* id, uint64_t missing_seq) {
  return parse(call.arg(arg), missing_seq, id, nullptr) || invalid_id(call);
}

bool parse_stream_bound(const Call& call, int arg, StreamId* id, uint64_t missing_seq) {
  const Slice text = call.arg(arg);
  if (text.size <= kLongestId && (is_sign(text, '-') || is_sign(text, '+'))) {
    *id = text[0] == '-' ? StreamId() : StreamId::greatest();
    return true;
  }
  return parse_stream_id(call, arg, id, missing_seq);
}

bool parse_interval_start(const Call& call, int arg, StreamId* id) {
  if (!is_open(call.arg(arg))) return parse_stream_bound(call, arg, id, 0);
  if (!parse_open(call, arg, id, 0)) return false;
  if (id->increment()) return true;
  call.reply().error("ERR invalid start ID for the interval");
  return false;
}

bool parse_interval_end(const Call& call, int arg, StreamId* id) {
  if (!is_open(call.arg(arg))) return parse_stream_bound(call, arg, id, UINT64_MAX);
  if (!parse_open(call, arg, id, UINT64_MAX)) return false;
  if (id->decrement()) return true;
  call.reply().error("ERR invalid end ID for the interval");
  return false;
}

bool parse_new_stream_id(const Call& call, int arg, StreamId* id, bool* seq_given) {
  return parse(call.arg(arg), 0, id, seq_given) || invalid_id(call);
}

bool refuse_arguments(const Call& call, const char* error) {
  call.reply().error(error);
  return false;
}

bool parse_number(const Call& call, int arg, int64_t* n) {
  if (parse_i64(call.arg(arg), n)) return true;
  call.not_an_integer();
  return false;
}

bool parse_stream_ids(const Call& call, int first, StreamIds* ids) {
  for (StreamId& id : *ids) {
    if (!parse_stream_id(call, first++, &id)) return false;
  }
  return true;
}

// ------------------------------------------------------------------ streams

FoundStream read_stream(const Call& call, int key_arg) {
  const auto found = expect_type(call, call.ks().lookup_read(call.db(), call.key(key_arg)), Type::kStream);
  return {found ? &Stream::of(found.collection()) : nullptr, found.wrong};
}

FoundStream view_stream(const Call& call, const KeyWriter& key) {
  if (!check_type(call, key, Type::kStream)) return {nullptr, true};
  return {key.exists() ? &Stream::of(key.view()) : nullptr, false};
}

const StreamGroup* find_group(const Call& call, const FoundStream& found) {
  const StreamGroup* g = found ? found->group(call.arg(2)) : nullptr;
  if (g == nullptr && !found.wrong) {
    call.reply().errorf("NOGROUP No such key '%s' or consumer group '%s'", call.arg(1).str().c_str(),
                        call.arg(2).str().c_str());
  }
  return g;
}

// ------------------------------------------------------------------ replies

void reply_id(const Call& call, const StreamId& id) { call.reply().bulk(StreamIdText(id).slice()); }

namespace {

void write_stream_entry(ReplyBatch& reply, const StreamReader& reader, int extra) {
  reply.array(2 + extra);
  reply.bulk(StreamIdText(reader.id()).slice());
  reply.array(static_cast<int64_t>(reader.fields() * 2));
  const auto item = [&reply](const ListpackItem& i) {
    i.is_int ? reply.bulk_integer(i.number) : reply.bulk(i.text);
  };
  reader.for_each_field([&](const ListpackItem& field, const ListpackItem& value) {
    item(field);
    item(value);
  });
}

}  // namespace

void reply_entry(const Call& call, const StreamReader& reader, int extra) {
  ReplyBatch batch(call.reply());
  write_stream_entry(batch, reader, extra);
}

void reply_entries(Reply& reply, const Stream& s, const StreamId& from, const StreamId& to, uint64_t count,
                   bool backwards) {
  const Output::Mark head = reply.begin_aggregate();
  ReplyBatch batch(reply);
  YieldPoints points;
  StreamReader reader(s, from, to, backwards);
  uint64_t n = 0;
  while ((count == 0 || n < count) && reader.next()) {
    write_stream_entry(batch, reader, 0);
    n++;
    points.pass();
  }
  batch.flush();
  reply.end_array(head, static_cast<int64_t>(n));
}

void subcommand_syntax_error(const Call& call, const char* container) {
  call.reply().errorf("ERR unknown subcommand or wrong number of arguments for '%.128s'. Try %s HELP.",
                      call.arg(1).str().c_str(), container);
}

// ------------------------------------------------------------------ consumers

Consumer* seen_consumer(const Call& call, KeyWriter& key, StreamGroup* g, Slice name, bool claim_follows) {
  Consumer* c = g->consumer(name);
  if (c == nullptr) {
    c = g->add_consumer(name);
    key.changed_without_event();
    if (call.propagating() && !claim_follows) {
      call.propagation().also({"XGROUP", "CREATECONSUMER", key.name(), g->name(), name});
    }
    key.add_event(kNotifyStream, "xgroup-createconsumer");
  }
  c->seen_ms = call.ks().now_ms;
  return c;
}

void record_delivery(KeyWriter& key, StreamGroup* g, const StreamId& id, PendingEntry* entry,
                     int64_t delivered_ms) {
  g->set_delivery_time(id, entry, delivered_ms);
  if (g->has_delivery_order()) key.wake_blocked();
}

void propagate_claim(const Call& call, Slice key, const StreamGroup& g, Slice id, const PendingEntry& p) {
  if (!call.propagating()) return;
  char time[kInt64Chars], deliveries[kInt64Chars];
  call.propagation().also({"XCLAIM", key, g.name(), p.consumer->name(), "0", id, "TIME",
                           Slice(time, format_i64(time, p.delivered_ms)), "RETRYCOUNT",
                           Slice(deliveries, format_i64(deliveries, static_cast<int64_t>(p.deliveries))),
                           "FORCE", "JUSTID", "LASTID", StreamIdText(g.last_id).slice()});
}

void propagate_group_id(const Call& call, Slice key, const StreamGroup& g) {
  if (!call.propagating()) return;
  char read[kInt64Chars];
  call.propagation().also({"XGROUP", "SETID", key, g.name(), StreamIdText(g.last_id).slice(), "ENTRIESREAD",
                           Slice(read, format_i64(read, std::max(g.entries_read, StreamGroup::kUnknown)))});
}

}  // namespace kvasir
