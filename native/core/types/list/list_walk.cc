#include "types/list/list_walk.h"

#include <algorithm>
#include <bit>

#include "base/check.h"
#include "base/system/clock.h"

namespace kvasir {

namespace {

constexpr unsigned kNodesPerClockCheck = 4;

}  // namespace

ListWalk::ListWalk(Quicklist* list) : OpenWalk(&list->walks, list->nodes()) {
  CHECK(list->nodes() < kNoPlace);
  nodes_.reserve(list->nodes());
  places_.assign(std::bit_ceil(2 * list->nodes() + 2), kNoPlace);
  for (const Quicklist::Node* n = list->first_node(); n != nullptr; n = n->next) {
    place_of(n) = static_cast<uint32_t>(nodes_.size());
    nodes_.push_back(n);
  }
}

uint32_t& ListWalk::place_of(const Quicklist::Node* n) {
  constexpr uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  const size_t mask = places_.size() - 1;
  size_t i = reinterpret_cast<uintptr_t>(n) * kGoldenRatio >> std::countl_zero(uint64_t{mask});
  while (places_[i] != kNoPlace && nodes_[places_[i]] != n) i = (i + 1) & mask;
  return places_[i];
}

void ListWalk::before_change(const Quicklist::Node* n, bool* taken) {
  const uint32_t place = place_of(n);
  if (place == kNoPlace || place < at_) return;
  const ListNodeView view = Quicklist::view(n);
  Image& image = images_[place];
  image.plain = view.plain;
  image.size = view.size;
  if (view.buffer != nullptr) {
    image.buffer = StrRef(view.buffer->retain());
    retained_.add(view.buffer->footprint());
  } else if (taken != nullptr && !*taken) {
    *taken = true;
    image.taken.reset(n->data);
    image.taken_bytes = view.bytes;
    retained_.add(mem_usable(n->data));
  } else {
    image.bytes = copy_node(view.bytes);
  }
  nodes_[place] = nullptr;
}

bool ListWalk::fetch_next() {
  const bool fetched_ahead = waiting();
  if (nodes_[at_] != nullptr || fetch_node(images_.at(at_).bytes)) return true;
  if (fetched_ahead) return false;
  const size_t end = std::min(nodes_.size(), at_ + kFetchAheadNodes);
  for (size_t place = at_, bytes = 0; place < end && bytes < kFetchAheadBytes; place++) {
    if (nodes_[place] != nullptr) continue;
    const SnapshotCopy& copy = images_.at(place).bytes;
    copy.fetch();
    bytes += copy.size();
  }
  return false;
}

void ListWalk::deliver(size_t place) {
  if (nodes_[place] != nullptr) return deliver_one().list_node(Quicklist::view(nodes_[place]));
  const auto found = images_.find(place);
  const Image& image = found->second;
  StrBuf* const buffer = image.buffer.get();
  std::string copy;
  Slice bytes;
  if (buffer != nullptr) {
    bytes = buffer->slice();
    retained_.subtract(buffer->footprint());
  } else if (image.taken != nullptr) {
    bytes = image.taken_bytes;
    retained_.subtract(mem_usable(image.taken.get()));
  } else {
    if (!load_node(image.bytes, &copy)) return;
    bytes = copy;
  }
  deliver_one().list_node({image.plain, bytes, image.size, buffer});
  images_.erase(found);
}

bool ListWalk::step(uint64_t until_us) {
  for (unsigned n = 1; left() > 0 && error() == 0 && fetch_next(); n++) {
    deliver(at_++);
    if (n % kNodesPerClockCheck == 0 && mono_us() >= until_us) break;
  }
  return left() > 0 && error() == 0;
}

}  // namespace kvasir
