// Loads an RDB file into a keyspace without blocking the event loop: the decoders run on a fiber and yield
// between pieces of input, even in the middle of a huge value.
//
// The event loop calls run() until it returns false. The fiber never calls into JavaScript, so log lines are
// queued for take_lines().
//
// The log lines match Valkey 9.1, because operators and tests depend on the texts.
#pragma once

#include <bitset>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/hashing/crc16.h"
#include "base/log_level.h"
#include "base/threads/fiber.h"
#include "keyspace/keyspace.h"
#include "persist/rdb/load_types.h"
#include "persist/rdb/rdb_file.h"
#include "persist/rdb/rdb_object.h"
#include "persist/rdb/rdb_source.h"

namespace kvasir {

class RdbLoader final : private RdbSource::Pacer {
 public:
  // libraries: receives the function sources. All pointers must outlive the loader.
  RdbLoader(Keyspace* ks, const EncodingLimits* limits, std::vector<std::string>* libraries,
            const RdbLoadOptions& options);
  // Cancels an unfinished load.
  ~RdbLoader() override;
  RdbLoader(const RdbLoader&) = delete;
  RdbLoader& operator=(const RdbLoader&) = delete;

  // Call exactly one of these two, once. size: the file size, or RdbSource::kUnknown for a pipe.
  void read(int fd, uint64_t size);
  void expect_pushes();
  [[nodiscard]] RdbSource& source() { return *source_; }

  // Runs until mono_us() reaches `until_us`, the input runs out or the load ends. Returns false once it has
  // ended.
  bool run(uint64_t until_us);
  // Why run() paused: it needs more input, or key-load-delay holds it until a mono_us() time.
  [[nodiscard]] bool starving() const { return starving_; }
  [[nodiscard]] uint64_t resume_at_us() const { return resume_at_us_; }

  struct Line {
    LogLevel level;
    std::string text;
  };
  // Returns the log lines queued since the last call.
  std::vector<Line> take_lines() { return std::exchange(lines_, {}); }

  // Valid when done.
  [[nodiscard]] RdbLoadResult result() const { return result_; }
  [[nodiscard]] const RdbReplication& replication() const { return replication_; }
  [[nodiscard]] const ChangingSlots& slots() const { return slots_; }
  // The AUX fields that start with kSearchFieldPrefix.
  std::vector<RdbField> take_search_fields() { return std::exchange(search_fields_, {}); }

  [[nodiscard]] const LoadProgress& progress() const { return progress_; }

 private:
  // Attributes read from the opcodes that precede an entry.
  struct Attributes {
    int64_t expire_ms = kNoExpiry;
    int64_t idle_s = -1;
    int64_t frequency = -1;
  };

  bool pause(bool starving) override;
  void between_keys();
  void log(LogLevel level, const char* format, ...) __attribute__((format(printf, 3, 4)));

  RdbLoadResult load();
  bool read_magic(int* version, bool* redis);
  // How one step of the file ended.
  enum class Step : uint8_t { kNext, kEnd, kShort, kResult };
  Step read_part(uint8_t type, bool redis);
  Step read_opcode(RdbOpcode code);
  Step read_field();
  bool note_field(Slice name, const std::string& value);
  bool read_slot_import();
  Step read_library();
  Step read_module_field();
  Step read_entry(uint8_t type);
  Step refuse_value(uint8_t type);
  Step refuse_key();
  Step end_unsupported(const std::string& message, const std::string& log_line);
  void make_room();
  // Drops expired hash fields. Returns false, after destroying the entry, if none remain.
  bool drop_due_fields(Entry* e);
  Step add(const KeyRef& k, Entry* e);
  RdbLoadResult check_sum();
  Step end_with(RdbLoadResult r) {
    step_result_ = r;
    return Step::kResult;
  }
  RdbLoadResult short_read();
  RdbLoadResult report(const char* reason, bool corrupt);
  void describe(const char* error);

  Keyspace& ks_;
  const EncodingLimits& limits_;
  std::vector<std::string>& libraries_;
  const RdbLoadOptions options_;
  std::unique_ptr<RdbSource> source_;
  std::unique_ptr<Fiber> fiber_;
  bool cancelled_ = false;
  bool starving_ = false;
  uint64_t until_us_ = 0, resume_at_us_ = 0;
  uint64_t last_event_ = 0;  // offset of the last yield caused by event_bytes

  RdbLoadResult result_ = RdbLoadResult::kFailed;
  RdbLoadResult step_result_ = RdbLoadResult::kFailed;
  LoadProgress progress_;
  RdbReplication replication_;
  ChangingSlots slots_;
  std::bitset<kSlotCount> importing_;  // the slots of slots_.imports
  std::vector<Line> lines_;
  std::vector<RdbField> search_fields_;

  int64_t began_ms_ = 0;
  Database* db_ = nullptr;
  Attributes attributes_;
  // The RESIZEDB hints, applied when the next key arrives.
  uint64_t room_keys_ = 0;
  uint64_t empty_keys_ = 0, emptied_hashes_ = 0, keys_with_metadata_ = 0;
  std::string key_, name_, scratch_;
  // For error reports: the current phase, and the RDB type of the current key (-1 between keys).
  const char* activity_ = "start";
  int type_ = -1;
  uint64_t keys_read_ = 0;
};

}  // namespace kvasir
