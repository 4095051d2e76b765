// Replays an append-only file in time slices through a fake client: ACLs and limits do not apply, replies are
// discarded, and nothing is propagated. Commands after MULTI run only if their EXEC is in the file.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "engine/engine.h"
#include "persist/aof/aof_reader.h"
#include "state/clients/client.h"

namespace kvasir {

class AofLoader {
 public:
  enum class Status : uint8_t {
    kMore,       // call run() again
    kDone,       // the whole file has been run
    kTorn,       // truncated in a command or transaction; the valid part ends at valid_up_to()
    kBadFormat,  // the bytes at offset() are not a command
    kDamaged,    // the batch before offset() does not match its checksum, and has been run in part
    kReadError,  // see error()
    kBadCommand  // unknown command, wrong arity or database out of range; see error()
  };

  // Takes ownership of fd, and reads from its current position, which is `offset` in the file. The engine
  // must already be in the loading state, and stays in that state until after the last file.
  AofLoader(Engine* engine, int fd, uint64_t offset, AofReader::Options options = {});
  ~AofLoader();
  AofLoader(const AofLoader&) = delete;
  AofLoader& operator=(const AofLoader&) = delete;

  // Runs commands for about `us` microseconds.
  Status run(uint64_t us);

  [[nodiscard]] uint64_t offset() const { return reader_.offset(); }
  // The end of the last executed command or offset annotation, or the start of the unfinished transaction.
  [[nodiscard]] uint64_t valid_up_to() const { return client_.transaction ? before_multi_ : valid_up_to_; }
  [[nodiscard]] bool in_transaction() const { return client_.transaction != nullptr; }
  // The last offset annotation before valid_up_to(), or -1.
  [[nodiscard]] int64_t replication_offset() const { return replication_offset_; }
  [[nodiscard]] const std::string& error() const { return error_; }

  // The commands so far, without SELECT, MULTI and EXEC.
  [[nodiscard]] uint64_t writes() const { return writes_; }
  [[nodiscard]] uint64_t selects() const { return selects_; }
  // The number of SELECTs before the last JSON write that has no mark and was given Redis's dialect, or -1.
  [[nodiscard]] int64_t selects_before_guess() const { return selects_before_guess_; }

  static constexpr uint64_t kClientId = UINT64_MAX;

 private:
  static constexpr size_t kBatch = 16;  // commands whose keys are prefetched together
  struct Item {
    size_t argv, argc;                       // in argv_
    uint64_t end;                            // file offset after the command
    AofReader::OffsetAnnotation annotation;  // the last one before the command
    Pending pending;
  };
  Status read_batch();
  Status finish_compression(uint64_t until_us);
  bool check(const Item& item);
  void note_dialect_guess(const Pending& p);
  // Precondition: every command before the annotation has been replayed, and none after it.
  void apply(AofReader::OffsetAnnotation annotation);

  Engine* engine_;
  AofReader reader_;
  ReplyArena replies_;
  Client client_;
  std::vector<Slice> argv_;
  std::vector<Item> batch_;
  uint64_t valid_up_to_, before_multi_;
  int64_t replication_offset_ = -1;
  uint64_t writes_ = 0, selects_ = 0;
  int64_t selects_before_guess_ = -1;
  std::string error_;
};

}  // namespace kvasir
