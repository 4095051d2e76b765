#include "types/vector/vector_set.h"

#include <atomic>
#include <cstring>
#include <string>

#include "base/system/clock.h"
#include "base/threads/time_slice.h"
#include "types/defrag.h"

namespace kvasir::vec {

// Delivers the elements to a snapshot in the order of their ids (types/collection_walk.h). An element is
// delivered before its links change, so the snapshot has the graph of one moment. Ids stay in the side set,
// because a changed element is never delivered again.
class SetWalk final : public OpenWalk<SetWalk> {
 public:
  SetWalk(Walks<SetWalk>* walks, const VectorSet* set)
      : OpenWalk(walks, set->size()), set_(*set), limit_(set->graph().id_limit()) {}

  void before_change(Id id) {
    if (!undelivered(id)) return;
    deliver_one().vector(set_, id);
    after_change(id);
  }
  void after_change(Id id) {
    if (!undelivered(id)) return;
    side_.resize(limit_ / 64 + 1);
    retained_.set(side_.bytes());
    side_[id / 64] |= uint64_t{1} << id % 64;
  }

  bool step(uint64_t until_us) override {
    while (left() > 0) {
      const Id id = set_.graph().next(cursor_);
      CHECK(id < limit_);
      if (undelivered(id)) deliver_one().vector(set_, id);
      cursor_ = id + 1;
      if (mono_us() >= until_us) break;
    }
    return left() > 0;
  }

 private:
  [[nodiscard]] bool undelivered(Id id) const {
    return left() > 0 && id >= cursor_ && id < limit_ &&
           (side_.empty() || (side_[id / 64] >> id % 64 & 1) == 0);
  }

