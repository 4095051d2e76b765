// DUMP and RESTORE. persist/rdb/dump_payload.h has the format.
#include "commands/generic/dump.h"

#include "base/math/numbers.h"
#include "commands/cold_keys.h"
#include "commands/expire_args.h"
#include "commands/handlers.h"
#include "commands/memory_room.h"
#include "commands/propagation_batch.h"
#include "commands/replica_needs.h"
#include "commands/slicing.h"
#include "persist/aof/aof_object.h"
#include "persist/foreign/rdb_unsupported.h"
#include "persist/rdb/dump_payload.h"
#include "persist/rdb/rdb_file.h"
#include "state/core.h"
#include "types/type_registry.h"

namespace kvasir {

namespace {

void dump_command(Call& call) {
  const Entry* e = call.ks().lookup_read(call.db(), call.key(1));
  if (e == nullptr) return call.reply().null();
  const Slicing how = plan_whole_value(call, *e);
  if (how == Slicing::kWhole) {
    const bool is_copy = e->is_compressed() || e->is_cold();
    std::string payload;
    append_payload(&payload, *e, call.core.settings.rdb_compression, kRdbVersion);
    is_copy ? reply_copy(call, nullptr, payload) : call.reply().bulk(payload);
  } else if (how == Slicing::kSliced) {
    read_in_slices(call, *e, [e, compress = call.core.settings.rdb_compression](Reply& reply) {
      const Output::Mark length = reply.begin_aggregate();
      const YieldPoints points;
      size_t bytes = 0;
      stream_payload(*e, compress, kRdbVersion, [&](Slice part) {
        reply.raw(part);
        bytes += part.size;
        points.check();
      });
      reply.end_bulk(length, bytes);
    });
  }
}

bool payload_valid(const Core& core, Slice payload, uint16_t* version) {
  *version = payload_version(payload, !core.debug.skip_checksum_validation).value_or(0);
  return *version != 0 && !(core.settings.rdb_version_check_strict && is_unknown_version(*version));
}

struct RestoreOptions {
  bool replace = false, absttl = false;
  int64_t idle_s = -1, freq = -1;
};

// False: an error was replied.
bool parse_restore_options(const Call& call, RestoreOptions* o) {
  for (int i = 4; i < call.argc(); i++) {
    const Slice word = call.arg(i);
    const bool more = i + 1 < call.argc();
    if (equals_nocase(word, "replace")) {
      o->replace = true;
    } else if (equals_nocase(word, "absttl")) {
      o->absttl = true;
    } else if (equals_nocase(word, "idletime") && more && o->freq == -1) {
      if (!parse_i64(call.arg(++i), &o->idle_s)) return call.not_an_integer(), false;
      if (o->idle_s < 0) return call.reply().error("ERR Invalid IDLETIME value, must be >= 0"), false;
    } else if (equals_nocase(word, "freq") && more && o->idle_s == -1) {
      if (!parse_i64(call.arg(++i), &o->freq)) return call.not_an_integer(), false;
      if (o->freq < 0 || o->freq > 255) {
        return call.reply().error("ERR Invalid FREQ value, must be >= 0 and <= 255"), false;
      }
    } else {
      return call.syntax_error(), false;
    }
  }
  return true;
}

ReplicaFeatures needs_of_payload(Slice payload, Type type) {
  const uint16_t version = payload_version(payload, false).value_or(kRdbNewestVersion);
  const ReplicaFeatures reader = version > kRdbVersion      ? kFeatureValkey92
                                 : version == kRdbVersion   ? kFeatureValkey9
                                 : version > kRdbOldVersion ? kFeatureRedis
                                                            : 0;
  const bool extended = static_cast<RdbType>(payload[0]) == RdbType::kExtendedStream;
  return reader | descriptor_of(type).replica_needs | (extended ? kFeatureRedisStreams : 0);
}

// Replaces the running command with those that build the entry.
void propagate_commands(const Call& call, const Entry& e) {
  propagate_overwrite(call, e.key());
  std::string commands;
  AofCommands out(&commands);
  aof_write_entry(out, e);
  Slice rest = commands;
  const auto take = [&](size_t size) {
    const Slice text(rest.data, size);
    rest = rest.view().substr(size + 2);
    return text;
  };
  const auto take_length = [&] { return std::strtoull(take(rest.view().find('\r')).data + 1, nullptr, 10); };
  while (!rest.empty()) {
    std::vector<Slice> argv(take_length());
    for (Slice& word : argv) word = take(take_length());
    call.propagation().also(argv);
  }
}

// RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]
void restore_command(Call& call) {
  Keyspace& ks = call.ks();
  Database& db = call.db();
  Reply& reply = call.reply();
  const KeyRef k = call.key(1);
  RestoreOptions options;
  if (!parse_restore_options(call, &options)) return;
  if (!options.replace && write_key(call, k).exists()) {
    return reply.error("BUSYKEY Target key name already exists.");
  }
  int64_t deadline_ms;
  if (!parse_i64(call.arg(2), &deadline_ms)) return call.not_an_integer();
  if (deadline_ms < 0) return reply.error("ERR Invalid TTL value, must be >= 0");
  const bool expires = deadline_ms != 0;
  if (expires && !options.absttl && __builtin_add_overflow(deadline_ms, ks.now_ms, &deadline_ms)) {
    return reply.errorf("ERR invalid expire time in '%s' command", call.command.fullname.c_str());
  }
  const Slice payload = call.arg(3);
  uint16_t version;
  if (!payload_valid(call.core, payload, &version)) {
    return reply.error("ERR DUMP payload version or checksum are wrong");
  }
  RdbInput in({payload.data, payload.size - kPayloadFooterBytes});
  in.version = version;
  in.now_ms = ks.now_ms;
  const MemoryRoom room = memory_room(call, payload.size);
  in.memory_room = room.bytes;
  if (in.left() == 0) return reply.error("ERR Bad data format");
  const auto type = static_cast<uint8_t>(payload[0]);
  if (is_foreign_version(version) && type >= kFirstForeignType) {
    return reply.errorf("ERR Unsupported foreign data type: %d", type);
  }
  call.core.counters.payloads_validated++;
  Entry* e = nullptr;
  const RdbLoaded loaded =
      load_payload(in, k.key, expires ? deadline_ms : kNoExpiry, call.core.settings.encodings, &e);
  // A payload with one of Valkey's own RDB versions gets Valkey's generic error, below.
  if (loaded == RdbLoaded::kUnsupported && is_redis_version(version)) {
    const std::string key = k.key.str();
    return reply.error("ERR " +
                       rdb_unsupported_message(&key, static_cast<uint64_t>(db.id()), in.unsupported));
  }
  if (in.out_of_memory) return reply.error(refuse_oom(call, room.limit));
  if (loaded != RdbLoaded::kOk) {
    call.core.log(LogLevel::kVerbose, "Internal error in RDB reading offset %zu -> %s",
                  payload.size - kPayloadFooterBytes - in.left(), in.refusal());
    return reply.error("ERR Bad data format");
  }
  if (!check_database_limit(call, value_charge(*e))) return ks.free_entry(e, true);
  KeyWriter key = write_key(call, k, Lookup::kRaw);
  if (expires && ks.deadline_passed(deadline_ms)) {
    ks.free_entry(e, false);
    if (key.del(ks.lazyfree_server_del) && call.propagating())
      call.propagation().rewrite({ks.lazyfree_server_del ? "UNLINK" : "DEL", k.key});
    return reply.ok();
  }
  // A payload that a replica may refuse for its version is propagated in the oldest format that has the
  // value.
  const bool converts = is_redis_version(version) || version > kRdbVersion ||
                        (version == kRdbVersion && call.core.replication.has_served(ReplicaKind::kRedis));
  const std::string converted =
      converts && call.propagating() ? portable_payload(*e, call.core.settings.rdb_compression) : "";
  note_needs(call, needs_of_payload(converted.empty() ? payload : Slice(converted), e->type()));
  if (call.core.compression != nullptr) e = call.core.compression->compress(db, e);
  if (key.exists()) key.remove(ks.lazyfree_server_del);
  key.set(e);
  ks.set_access(e, options.freq, options.idle_s);
  const bool relative = expires && !options.absttl;
  if (in.has_ambiguous_length && call.propagating()) {
    // No payload of this value is readable by every replica (persist/rdb/back_lengths.h).
    propagate_commands(call, *e);
  } else if ((relative || !converted.empty()) && call.propagating()) {
    char digits[kInt64Chars];
    std::vector<Slice> argv(call.argv.begin(), call.argv.end());
    argv[2] = {digits, format_i64(digits, deadline_ms)};
    if (!converted.empty()) argv[3] = converted;
    if (relative) argv.emplace_back("ABSTTL");
    call.propagation().rewrite(std::span<const Slice>(argv));
  }
  key.changed(kNotifyGeneric, "restore");
  reply.ok();
}

}  // namespace

std::string dump_libraries(const Core& core) {
  std::string payload;
  RdbWriter out(&payload, core.settings.rdb_compression);
  for (const std::string& source : core.libraries) {
    out.byte(static_cast<uint8_t>(RdbOpcode::kFunction));
    out.string(source);
  }
  append_payload_footer(&payload, 0, kRdbVersion);
  return payload;
}

std::string undump_libraries(const Core& core, Slice payload, std::vector<std::string>* sources) {
  uint16_t version;
  if (!payload_valid(core, payload, &version)) return "DUMP payload version or checksum are wrong";
  RdbInput in({payload.data, payload.size - kPayloadFooterBytes});
  std::string scratch;
  while (in.left() > 0) {
    uint8_t opcode = 0;
    in.byte(&opcode);
    if (opcode == static_cast<uint8_t>(RdbOpcode::kFunctionPreRelease))
      return "Pre-release function format not supported";
    if (opcode != static_cast<uint8_t>(RdbOpcode::kFunction)) return "given type is not a function";
    Slice source;
    if (!in.string(&source, &scratch)) return "Failed loading library payload";
    sources->push_back(source.str());
  }
  return "";
}

void register_dump_commands(HandlerMap& map) {
  map["dump"] = dump_command;
  map["restore"] = restore_command;
  map["restore-asking"] = restore_command;
}

}  // namespace kvasir
