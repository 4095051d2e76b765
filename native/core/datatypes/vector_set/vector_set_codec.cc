// Vector sets in RDB files and the AOF. See docs/internals/formats.md.
#include <algorithm>
#include <bit>
#include <string>
#include <unordered_map>

#include "base/threads/time_slice.h"
#include "datatypes/vector_set/descriptor.h"
#include "persist/element_codec.h"

namespace kvasir::vec {

namespace {

constexpr unsigned kSetVersions[] = {0};
constexpr uint64_t kHasProjection = 1, kHasAttributes = 2;
// In the number that also holds a node's top layer. Says that each layer ends with its longest link.
constexpr uint64_t kNodeVersion = 1;

uint64_t two_halves(float high, uint32_t low) { return uint64_t{std::bit_cast<uint32_t>(high)} << 32 | low; }

void save_set_head(ModuleWriter& out, CollectionView c) {
  const VectorSet& set = VectorSet::of(c);
  const SetShape& shape = set.format().shape();
  out.integer(shape.dimensions);
  out.integer(set.size());
  out.integer(shape.degree << 8 | static_cast<uint64_t>(shape.quantization));
  out.integer(kHasAttributes | (shape.input_dimensions != 0 ? kHasProjection : 0));
  if (shape.input_dimensions == 0) return;
  out.integer(shape.input_dimensions);
  out.string(set.format().matrix());
}

// Calls visit(id) for each element.
template <class F>
void for_each_id(const VectorSet& set, const F& visit) {
  YieldPoints points;
  for (Id id = set.graph().next(0); id != kNoId; id = set.graph().next(id + 1), points.pass()) visit(id);
}

void save_vector_set(ModuleWriter& out, CollectionView c) {
  save_set_head(out, c);
  for_each_id(VectorSet::of(c), [&](Id id) { rdb_save_vector(out, VectorSet::of(c), id); });
}

// Reads the elements of a set.
class ElementLoader {
 public:
  ElementLoader(ModuleReader& in, VectorSet* set, uint64_t count, bool with_attributes)
      : in_(in),
        set_(*set),
        with_attributes_(with_attributes),
        kept_ids_(2 * in.input().plausible_count(count, 16) + 64) {}

  bool load_next() {
    uint64_t uid = 0, factors = 0;
    attributes_.clear();
    if (!read_copy(&name_) || (with_attributes_ && !read_copy(&attributes_)) || !read_copy(&components_) ||
        !in_.integer(&numbers_left_) || !number(&uid) || !read_layers() || !number(&factors))
      return false;
    const std::optional<SetVector> vector =
        set_.format().restore(components_, std::bit_cast<float>(static_cast<uint32_t>(factors)),
                              std::bit_cast<float>(static_cast<uint32_t>(factors >> 32)));
    if (!vector || numbers_left_ != 0) return in_.input().refuse(kInvalidElement);
    if (set_.find(name_) != nullptr || id_of(uid) != kNoId)
      return in_.input().refuse("Duplicate element in a vector set");
    const auto id = static_cast<Id>(uid - 1 < kept_ids_ ? uid - 1 : kept_ids_ + moved_.size());
    if (id >= kept_ids_) moved_.emplace(uid, id);
    set_.restore(id, name_, *vector, layers_);
    set_.set_attributes(id, attributes_);
    return true;
  }

 private:
  static constexpr const char* kInvalidElement = "Invalid element in a vector set";

  bool read_copy(std::string* out) {
    Slice bytes;
    if (!in_.string(&bytes)) return false;
    *out = bytes.view();
    return true;
  }
  bool number(uint64_t* n) {
    return numbers_left_-- > 0 ? in_.integer(n) : in_.input().refuse(kInvalidElement);
  }

  // kNoId if that element has not been read yet.
  [[nodiscard]] Id id_of(uint64_t uid) const {
    if (uid - 1 < kept_ids_)
      return set_.graph().contains(static_cast<Id>(uid - 1)) ? static_cast<Id>(uid - 1) : kNoId;
    const auto found = moved_.find(uid);
    return found == moved_.end() ? kNoId : found->second;
  }

  bool read_layers() {
    uint64_t top = 0, count = 0, uid = 0, unused = 0;
    if (!number(&top)) return false;
    const uint64_t version = top >> 24;
    top &= 0xffffff;
    if (version > kNodeVersion || top >= kMaxLayers) return in_.input().refuse(kInvalidElement);
    layers_.resize(top + 1);
    for (std::vector<Id>& ids : layers_) {
      ids.clear();
      if (!number(&count) || !number(&unused)) return false;
      for (; count > 0; count--) {
        if (!number(&uid)) return false;
        if (const Id id = id_of(uid); id != kNoId) ids.push_back(id);
      }
      if (version == kNodeVersion && !number(&unused)) return false;
    }
    return true;
  }

