#include "persist/rdb_foreign_indexes.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>

#include "persist/rdb_module.h"
#include "persist/rdb_unsupported.h"

namespace kvasir {

namespace {

constexpr size_t kMaxNamedIndexes = 10000;

struct AuxPart {
  RdbModulePart kind = RdbModulePart::kEnd;
  uint64_t number = 0;
  std::string_view text;  // valid until the next part is read

  [[nodiscard]] bool is_text() const { return kind == RdbModulePart::kString; }
  [[nodiscard]] bool is_number() const { return kind == RdbModulePart::kUnsigned; }
};

// Calls visit(const AuxPart&) for each part before the end marker.
template <class F>
bool for_each_aux_part(RdbInput& in, const F& visit) {
  std::string scratch;
  for (;;) {
    uint64_t tag = 0;
    if (!in.length(&tag)) return false;
    if (tag > static_cast<uint64_t>(RdbModulePart::kString))
      return in.refuse("Unknown tag in a module's data");
    AuxPart part;
    part.kind = static_cast<RdbModulePart>(tag);
    if (part.kind == RdbModulePart::kEnd) return true;
    Slice bytes;
    const bool read = part.is_text()                        ? in.string(&bytes, &scratch)
                      : part.kind == RdbModulePart::kDouble ? in.bytes(sizeof(double), &bytes)
                      : part.kind == RdbModulePart::kFloat  ? in.bytes(sizeof(float), &bytes)
                                                            : in.length(&part.number);
    if (!read) return false;
    part.text = bytes.view();
    visit(part);
  }
}

// The fields of a Protocol Buffers message that are varints or strings. Reading stops at any other.
class ProtobufFields {
 public:
  explicit ProtobufFields(std::string_view message) {
    while (!message.empty()) {
      const uint64_t tag = take_varint(&message), value = take_varint(&message);
      const bool is_string = (tag & 7) == 2 && value <= message.size();
      if (!is_string && (tag & 7) != 0) return;
      const uint64_t field = tag >> 3;
      if (field < kFields && is_string) texts_[field] = message.substr(0, value);
      if (field < kFields && !is_string) numbers_[field] = value;
      if (is_string) message.remove_prefix(value);
    }
  }

  [[nodiscard]] uint64_t number(size_t field) const { return numbers_[field]; }
  [[nodiscard]] std::string_view text(size_t field) const { return texts_[field]; }

 private:
  static constexpr size_t kFields = 4;

  static uint64_t take_varint(std::string_view* bytes) {
    uint64_t n = 0;
    for (unsigned shift = 0; shift < 64 && !bytes->empty(); shift += 7) {
      const auto byte = static_cast<uint8_t>(bytes->front());
      bytes->remove_prefix(1);
      n |= uint64_t{byte & 0x7fU} << shift;
      if (byte < 0x80) break;
    }
    return n;
  }

  std::array<uint64_t, kFields> numbers_ = {};
  std::array<std::string_view, kFields> texts_ = {};
};

struct IndexNames {
  uint64_t count = 0;
  std::vector<std::string> names;

  void add(std::string_view name) {
    if (names.size() < kMaxNamedIndexes) names.push_back(printable_key(std::string(name.substr(0, 256))));
  }
};

// Two numbers, then sections. A section is a message with a type (1: an index), a number of supplements and
// the index, whose first field is its name. A supplement is a header, and then strings up to an empty one.
bool read_valkey_indexes(RdbInput& in, IndexNames* out) {
  uint64_t supplements = 0;
  bool in_supplement = false;
  return for_each_aux_part(in, [&](const AuxPart& part) {
    if (!part.is_text()) return;
    if (in_supplement) {
      in_supplement = !part.text.empty();
    } else if (supplements > 0) {
      supplements--;
      in_supplement = true;
    } else {
      const ProtobufFields section(part.text);
      supplements = section.number(2);
      if (section.number(1) != 1) return;
      out->count++;
      out->add(ProtobufFields(section.text(3)).text(1));
    }
  });
}

// The number of indexes, then each of them in a layout that changes with every release. An index starts with
// its name, its flags, its number of fields and the name of a field, and is recognized by that. If the count
// shows that something else was taken for an index, only the first name is certain.
bool read_redis_indexes(RdbInput& in, IndexNames* out) {
  std::optional<uint64_t> count;
  std::string name;
  size_t matched = 0;  // parts of such a start
  const bool read = for_each_aux_part(in, [&](const AuxPart& part) {
    if (!count) {
      count = part.number;
    } else if (part.is_text()) {
      if (matched == 3) out->add(name);
      name = part.text.substr(0, std::min<size_t>(part.text.find('\0'), 256));
      matched = 1;
    } else {
      const bool fits =
          part.is_number() && ((matched == 1 && part.number > 1) || (matched == 2 && part.number > 0));
      matched = fits ? matched + 1 : 0;
    }
  });
  out->count = count.value_or(0);
  if (out->names.size() != out->count)
    out->names.resize(std::min<uint64_t>({out->names.size(), out->count, 1}));
  return read;
}

}  // namespace

bool rdb_read_module_aux(RdbInput& in, uint64_t module_id, ModuleAux* out) {
  const std::string module = rdb_module_name(module_id);
  if (module == "scdtype00") {
    // The dictionaries for spell checking. Redis writes their number even if it is 0.
    out->read = out->supported = true;
    return for_each_aux_part(in, [&](const AuxPart& part) { out->supported &= !part.is_text(); });
  }
  out->read = out->supported = module == "ft_index0" || module == "Vk-Search";
  if (!out->supported) return true;
  IndexNames indexes;
  if (!(module == "ft_index0" ? read_redis_indexes(in, &indexes) : read_valkey_indexes(in, &indexes)))
    return false;
  const std::string remedy = " not carried over. The keys are, so run FT.CREATE again.";
  for (const std::string& name : indexes.names)
    out->notices.push_back(("Search index '" + name + "' is").append(remedy));
  if (indexes.count > indexes.names.size())
    out->notices.push_back(std::to_string(indexes.count - indexes.names.size()) + " more search indexes are" +
                           remedy);
  return true;
}

}  // namespace kvasir
