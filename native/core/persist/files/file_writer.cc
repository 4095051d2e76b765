#include "persist/files/file_writer.h"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/system/sync_range.h"
#include "base/threads/thread_cpus.h"

namespace kvasir {

namespace {

// The bytes written between two write-backs. This bounds the dirty pages that the final sync has to wait for.
constexpr uint64_t kSyncEvery = 4 * 1024 * 1024;
constexpr size_t kMaxSpareChunks = 4;

}  // namespace

FileWriter::FileWriter(int fd, Options options)
    : options_(std::move(options)),
      read_ahead_(options_.memory == nullptr
                      ? kMaxWaitingBytes
                      : std::min(kMaxWaitingBytes, options_.memory->read_ahead_limit())),
      fd_(fd),
      coder_(options_.compress, options_.checksum, [this](Slice bytes) { return write_bytes(bytes); }) {
  thread_ = std::thread([this] { run(); });
  pthread_setname_np(thread_.native_handle(), "kvasir-save");
}

FileWriter::~FileWriter() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!ending_) abandoned_ = true;
    ending_ = true;
    work_.notify_one();
  }
  thread_.join();
}

void FileWriter::abandon() {
  const std::lock_guard<std::mutex> lock(mutex_);
  ending_ = abandoned_ = true;
  work_.notify_one();
}

std::unique_ptr<Chunk> FileWriter::take_chunk() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!spare_.empty()) {
      std::unique_ptr<Chunk> chunk = std::move(spare_.back());
      spare_.pop_back();
      return chunk;
    }
  }
  auto chunk = std::make_unique<Chunk>(options_.memory);
  chunk->bytes.reserve(ChunkSink::kChunkBytes + ChunkSink::kChunkBytes / 4);
  return chunk;
}

void FileWriter::push(std::unique_ptr<Chunk> chunk) {
  if (chunk->empty()) return;
  full() ? chunk->park() : chunk->update_charge();
  const std::lock_guard<std::mutex> lock(mutex_);
  if (error_.operation != nullptr) return;
  waiting_bytes_ += chunk->size();
  waiting_.push_back(std::move(chunk));
  work_.notify_one();
}

bool FileWriter::crowded() {
  const std::lock_guard<std::mutex> lock(mutex_);
  was_backlogged_ = full();
  return was_backlogged_;
}

void FileWriter::wait_for_room() {
  std::unique_lock<std::mutex> lock(mutex_);
  progress_.wait(lock, [this] { return !full(); });
}

void FileWriter::finish() {
  const std::lock_guard<std::mutex> lock(mutex_);
  ending_ = true;
  work_.notify_one();
}

void FileWriter::wait() {
  std::unique_lock<std::mutex> lock(mutex_);
  progress_.wait(lock, [this] { return done(); });
}

FileWriter::Error FileWriter::error() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return error_;
}

// ------------------------------------------------------------------ the thread

std::unique_ptr<Chunk> FileWriter::next() {
  std::unique_lock<std::mutex> lock(mutex_);
  work_.wait(lock, [this] { return ending_ || !waiting_.empty(); });
  if (abandoned_ || waiting_.empty()) return nullptr;
  std::unique_ptr<Chunk> chunk = std::move(waiting_.front());
  waiting_.pop_front();
  return chunk;
}

void FileWriter::run() {
  // Nonexistent CPUs are ignored.
  if (!options_.cpus.empty()) run_thread_on(options_.cpus);
  while (std::unique_ptr<Chunk> chunk = next()) {
    const size_t size = chunk->size();
    if (error().operation == nullptr) write_chunk(*chunk);
    chunk->clear();
    const bool reusable = chunk->bytes.capacity() <= 4 * ChunkSink::kChunkBytes;
    bool room;
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      waiting_bytes_ -= size;
      if (reusable && spare_.size() < kMaxSpareChunks) spare_.push_back(std::move(chunk));
      room = was_backlogged_ && !full();
      if (room) was_backlogged_ = false;
      progress_.notify_all();
    }
    if (room && options_.notify) options_.notify();
  }
  close_file();
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    waiting_.clear();
    waiting_bytes_ = 0;
    done_.store(true, std::memory_order_release);
    progress_.notify_all();
  }
  if (options_.notify) options_.notify();
}

bool FileWriter::fail(const char* operation, int number) {
  // The queue is freed at once, and outside the lock: the thread may be waiting for the disk.
  decltype(waiting_) dropped;
  const std::lock_guard<std::mutex> lock(mutex_);
  if (error_.operation == nullptr) error_ = {operation, number};
  dropped.swap(waiting_);
  for (const auto& chunk : dropped) waiting_bytes_ -= chunk->size();
  return false;
}

bool FileWriter::write_chunk(Chunk& chunk) { return coder_.code(chunk) || fail("rdbSaveRio"); }

bool FileWriter::write_bytes(Slice bytes) {
  while (!bytes.empty()) {
    const ssize_t n = ::write(fd_, bytes.data, std::min<size_t>(bytes.size, kSyncEvery));
    if (n < 0 && errno == EINTR) continue;
    if (n == 0) errno = ENOSPC;
    if (n <= 0) return false;
    bytes = {bytes.data + n, bytes.size - static_cast<size_t>(n)};
    written_.fetch_add(static_cast<uint64_t>(n), std::memory_order_relaxed);
    if (options_.incremental_fsync && !options_.to_pipe && written() - synced_ >= kSyncEvery &&
        !write_back()) {
      return fail("sync_file_range");
    }
  }
  return true;
}

// Starts the write-back of the new bytes and waits for the write-back of earlier bytes. Linux reports a
// write-back error once per open file, so an error must be recorded here: the final fsync would not repeat
// it.
bool FileWriter::write_back() {
  const uint64_t begin = std::exchange(synced_, written());
  if (!sync_range(fd_, begin, synced_ - begin, SYNC_FILE_RANGE_WRITE)) return false;
  if (begin == 0) return true;
  const unsigned wait = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
  if (!sync_range(fd_, 0, begin, wait)) return false;
  if (!options_.keep_cache) posix_fadvise(fd_, 0, static_cast<off_t>(begin), POSIX_FADV_DONTNEED);
  return true;
}

void FileWriter::close_file() {
  bool complete;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    complete = !abandoned_ && error_.operation == nullptr;
  }
  const bool file = complete && !options_.to_pipe;
  if (file && fsync(fd_) != 0) complete = fail("fsync");
  if (file && !options_.keep_cache) posix_fadvise(fd_, 0, 0, POSIX_FADV_DONTNEED);
  if (::close(fd_) != 0 && complete) fail("fclose");
}

}  // namespace kvasir
