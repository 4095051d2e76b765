// Serializes a snapshot as an RDB file.
//
// Records go straight to the writer, unless a large one is being written in pieces
// (persist/rdb/rdb_pieces.h). Then only that record goes to the writer, and all others queue behind it. The
// order in the file is
//
//   whole records | first record in pieces | whole records serialized since it began | second | ...
//
// and each part has its own SELECTDB. A record in pieces that ends while queued joins the whole records.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "keyspace/keyspace.h"
#include "keyspace/snapshot_target.h"
#include "persist/files/file_writer.h"
#include "persist/rdb/rdb_file.h"
#include "persist/rdb/rdb_pieces.h"

namespace kvasir {

// Returns `version`, or a later RDB version if a value in the database needs one.
[[nodiscard]] uint16_t rdb_version_for(const Database& db, uint16_t version);

// Output goes to a FileWriter, chunk by chunk.
class RdbFileTarget final : public SnapshotTarget, private ChunkSink, private RdbRecords {
 public:
  struct Options {
    RdbHeader header;        // header.libraries must be valid until begin()
    RdbFieldSource trailer;  // AUX fields that follow the keys; may be empty
    RdbAccess access = RdbAccess::kNone;
    BackLength back_length = BackLength::kLong;
    // Block while the writer's queue is full. Otherwise the caller checks FileWriter::crowded().
    bool wait = false;
  };
  // `ks` supplies idle times, LFU counters and slot sizes. It and `writer` must outlive this object.
  RdbFileTarget(Keyspace* ks, FileWriter* writer, Options options)
      : ks_(*ks), writer_(*writer), options_(std::move(options)) {}

  void begin(std::span<const Size> databases) override;
  // Returns false if the writer has failed, or if the RDB version cannot represent the value; unstorable() is
  // set in the second case.
  bool entry(int db, int slot, const Entry& e) override;
  std::unique_ptr<CollectionSink> open(int db, int slot, const Entry& e, size_t elements) override;
  [[nodiscard]] bool full() const override { return writer_.full(); }
  // After the last entry: writes one field of the trailer. False if none was left.
  bool write_trailer_field();
  // Finishes the file, with what is left of the trailer.
  void end() override;

  // The database and the key that could not be written.
  [[nodiscard]] int unstorable_db() const { return db_; }
  [[nodiscard]] const std::optional<std::string>& unstorable() const { return unstorable_; }

 private:
  struct Part {
    Size size;
    bool begun = false;
  };
  void next() override;
  void put(std::unique_ptr<Chunk> full) override;
  std::unique_ptr<Chunk> take_chunk() override { return writer_.take_chunk(); }
  void ended(const RdbPieces* record, std::vector<std::unique_ptr<Chunk>> rest) override;
  void on_abandoned(const RdbPieces* record) override;
  RdbWriter out() { return {this, writer_.compresses(), options_.back_length}; }
  [[nodiscard]] RdbEntryOptions options_of(const Entry& e) const;
  void select(RdbWriter& to, int db);
  void enter_slot(int slot);
  // Starts writing the first of pieces_. Whole records begin a new part after it.
  void go_first();

  Keyspace& ks_;
  FileWriter& writer_;
  Options options_;
  std::unique_ptr<Chunk> chunk_;                 // ChunkSink::chunk, for whole records
  std::vector<std::unique_ptr<Chunk>> waiting_;  // whole records queued behind the first of pieces_
  std::deque<RdbPieces*> pieces_;                // records in progress, in file order
  std::vector<Part> databases_;
  int db_ = -1;  // database selected in the current part of whole records
  int slot_ = -1;
  bool failed_ = false;  // the writer has failed
  std::optional<std::string> unstorable_;
};

// Delivers the whole keyspace to the target synchronously, blocking the event loop. `after_each` is called
// after each entry. Returns false if the target refused an entry.
bool deliver_all(Keyspace& ks, SnapshotTarget& target, const std::function<void()>& after_each);

}  // namespace kvasir
