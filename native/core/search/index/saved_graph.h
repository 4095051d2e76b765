// The links of a vector field's graph in an RDB file, so that a restart need not compute them again.
//
// They are only a hint, and need not be from one point in time. Each node is saved with its key and a hash of
// its vector. A node is restored only if the loaded key has that vector, and the graph drops the links that
// are not mutual. Nothing repairs the gaps, so a node must also keep 3/4 of its neighbors, and be connected
// with the largest part of what is left. All other vectors are linked anew.
//
//   node   id, key (a length and its bytes), XXH3 of the vector, layers, and for each a count and the ids
//
// Numbers are those of persist/rdb/search_record.h.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "search/index/connected_parts.h"
#include "search/index/index.h"

namespace kvasir::search {

// Appends a piece with some nodes, from the id `from` on. Returns the id to go on with, or kNoId.
Id save_graph_piece(const Index& index, size_t field, Id from, std::string* out);

using GraphPieces = std::vector<std::string>;

class GraphRestorer {
 public:
  explicit GraphRestorer(size_t field) : field_(field) {}

  [[nodiscard]] size_t field() const { return field_; }
  // A piece may be damaged: what follows the damage is ignored.
  void add_piece(std::string piece) { pieces_->push_back(std::move(piece)); }
  [[nodiscard]] std::shared_ptr<const GraphPieces> pieces() const { return pieces_; }
  // Does a small part of the work, and returns false after the last. The index must have all its documents,
  // with no vector linked, and must not be changed or searched between the first and the last call.
  bool step(Index& index);

 private:
  struct NewIds : SetTraits<Id> {
    using Value = Id;
  };

  // Each but the last reads all pieces.
  enum class Pass : uint8_t { kMatch, kChoose, kConnect, kRestore, kFinish };

  void match_nodes(const Index& index, Slice piece);
  void begin_next_pass(const vec::Graph& graph);
  // Calls visit(Id, layers) with new ids for each node that has one. A link to any other node is kNoId.
  template <class F>
  void for_each_match(Slice piece, const F& visit) const;

  size_t field_;
  std::shared_ptr<GraphPieces> pieces_ = std::make_shared<GraphPieces>();  // a save may share them
  Pass pass_ = Pass::kMatch;
  size_t next_piece_ = 0;
  size_t unmatched_ = 0;  // nodes
  Vector<bool> matched_;  // by new id
  // The nodes that keep enough neighbors. Absent if the vectors are those that were saved.
  std::optional<ConnectedParts> chosen_;
  std::unique_ptr<BTree<NewIds>> new_ids_ = std::make_unique<BTree<NewIds>>();  // by saved id
};

}  // namespace kvasir::search
