#include "search/saved_graph.h"

#include "base/xxh3.h"
#include "persist/search_record.h"

namespace kvasir::search {

namespace {

// A piece is saved and restored in one step.
constexpr size_t kNodesPerPiece = 128;

struct SavedNode {
  Id id = kNoId;
  Slice key;
  uint64_t vector_hash = 0;
  std::vector<std::vector<Id>> layers;

  // False at the end of the piece, or at damage.
  bool read(RecordReader& in) {
    id = static_cast<Id>(in.number(kIdLimit));
    key = in.string();
    vector_hash = in.number();
    layers.resize(in.number(vec::kMaxLayers));
    for (std::vector<Id>& links : layers) {
      links.resize(in.number(2 * vec::kMaxDegree));
      for (Id& link : links) link = static_cast<Id>(in.number(kIdLimit));
    }
    return in.valid() && !layers.empty();
  }
};

uint64_t hash_of_vector(const vec::Graph& graph, Id id) {
  return xxh3::hash({reinterpret_cast<const char*>(graph.vector(id)), graph.space().component_bytes()});
}

}  // namespace

Id save_graph_piece(const Index& index, size_t field, Id from, std::string* out) {
  const vec::Graph& graph = *index.field(field).graph;
  Id id = graph.next(from);
  for (size_t n = 0; n < kNodesPerPiece && id != vec::kNoId; n++, id = graph.next(id + 1)) {
    const unsigned layers = graph.layers(id);
    if (layers == 0) continue;
    put_number(id, out);
    put_string(index.document(id).key(), out);
    put_number(hash_of_vector(graph, id), out);
    put_number(layers, out);
    for (unsigned layer = 0; layer < layers; layer++) {
      const std::span<const Id> links = graph.links(id, layer);
      put_number(links.size(), out);
      for (const Id link : links) put_number(link, out);
    }
  }
  return id == vec::kNoId ? kNoId : id;
}

bool GraphRestorer::step(Index& index) {
  vec::Graph& graph = *index.graph(field_);
  if (matched_ < pieces_.size()) {
    match_nodes(index, pieces_[matched_++]);
  } else if (restored_ < pieces_.size()) {
    restore_links(graph, std::exchange(pieces_[restored_++], {}));
  } else {
    return !graph.finish_restore(kNodesPerPiece);
  }
  return true;
}

void GraphRestorer::match_nodes(const Index& index, Slice piece) {
  const vec::Graph& graph = *index.field(field_).graph;
  RecordReader in(piece);
  for (SavedNode node; node.read(in);) {
    const Document* document = index.find(node.key);
    if (document != nullptr && document->has(field_) &&
        hash_of_vector(graph, document->id) == node.vector_hash)
      new_ids_->insert(node.id, document->id);
  }
}

void GraphRestorer::restore_links(vec::Graph& graph, Slice piece) {
  const auto translate = [&](Id saved) {
    const auto found = new_ids_->find(saved);
    return found ? found.value() : vec::kNoId;
  };
  RecordReader in(piece);
  for (SavedNode node; node.read(in);) {
    const Id id = translate(node.id);
    // A key that was deleted and written again during the save may have been saved twice.
    if (id == vec::kNoId || graph.layers(id) > 0) continue;
    for (std::vector<Id>& links : node.layers) {
      for (Id& link : links) link = translate(link);
    }
    graph.restore_links(id, node.layers);
  }
}

}  // namespace kvasir::search