  ModuleReader& in_;
  VectorSet& set_;
  const bool with_attributes_;
  // A file names an element by its id plus 1. Ids below this are kept, and others are moved to just above it.
  const uint64_t kept_ids_;
  std::unordered_map<uint64_t, Id> moved_;
  uint64_t numbers_left_ = 0;
  std::string name_, attributes_, components_;
  std::vector<std::vector<Id>> layers_;
};

bool load_vector_set(ModuleReader& in, Collection* c) {
  uint64_t dimensions = 0, count = 0, options = 0, flags = 0, input_dimensions = 0;
  Slice matrix;
  if (!in.integer(&dimensions) || !in.integer(&count) || !in.integer(&options) || !in.integer(&flags))
    return false;
  if ((flags & kHasProjection) != 0 && !(in.integer(&input_dimensions) && in.string(&matrix))) return false;
  const SetShape shape = {dimensions, input_dimensions, options >> 8,
                          static_cast<Quantization>(options & 0xff)};
  if (!shape.valid() || !SetFormat::fits_matrix(shape, matrix) || count > kMaxSetSize ||
      flags > (kHasProjection | kHasAttributes))
    return in.input().refuse("Invalid vector set");
  *c = VectorSet::make(SetFormat(shape, matrix));
  ElementLoader loader(in, &VectorSet::of(*c), count, (flags & kHasAttributes) != 0);
  while (count > 0 && loader.load_next()) count--;
  count == 0 ? VectorSet::of(*c).link_isolated() : kVectorSetOps.destroy(*c);
  return count == 0;
}

void write_vector_commands(AofCommands& out, Slice key, CollectionView c) {
  bool first = true;
  for_each_id(VectorSet::of(c),
              [&](Id id) { aof_write_vector(out, key, VectorSet::of(c), id, std::exchange(first, false)); });
}

uint64_t scan_vectors(CollectionView c, const ElementSizeVisitor& visit) {
  const VectorSet& set = VectorSet::of(c);
  for_each_id(set, [&](Id id) {
    visit(set.element(id).name().size + set.element(id).attributes().size + set.components(id).size);
  });
  return set.size();
}

constexpr ModuleCodec kSetModule = {
    .versions = kSetVersions, .save = save_vector_set, .load = load_vector_set, .save_head = save_set_head};

}  // namespace

}  // namespace kvasir::vec

namespace kvasir {

void rdb_save_vector(ModuleWriter& out, const vec::VectorSet& set, uint32_t id) {
  const vec::Graph& graph = set.graph();
  const vec::Element& element = set.element(id);
  out.string(element.name());
  out.string(element.attributes());
  out.string(set.components(id));
  const unsigned layers = graph.layers(id);
  size_t numbers = 3;
  for (unsigned layer = 0; layer < layers; layer++) numbers += 3 + graph.links(id, layer).size();
  out.integer(numbers);
  out.integer(id + 1);
  out.integer(vec::kNodeVersion << 24 | (layers - 1));
  for (unsigned layer = 0; layer < layers; layer++) {
    const std::span<const vec::Id> links = graph.links(id, layer);
    out.integer(links.size());
    out.integer(std::max(links.size(), graph.capacity(layer)));
    float longest = 0;
    uint32_t position = 0;
    for (uint32_t i = 0; i < links.size(); i++) {
      out.integer(links[i] + 1);
      const float distance = graph.space().distance(graph.vector(id), graph.vector(links[i]));
      if (distance > longest) position = i;
      longest = std::max(longest, distance);
    }
    out.integer(vec::two_halves(longest, position));
  }
  out.integer(vec::two_halves(element.range, std::bit_cast<uint32_t>(set.length(id))));
}

void aof_write_vector(AofCommands& out, Slice key, const vec::VectorSet& set, uint32_t id, bool first) {
  const vec::Graph& graph = set.graph();
  const vec::SetShape& shape = set.format().shape();
  const vec::Element& element = set.element(id);
  size_t argc = 11;
  for (unsigned layer = 0; layer < graph.layers(id); layer++) argc += 1 + graph.links(id, layer).size();
  out.begin(argc);
  out.arg(Slice("VLOAD"));
  out.arg(key);
  for (const uint64_t number :
       {shape.dimensions, shape.input_dimensions, shape.degree, static_cast<size_t>(shape.quantization)})
    out.arg(number);
  const float factors[] = {set.length(id), element.range};
  for (const Slice part :
       {first ? set.format().matrix() : Slice(""), element.name(), set.components(id),
        Slice(reinterpret_cast<const char*>(factors), sizeof factors), element.attributes()})
    out.arg(part);
  for (unsigned layer = 0; layer < graph.layers(id); layer++) {
    out.arg(uint64_t{graph.links(id, layer).size()});
    for (const vec::Id neighbor : graph.links(id, layer)) out.arg(set.element(neighbor).name());
  }
}

constinit const TypeCodec kVectorSetCodec = {
    .module = &vec::kSetModule,
    .aof_write = vec::write_vector_commands,
    .scan_elements = vec::scan_vectors,
};

}  // namespace kvasir
