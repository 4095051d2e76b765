// Implements src/native/aof.ts.
#include <cerrno>
#include <cstring>

#include "base/system/clock.h"
#include "commands/memory_room.h"
#include "generated.h"
#include "keyspace/keyspace_loader.h"
#include "types/json/document.h"
#include "types/json/writer.h"

namespace kvasir::js {

namespace {

uint64_t now_ms() { return mono_us() / 1000; }

// Without this offset, a start after a power loss would find none, or that of an earlier history. It is
// synced at once, while little else is dirty. The writer handles a failure like that of any other write.
void sync_first_offset(AofWriter& aof) { (void)aof.flush_and_sync(now_ms()); }

Sha1::Digest digest_document(int db, const Entry& e) {
  json::Writer writer;
  writer.value(json::root_of(e.collection()));
  Sha1::Digest digest{};
  digest_mix(&digest, std::to_string(db) + ' ' + std::to_string(e.expire_ms()));
  digest_mix(&digest, e.key());
  digest_mix(&digest, writer.text());
  return digest;
}

}  // namespace

AofLockResult AofBinding::lock(const std::string& directory, const std::string& appendfilename) {
  const AofLock::Result outcome = kept.aof_lock.acquire(directory, appendfilename);
  return {.outcome = outcome, .error = outcome == AofLock::Result::kFailed ? strerror(errno) : ""};
}

void AofBinding::unlock() { kept.aof_lock.release(); }

void AofBinding::open(int fd, uint64_t size) { engine.aof.open(fd, size, now_ms()); }

void AofBinding::start_increment(int fd) {
  engine.aof.open(fd, 0, now_ms());
  engine.aof.note_offset();
  if (engine.aof.records_offsets) sync_first_offset(engine.aof);
}

void AofBinding::record_offsets(bool on) {
  engine.aof.records_offsets = on;
  if (!on) return;
  engine.aof.note_offset();
  sync_first_offset(engine.aof);
  reactor.poller().wake();
}

void AofBinding::mark_loadable() { engine.aof.mark_loadable(); }

void AofBinding::start_sync() {
  engine.aof.flush_and_start_sync(now_ms());
  kept.aof_sync_goal = engine.aof.end();
}

bool AofBinding::has_synced() {
  AofWriter& aof = engine.aof;
  // This collects the results. The next turn handles a failure.
  (void)aof.flush(now_ms());
  if (aof.is_durable(kept.aof_sync_goal)) return true;
  // An fsync that was running already may have covered less.
  if (aof.pending_syncs() == 0) aof.flush_and_start_sync(now_ms());
  return false;
}

bool AofBinding::flush() { return engine.aof.flush(now_ms(), true); }

bool AofBinding::sync() { return engine.aof.flush_and_sync(now_ms()); }

void AofBinding::stop() { engine.aof.stop(now_ms()); }

void AofBinding::discard() { engine.aof.discard(); }

void AofBinding::clear_keyspace() { KeyspaceLoader(core.keyspace).clear(false); }

void AofBinding::set_saving(bool is_saving) { engine.aof.saving = engine.journal.saving = is_saving; }

void AofBinding::set_loading(bool loading, uint64_t total_bytes) {
  if (loading) {
    engine.loading.announce(total_bytes);
  } else {
    engine.loading.end();
  }
}

void AofBinding::extend_loading(bool extended) {
  engine.core.keyspace.mode.load = extended ? ServerMode::Load::kBlocking : ServerMode::Load::kNone;
}

AofWriterState AofBinding::state() {
  const AofWriter& aof = engine.aof;
  return {.size = aof.size(),
          .waiting = aof.waiting(),
          .pending_syncs = aof.pending_syncs(),
          .blocking_sync_us = aof.blocking_sync_us(),
          .delayed_syncs = aof.delayed_syncs(),
          .error = aof.write_error(),
          .needs_rewrite = aof.needs_rewrite(),
          .nested = engine.dispatcher.nested()};
}

void AofBinding::assume_dialect(const ModuleDialect& dialect) {
  if (core.dialects.of_file == ModuleDialect::kValkey) return;
  core.dialects.of_file = dialect;
  core.dialects.marks_every_write = true;
}

std::string AofBinding::digest_documents() {
  Sha1::Digest all{};
  for (int i = 0; i < core.keyspace.databases(); i++) {
    Database& db = core.keyspace.db(i);
    if (db.size() == 0) continue;
    for (int s = db.next_slot(KeyIndex::kAll, 0); s >= 0; s = db.next_slot(KeyIndex::kAll, s + 1)) {
      EntryDict::ConstIterator it(db.slot(s)->keys);
      while (const Entry* e = it.next()) {
        if (e->type() != kJson) continue;
        const Sha1::Digest one = digest_document(i, *e);
        digest_xor(&all, {reinterpret_cast<const char*>(one.data()), one.size()});
      }
    }
  }
  return {all.begin(), all.end()};
}

void AofBinding::begin_load(int fd, const AofPart& part) {
  kept.aof_loader.reset();
  const AofReader::Options options{.end = part.end.value_or(UINT64_MAX),
                                   .verifies = !part.is_excerpt.value_or(false)};
  kept.aof_loader = std::make_unique<AofLoader>(&engine, fd, part.begin, options);
}

AofLoadStep AofBinding::continue_load(uint64_t budget_us) {
  if (kept.aof_loader == nullptr) throw Napi::Error::New(env, "no AOF is being loaded");
  AofLoader& loader = *kept.aof_loader;
  const uint64_t errors = core.counters.unexpected_errors;
  const AofLoader::Status status = loader.run(budget_us);
  engine.loading.note(loader.offset());
  AofLoadStep step{.status = status,
                   .offset = loader.offset(),
                   .valid_up_to = loader.valid_up_to(),
                   .in_transaction = loader.in_transaction(),
                   .error = loader.error(),
                   .command_failed = core.counters.unexpected_errors != errors,
                   .writes = loader.writes(),
                   .memory_at_limit = spare_memory(core) == 0 ? used_memory() : 0,
                   .selects = loader.selects(),
                   .selects_before_guess = loader.selects_before_guess()};
  if (loader.replication_offset() >= 0 && !engine.aof.active())
    kept.aof_loaded_offset = loader.replication_offset();
  if (status != AofLoader::Status::kMore) kept.aof_loader.reset();
  return step;
}

void AofBinding::begin_standalone_replay() { core.keyspace.standalone_replay = StandaloneReplay::kRunning; }

bool AofBinding::end_standalone_replay() {
  return std::exchange(core.keyspace.standalone_replay, StandaloneReplay::kNone) ==
         StandaloneReplay::kHasCrossedSlots;
}

Number AofBinding::loaded_offset() { return kept.aof_loaded_offset; }

}  // namespace kvasir::js
