#include "engine/persistence/background_save.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/system/clock.h"
#include "base/threads/background.h"
#include "persist/aof/aof_save.h"
#include "persist/aof/aof_writer.h"
#include "search/index/saved_indexes.h"
#include "state/core.h"
#include "state/events.h"

namespace kvasir {

struct BackgroundSaves::Job {
  Job(int number, int fd, Core* core, const Options& options, int64_t annotation)
      : id(number),
        for_aof(options.form == Form::kCommands || options.rdb.header.aof_base),
        key_delay_us(options.key_delay_us),
        writer(std::make_unique<FileWriter>(fd, options.file)) {
    if (options.form == Form::kCommands) {
      auto file = std::make_unique<AofFileTarget>(writer.get(), core->libraries,
                                                  options.rdb.header.slots.imports, annotation);
      file->preamble = search::definition_commands(*core->search);
      target = std::move(file);
    } else {
      auto file = std::make_unique<RdbFileTarget>(&core->keyspace, writer.get(), options.rdb);
      rdb = file.get();
      target = std::move(file);
    }
  }
  int id;
  bool for_aof;
  int64_t key_delay_us;
  std::unique_ptr<FileWriter> writer;
  std::unique_ptr<SnapshotTarget> target;
  RdbFileTarget* rdb = nullptr;        // `target`, if it writes an RDB file
  std::unique_ptr<SnapshotWalk> walk;  // null once the writer has all data
  bool exhausted = false;              // the walk has nothing more to deliver
  uint64_t due_us = 0;
  size_t peak_memory = 0;
};

BackgroundSaves::BackgroundSaves(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}
BackgroundSaves::~BackgroundSaves() = default;

int BackgroundSaves::begin(const std::string& path, const Options& options, int* id) {
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
  if (fd < 0) return errno;
  return begin(fd, options, id);
}

int BackgroundSaves::begin(int fd, const Options& options, int* id) {
  const int64_t annotation = parts_.aof.timestamps ? core_.wall_s : 0;
  auto job = std::make_unique<Job>(next_id_, fd, &core_, options, annotation);
  job->walk = core_.keyspace.start_walk(job->target.get(), [&](int) { return !options.without_data; });
  if (job->walk == nullptr) return EAGAIN;
  *id = next_id_++;
  if (jobs_.empty()) slice_end_us_ = mono_us();
  jobs_.push_back(std::move(job));
  return 0;
}

void BackgroundSaves::cancel(int id) {
  const auto at = std::ranges::find_if(jobs_, [id](const auto& job) { return job->id == id; });
  if (at == jobs_.end()) return;
  // Destroying the writer joins its thread, which may be blocked on the disk.
  std::shared_ptr<FileWriter> writer = std::move((*at)->writer);
  writer->abandon();
  jobs_.erase(at);
  run_on_disk_thread([last = std::move(writer)] {});
}

BackgroundSaves::Progress BackgroundSaves::progress() const {
  Progress sum{0, 0};
  for (const auto& job : jobs_) {
    if (job->walk == nullptr) continue;
    sum.keys += job->walk->keys();
    sum.delivered += job->walk->delivered();
  }
  return sum;
}

uint64_t BackgroundSaves::due_us() const {
  uint64_t due = 0;
  for (const auto& job : jobs_) due = due == 0 ? job->due_us : std::min(due, job->due_us);
  return due;
}

bool BackgroundSaves::run() {
  if (jobs_.empty()) return false;
  const uint64_t turn_us = mono_us() - slice_end_us_;
  const uint64_t share_us =
      std::max(std::clamp(turn_us, kMinSliceUs, kMaxSliceUs), turn_us / kLongTurnDivisor);
  const uint64_t slice = share_us / jobs_.size();
  bool more = false;
  for (size_t i = 0; i < jobs_.size();) {
    Job& job = *jobs_[i];
    const uint64_t began = mono_us();
    if (job.walk != nullptr && job.walk->error() != 0) job.due_us = began;
    if (began >= job.due_us && run_slice(job, began, began + slice)) more = true;
    job.peak_memory = std::max(job.peak_memory, core_.keyspace.snapshot_memory().peak());
    if (job.walk != nullptr || !job.writer->done()) {
      i++;
      continue;
    }
    const std::unique_ptr<Job> ended = std::move(jobs_[i]);
    jobs_.erase(jobs_.begin() + static_cast<std::ptrdiff_t>(i));
    report(*ended);
  }
  slice_end_us_ = mono_us();
  return more;
}

bool BackgroundSaves::run_slice(Job& job, uint64_t now_us, uint64_t until_us) {
  while (step(job, now_us, std::min(until_us, now_us + kMaxSliceUs))) {
    now_us = mono_us();
    if (now_us >= until_us) return true;
  }
  return false;
}

bool BackgroundSaves::step(Job& job, uint64_t now_us, uint64_t until_us) {
  job.due_us = now_us + kPauseUs;
  if (job.walk == nullptr) return false;
  if (job.walk->error() != 0)
    job.writer->fail(job.walk->is_given_up() ? "given-up" : "rdbSaveRio", job.walk->error());
  const bool failed = job.writer->error().operation != nullptr || job.walk->refused();
  while (!failed && job.exhausted && job.rdb != nullptr && job.rdb->write_trailer_field()) {
    if (job.writer->crowded()) return false;
    if (mono_us() < until_us) continue;
    job.due_us = now_us;
    return true;
  }
  if (failed || job.exhausted) {
    // Until then, writes can add to the memory of the queued strings, so the walk stays to be given up.
    if (!failed && job.writer->crowded()) return false;
    failed ? job.writer->finish() : job.target->end();
    job.walk.reset();
    return false;
  }
  if (job.writer->crowded()) return false;
  job.exhausted = !job.walk->step(until_us);
  job.due_us = now_us + job.walk->take_delay_us(job.key_delay_us);
  return job.key_delay_us == 0 && !job.walk->waiting();
}

void BackgroundSaves::report(Job& job) {
  (job.for_aof ? last_peak_memory_.aof : last_peak_memory_.rdb) = job.peak_memory;
  Hooks& hooks = *core_.hooks;
  const FileWriter::Error error = job.writer->error();
  if (job.rdb != nullptr && job.rdb->unstorable()) {
    const std::string key = std::to_string(job.rdb->unstorable_db()) + " " + *job.rdb->unstorable();
    hooks.emit(SaveFailedEvent{job.id, "unstorable", key});
  } else if (error.operation != nullptr) {
    hooks.emit(SaveFailedEvent{job.id, error.operation, strerror(error.number)});
  } else {
    hooks.emit(SavedEvent{job.id});
  }
}

}  // namespace kvasir
