// A snapshot becomes an RDB file.
//
// What comes goes to the writer, but for records that come in pieces (persist/rdb_pieces.h): while one is
// under way, it alone does, and everything else that comes waits behind it. The order in the file is
//
//   whole records | first record in pieces | whole records that came since it began | second | ...
//
// and each part selects its database itself. A record that is complete before its turn joins the whole ones.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "keyspace/keyspace.h"
#include "keyspace/snapshot_target.h"
#include "persist/file_writer.h"
#include "persist/rdb_file.h"
#include "persist/rdb_pieces.h"

namespace kvasir {

// Serialises what it is given and hands it to a file writer, chunk by chunk.
class RdbFileTarget final : public SnapshotTarget, private ChunkSink, private RdbRecords {
 public:
  struct Options {
    RdbHeader header;  // header.libraries need be valid until begin()
    RdbAccess access = RdbAccess::kNone;
    // Waits when too much is with the writer. Otherwise who delivers looks at FileWriter::crowded().
    bool wait = false;
  };
  // The keyspace tells idle times, access counts and sizes of slots; it and the writer outlive this.
  RdbFileTarget(Keyspace* ks, FileWriter* writer, Options options)
      : ks_(*ks), writer_(*writer), options_(std::move(options)) {}

  void begin(std::span<const Size> databases) override;
  // False: the writer has failed, or the file's version cannot hold the value; unstorable() then tells which
  // it was.
  bool entry(int db, int slot, const Entry& e) override;
  std::unique_ptr<CollectionSink> open(int db, int slot, const Entry& e, size_t elements) override;
  [[nodiscard]] bool full() const override { return writer_.full(); }
  // The writer is told that all has come.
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
  void given_up(const RdbPieces* record) override;
  RdbWriter out() { return {this, writer_.compresses()}; }
  [[nodiscard]] RdbEntryOptions options_of(const Entry& e) const;
  void select(RdbWriter& to, int db);
  void enter_slot(int slot);
  // The turn of the first record that is in pieces; whole ones begin a part behind it.
  void go_first();

  Keyspace& ks_;
  FileWriter& writer_;
  Options options_;
  std::unique_ptr<Chunk> chunk_;                 // ChunkSink::chunk: of whole records
  std::vector<std::unique_ptr<Chunk>> waiting_;  // of whole records that stand behind the first of pieces_
  std::deque<RdbPieces*> pieces_;                // under way, in their order
  std::vector<Part> databases_;
  int db_ = -1;  // of the part of whole records
  int slot_ = -1;
  bool failed_ = false;  // the writer has
  std::optional<std::string> unstorable_;
};

// Delivers everything to the target at once: the loop stands still meanwhile. `after_each` is called between
// entries. False: the target wanted no more.
bool deliver_all(Keyspace& ks, SnapshotTarget& target, const std::function<void()>& after_each);

}  // namespace kvasir
