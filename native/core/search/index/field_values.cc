#include "search/index/field_values.h"

#include <algorithm>
#include <limits>

#include "base/hashing/hash.h"
#include "types/hash/hash.h"
#include "types/json/document.h"
#include "types/json/selection.h"

namespace kvasir::search {

namespace {

std::string add_text_value(Slice text, const Field& field, FieldValues* out) {
  switch (field.type) {
    case FieldType::kText:
    case FieldType::kTag:
      out->texts.push_back(text);
      break;
    case FieldType::kNumeric:
      if (!parse_double(text, &out->numbers.emplace_back()))
        return "Invalid numeric value: '" + excerpt(text) + "'";
      break;
    case FieldType::kGeo: {
      geo::Point point;
      if (!parse_point(text, &point)) return "Invalid geo string: '" + excerpt(text) + "'";
      out->numbers.insert(out->numbers.end(), {point.longitude, point.latitude});
      break;
    }
    case FieldType::kVector: {
      const vec::Space space = field.vector.space();
      if (text.size != space.component_bytes()) {
        return "Could not add vector with blob size " + std::to_string(text.size) + " (expected size " +
               std::to_string(space.component_bytes()) + ")";
      }
      out->vector.resize(space.stored_bytes());
      if (!space.from_bytes(text, out->vector.data())) return "A component of the vector is not finite";
    }
  }
  return "";
}

std::string add_json_scalar(json::Value v, const Field& field, FieldValues* out) {
  if (v.kind() == json::Kind::kNull) return "";
  if (field.type == FieldType::kNumeric) {
    if (v.is_numeric()) out->numbers.push_back(v.real());
    return v.is_numeric() ? "" : "Invalid JSON type: a NUMERIC field needs numbers";
  }
  if (v.kind() == json::Kind::kString) return add_text_value(v.text(), field, out);
  if (v.kind() == json::Kind::kBoolean && field.type == FieldType::kTag)
    return add_text_value(v.boolean() ? "true" : "false", field, out);
  return std::string("Invalid JSON type: a ") + name_of(field.type) + " field needs strings";
}

std::string add_json_vector(json::Value v, const Field& field, FieldValues* out) {
  const vec::Space space = field.vector.space();
  const auto malformed = [&] {
    return "Invalid vector: expected an array of " + std::to_string(space.dimensions()) +
           " numbers of type " + name_of(space.component());
  };
  if (!v.is_array() || v.count() != space.dimensions()) return malformed();
  std::vector<double> components;
  components.reserve(space.dimensions());
  for (json::Children c(v); c.next();) {
    const double x = c.value.is_numeric() ? c.value.real() : std::numeric_limits<double>::infinity();
    if (std::abs(x) > std::numeric_limits<float>::max()) return malformed();
    components.push_back(x);
  }
  out->vector.resize(out->vector.size() + space.stored_bytes());
  uint8_t* const stored = &out->vector[out->vector.size() - space.stored_bytes()];
  const bool is_valid =
      space.component() == vec::Component::kFloat64
          ? space.from_bytes({reinterpret_cast<const char*>(components.data()), space.component_bytes()},
                             stored)
          : space.from_floats(std::vector<float>(components.begin(), components.end()), stored);
  return is_valid ? "" : malformed();
}

std::string add_json_value(json::Value v, const Field& field, FieldValues* out) {
  if (field.type == FieldType::kVector) return add_json_vector(v, field, out);
  if (!v.is_array()) return add_json_scalar(v, field, out);
  for (json::Children c(v); c.next();) {
    if (std::string error = add_json_scalar(c.value, field, out); !error.empty()) return error;
  }
  return "";
}

uint64_t fingerprint_of(const FieldValues& values) {
  uint64_t h = 0;
  const auto mix = [&](const void* bytes, size_t size) {
    h = h * 0x9e3779b97f4a7c15 + hash_bytes({static_cast<const char*>(bytes), size});
  };
  for (const Slice text : values.texts) mix(text.data, text.size);
  if (!values.numbers.empty()) mix(values.numbers.data(), values.numbers.size() * sizeof(double));
  if (!values.vector.empty()) mix(values.vector.data(), values.vector.size());
  return std::max<uint64_t>(h, 1);
}

}  // namespace

std::string read_field(const Entry& e, const Field& field, const FieldClock& clock, FieldValues* out) {
  out->fingerprint = 0;
  out->texts.clear();
  out->numbers.clear();
  out->vector.clear();
  out->buffer = nullptr;
  if (const json::Path* path = field.location.path()) {
    std::vector<json::Value> found;
    if (!select_json(e, *path, &found)) return "The path takes too long on this document";
    std::erase_if(found, [](json::Value v) { return v.kind() == json::Kind::kNull; });
    if (found.empty()) return "";
    for (const json::Value v : found) {
      if (std::string error = add_json_value(v, field, out); !error.empty()) return error;
    }
  } else {
    HashValue value;
    if (!hash_get(e.collection(), field.location.text(), clock, &value)) return "";
    out->buffer = value.buffer;
    if (std::string error = add_text_value(value.str(out->digits), field, out); !error.empty()) return error;
  }
  out->fingerprint = fingerprint_of(*out);
  return "";
}

double read_score(const Entry& e, const Schema& schema, const FieldClock& clock) {
  if (schema.score_field.empty()) return schema.default_score;
  Field field(schema.score_field.front());
  field.type = FieldType::kNumeric;
  FieldValues values;
  if (!read_field(e, field, clock, &values).empty() || values.numbers.empty()) return schema.default_score;
  return std::clamp<double>(values.numbers.front(), 0, std::numeric_limits<float>::max());
}

bool is_visible(const Entry& e, const FieldClock& clock, int64_t* deadline) {
  *deadline = e.expire_ms();
  if (clock.hides(*deadline)) return false;
  if (e.type() != Type::kHash || !hash_has_deadlines(e.collection())) return true;
  const auto note = [&](int64_t ms) {
    if (ms != kNoExpiry && (*deadline == kNoExpiry || ms < *deadline)) *deadline = ms;
  };
  if (const int64_t earliest = hash_earliest_deadline(e.collection()); !clock.hides(earliest)) {
    note(earliest);
    return true;
  }
  bool any = false;
  hash_for_each(e.collection(), clock, [&](Slice, const HashValue& value) {
    any = true;
    note(value.deadline);
  });
  return any;
}

bool select_json(const Entry& e, const json::Path& path, std::vector<json::Value>* out) {
  const json::Value root = json::root_of(e.collection());
  json::Budget budget;
  budget.add_document(root);
  const json::Selection selection(root, path, json::Selection::Purpose::kRead, budget);
  for (const json::Match& match : selection.matches()) out->push_back(match.value);
  return !budget.exhausted();
}

bool parse_point(Slice text, geo::Point* out) {
  const std::string_view both = trim(text).view();
  const size_t split = both.find(both.find(',') != std::string_view::npos ? ',' : ' ');
  return split != std::string_view::npos && parse_double(trim(both.substr(0, split)), &out->longitude) &&
         parse_double(trim(both.substr(split + 1)), &out->latitude) && geo::valid(*out);
}

}  // namespace kvasir::search
