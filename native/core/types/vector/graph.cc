#include "types/vector/graph.h"

#include <algorithm>
#include <cstring>
#include <numeric>

#include "base/math/rng.h"
#include "base/prefetch.h"
#include "base/threads/time_slice.h"
#include "types/vector/linker.h"
#include "types/vector/searcher.h"
#include "types/vector/sketch.h"

namespace kvasir::vec {

namespace {

size_t words_of_links(const uint32_t* words) {
  return words[0] == 0 ? 2 : std::accumulate(words + 1, words + 1 + words[0], size_t{1} + words[0]);
}

// One in `degree` nodes of a layer is also in the next.
unsigned layers_for(Id id, size_t degree) {
  Rng rng(id);
  unsigned layers = 1;
  while (layers < kMaxLayers - 1 && rng.below(degree) == 0) layers++;
  return layers;
}

}  // namespace

Graph::Graph(const Space& space, size_t degree, Storage storage)
    : space_(space),
      degree_(degree),
      storage_(storage),
      tail_offset_(is_shared() ? sizeof(SharedVector) : (space.stored_bytes() + 7) / 8 * 8),
      sketch_bytes_(degree == 0 ? 0 : sketch_bytes(space)) {
  CHECK(degree != 1 && degree <= kMaxDegree);
}

Graph::Graph(const Graph& other)
    : space_(other.space_),
      degree_(other.degree_),
      tail_offset_(other.tail_offset_),
      sketch_bytes_(other.sketch_bytes_),
      pending_(other.pending_),
      entry_(other.entry_) {
  CHECK(!other.is_shared());
  YieldPoints points;
  for (Id id = other.next(0); id != kNoId; id = other.next(id + 1), points.pass()) {
    add_node(id, other.vector(id), nullptr);
    const auto [words, owner] = other.tail(id);
    set_owner(id, owner);
    if (words == nullptr) continue;
    resize_links(id, words_of_links(words));
    std::copy_n(words, words_of_links(words), tail(id).links);
  }
}

Graph::~Graph() {
  for (Id id = next(0); id != kNoId; id = next(id + 1)) free_node(id);
}

size_t Graph::bytes() const { return node_bytes_ + nodes_.bytes() + pending_.bytes() + spare_marks_.bytes(); }

float Graph::walking_distance(const Space& space, Space::View target, const uint8_t* target_sketch,
                              Id id) const {
  if (target_sketch != nullptr) {
    const float estimate = estimate_distance(space, target_sketch, sketch(id));
    if (estimate != kNoEstimate) return estimate;
  }
  return space.distance(target, view(id));
}

void Graph::add_node(Id id, const uint8_t* vector, const StrBuf* components) {
  auto* const node = static_cast<uint8_t*>(mem_alloc(tail_offset_ + sizeof(Tail) + sketch_bytes_));
  node_bytes_ += mem_usable(node);
  if (is_shared()) {
    const Slice bytes = {reinterpret_cast<const char*>(vector), space_.component_bytes()};
    DCHECK(components == nullptr || components->slice().view() == bytes.view());
    new (node) SharedVector{components != nullptr ? components->retain() : StrBuf::copy_of(bytes),
                            space_.trailer(vector)};
  } else {
    memcpy(node, vector, space_.stored_bytes());
  }
  if (sketch_bytes_ != 0) write_sketch(space_, space_.view(vector), node + tail_offset_ + sizeof(Tail));
  nodes_.insert(id, node);
  tail(id) = {};
}

void Graph::free_node(Id id) {
  if (is_shared()) buffer(id)->release();
  if (tail(id).links != nullptr) {
    node_bytes_ -= mem_usable(tail(id).links);
    mem_free(tail(id).links);
  }
  node_bytes_ -= mem_usable(nodes_.at(id));
  mem_free(nodes_.at(id));
}

void Graph::resize_links(Id id, size_t words) {
  constexpr size_t kStep = 32;
  uint32_t*& links = tail(id).links;
  const size_t needed = words * sizeof(Id), had = links == nullptr ? 0 : mem_usable(links);
  if (needed <= had && had <= 2 * needed + kStep) return;
  void* const resized = mem_alloc((needed + kStep - 1) / kStep * kStep);
  if (links != nullptr) {
    memcpy(resized, links, std::min(needed, had));
    mem_free(links);
  }
  node_bytes_ += mem_usable(resized) - had;
  links = static_cast<uint32_t*>(resized);
}

void Graph::append_link(Id from, unsigned layer, Id to) {
  if (observer_ != nullptr) observer_->before_links_change(from);
  const size_t size = words_of_links(tail(from).links);
  resize_links(from, size + 1);
  uint32_t* const words = tail(from).links;
  const std::span<const Id> old = links(from, layer);
  uint32_t* const place = words + (old.data() + old.size() - words);
  std::copy_backward(place, words + size, words + size + 1);
  *place = to;
  words[1 + layer]++;
}

void Graph::erase_link(Id from, unsigned layer, Id to) {
  if (observer_ != nullptr) observer_->before_links_change(from);
  uint32_t* const words = tail(from).links;
  const size_t size = words_of_links(words);
  const std::span<const Id> old = links(from, layer);
  const auto found = std::ranges::find(old, to);
  CHECK(found != old.end());
  uint32_t* const place = words + (&*found - words);
  std::copy(place + 1, words + size, place);
  words[1 + layer]--;
  resize_links(from, size - 1);
}

bool Graph::same_vector(Id a, Id b) const {
  return memcmp(view(a).components, view(b).components, space_.component_bytes()) == 0;
}

bool Graph::linked(Id from, unsigned layer, Id to) const {
  const std::span<const Id> ids = links(from, layer);
  return std::ranges::find(ids, to) != ids.end();
}

void Graph::make_pending(Id id) {
  resize_links(id, 2);
  tail(id).links[0] = 0;
  tail(id).links[1] = static_cast<uint32_t>(pending_.size());
  pending_.push_back(id);
}

void Graph::give_layers(Id id, unsigned count) {
  CHECK(layers(id) == 0);
  const uint32_t position = tail(id).links[1];
  pending_[position] = pending_.back();
  tail(pending_.back()).links[1] = position;
  pending_.pop_back();
  resize_links(id, 1 + count);
  tail(id).links[0] = count;
  std::fill_n(tail(id).links + 1, count, 0);
}

void Graph::add(Id id, const uint8_t* vector, const StrBuf* components) {
  add_node(id, vector, components);
  if (degree_ != 0) make_pending(id);
}

bool Graph::link_next(size_t effort) {
  if (pending_.empty()) return false;
  const Id id = pending_.back();
  if (observer_ != nullptr) observer_->before_links_change(id);
  const unsigned own = layers_for(id, degree_), shared = std::min(own, height());
  give_layers(id, own);
  if (shared > 0) {
    effort = std::max(effort, degree_);
    Searcher searcher(*this, view(id), effort / 4, Searcher::Purpose::kLinking);
    std::vector<Neighbor> found = searcher.descend(shared - 1, effort);
    for (unsigned layer = shared; layer-- > 0;) {
      searcher.walk(layer, effort, &found);
      Linker(this, layer).attach(id, found);
    }
  }
  if (own > height()) entry_ = id;
  return true;
}

// A neighbor in the highest layer in which the entry has one. A higher layer has no other node unless it is
// split.
Id Graph::successor_of_entry() const {
  for (unsigned layer = height(); layer-- > 0;) {
    const std::span<const Id> ids = links(entry_, layer);
    if (!ids.empty()) return *std::ranges::max_element(ids, {}, [&](Id id) { return layers(id); });
  }
  Id id = next(0);
  while (id != kNoId && (id == entry_ || layers(id) == 0)) id = next(id + 1);
  return id;
}

void Graph::remove(Id id) {
  CHECK(contains(id));
  if (degree_ != 0 && layers(id) == 0) give_layers(id, 1);
  if (id == entry_) entry_ = successor_of_entry();
  for (unsigned layer = 0; layer < layers(id); layer++) Linker(this, layer).detach(id);
  free_node(id);
  nodes_.erase(id);
  spare_marks_.resize(std::min(spare_marks_.size(), nodes_.limit() / 64));
}

void Graph::restore_links(Id id, std::span<const std::vector<Id>> layers) {
  CHECK(degree_ != 0 && !layers.empty() && layers.size() <= kMaxLayers);
  give_layers(id, static_cast<unsigned>(layers.size()));
  size_t size = 1 + layers.size();
  for (const std::vector<Id>& ids : layers) size += ids.size();
  resize_links(id, size);
  uint32_t* count = tail(id).links + 1;
  uint32_t* place = count + layers.size();

  for (const std::vector<Id>& ids : layers) {
    *count = static_cast<uint32_t>(std::min(ids.size(), most_restored_links()));
    dropped_links_ += ids.size() - *count;
    place = std::copy_n(ids.begin(), *count++, place);
  }
  restore_cursor_ = 0;
}

bool Graph::finish_restore(size_t budget) {
  for (Id id = next(restore_cursor_); id != kNoId; id = next(id + 1)) {
    restore_cursor_ = id;
    if (budget-- == 0) return false;
    if (layers(id) == 0) continue;
    // The neighbors' links are two dependent loads away.
    for (const Id to : links(id, 0)) {
      if (contains(to)) prefetch(&tail(to));
    }
    for (const Id to : links(id, 0)) {
      if (contains(to)) prefetch(tail(to).links);
    }
    size_t kept = 0;
    for (unsigned layer = 0; layer < layers(id); layer++) {
      for (size_t i = 0; i < links(id, layer).size();) {
        const std::span<const Id> ids = links(id, layer);
        const Id to = ids[i];
        if (to != id && contains(to) && layer < layers(to) && linked(to, layer, id) &&
            std::ranges::count(ids, to) == 1) {
          i++;
          kept++;
        } else {
          erase_link(id, layer, to);
          dropped_links_++;
        }
      }
    }
    if (kept == 0 && size() > 1) {
      make_pending(id);
    } else if (layers(id) > height()) {
      entry_ = id;
    }
  }
  restore_cursor_ = kNoId;
  return true;
}

void Graph::link_to(Id id, std::span<const std::vector<Id>> layers) {
  CHECK(degree_ != 0 && !layers.empty() && layers.size() <= kMaxLayers);
  give_layers(id, static_cast<unsigned>(layers.size()));
  for (unsigned layer = 0; layer < layers.size(); layer++) {
    const auto has_room = [&](Id node) { return links(node, layer).size() < most_restored_links(); };
    for (const Id to : layers[layer]) {
      if (to == id || layer >= this->layers(to) || !has_room(id) || !has_room(to) || linked(id, layer, to))
        continue;
      append_link(id, layer, to);
      append_link(to, layer, id);
    }
  }
  if (layers.size() > height()) entry_ = id;
}

bool Graph::defrag(size_t* cursor, Relocator& relocator) {
  const Id first = nodes_.next(*cursor);
  if (first == kNoId) {
    pending_.defrag(relocator);
    spare_marks_.defrag(relocator);
    return false;
  }
  *cursor = (first / NodeTable::kPageIds + 1) * NodeTable::kPageIds;
  nodes_.defrag(first, relocator);
  for (Id id = first; id != kNoId && id < *cursor; id = next(id + 1)) {
    *nodes_.slot(id) = relocator.relocate(nodes_.at(id));
    if (degree_ != 0) tail(id).links = relocator.relocate(tail(id).links);
  }
  return true;
}

void Graph::verify() const {
  size_t unlinked = 0;
  for (Id id = next(0); id != kNoId; id = next(id + 1)) {
    if (degree_ != 0 && layers(id) == 0) {
      CHECK(pending_[tail(id).links[1]] == id);
      unlinked++;
    }
    for (unsigned layer = 0; layer < layers(id); layer++) {
      for (const Id to : links(id, layer)) {
        CHECK(to != id && contains(to) && layer < layers(to) && linked(to, layer, id));
        CHECK(std::ranges::count(links(id, layer), to) == 1);
      }
    }
  }
  CHECK(unlinked == pending());
  CHECK(entry_ == kNoId ? degree_ == 0 || pending() == size() : contains(entry_) && height() > 0);
  CHECK(std::ranges::all_of(spare_marks_, [](uint64_t word) { return word == 0; }));
}

}  // namespace kvasir::vec
