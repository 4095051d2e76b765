#include "search/index/saved_graph.h"

#include <algorithm>
#include <utility>

#include "base/hashing/xxh3.h"
#include "persist/rdb/search_record.h"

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
  return xxh3::hash(
      {reinterpret_cast<const char*>(graph.view(id).components), graph.space().component_bytes()});
}

}  // namespace

Id save_graph_piece(const Index& index, size_t field, Id from, std::string* out) {
  const vec::Graph& graph = *index.field(field).graph;
  Id id = graph.next(from);
  for (size_t n = 0; n < kNodesPerPiece && id != vec::kNoId; n++, id = graph.next(id + 1)) {
    const unsigned layers = graph.layers(id);
    if (layers == 0) continue;
    put_number(id, out);
    put_string(index.document(index.document_of(field, id)).key(), out);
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

template <class F>
void GraphRestorer::for_each_match(Slice piece, const F& visit) const {
  const auto translate = [&](Id saved) {
    const auto found = new_ids_->find(saved);
    return found ? found.value() : vec::kNoId;
  };
  RecordReader in(piece);
  for (SavedNode node; node.read(in);) {
    const Id id = translate(node.id);
    if (id == vec::kNoId) continue;
    for (std::vector<Id>& links : node.layers) {
      for (Id& link : links) link = translate(link);
    }
    visit(id, node.layers);
  }
}

bool GraphRestorer::step(Index& index) {
  using Layers = std::vector<std::vector<Id>>;
  vec::Graph& graph = *index.graph(field_);
  if (pass_ == Pass::kFinish) return !graph.finish_restore(kNodesPerPiece);
  const std::string& piece = (*pieces_)[next_piece_++];
  if (pass_ == Pass::kMatch) {
    match_nodes(index, piece);
  } else if (pass_ == Pass::kChoose) {
    for_each_match(piece, [&](Id id, const Layers& layers) {
      if (4 * std::ranges::count(layers[0], vec::kNoId) <= std::ssize(layers[0])) chosen_->add(id);
    });
  } else if (pass_ == Pass::kConnect) {
    for_each_match(piece, [&](Id id, const Layers& layers) {
      for (const Id link : layers[0]) chosen_->join(id, link);
    });
  } else {
    for_each_match(piece, [&](Id id, const Layers& layers) {
      // A key that was deleted and written again during the save may have been saved twice.
      if (graph.layers(id) == 0 && (!chosen_ || chosen_->is_in_largest(id))) graph.restore_links(id, layers);
    });
  }
  if (next_piece_ == pieces_->size()) begin_next_pass(graph);
  return true;
}

void GraphRestorer::begin_next_pass(const vec::Graph& graph) {
  next_piece_ = 0;
  if (pass_ == Pass::kMatch && unmatched_ == 0 && new_ids_->size() == graph.size()) {
    pass_ = Pass::kRestore;
    return;
  }
  pass_ = static_cast<Pass>(static_cast<uint8_t>(pass_) + 1);
  if (pass_ == Pass::kChoose) chosen_.emplace(graph.id_limit());
}

void GraphRestorer::match_nodes(const Index& index, Slice piece) {
  const vec::Graph& graph = *index.field(field_).graph;
  matched_.resize(graph.id_limit());
  RecordReader in(piece);
  for (SavedNode node; node.read(in);) {
    const Document* document = index.find(node.key);
    const std::span<const Id> own =
        document != nullptr ? index.nodes_of(field_, *document) : std::span<const Id>();
    // A document may have the same vector twice.
    const auto found = std::ranges::find_if(own, [&](Id id) {
      return !(own.size() > 1 && matched_[id]) && hash_of_vector(graph, id) == node.vector_hash;
    });
    if (found != own.end()) {
      matched_[*found] = true;
      new_ids_->insert(node.id, *found);
    } else {
      unmatched_++;
    }
  }
}

}  // namespace kvasir::search
