// The scratch file that holds cold strings: a log of regions, each of which is reused once it has no live
// record. A record is a value and a checksum, and has one owner. See docs/internals/tier.md.
//
// All methods are for the event loop, unless they say otherwise. A record that cannot be read ends the
// process, because no reply would be right.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "base/memory/memory_account.h"
#include "base/strings/strbuf.h"
#include "base/tier/cold_ref.h"

namespace kvasir {

class TierFile {
 public:
  static constexpr size_t kRegionBytes = size_t{4} << 20;
  // Only cleaning may use the last free regions.
  enum class Purpose : uint8_t { kMove, kClean };
  struct Stats {
    uint64_t reads = 0, read_bytes = 0, written_bytes = 0;
    uint64_t wait_us = 0;  // of the event loop, in calls on the file
  };

  // Returns nullptr, with errno set, on failure.
  static std::shared_ptr<TierFile> create(const std::string& directory, uint64_t size);
  // The file of the current server, or nullptr. For any thread.
  static TierFile* current() { return MemoryAccount::current().tier.get(); }
  static size_t current_cold_bytes() { return current() == nullptr ? 0 : current()->cold_bytes(); }
  TierFile(int fd, size_t regions);
  ~TierFile();
  TierFile(const TierFile&) = delete;
  TierFile& operator=(const TierFile&) = delete;

  // Whether the file system lets prefetch() know what is cached.
  [[nodiscard]] bool can_probe_cache() const;

  // Returns false if no region is free, or there is a write_error().
  bool append(Slice value, Purpose purpose, ColdRef* out);
  // For any thread.
  void release(ColdRef ref);
  // Reads the value and releases its record.
  StrRef load(ColdRef ref);
  StrRef read(ColdRef ref);
  // For a reader that follows the order of the keyspace, and so moves forward in each region.
  void read_ahead(ColdRef ref);
  // Starts to read the record into the page cache. Returns true if it is known not to be there yet.
  bool prefetch(ColdRef ref);
  // Returns when the record is in the page cache, or cannot be read. For any thread; it need not be live.
  void await(ColdRef ref, std::vector<char>* scratch) const;

  // Marks the emptiest regions, so that moving their records makes a quarter of the file free.
  void mark_for_cleaning();
  [[nodiscard]] bool is_marked(ColdRef ref) const { return regions_[ref.offset() / kRegionBytes].is_marked; }
  [[nodiscard]] bool has_free_region(Purpose purpose = Purpose::kMove) const;
  // Whether removed_bytes may be keeping the cleaning from freeing regions in time.
  [[nodiscard]] bool needs_removed_room() const;

  // The errno of the last write, or 0. Its bytes stay in memory until retry_write() succeeds.
  [[nodiscard]] int write_error() const { return write_error_; }
  void retry_write() { write_tail(); }

  [[nodiscard]] size_t cold_keys() const { return cold_keys_; }
  [[nodiscard]] size_t cold_bytes() const { return cold_bytes_ - removed_bytes; }
  // Values may fill half of the file. The rest keeps cleaning cheap.
  [[nodiscard]] size_t capacity() const { return regions_.size() * kRegionBytes / 2; }
  [[nodiscard]] size_t room() const { return capacity() - std::min(capacity(), cold_bytes()); }
  [[nodiscard]] bool is_full() const { return room() == 0; }
  // The memory that load() has ever allocated.
  [[nodiscard]] uint64_t loaded_bytes() const { return loaded_bytes_; }

  Stats stats;
  // Of removed keys that snapshots still need. They are no part of cold_bytes(), and cleaning cannot move
  // them.
  std::atomic<size_t> removed_bytes{0};

 private:
  struct Region {
    std::atomic<uint32_t> live_bytes{0};  // plus 1 while it is open
    uint32_t filled_bytes = 0;
    uint32_t generation = 0;
    uint8_t hinted_block = UINT8_MAX;
    bool is_marked = false;
  };

  [[nodiscard]] uint32_t checksum(Slice value, uint64_t offset) const;
  [[nodiscard]] bool is_in_tail(ColdRef ref) const { return ref.offset() / kRegionBytes == open_; }
  void subtract_live(size_t region, size_t bytes);
  void open_region();
  bool close_region();
  bool write_tail(bool with_last_page = false);
  void write_back(uint64_t offset, size_t size, unsigned flags) const;

  const int fd_;
  std::vector<Region> regions_;
  std::atomic<size_t> used_regions_{0}, cold_keys_{0}, cold_bytes_{0};
  size_t open_ = 0;
  std::vector<char> tail_;       // the whole open region
  size_t tail_written_ = 0;      // a multiple of the page size
  std::deque<size_t> unsynced_;  // closed regions whose write-back has not been awaited
  std::vector<char> probed_;
  uint64_t loaded_bytes_ = 0;
  int write_error_ = 0;
};

}  // namespace kvasir
