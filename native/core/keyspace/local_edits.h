// Temporary edits on a read-only replica: the cardinality that PFCOUNT caches inside a HyperLogLog.
//
// Such an edit is not in the replication log, so the AOF and chained replicas lack it. The edit is therefore
// undone before anything can copy or depend on it: a command of the primary, a snapshot, or a promotion.
#pragma once

#include <cstddef>
#include <unordered_map>

#include "keyspace/db_key.h"
#include "keyspace/key_writer.h"

namespace kvasir {

class LocalEdits final : private KeyObserver {
 public:
  static constexpr size_t kMaxKeys = 128;

  explicit LocalEdits(Keyspace* ks) : KeyObserver(&ks->observers, kObserveChanges), ks_(*ks) {}
  ~LocalEdits() { before_flush(-1); }

  // Keeps a copy of the existing key for undo(). Returns false if kMaxKeys copies exist already; the key must
  // then not be edited. The edit must be declared with KeyWriter::unchanged().
  bool keep_original(const KeyWriter& key);
  [[nodiscard]] bool any() const { return !originals_.empty(); }
  void undo();

 private:
  void on_changed(const Database& db, Slice key, uint64_t hash, bool by_client) override;
  void before_flush(int db) override;
  void before_swap(int /*a*/, int /*b*/) override { undo(); }
  void before_snapshot() override { undo(); }

  Keyspace& ks_;
  std::unordered_map<DbKey, Entry*, DbKeyHash> originals_;  // owned
};

}  // namespace kvasir
