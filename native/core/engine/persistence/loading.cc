#include "engine/persistence/loading.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <limits>

#include "base/system/file_size.h"
#include "commands/memory_room.h"
#include "commands/source_rules.h"
#include "engine/stats/load_samples.h"
#include "engine/tier/tier.h"
#include "keyspace/keyspace_loader.h"
#include "persist/rdb/rdb_load.h"
#include "search/index/saved_indexes.h"
#include "state/core.h"
#include "state/events.h"
#include "types/hash/shared_names.h"

namespace kvasir {

namespace {

// Slices can be long during a load: clients only get errors, which are not urgent.
constexpr uint64_t kSliceUs = 10000;
// Shorter slices while clients are served during the load.
constexpr uint64_t kServingSliceUs = 1000;
// Each push() moves the buffered input in memory, so the buffer is kept small.
constexpr size_t kMaxBufferedBytes = 512 * 1024;

// Discards the events of the separate keyspace that a load with `aside` fills.
Signals muted_signals;

}  // namespace

Loading::Loading(Core* core, const Parts& parts)
    : core_(*core), parts_(parts), make_room_([this] { parts_.tier->make_room(); }) {}

Loading::~Loading() {
  loader_.reset();
  if (fd_ >= 0) ::close(fd_);
}

int Loading::begin(const std::string& path, RdbLoadOptions options) {
  if (active()) return EBUSY;
  fd_ = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd_ < 0) return errno;
  const std::optional<uint64_t> size = regular_file_size(fd_);
  if (size) posix_fadvise(fd_, 0, 0, POSIX_FADV_SEQUENTIAL);
  loader_ = std::make_unique<RdbLoader>(&core_.keyspace, &core_.settings.encodings, &core_.libraries,
                                        with_settings(options));
  loader_->read(fd_, size.value_or(RdbSource::kUnknown));
  due_us_ = 0;
  if (!announced_) begin_progress(loader_->progress().total_bytes);
  return 0;
}

RdbLoadOptions Loading::with_settings(RdbLoadOptions options) const {
  options.strict_version = core_.settings.rdb_version_check_strict;
  options.verify_checksum = core_.settings.rdb_checksum && !core_.debug.skip_checksum_validation;
  options.hide_user_data = core_.settings.hide_user_data_from_log;
  const int64_t system_ms = wall_ms();
  options.clock_offset_ms = core_.clock.unix_us(system_ms * 1000) / 1000 - system_ms;
  options.pace = &core_.settings.load_pace;
  options.compression = core_.compression.get();
  options.after_key = parts_.tier == nullptr ? nullptr : &make_room_;
  return options;
}

void Loading::begin_progress(uint64_t bytes) {
  began_s_ = core_.wall_s;
  progress_ = {};
  progress_.total_bytes = bytes;
  before_ = 0;
  has_warned_of_growth_ = false;
  core_.keyspace.mode.load = ServerMode::Load::kBlocking;
}

void Loading::announce(uint64_t bytes) {
  announced_ = true;
  core_.dialects.of_file.reset();
  core_.dialects.file_has_fixes = false;
  begin_progress(bytes);
}

void Loading::note(uint64_t bytes) {
  // A count that goes backwards means that the next file has begun.
  const uint64_t loaded = before_ + bytes;
  if (loaded < progress_.loaded_bytes) before_ = progress_.loaded_bytes;
  progress_.loaded_bytes = before_ + bytes;
  // The size in the file's header says nothing about the commands that follow.
  warn_of_growth(0);
}

// No file names the setting with which it fitted. The kernel may end the process soon after this, at every
// start.
void Loading::warn_of_growth(size_t used_when_saved) {
  constexpr size_t kExcessPercent = 110;
  const Settings& settings = core_.settings;
  // A tier has its own warnings.
  if (has_warned_of_growth_ || core_.tier != nullptr || aside_ != nullptr) return;
  const size_t used = used_memory();
  if (used <= used_when_saved / 100 * kExcessPercent) return;
  const bool is_over = used > data_limit(settings.maxmemory, settings.system_memory) / 100 * kExcessPercent;
  if (!is_over && (used <= kMinWorkingMemory || spare_memory(core_) > 0)) return;
  has_warned_of_growth_ = true;
  core_.log(
      LogLevel::kWarning,
      "The data that is being loaded exceeds maxmemory, or nearly fills the system's memory. It may have "
      "been smaller on the server that wrote it. If that server had value-compression or a tier, use the "
      "same setting here.");
}

void Loading::end() {
  ModuleDialects& dialects = core_.dialects;
  if (announced_ && !dialects.of_file) dialects.marks_every_write = true;
  announced_ = false;
  SharedNames::end_load();
  if (aside_ == nullptr) core_.watched.loaded();
  core_.keyspace.mode.load = ServerMode::Load::kNone;
}

// ------------------------------------------------------------------ pushed

