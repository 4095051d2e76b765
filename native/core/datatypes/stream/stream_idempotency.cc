#include "datatypes/stream/stream_idempotency.h"

#include "commands/module_dialect.h"
#include "commands/replica_needs.h"
#include "datatypes/stream/descriptor.h"
#include "types/stream/producers.h"

namespace kvasir {

namespace {

std::optional<StreamId> find_original(const Call& call, const Stream& s, const Idempotency& option) {
  if (s.producers() == nullptr) return std::nullopt;
  return s.producers()->find(option.producer, option.id, call.ks().now_ms);
}

// Parses one option of XCFGSET and its value. In *given, 0 stands for a limit that has not been named.
bool parse_idempotency_limit(const Call& call, int arg, IdempotencyLimits* given) {
  const bool is_duration = equals_nocase(call.arg(arg), "idmp-duration");
  if (arg + 1 == call.argc() || (!is_duration && !equals_nocase(call.arg(arg), "idmp-maxsize"))) {
    call.syntax_error();
    return false;
  }
  const char* const name = is_duration ? "IDMP-DURATION" : "IDMP-MAXSIZE";
  const auto most =
      static_cast<int>(is_duration ? IdempotencyLimits::kMaxSeconds : IdempotencyLimits::kMaxIds);
  uint64_t& limit = is_duration ? given->seconds : given->ids;
  if (limit != 0) {
    call.reply().errorf("ERR %s specified multiple times", name);
    return false;
  }
  int64_t n;
  if (!parse_number(call, arg + 1, &n)) return false;
  if (n < 1 || n > most) {
    call.reply().errorf("ERR %s must be between 1 and %d %s", name, most,
                        is_duration ? "seconds" : "entries");
    return false;
  }
  limit = static_cast<uint64_t>(n);
  return true;
}

// XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE n]
void xcfgset_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  const FoundStream s = view_stream(call, key);
  if (s.wrong) return;
  if (!s) return call.reply().error("ERR no such key");
  if (call.argc() == 2) return call.reply().error("ERR At least one parameter must be specified");
  IdempotencyLimits limits{0, 0};
  for (int i = 2; i < call.argc(); i += 2) {
    if (!parse_idempotency_limit(call, i, &limits)) return;
  }
  const IdempotencyLimits old = s->producers() != nullptr ? s->producers()->limits() : IdempotencyLimits();
  if (limits.seconds == 0) limits.seconds = old.seconds;
  if (limits.ids == 0) limits.ids = old.ids;
  if (limits != old) {
    edit_stream(key)->edit_producers().set_limits(limits);
    key.changed_metadata();
  }
  call.reply().ok();
}

// XIDMPRECORD key producer idempotency-id entry-id
void xidmprecord_command(Call& call) {
  Reply& reply = call.reply();
  const Idempotency option{call.arg(2), call.arg(3)};
  StreamId entry;
  if (!parse_stream_id(call, 4, &entry)) return;
  if (option.producer.empty()) return reply.error("ERR producer ID must be non-empty");
  if (option.id.empty()) return reply.error("ERR idempotent ID must be non-empty");
  KeyWriter key = write_key(call, 1);
  const FoundStream s = view_stream(call, key);
  if (s.wrong) return;
  if (!s) return reply.error("ERR no such key");
  // An AOF rewrite and a slot export also record the IDs of entries that have been deleted.
  if (!is_replayed(call)) {
    if (!s->contains(entry)) return reply.error("ERR No such message in stream");
    if (const auto original = find_original(call, *s.stream, option)) {
      if (*original == entry) return reply.ok();
      return reply.error("ERR IID already exists for this producer with a different stream ID");
    }
  }
  remember_entry(call, edit_stream(key), option, entry);
  key.changed_metadata();
  reply.ok();
}

}  // namespace

bool parse_idempotency(const Call& call, int* arg, Idempotency* option, bool* taken) {
  const bool automatic = *arg + 1 < call.argc() && equals_nocase(call.arg(*arg), "idmpauto");
  *taken = automatic || (*arg + 2 < call.argc() && equals_nocase(call.arg(*arg), "idmp"));
  if (!*taken) return true;
  if (*option) return refuse_arguments(call, "ERR syntax error, IDMP/IDMPAUTO specified multiple times");
  option->producer = call.arg(++*arg);
  if (option->producer.empty()) {
    call.reply().errorf("ERR syntax error, %s requires a non-empty producer ID",
                        automatic ? "IDMPAUTO" : "IDMP");
    return false;
  }
  if (automatic) return true;
  option->id = call.arg(++*arg);
  return !option->id.empty() ||
         refuse_arguments(call, "ERR syntax error, IDMP requires a non-empty idempotent ID");
}

// A duplicate is propagated unchanged, as in Redis, so a WAIT after a retry covers the original entry. Only a
// duplicate still has "*" when it is replayed. It adds nothing then, even if its ID has expired meanwhile.
bool answer_duplicate(const Call& call, KeyWriter& key, const Idempotency& option) {
  const auto original = key.exists() ? find_original(call, Stream::of(key.view()), option) : std::nullopt;
  if (!original && !is_replayed(call)) return false;
  if (key.exists()) {
    edit_stream(key)->edit_producers().duplicates++;
    key.changed_metadata();
    note_needs(call, kFeatureRedisStreams);
  }
  original ? reply_id(call, *original) : call.reply().null();
  return true;
}

void remember_entry(const Call& call, Stream* s, const Idempotency& option, const StreamId& entry) {
  StreamProducers& producers = s->edit_producers();
  producers.record(option.producer, option.id, entry);
  if (is_replayed(call)) producers.expire_some(call.ks().now_ms);
  producers.added++;
  note_needs(call, kFeatureRedisStreams);
}

void register_stream_idempotency_commands(HandlerMap& map) {
  map["xcfgset"] = xcfgset_command;
  map["xidmprecord"] = xidmprecord_command;
}

}  // namespace kvasir
