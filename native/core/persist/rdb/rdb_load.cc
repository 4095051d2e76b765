#include "persist/rdb/rdb_load.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cinttypes>
#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <limits>

#include "base/system/clock.h"
#include "keyspace/compression/value_compression.h"
#include "keyspace/keyspace_loader.h"
#include "keyspace/value.h"
#include "persist/foreign/rdb_foreign_indexes.h"
#include "persist/foreign/rdb_redis.h"
#include "persist/foreign/rdb_unsupported.h"
#include "persist/rdb/search_record.h"
#include "types/hash/hash.h"

namespace kvasir {

namespace {

// Minimum size of an entry in a file: type, key and value.
constexpr uint64_t kMinEntryBytes = 3;
// Maximum number of empty keys that are logged.
constexpr uint64_t kEmptyKeysNamed = 10;

}  // namespace

RdbLoader::RdbLoader(Keyspace* ks, const EncodingLimits* limits, std::vector<std::string>* libraries,
                     const RdbLoadOptions& options)
    : ks_(*ks), limits_(*limits), libraries_(*libraries), options_(options) {}

RdbLoader::~RdbLoader() {
  cancelled_ = true;
  while (fiber_ && !fiber_->done()) fiber_->resume();
}

void RdbLoader::read(int fd, uint64_t size) {
  source_ = std::make_unique<RdbSource>(static_cast<Pacer*>(this), fd, size);
  if (size != RdbSource::kUnknown) progress_.total_bytes = size;
}

void RdbLoader::expect_pushes() { source_ = std::make_unique<RdbSource>(static_cast<Pacer*>(this)); }

// ------------------------------------------------------------------ called by the event loop

bool RdbLoader::run(uint64_t until_us) {
  if (!fiber_) {
    fiber_ = std::make_unique<Fiber>([this](Fiber&) {
      result_ = load();
      progress_.loaded_bytes = source_->offset();
    });
  }
  until_us_ = until_us;
  starving_ = false;
  resume_at_us_ = 0;
  if (!fiber_->done()) fiber_->resume();
  return !fiber_->done();
}

// ------------------------------------------------------------------ running on the fiber

bool RdbLoader::pause(bool starving) {
  if (cancelled_) return false;
  if (starving || mono_us() >= until_us_) {
    progress_.loaded_bytes = source_->offset();
    starving_ = starving;
    fiber_->yield();
  }
  return !cancelled_;
}

void RdbLoader::between_keys() {
  if (options_.after_key != nullptr) (*options_.after_key)();
  if (options_.compression != nullptr && options_.compression->run_in_load(ks_, *db_)) pause(false);
  if (options_.pace == nullptr) return;
  const int64_t delay = options_.pace->key_delay_us;
  if (delay >= 1000) {
    resume_at_us_ = mono_us() + static_cast<uint64_t>(delay);
    until_us_ = 0;
    pause(false);
  } else if (delay > 0) {
    usleep(static_cast<useconds_t>(delay));
  } else if (delay < 0 && std::rand() % -delay == 0) {  // NOLINT: any number will do
    usleep(1);
  }
  if (source_->offset() - last_event_ < static_cast<uint64_t>(options_.pace->event_bytes)) return;
  last_event_ = source_->offset();
  until_us_ = 0;
  pause(false);
}

void RdbLoader::log(LogLevel level, const char* format, ...) {
  char text[1024];
  va_list args;
  va_start(args, format);
  vsnprintf(text, sizeof text, format, args);
  va_end(args);
  lines_.push_back({level, text});
}

// Valkey rereads the file with its checker to locate the error. The loader already knows the position.
void RdbLoader::describe(const char* error) {
  const std::string* key = type_ >= 0 && !options_.hide_user_data ? &key_ : nullptr;
  for (std::string& line :
       rdb_error_lines({source_->offset(), activity_, key, type_, source_->version}, error)) {
    lines_.push_back({LogLevel::kWarning, std::move(line)});
  }
  log(LogLevel::kWarning, "[info] %" PRIu64 " keys read", keys_read_);
}

RdbLoadResult RdbLoader::report(const char* reason, bool corrupt) {
  char text[1024];
  snprintf(text, sizeof text, "Internal error in RDB reading offset %" PRIu64 " -> %s", source_->offset(),
           reason);
  if (options_.from_file) {
    log(LogLevel::kWarning, "%s", text);
    describe(reason);
    return RdbLoadResult::kUnreadable;
  }
  if (corrupt) {
    log(LogLevel::kWarning, "%s. Failure loading rdb format", text);
    return RdbLoadResult::kUnreadable;
  }
  log(LogLevel::kWarning,
      "%s. Failure loading rdb format from socket, assuming connection error, resuming operation.", text);
  return RdbLoadResult::kFailed;
}

RdbLoadResult RdbLoader::short_read() {
  if (cancelled_) return RdbLoadResult::kFailed;
  if (source_->refused()) return report(source_->refusal(), source_->corrupt());
  log(LogLevel::kWarning, "Short read or OOM loading DB. Unrecoverable error, aborting now.");
  return report("Unexpected EOF reading RDB file", false);
}

RdbLoadResult RdbLoader::load() {
  began_ms_ = wall_ms() + options_.clock_offset_ms;
  if (options_.verify_checksum && !options_.skip_checksum) source_->keep_checksum();
  Slice magic;
  if (!source_->read_magic(&magic)) return short_read();
  const bool redis = memcmp(magic.data, "REDIS0", 6) == 0;
  if (!redis && memcmp(magic.data, "VALKEY", 6) != 0) {
    log(LogLevel::kWarning, "%s: %.9s", rdb_signature_error(magic), magic.str().c_str());
    return RdbLoadResult::kIncompatible;
  }
  const int version = atoi(magic.str().c_str() + 6);  // NOLINT(cert-err34-c): a non-number gives version 0
  source_->version = version;
  progress_.by_redis = is_redis_version(version);
  if (version < 1 || redis != (version <= kLastForeignVersion) ||
      (options_.strict_version && is_unknown_version(version))) {
    log(LogLevel::kWarning, "Can't handle RDB format version %d", version);
    return RdbLoadResult::kIncompatible;
  }
  if (options_.empty_first) {
    log(LogLevel::kNotice, "RDB signature and version check passed. Flushing old data");
    KeyspaceLoader(ks_).clear(options_.empty_lazily);
    libraries_.clear();
  }
  db_ = &ks_.db(0);
  for (;;) {
    activity_ = "read-type";
    type_ = -1;
    uint8_t type;
    if (!source_->byte(&type)) return short_read();
    switch (read_part(type, redis)) {
      case Step::kNext:
        break;
      case Step::kEnd:
        while (options_.compression != nullptr && options_.compression->finish_load(ks_)) {
          if (!pause(false)) return short_read();
        }
        return check_sum();
      case Step::kShort:
        return short_read();
      case Step::kResult:
        return step_result_;
    }
  }
}

RdbLoadResult RdbLoader::check_sum() {
  if (source_->version >= 5) {
    activity_ = "check-sum";
    const uint64_t expected = source_->checksum();
    uint64_t stored;
    if (!source_->le64(&stored)) return short_read();
    if (!options_.verify_checksum) {
      // rdbchecksum is off: nothing to check or log.
    } else if (source_->has_frame_checksum()) {
      log(LogLevel::kNotice, "Logical RDB CRC64 skipped for streaming-compressed input");
    } else if (options_.skip_checksum) {
      log(LogLevel::kNotice, "RDB file was saved with checksum disabled: skipped checksum for this transfer");
    } else if (stored == 0) {
      log(LogLevel::kNotice, "RDB file was saved with checksum disabled: no check performed.");
    } else if (stored != expected) {
      log(LogLevel::kWarning,
          "Wrong RDB checksum expected: (%" PRIx64 ") but got (%" PRIx64 "). Aborting now.", expected,
          stored);
      return report("RDB CRC error", true);
    }
  }
  if (!source_->finish()) return short_read();
  if (keys_with_metadata_ > 0) {
    log(LogLevel::kWarning, "Dropped the optional module metadata of %" PRIu64 " keys", keys_with_metadata_);
  }
  const LoadProgress& p = progress_;
  if (empty_keys_ > 0) {
    log(LogLevel::kNotice,
        "Done loading RDB, keys loaded: %" PRIu64 ", keys expired: %" PRIu64 ", empty keys skipped: %" PRIu64
        ", all fields expired hashes: %" PRIu64 ".",
        p.keys_loaded, p.keys_expired, empty_keys_, emptied_hashes_);
  } else {
    log(LogLevel::kNotice,
        "Done loading RDB, keys loaded: %" PRIu64 ", keys expired: %" PRIu64
        ", all fields expired hashes: %" PRIu64 ".",
        p.keys_loaded, p.keys_expired, emptied_hashes_);
  }
  return RdbLoadResult::kOk;
}

RdbLoader::Step RdbLoader::read_part(uint8_t type, bool redis) {
  constexpr auto kLastForeignType = static_cast<uint8_t>(RdbOpcode::kSlotImport);
  const int version = source_->version;
  if (is_redis_opcode(type, version)) {
    if (type == kRdbKeyMetadata) keys_with_metadata_++;
    return rdb_read_redis_record(*source_, type) ? Step::kNext : Step::kShort;
  }
  if (is_inline_command(type, version)) {
    progress_.refusal = kInlineCommandRefusal;
    log(LogLevel::kWarning, "%s", kInlineCommandRefusal);
    return end_with(RdbLoadResult::kUnsupported);
  }
  if (redis && !is_redis_version(version) && type >= kFirstForeignType && type <= kLastForeignType) {
    log(LogLevel::kWarning, "Can't handle foreign type or opcode %d in RDB with version %d", type, version);
    return end_with(RdbLoadResult::kFailed);
  }
  if (type >= static_cast<uint8_t>(RdbOpcode::kSlotImport)) return read_opcode(static_cast<RdbOpcode>(type));
  const Step step = read_entry(type);
  attributes_ = {};
  return step;
}

RdbLoader::Step RdbLoader::read_opcode(RdbOpcode code) {
  RdbSource& in = *source_;
  uint64_t n, keys, expires;
  const auto done = [](bool read) { return read ? Step::kNext : Step::kShort; };
  switch (code) {
    case RdbOpcode::kDeadline:
    case RdbOpcode::kDeadlineMs:
      activity_ = "read-expire";
      return done(rdb_read_deadline(in, code, &attributes_.expire_ms));
    case RdbOpcode::kFrequency: {
      uint8_t count;
      if (!in.byte(&count)) return Step::kShort;
      attributes_.frequency = count;
      return Step::kNext;
    }
    case RdbOpcode::kIdle:
      if (!in.length(&n)) return Step::kShort;
      attributes_.idle_s = static_cast<int64_t>(std::min<uint64_t>(n, std::numeric_limits<int64_t>::max()));
      return Step::kNext;
    case RdbOpcode::kSelect:
      activity_ = "read-len";
      if (!in.length(&n)) return Step::kShort;
      if (n >= static_cast<uint64_t>(ks_.databases())) {
        if (options_.from_primary) {
          progress_.refusal =
              "The primary uses database " + std::to_string(n) + ". Restart with more databases.";
          log(LogLevel::kWarning, "%s", progress_.refusal.c_str());
          return end_with(RdbLoadResult::kUnsupported);
        }
        log(LogLevel::kWarning,
            "FATAL: Data file was created with a Valkey server configured to handle more than %d databases. "
            "Exiting\n",
            ks_.databases());
        return end_with(RdbLoadResult::kExit);
      }
      db_ = &ks_.db(static_cast<int>(n));
      return Step::kNext;
    case RdbOpcode::kResize:
      activity_ = "read-len";
      if (!in.length(&keys) || !in.length(&expires)) return Step::kShort;
      room_keys_ = keys;
      return Step::kNext;
    case RdbOpcode::kSlotInfo:
      // Written by Redis and by release candidates; see "slot-info" in note_field().
      return done(in.length(&n) && in.length(&keys) && in.length(&expires));
    case RdbOpcode::kSlotImport:
      return done(read_slot_import());
    case RdbOpcode::kField:
      activity_ = "read-aux";
      return read_field();
    case RdbOpcode::kModuleAux:
      activity_ = "read-module-aux";
      return read_module_field();
    case RdbOpcode::kFunctionPreRelease:
      return end_with(report("Pre-release function format not supported.", true));
    case RdbOpcode::kFunction:
      activity_ = "read-functions";
      return read_library();
    case RdbOpcode::kEnd:
      return Step::kEnd;
  }
  return Step::kShort;
}

RdbLoader::Step RdbLoader::read_library() {
  Slice source;
  if (!source_->string(&source, &scratch_)) {
    log(LogLevel::kWarning, "Failed loading library, Failed loading library payload");
    return Step::kShort;
  }
  std::string text = source.str();
  if (std::find(libraries_.begin(), libraries_.end(), text) == libraries_.end()) {
    libraries_.push_back(std::move(text));
  } else if (!options_.replace_duplicates) {
    log(LogLevel::kWarning, "Failed creating the library: it exists already");
    // Reading could continue, but the data set would be incomplete, so the load fails.
    step_result_ = RdbLoadResult::kFailed;
    return Step::kResult;
  }
  return Step::kNext;
}

// An imported slot's keys must stay hidden until the import ends, so any invalid record fails the load.
bool RdbLoader::read_slot_import() {
  Slice name;
  uint64_t ranges, first, last;
  if (!source_->string(&name, &scratch_)) return false;
  if (name.size != kRdbIdDigits) {
    log(LogLevel::kWarning, "Invalid slot import job name length in RDB");
    return false;
  }
  SlotImport import{name.str(), {}};
  if (!source_->length(&ranges)) return false;
  for (; ranges > 0; ranges--) {
    if (!source_->length(&first) || !source_->length(&last)) return false;
    if (first >= kSlotCount || last >= kSlotCount || first > last) {
      log(LogLevel::kWarning, "Invalid slot import range in RDB: start=%" PRIu64 " end=%" PRIu64, first,
          last);
      return false;
    }
    for (uint64_t slot = first; slot <= last; slot++) {
      if (importing_.test(slot)) {
        log(LogLevel::kWarning, "Slot %" PRIu64 " is imported twice in RDB", slot);
        return false;
      }
      importing_.set(slot);
    }
    import.ranges.emplace_back(static_cast<int>(first), static_cast<int>(last));
  }
  if (ks_.clustered()) slots_.imports.push_back(std::move(import));
  return true;
}

RdbLoader::Step RdbLoader::read_module_field() {
  uint64_t id, kind, when;
  if (!source_->length(&id) || !source_->length(&kind) || !source_->length(&when)) return Step::kShort;
  if (kind != static_cast<uint64_t>(RdbModulePart::kUnsigned))
    return end_with(report("bad when_opcode", false));
  ModuleAux aux;
  if (!rdb_read_module_aux(*source_, id, &aux)) return Step::kShort;
  for (const std::string& notice : aux.notices) log(LogLevel::kWarning, "%s", notice.c_str());
  for (std::string& definition : aux.definitions)
    search_fields_.push_back({std::string(search::kDefinitionField), std::move(definition)});
  if (aux.supported) return Step::kNext;
  const std::string message = rdb_module_aux_message(id);
  return end_unsupported(message, message);
}

RdbLoader::Step RdbLoader::refuse_key() {
  const auto db = static_cast<uint64_t>(db_->id());
  const std::string message = rdb_unsupported_message(&key_, db, source_->unsupported);
  if (!options_.hide_user_data) return end_unsupported(message, message);
  return end_unsupported(message, rdb_unsupported_message(nullptr, db, source_->unsupported) +
                                      " Its name is hidden by hide-user-data-from-log.");
}

RdbLoader::Step RdbLoader::end_unsupported(const std::string& message, const std::string& log_line) {
  progress_.refusal = message;
  log(LogLevel::kWarning, "%s", log_line.c_str());
  log(LogLevel::kWarning,
      "'kvasir import --check' lists all unsupported data, and --skip-unsupported copies the rest.");
  return end_with(RdbLoadResult::kUnsupported);
}

RdbLoader::Step RdbLoader::read_field() {
  Slice bytes;
  if (!source_->string(&bytes, &scratch_)) return Step::kShort;
  name_ = bytes.str();
  if (!source_->string(&bytes, &scratch_)) return Step::kShort;
  return note_field(name_, bytes.str()) ? Step::kNext : Step::kShort;
}

bool RdbLoader::note_field(Slice name, const std::string& value) {
  const char* const text = value.c_str();
  const auto number = [&] { return static_cast<int64_t>(strtoll(text, nullptr, 10)); };
  const auto is = [&](const char* known) { return equals_nocase(name, known); };
  if (!name.empty() && name[0] == '%') {
    log(LogLevel::kNotice, "RDB '%s': %s", name_.c_str(), text);
  } else if (name.view().starts_with(kSearchFieldPrefix)) {
    search_fields_.push_back({name.str(), value});
  } else if (is("repl-stream-db")) {
    replication_.stream_db = static_cast<int>(number());
  } else if (is("repl-id")) {
    if (value.size() == kRdbIdDigits) replication_.id = value;
  } else if (is("repl-offset")) {
    replication_.offset = number();
  } else if (is("redis-ver")) {
    log(LogLevel::kNotice, "Loading RDB produced by Redis version %s", text);
    progress_.by_redis = progress_.valkey_version.empty();  // Valkey 7.2 also writes a Redis version
  } else if (is("valkey-ver")) {
    log(LogLevel::kNotice, "Loading RDB produced by Valkey version %s", text);
    progress_.valkey_version = value;
    progress_.by_redis = false;
  } else if (is("ctime")) {
    log(LogLevel::kNotice, "RDB age %" PRId64 " seconds", std::max<int64_t>(0, began_ms_ / 1000 - number()));
  } else if (is("used-mem")) {
    log(LogLevel::kNotice, "RDB memory usage when created %.2f Mb",
        static_cast<double>(number()) / (1024 * 1024));
    progress_.used_memory = static_cast<uint64_t>(number());
  } else if (is("aof-preamble") || is("aof-base")) {
    if (number() != 0) {
      log(LogLevel::kNotice, "RDB %s", is("aof-base") ? "is base AOF" : "has an AOF tail");
    } else if (!options_.from_primary) {
      // If writes follow this snapshot, a replica has kept it as its AOF's base and logged them. Kvasir 0.2
      // did that without marks, after applying them in Valkey's dialect.
      progress_.by_redis = false;
    }
  } else if (is("slot-info")) {
    int slot = 0;
    uint64_t keys = 0, expires = 0;
    // NOLINTNEXTLINE(cert-err34-c): these are only size hints, and are capped below
    if (sscanf(text, "%i,%" SCNu64 ",%" SCNu64, &slot, &keys, &expires) < 3) return false;
    if (ks_.clustered() && !ks_.whole.contains(db_->id()) && slot >= 0 && slot < Database::kSlots) {
      db_->reserve(slot, source_->plausible_count(keys, kMinEntryBytes));
    }
  } else if (is(kOpenSlotsField)) {
    // Slot states in a local file are stale; only the primary's apply.
    if (!ks_.clustered() || !options_.from_primary) return true;
    if (!open_slots_valid(value)) return false;
    slots_.open = value;
  } else if (!is("redis-bits") && !is("lua")) {
    log(LogLevel::kDebug, "Unrecognized RDB AUX field: '%s'", name_.c_str());
  }
  return true;
}

void RdbLoader::make_room() {
  // For a database with many slots, the "slot-info" fields give the sizes per slot.
  if (!ks_.clustered() || ks_.whole.contains(db_->id())) {
    const int slot = ks_.slot_of(db_->id(), {});
    db_->reserve(slot, source_->plausible_count(room_keys_, kMinEntryBytes));
  }
  room_keys_ = 0;
}

RdbLoader::Step RdbLoader::refuse_value(uint8_t type) {
  char text[128];
  if (type == kRdbModulePreRelease) return end_with(report("Pre-release module format not supported", true));
  if (options_.strict_version) {
    snprintf(text, sizeof text, "Unknown RDB encoding type %d", type);
    return end_with(report(text, false));
  }
  log(LogLevel::kWarning, "Unknown type or opcode when loading DB. Unrecoverable error, aborting now.");
  return end_with(RdbLoadResult::kFailed);
}

RdbLoader::Step RdbLoader::read_entry(uint8_t type) {
  RdbSource& in = *source_;
  if (room_keys_ != 0) make_room();
  Slice name;
  activity_ = "read-key";
  if (!in.string(&name, &scratch_) || name.size > std::numeric_limits<uint32_t>::max()) return Step::kShort;
  key_.assign(name.data, name.size);
  activity_ = "read-object-value";
  type_ = type;
  keys_read_++;
  if (!rdb_type_known(type, in.version) && !rdb_is_newer_type(type, in.version)) return refuse_value(type);
  const KeyRef k = ks_.ref(*db_, key_);
  db_->prefetch_bucket(k);
  in.now_ms = began_ms_;
  Entry* e = nullptr;
  switch (rdb_load_value(in, type, key_, attributes_.expire_ms, limits_, &e)) {
    case RdbLoaded::kCorrupt:
      return Step::kShort;
    case RdbLoaded::kUnsupported:
      return refuse_key();
    case RdbLoaded::kEmpty:
      // A bug in old versions left empty keys in RDB files.
      if (empty_keys_++ >= kEmptyKeysNamed) break;
      if (options_.hide_user_data) {
        log(LogLevel::kNotice, "rdbLoadObject skipping empty key");
      } else {
        log(LogLevel::kNotice, "rdbLoadObject skipping empty key: %s", key_.c_str());
      }
      break;
    case RdbLoaded::kOk: {
      const Step step = add(k, e);
      if (step != Step::kNext) return step;
    }
  }
  between_keys();
  return cancelled_ ? Step::kShort : Step::kNext;
}

bool RdbLoader::drop_due_fields(Entry* e) {
  if (e->type() != Type::kHash || !hash_has_deadlines(e->collection())) return true;
  std::array<HashField*, Keyspace::kMaxFields> due;
  Collection c = e->collection();
  while (const size_t n = hash_take_due(&c, began_ms_, due.data(), due.size())) {
    e->set_collection(c);
    if (options_.propagate_expired) {
      std::vector<Slice> names;
      names.reserve(n);
      for (size_t i = 0; i < n; i++) names.push_back(due[i]->field());
      KeyspaceLoader(ks_).propagate_expired_fields(*db_, key_, names);
    }
    for (size_t i = 0; i < n; i++) HashField::destroy(due[i]);
  }
  if (hash_size(c) > 0) return true;
  emptied_hashes_++;
  value_destroy(e);
  return false;
}

RdbLoader::Step RdbLoader::add(const KeyRef& k, Entry* e) {
  if (options_.drop_expired) {
    if (!drop_due_fields(e)) return Step::kNext;
    if (e->expire_ms() != kNoExpiry && e->expire_ms() < began_ms_) {
      if (options_.propagate_expired) KeyspaceLoader(ks_).propagate_expired(*db_, key_);
      value_destroy(e);
      progress_.keys_expired++;
      return Step::kNext;
    }
  }
  if (options_.compression != nullptr) e = options_.compression->compress(*db_, e);
  if (!KeyspaceLoader(ks_).insert(*db_, k, e)) {
    if (!options_.replace_duplicates) {
      value_destroy(e);
      if (options_.hide_user_data) {
        log(LogLevel::kWarning, "RDB has duplicated key in DB %d", db_->id());
      } else {
        log(LogLevel::kWarning, "RDB has duplicated key '%s' in DB %d", key_.c_str(), db_->id());
      }
      log(LogLevel::kWarning, "Duplicated key found in RDB file");
      return end_with(RdbLoadResult::kExit);
    }
    KeyspaceLoader(ks_).remove(*db_, k);
    KeyspaceLoader(ks_).insert(*db_, k, e);
  }
  progress_.keys_loaded++;
  ks_.set_access(e, attributes_.frequency, attributes_.idle_s);
  return Step::kNext;
}

}  // namespace kvasir