void Loading::begin_pushed(const Pushed& how) {
  Keyspace* into = &core_.keyspace;
  std::vector<std::string>* libraries = &core_.libraries;
  if (how.aside) {
    aside_ = std::make_unique<Keyspace>(into->databases(), into->clustered(), &muted_signals);
    aside_->whole = into->whole;
    // Copies the state from which new entries are initialized.
    aside_->mode = {.load = ServerMode::Load::kBlocking, .replica = true};
    aside_->now_ms = into->now_ms;
    aside_->lru_clock = into->adaptive != nullptr ? into->initial_access() : into->lru_clock;
    aside_->lfu_clock = into->lfu_clock;
    if (into->adaptive == nullptr) aside_->access_data = into->access_data;
    staged_libraries_.clear();
    into = aside_.get();
    libraries = &staged_libraries_;
  }
  loader_ =
      std::make_unique<RdbLoader>(into, &core_.settings.encodings, libraries, with_settings(how.options));
  loader_->expect_pushes();
  due_us_ = 0;
  begin_progress(how.total);
  pushed_ = expects_pushes_ = starving_ = true;
  if (how.serving) core_.keyspace.mode.load = ServerMode::Load::kAside;
}

// A loader that has run out of input needs the rest of an element, however large, so it gets no backpressure.
bool Loading::has_enough() const {
  return loader_ != nullptr && !loader_->starving() && loader_->source().buffered() >= kMaxBufferedBytes;
}

void Loading::push(Slice bytes) {
  if (!expects_pushes_) return;
  if (loader_ == nullptr) {
    // The loader has already reached the end of the RDB data.
    push_end(false);
    return;
  }
  starving_ = false;
  if (!loader_->source().push(bytes)) push_end(false);
}

void Loading::push_end(bool complete) {
  if (!expects_pushes_) return;
  expects_pushes_ = false;
  if (loader_ != nullptr) {
    loader_->source().push_end();
    starving_ = false;
  } else if (!complete) {
    note_broken_end();
  }
}

// The RDB data and the transfer that frames it did not end at the same byte.
void Loading::note_broken_end() {
  core_.log(LogLevel::kWarning, "Replication stream EOF marker is broken");
  result_ = RdbLoadResult::kFailed;
}

void Loading::cancel() {
  if (!active()) return;
  loader_.reset();
  expects_pushes_ = pushed_ = false;
  if (fd_ >= 0) ::close(std::exchange(fd_, -1));
  result_ = RdbLoadResult::kFailed;
  end();
}

void Loading::swap_in_staged() {
  KeyspaceLoader(core_.keyspace).exchange(*aside_);
  KeyspaceLoader(core_.keyspace).mark_unsaved();
  core_.watched.loaded();
  core_.libraries.swap(staged_libraries_);
  search::adopt_loaded_indexes(core_, std::exchange(staged_search_fields_, {}));
  discard_staged();
}

void Loading::discard_staged() {
  if (aside_ == nullptr) return;
  aside_->flush(-1, true);
  aside_.reset();
  staged_search_fields_.clear();
  staged_libraries_.clear();
}

// ------------------------------------------------------------------ slices

bool Loading::step(uint64_t until_us) {
  const bool more = loader_->run(until_us);
  const uint64_t total = progress_.total_bytes;
  progress_ = loader_->progress();
  if (announced_) progress_.total_bytes = total;
  due_us_ = loader_->resume_at_us();
  starving_ = more && loader_->starving();
  parts_.load.note_used();
  for (const RdbLoader::Line& line : loader_->take_lines()) core_.log(line.level, "%s", line.text.c_str());
  warn_of_growth(progress_.used_memory);
  if (more) return true;
  result_ = loader_->result();
  core_.dialects.of_file = progress_.by_redis ? ModuleDialect::kRedis : ModuleDialect::kValkey;
  core_.dialects.marks_every_write |= progress_.by_redis;
  core_.dialects.file_has_fixes = has_recent_fixes(progress_.valkey_version.c_str());
  replication_ = loader_->replication();
  slots_ = loader_->slots();
  if (aside_ != nullptr) {
    staged_search_fields_ = loader_->take_search_fields();
  } else {
    search::adopt_loaded_indexes(core_, loader_->take_search_fields());
  }
  const bool surplus = pushed_ && loader_->source().buffered() > 0;
  loader_.reset();
  if (surplus && result_ == RdbLoadResult::kOk) note_broken_end();
  if (pushed_) return false;
  // Drops the file from the page cache; it will not be read again soon.
  if (result_ == RdbLoadResult::kOk) posix_fadvise(fd_, 0, 0, POSIX_FADV_DONTNEED);
  ::close(fd_);
  fd_ = -1;
  if (!announced_) end();
  return false;
}

bool Loading::run() {
  if (!active() && !pushed_) return false;
  if (loader_ != nullptr) {
    const uint64_t now = mono_us();
    if (now < due_us() || starving_) return false;
    if (step(now + (core_.is_loading_aside() ? kServingSliceUs : kSliceUs))) {
      return due_us() == 0 && !starving_;
    }
  }
  // A pushed load is complete only once push_end() has been called too.
  if (expects_pushes_ && result_ == RdbLoadResult::kOk) return false;
  finish();
  return true;
}

void Loading::finish() {
  expects_pushes_ = false;
  if (pushed_) {
    if (result_ == RdbLoadResult::kOk && aside_ == nullptr) KeyspaceLoader(core_.keyspace).mark_unsaved();
    end();
  }
  pushed_ = false;
  core_.hooks->emit(LoadedEvent{result_});
}

bool Loading::run_first() { return !step(mono_us() + kSliceUs); }

void Loading::run_to_end() {
  while (step(std::numeric_limits<uint64_t>::max())) {
    const uint64_t now = mono_us();
    if (due_us() > now) usleep(static_cast<useconds_t>(due_us() - now));
  }
}

}  // namespace kvasir