  const VectorSet& set_;
  const size_t limit_;
  Id cursor_ = 0;
  FlatArray<uint64_t> side_;  // a bit for each id
};

VectorSet::VectorSet(const SetFormat& format, const Graph& graph) : format_(format), graph_(graph) {
  static std::atomic<uint64_t> created{0};
  serial_ = created++;
}

Collection VectorSet::make(const SetFormat& format) {
  return {Encoding::kRaw,
          new (mem_alloc(sizeof(VectorSet))) VectorSet(format, Graph(format.space(), format.shape().degree))};
}

Collection VectorSet::duplicate() const {
  auto* const copy = new (mem_alloc(sizeof(VectorSet))) VectorSet(format_, graph_);
  YieldPoints points;
  for (Place place = names_.first(); place; place.next(), points.pass()) {
    const Element& original = *place.key();
    copy->add_element(original.id, original.name(), original.range);
    copy->set_attributes(original.id, original.attributes());
  }
  return {Encoding::kRaw, copy};
}

VectorSet::~VectorSet() {
  for (Place place = names_.first(); place; place.next()) {
    if (place.key()->attribute_bytes != nullptr) mem_free(place.key()->attribute_bytes);
    mem_free(place.key());
  }
}

const Element* VectorSet::find(Slice name) const {
  const Place place = names_.find(name);
  return place ? place.key() : nullptr;
}

const Element& VectorSet::random(Rng& rng) const {
  // After many removals, counting through the elements is quicker than guessing an id.
  if (size() < graph_.id_limit() / size()) {
    Place place = names_.first();
    for (uint64_t skipped = rng.below(size()); skipped > 0; skipped--) place.next();
    return *place.key();
  }
  for (;;) {
    const auto id = static_cast<Id>(rng.below(graph_.id_limit()));
    if (graph_.contains(id)) return element(id);
  }
}

void VectorSet::before_links_change(Id id) { walks_.before_change(id); }

Graph& VectorSet::edit_graph() {
  graph_.set_observer(walks_ ? this : nullptr);
  return graph_;
}

void VectorSet::add_element(Id id, Slice name, float range) {
  auto* const element =
      new (mem_alloc(sizeof(Element) + LengthPrefixed::size_for(name))) Element{nullptr, id, range};
  LengthPrefixed::write(reinterpret_cast<char*>(element + 1), name);
  element_bytes_ += mem_usable(element);
  text_bytes_ += name.size;
  names_.insert(element, {});
  graph_.set_owner(id, element);
  walks_.after_change(id);
}

// The id decides a node's layers, so the node keeps them.
void VectorSet::replace_vector(Id id, const uint8_t* stored, size_t effort) {
  walks_.before_change(id);
  Element& element = edit(id);
  Graph& graph = edit_graph();
  graph.remove(id);
  graph.add(id, stored);
  graph.set_owner(id, &element);
  graph.link_next(effort);
}

bool VectorSet::put(Slice name, const SetVector& vector, size_t effort) {
  if (const Element* const old = find(name)) {
    if (old->range == vector.range &&
        memcmp(graph_.vector(old->id), vector.stored.data(), vector.stored.size()) == 0)
      return false;
    replace_vector(old->id, vector.stored.data(), effort);
    edit(old->id).range = vector.range;
    return true;
  }
  const Id id = graph_.unused_id();
  graph_.add(id, vector.stored.data());
  add_element(id, name, vector.range);
  edit_graph().link_next(effort);
  return true;
}

void VectorSet::restore(Id id, Slice name, const SetVector& vector, std::span<const std::vector<Id>> layers) {
  graph_.add(id, vector.stored.data());
  add_element(id, name, vector.range);
  edit_graph().link_to(id, layers);
}

void VectorSet::link_isolated() {
  for (Id id = graph_.next(0); id != kNoId && size() > 1; id = graph_.next(id + 1)) {
    if (!graph_.links(id, 0).empty()) continue;
    const std::vector<uint8_t> stored(graph_.vector(id), graph_.vector(id) + graph_.space().stored_bytes());
    replace_vector(id, stored.data(), kDefaultBuildEffort);
  }
}

void VectorSet::set_attributes(Id id, Slice attributes) {
  walks_.before_change(id);
  Member*& bytes = edit(id).attribute_bytes;
  if (bytes != nullptr) {
    element_bytes_ -= mem_usable(bytes);
    text_bytes_ -= bytes->bytes().size;
    with_attributes_--;
    mem_free(std::exchange(bytes, nullptr));
  }
  if (attributes.empty()) return;
  bytes = Member::make(attributes);
  element_bytes_ += mem_usable(bytes);
  text_bytes_ += attributes.size;
  with_attributes_++;
}

void VectorSet::remove(Id id) {
  set_attributes(id, {});
  Element* const element = &edit(id);
  edit_graph().remove(id);
  names_.erase(element->name());
  element_bytes_ -= mem_usable(element);
  text_bytes_ -= element->name().size;
  mem_free(element);
}

size_t VectorSet::bytes() const {
  return mem_usable(this) + format_.bytes() + graph_.bytes() + names_.bytes() + element_bytes_;
}

size_t VectorSet::charge_with(size_t text_bytes) const {
  constexpr size_t kElementCharge = 96;
  const size_t links = 2 * size_t{format_.shape().degree} * sizeof(Id);
  return sizeof *this + format_.matrix().size + text_bytes +
         size() * (kElementCharge + graph_.space().stored_bytes() + links);
}

size_t VectorSet::recount() const {
  size_t text_bytes = 0;
  for (Place place = names_.first(); place; place.next())
    text_bytes += place.key()->name().size + place.key()->attributes().size;
  return charge_with(text_bytes);
}

std::unique_ptr<CollectionWalk> VectorSet::open_walk() { return std::make_unique<SetWalk>(&walks_, this); }

// Stage 0 is the graph. In stage 1, cursor.index is the next id.
bool VectorSet::defrag(DefragCursor& cursor, Relocator& relocator) {
  if (cursor.stage == 0) {
    if (graph_.defrag(&cursor.index, relocator)) return true;
    format_.defrag(relocator);
    cursor.stage = 1;
    cursor.index = 0;
  }
  const Id id = cursor.index < kNoId ? graph_.next(static_cast<Id>(cursor.index)) : kNoId;
  if (id == kNoId) return false;
  cursor.index = id + 1;
  Element* element = &edit(id);
  if (element->attribute_bytes != nullptr)
    element->attribute_bytes = relocator.relocate(element->attribute_bytes);
  if (relocator.should_move(element)) {
    names_.replace_key(element->name(), [&] { return element = relocator.move(element); });
    graph_.set_owner(id, element);
  }
  if (names_.ends_leaf(names_.find(element->name()))) names_.defrag_leaf(element->name(), relocator);
  return true;
}

namespace {

void destroy_vector_set(Collection c) {
  VectorSet::of(c).~VectorSet();
  mem_free(c.data);
}

// Leaves out ids and links, which depend on the order of the writes.
void mix_vector_set(CollectionView c, Sha1::Digest* digest) {
  const VectorSet& set = VectorSet::of(c);
  const SetShape& shape = set.format().shape();
  const auto bytes_of = [](const auto& array) {
    return Slice(reinterpret_cast<const char*>(&array), sizeof array);
  };
  const uint64_t numbers[] = {shape.dimensions, shape.degree, static_cast<uint64_t>(shape.quantization)};
  digest_mix(digest, bytes_of(numbers));
  digest_mix(digest, set.format().matrix());
  for (VectorSet::Place place = set.at_or_after(""); place; place.next()) {
    const Element& element = *place.key();
    const float factors[] = {set.length(element.id), element.range};
    for (const Slice part :
         {element.name(), set.components(element.id), bytes_of(factors), element.attributes()})
      digest_mix(digest, part);
  }
}

// Saving an element takes a distance for each of its links.
constexpr size_t kEffortPerElement = 16;

}  // namespace

}  // namespace kvasir::vec

namespace kvasir {

const CollectionOps kVectorSetOps = {
    .size = [](CollectionView c) { return vec::VectorSet::of(c).size(); },
    .duplicate = [](CollectionView c) { return vec::VectorSet::of(c).duplicate(); },
    .destroy = vec::destroy_vector_set,
    .free_effort = [](CollectionView c) { return 3 * vec::VectorSet::of(c).size(); },
    .bytes = [](CollectionView c, size_t /*samples*/) { return vec::VectorSet::of(c).bytes(); },
    .charge = [](CollectionView c) { return vec::VectorSet::of(c).charge(); },
    .recount = [](CollectionView c) { return vec::VectorSet::of(c).recount(); },
    .mix = vec::mix_vector_set,
    .walk_effort = [](CollectionView c) { return vec::kEffortPerElement * vec::VectorSet::of(c).size(); },
    .open_walk = [](const Collection& c) { return vec::VectorSet::of(c).open_walk(); },
    .walked = [](CollectionView c) { return vec::VectorSet::of(c).walked(); },
    .defrag = [](const Collection& c, DefragCursor& cursor,
                 Relocator& relocator) { return vec::VectorSet::of(c).defrag(cursor, relocator); },
};

}  // namespace kvasir
