// Implements src/native/rdb.ts.
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "../interrupt.h"
#include "generated.h"
#include "keyspace/memory.h"
#include "persist/aof/aof_save.h"
#include "persist/rdb/rdb_save.h"
#include "search/index/saved_indexes.h"

namespace kvasir::js {

namespace {

RdbAccess access_kind(const EvictionRule& rule) {
  if (rule.order == EvictionOrder::kLru) return RdbAccess::kIdle;
  return rule.order == EvictionOrder::kLfu ? RdbAccess::kFrequency : RdbAccess::kNone;
}

// rdb-key-save-delay: µs after every key. If negative, 1 µs per that many keys on average.
void delay(int64_t us) {
  if (us > 0) {
    usleep(static_cast<useconds_t>(us));
  } else if (us < 0 && std::rand() % -us == 0) {  // NOLINT: any number will do
    usleep(1);
  }
}

FileWriter::Options file_options(const Core& core, const SaveFileOptions& how) {
  FileWriter::Options options;
  options.compress = !how.commands && core.settings.rdb_compression;
  options.checksum = !how.commands && core.settings.rdb_checksum && !how.skip_checksum.value_or(false);
  options.incremental_fsync = how.incremental_fsync;
  options.memory = &core.keyspace.snapshot_memory();
  options.keep_cache = how.keep_cache;
  if (how.cpus) options.cpus = *how.cpus;
  return options;
}

ChangingSlots changing_slots(const SaveFileOptions& how) {
  ChangingSlots slots;
  slots.open = how.open_slots.value_or("");
  if (!how.slot_imports) return slots;
  for (const auto& [name, ends] : *how.slot_imports) {
    SlotImport one{name, {}};
    for (size_t i = 0; i + 1 < ends.size(); i += 2) one.ranges.emplace_back(ends[i], ends[i + 1]);
    slots.imports.push_back(std::move(one));
  }
  return slots;
}

RdbFileTarget::Options target_options(const Core& core, const SaveFileOptions& how) {
  RdbFileTarget::Options to;
  to.header.aof_base = how.aof_base;
  to.header.server_version = core.settings.server_version;
  to.header.time_s = wall_ms() / 1000;
  to.header.used_memory = used_memory();
  to.header.libraries = core.libraries;
  to.header.slots = changing_slots(how);
  to.access = access_kind(core.settings.eviction);
  if (how.short_back_lengths.value_or(false)) to.back_length = BackLength::kShort;
  if (how.version) to.header.version = static_cast<uint16_t>(*how.version);
  if (how.replication_id) {
    to.header.replication =
        RdbReplication{how.stream_db.value_or(0), *how.replication_id, how.replication_offset.value_or(0)};
  }
  if (how.without_functions.value_or(false)) to.header.libraries = {};
  if (!how.without_data.value_or(false)) {
    to.header.fields = search::definition_fields(*core.search);
    to.trailer = search::graph_fields(*core.search);
  }
  // First, because read_header() ends at the fields of the indexes.
  for (const auto& [name, value] : how.header.value_or(std::vector<HeaderField>()))
    to.header.fields.insert(to.header.fields.begin(), {name, value});
  return to;
}

BackgroundSaves::Options save_options(const Core& core, const SaveFileOptions& how) {
  BackgroundSaves::Options options;
  options.file = file_options(core, how);
  options.rdb = target_options(core, how);
  options.key_delay_us = core.settings.rdb_key_save_delay_us;
  options.without_data = how.without_data.value_or(false);
  if (how.commands) options.form = BackgroundSaves::Form::kCommands;
  return options;
}

SaveFailure save_failure(const char* operation, int error) {
  return {.operation = operation, .error = strerror(error)};
}

}  // namespace

std::optional<SaveFailure> RdbBinding::save_now(const std::string& path, const SaveFileOptions& how) {
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
  if (fd < 0) return save_failure("open", errno);
  std::optional<ExitOnInterrupt> interrupt;
  if (how.interrupt) {
    const SignalLine& line = *how.interrupt;
    interrupt.emplace(ExitOnInterrupt::Line{line.logfile, line.before, line.after}, path);
  }
  FileWriter writer(fd, file_options(core, how));
  std::unique_ptr<SnapshotTarget> target;
  RdbFileTarget::Options to = target_options(core, how);
  if (how.commands) {
    const int64_t annotation = engine.aof.timestamps ? wall_ms() / 1000 : 0;
    auto file =
        std::make_unique<AofFileTarget>(&writer, core.libraries, to.header.slots.imports, annotation, true);
    file->preamble = search::definition_commands(*core.search);
    target = std::move(file);
  } else {
    to.wait = true;
    target = std::make_unique<RdbFileTarget>(&core.keyspace, &writer, to);
  }
  const int64_t pause_us = core.settings.rdb_key_save_delay_us;
  deliver_all(core.keyspace, *target, [&] {
    if (pause_us != 0) delay(pause_us);
  });
  // The writer must be finished after a failure too.
  writer.finish();
  writer.wait();
  const FileWriter::Error error = writer.error();
  if (error.operation == nullptr) return std::nullopt;
  return save_failure(error.operation, error.number);
}

std::variant<int, SaveFailure> RdbBinding::begin_save(const std::string& path, const SaveFileOptions& how) {
  int id = 0;
  const int error = engine.saves.begin(path, save_options(core, how), &id);
  if (error != 0) return save_failure("open", error);
  reactor.poller().wake();
  return id;
}

std::variant<int, SaveFailure> RdbBinding::begin_sync(const std::vector<uint64_t>& replicas,
                                                      const SaveFileOptions& how) {
  const int fd = reactor.replica_feed().open_dataset_pipe(replicas);
  if (fd < 0) return save_failure("pipe", errno);
  BackgroundSaves::Options options = save_options(core, how);
  options.file.to_pipe = true;
  int id = 0;
  if (const int error = engine.saves.begin(fd, options, &id); error != 0) {
    reactor.replica_feed().close_dataset_pipe();
    return save_failure("walk", error);
  }
  reactor.poller().wake();
  return id;
}

void RdbBinding::cancel_save(int save) { engine.saves.cancel(save); }

int RdbBinding::needed_version() {
  uint16_t version = kRdbVersion;
  for (int db = 0; db < core.keyspace.databases(); db++)
    version = rdb_version_for(core.keyspace.db(db), version);
  return version;
}

void RdbBinding::mark_saved(uint64_t changes) { core.keyspace.forget_changes(changes); }

std::optional<std::variant<RdbLoadResult, OpenFailure>> RdbBinding::load(const std::string& path,
                                                                         const LoadOptions& how) {
  RdbLoadOptions options;
  options.empty_first = how.empty;
  options.empty_lazily = how.empty_lazily;
  options.replace_duplicates = how.merge;
  options.drop_expired = !core.keyspace.mode.replica && !how.aof_base;
  options.propagate_expired = how.propagate;
  options.from_primary = how.from_primary;
  const int error = engine.loading.begin(path, options);
  if (error != 0) return OpenFailure{.error = error == ENOENT ? "" : strerror(error)};
  if (how.now) engine.loading.run_to_end();
  if (how.now || engine.loading.run_first()) return engine.loading.result();
  reactor.poller().wake();
  return std::nullopt;
}

std::variant<Napi::Buffer<char>, SaveFailure> RdbBinding::save_to_memory() {
  const int fd = memfd_create("kvasir-snapshot", MFD_CLOEXEC);
  // The writer closes its own descriptor.
  const int copy = fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
  if (copy < 0) {
    SaveFailure failure = save_failure("open", errno);
    if (fd >= 0) ::close(fd);
    return failure;
  }
  FileWriter::Options to_file;
  to_file.compress = to_file.checksum = false;
  to_file.to_pipe = true;
  FileWriter writer(copy, to_file);
  RdbFileTarget::Options to = target_options(core, {});
  to.wait = true;
  if (to.access == RdbAccess::kNone) to.access = RdbAccess::kIdle;
  RdbFileTarget target(&core.keyspace, &writer, to);
  deliver_all(core.keyspace, target, [] {});
  writer.finish();
  writer.wait();
  FileWriter::Error error = writer.error();
  const size_t size = writer.written();
  void* const bytes =
      error.operation == nullptr ? mmap(nullptr, size, PROT_READ, MAP_SHARED, fd, 0) : nullptr;
  if (bytes == MAP_FAILED) error = {"mmap", errno};
  ::close(fd);
  if (error.operation != nullptr) return save_failure(error.operation, error.number);
  const auto unmap = [size](void* mapped) { munmap(mapped, size); };
  const std::unique_ptr<void, decltype(unmap)> mapping(bytes, unmap);
  return Napi::Buffer<char>::Copy(env, static_cast<const char*>(bytes), size);
}

bool RdbBinding::stage_from_memory(const Napi::Buffer<char>& rdb) {
  if (engine.loading.active() || core.is_loading()) return false;
  Loading::Pushed how;
  how.options.drop_expired = false;
  how.options.from_file = false;
  how.aside = how.serving = true;
  how.total = rdb.Length();
  engine.loading.begin_pushed(how);
  engine.loading.push({rdb.Data(), rdb.Length()});
  engine.loading.push_end(true);
  engine.loading.run_to_end();
  // Ends the load.
  engine.loading.run();
  return engine.loading.result() == RdbLoadResult::kOk;
}

LoadStats RdbBinding::loading() {
  const LoadProgress& p = engine.loading.progress();
  const RdbReplication& r = engine.loading.replication();
  return {.active = core.is_loading(),
          .start_time = engine.loading.began_s(),
          .total_bytes = p.total_bytes,
          .loaded_bytes = p.loaded_bytes,
          .used_memory = p.used_memory,
          .keys_loaded = p.keys_loaded,
          .keys_expired = p.keys_expired,
          .aside = core.is_loading_aside(),
          .replication_id = r.id,
          .replication_offset = r.offset,
          .stream_db = r.stream_db,
          .refusal = p.refusal};
}

bool RdbBinding::lock(const std::string& directory, const std::string& dbfilename) {
  kept.rdb_lock.release();
  return kept.rdb_lock.acquire(directory, dbfilename) != AofLock::Result::kBusy;
}

void RdbBinding::unlock() { kept.rdb_lock.release(); }

}  // namespace kvasir::js
