// VADD, VREM, VSETATTR, VLOAD.
#include <cstring>

#include "commands/memory_room.h"
#include "datatypes/vector_set/vector_set_command.h"

namespace kvasir::vec {

namespace {

struct AddRequest {
  SetShape shape;
  std::vector<float> values;
  Slice name;
  int64_t effort = kDefaultBuildEffort;
  std::optional<Slice> attributes;
};

bool parse_add_options(const Call& call, int at, AddRequest* request) {
  for (; at < call.argc(); at++) {
    const auto is = [&](const char* option, int values = 0) {
      return equals_nocase(call.arg(at), option) && at + values < call.argc();
    };
    if (is("noquant")) {
      request->shape.quantization = Quantization::kNone;
    } else if (is("q8")) {
      request->shape.quantization = Quantization::kQ8;
    } else if (is("bin")) {
      request->shape.quantization = Quantization::kBinary;
    } else if (is("setattr", 1)) {
      request->attributes = call.arg(++at);
    } else if (is("ef", 1)) {
      if (!parse_in_range(call, ++at, 1, kMaxEffort, &request->effort, "ERR invalid EF")) return false;
    } else if (is("m", 1)) {
      int64_t degree = 0;
      if (!parse_in_range(call, ++at, kMinSetDegree, kMaxDegree, &degree, "ERR invalid M")) return false;
      request->shape.degree = static_cast<size_t>(degree);
    } else if (!is("cas")) {  // which only permits the use of another thread
      return refuse(call, "ERR invalid option after element");
    }
  }
  return true;
}

bool parse_vadd(const Call& call, AddRequest* request) {
  int at = 2;
  int64_t reduced = 0;
  if (equals_nocase(call.arg(at), "reduce")) {
    if (!parse_in_range(call, at + 1, 1, kMaxDimensions, &reduced, kInvalidVector)) return false;
    at += 2;
  }
  if (!parse_vector(call, &at, &request->values)) return false;
  SetShape& shape = request->shape;
  shape.dimensions = request->values.size();
  if (reduced != 0) {
    shape.input_dimensions = std::exchange(shape.dimensions, static_cast<size_t>(reduced));
    if (shape.dimensions > shape.input_dimensions) return refuse(call, kInvalidVector);
    if (!shape.valid())
      return refuse(call, "ERR REDUCE is limited to 16777216 input times output dimensions");
  }
  if (at == call.argc()) return refuse(call, "ERR wrong number of arguments for 'vadd' command");
  request->name = call.arg(at);
  return parse_add_options(call, at + 1, request);
}

bool check_shape(const Call& call, const SetShape& asked, const SetShape& shape) {
  if (asked.quantization != shape.quantization)
    return refuse(call, "ERR asked quantization mismatch with existing vector set");
  if (asked.degree != shape.degree)
    return refuse(call, "ERR asked M value mismatch with existing vector set");
  if (asked.dimensions != shape.dimensions || (asked.input_dimensions == 0 && shape.input_dimensions != 0))
    return refuse_dimensions(call, asked.input_dimensions != 0 ? asked.input_dimensions : asked.dimensions,
                             shape);
  if (asked.input_dimensions == shape.input_dimensions) return true;
  if (shape.input_dimensions == 0)
    return refuse(call, "ERR cannot add projection to existing set without projection");
  return refuse_input_dimensions(call, asked.input_dimensions, shape);
}

// The format of the key's set, which must have this shape, or of a new set. Null after an error.
const SetFormat* format_for(const Call& call, const KeyWriter& key, const SetShape& shape, Slice matrix,
                            std::optional<SetFormat>* fresh) {
  if (!check_type(call, key, kVectorSet)) return nullptr;
  if (!key.exists()) {
    // The set gets a copy of the projection's matrix.
    const size_t bytes = 2 * shape.input_dimensions * shape.dimensions * sizeof(float);
    return check_memory_room(call, bytes, matrix.size) ? &fresh->emplace(shape, matrix) : nullptr;
  }
  const VectorSet& set = VectorSet::of(key.view());
  const bool has_room =
      set.size() < kMaxSetSize || refuse(call, "ERR the vector set has reached its maximum size");
  return has_room && check_shape(call, shape, set.format().shape()) ? &set.format() : nullptr;
}

VectorSet& edit_or_create(KeyWriter& key, const SetFormat& format) {
  return VectorSet::of(key.exists() ? key.edit() : key.create(kVectorSet, VectorSet::make(format)));
}

// VADD key [REDUCE dimensions] FP32 blob | VALUES n ... element [CAS] [NOQUANT | Q8 | BIN] [EF n] [SETATTR
// json] [M n]
void vadd_command(Call& call) {
  AddRequest request;
  if (!parse_vadd(call, &request)) return;
  KeyWriter key = write_key(call, 1);
  std::optional<SetFormat> fresh;
  const SetFormat* const format = format_for(call, key, request.shape, {}, &fresh);
  if (format == nullptr) return;
  std::optional<SetVector> vector = format->encode(std::move(request.values), SetFormat::Input::kOriginal);
  if (!vector) {
    if (!call.is_replay()) return call.reply().error(kInvalidVector);
    vector = format->zero();  // Redis accepts infinity
  }
  VectorSet& set = edit_or_create(key, *format);
  const size_t size = set.size();
  bool changed = set.put(request.name, *vector, static_cast<size_t>(request.effort));
  if (const Element& element = *set.find(request.name);
      request.attributes && *request.attributes != element.attributes()) {
    set.set_attributes(element.id, *request.attributes);
    changed = true;
  }
  key.changed(kNotifyGeneric, "vadd", changed ? 1 : 0);
  call.reply().boolean(set.size() > size);
}

// Calls change(set, id) if argument 2 names an element.
template <class F>
void change_element(const Call& call, const char* event, const F& change) {
  KeyWriter key = write_key(call, 1);
  if (!check_type(call, key, kVectorSet)) return;
  const Element* const element = key.exists() ? VectorSet::of(key.view()).find(call.arg(2)) : nullptr;
  call.reply().boolean(element != nullptr);
  if (element == nullptr) return;
  change(VectorSet::of(key.edit()), element->id);
  key.changed(kNotifyGeneric, event);
}

void vrem_command(Call& call) {
  change_element(call, "vrem", [](VectorSet& set, Id id) { set.remove(id); });
}

void vsetattr_command(Call& call) {
  change_element(call, "vsetattr", [&](VectorSet& set, Id id) { set.set_attributes(id, call.arg(3)); });
}

// For each layer, a count and that many names. Leaves out those that are not in the set, which may be null.
bool parse_saved_links(const Call& call, int at, const VectorSet* set, std::vector<std::vector<Id>>* layers) {
  while (at < call.argc()) {
    if (layers->size() == kMaxLayers) return refuse(call, "ERR too many layers");
    int64_t count = 0;
    if (!parse_in_range(call, at, 0, call.argc() - at - 1, &count)) return false;
    std::vector<Id>& ids = layers->emplace_back();
    for (at++; count > 0; count--, at++) {
      if (const Element* const neighbor = set == nullptr ? nullptr : set->find(call.arg(at)))
        ids.push_back(neighbor->id);
    }
  }
  return true;
}

// VLOAD key dimensions input-dimensions m quantization matrix element components factors attributes count
// [neighbor ...] ...
//
// Adds a saved element, for an AOF rewrite or a slot migration (aof_write_vector). A link is made when its
// second end arrives.
void vload_command(Call& call) {
  int64_t numbers[4];
  for (int i = 0; i < 4; i++) {
    if (!parse_in_range(call, 2 + i, 0, i < 3 ? kMaxDimensions : 2, &numbers[i])) return;
  }
  const SetShape shape = {static_cast<size_t>(numbers[0]), static_cast<size_t>(numbers[1]),
                          static_cast<size_t>(numbers[2]), static_cast<Quantization>(numbers[3])};
  const Slice matrix = call.arg(6), name = call.arg(7), attributes = call.arg(10);
  float factors[2];
  if (!shape.valid() || !(matrix.empty() || SetFormat::fits_matrix(shape, matrix)) ||
      call.arg(9).size != sizeof factors)
    return call.reply().error(kInvalidVector);
  memcpy(factors, call.arg(9).data, sizeof factors);

  KeyWriter key = write_key(call, 1);
  std::optional<SetFormat> fresh;
  const SetFormat* const format = format_for(call, key, shape, matrix, &fresh);
  if (format == nullptr) return;
  const std::optional<SetVector> vector = format->restore(call.arg(8), factors[0], factors[1]);
  if (!vector || !(matrix.empty() || matrix == format->matrix())) return call.reply().error(kInvalidVector);
  const VectorSet* const old = key.exists() ? &VectorSet::of(key.view()) : nullptr;
  if (old != nullptr && old->find(name) != nullptr) return call.reply().error("ERR element already exists");
  std::vector<std::vector<Id>> layers;
  if (!parse_saved_links(call, 11, old, &layers)) return;

  VectorSet& set = edit_or_create(key, *format);
  const Id id = set.graph().unused_id();
  set.restore(id, name, *vector, layers);
  set.set_attributes(id, attributes);
  key.changed(kNotifyGeneric, "vadd");
  call.reply().ok();
}

}  // namespace

void register_write_commands(HandlerMap& map) {
  map["vadd"] = vadd_command;
  map["vrem"] = vrem_command;
  map["vsetattr"] = vsetattr_command;
  map["vload"] = vload_command;
}

}  // namespace kvasir::vec
