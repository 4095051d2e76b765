// The data structures of one index. It knows only the keys that it is given: LiveIndex keeps it up to date.
//
// Deletions are real. No structure has tombstones, so there is no garbage to collect.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "search/index/document.h"
#include "search/index/field_values.h"
#include "search/index/schema.h"
#include "search/index/terms.h"
#include "types/vector/graph.h"

namespace kvasir::search {

struct IndexingErrors {
  uint64_t count = 0;
  std::string last, last_key;
};

// Each type of field uses one of `tags`, `numbers` and `graph`. TEXT fields share Index::words().
struct FieldIndex : Counted {
  Terms tags{Terms::Kind::kTags};
  NumberTree numbers;                 // GEO: the scores of types/geo/geohash.h
  std::unique_ptr<vec::Graph> graph;  // see Index::nodes_of()
  IdSet missing;                      // with INDEXMISSING: the documents that lack the field
  IndexingErrors errors;
};

struct IndexBytes {
  size_t documents = 0, keys = 0, postings = 0, tags = 0, words = 0, vectors = 0;
  [[nodiscard]] size_t total() const { return documents + keys + postings + tags + words + vectors; }
};

class Index {
 public:
  explicit Index(Schema schema);
  // May run on any thread.
  ~Index();
  Index(const Index&) = delete;
  Index& operator=(const Index&) = delete;

  [[nodiscard]] const Schema& schema() const { return schema_; }
  [[nodiscard]] const IdTable<Document>& documents() const { return documents_; }
  [[nodiscard]] const Document& document(Id id) const { return *documents_[id]; }
  [[nodiscard]] const Document* find(Slice key) const { return by_key_.find(key, hash_bytes(key)); }
  [[nodiscard]] const Terms& words() const { return words_; }
  [[nodiscard]] const FieldIndex& field(size_t i) const { return *fields_[i]; }
  // nullptr unless it is a VECTOR field.
  [[nodiscard]] vec::Graph* graph(size_t i) { return fields_[i]->graph.get(); }
  // These translate between documents and the nodes of a field's graph.
  [[nodiscard]] std::span<const Id> nodes_of(size_t field, const Document& document) const;
  [[nodiscard]] Id document_of(size_t field, vec::Id node) const;
  // Ids of words(), sorted. `document` may be nullptr.
  [[nodiscard]] std::vector<Id> distinct_words(const Document* document) const;
  // The sum of Document::length.
  [[nodiscard]] uint64_t total_length() const { return total_length_; }
  [[nodiscard]] const IndexingErrors& errors() const { return errors_; }
  [[nodiscard]] size_t postings() const;
  [[nodiscard]] IndexBytes bytes() const;

  // Replaces the schema by one that has more fields. Every key must then be updated.
  void extend(Schema schema);
  // Makes the index agree with a key as it is at `now_ms`. `e` is nullptr if the key does not exist. A key
  // with an invalid value is left out. Returns false, and changes nothing, if that would take more than about
  // `room` bytes. A new document gets the `preferred` id if that is free.
  bool update(Slice key, const Entry* e, int64_t now_ms, size_t room, Id preferred = kNoId);
  // Whether update() would have nothing to do.
  bool agrees_with(Slice key, const Entry* e, int64_t now_ms);
  // A document that must be updated because something in it has expired, or nullptr. With `after`, which is
  // an earlier result, the next one.
  [[nodiscard]] const Document* first_expired(int64_t now_ms, const Document* after = nullptr) const;

  // Vectors that are not linked into their graphs yet. Queries find them by a scan.
  [[nodiscard]] size_t unlinked_vectors() const;
  // Links a vector in each graph that has more than `allowed` unlinked ones. False if there was none.
  bool link_vectors(size_t allowed);

  // Relocates the document and its entries. `e` is its key, if that exists.
  void defrag(Id id, const Entry* e, Relocator& relocator);

 private:
  struct ByKey {
    using Elem = Document*;
    static Slice key(const Document* document) { return document->key(); }
    static uint64_t hash(Slice key) { return hash_bytes(key); }
  };

  enum class Reading : uint8_t { kValid, kInvalid, kTooLarge };

  Reading read_values(const Entry& e, const Document* old, const FieldClock& clock, size_t room);
  [[nodiscard]] bool differs(const Document* old, size_t field) const;
  void share_vectors(Id id);
  Document* build(Slice key, const Document* old);
  void append_words(size_t field, std::vector<Id>* out);
  void append_tags(size_t field, std::vector<Id>* out);
  void append_nodes(size_t field, const Document* old, std::vector<Id>* out);
  void replace_nodes(size_t field, const Document* old, const Document* fresh);
  void replace(Document* old, Document* fresh);
  void replace_field(size_t field, Id id, const Document* old, const Document* fresh);
  void set_deadline(Document* document, int64_t deadline);

  Schema schema_;
  IdTable<Document> documents_;
  Dict<ByKey> by_key_;
  NumberTree deadlines_;
  Terms words_{Terms::Kind::kWords};
  std::vector<std::unique_ptr<FieldIndex>> fields_;
  std::vector<FieldValues> values_;  // of the key that is being updated
  uint64_t total_length_ = 0;
  size_t document_bytes_ = 0;
  IndexingErrors errors_;
};

}  // namespace kvasir::search
