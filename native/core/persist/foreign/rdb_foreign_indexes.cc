#include "persist/foreign/rdb_foreign_indexes.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "persist/foreign/rdb_unsupported.h"
#include "persist/foreign/valkey_index_definitions.h"
#include "persist/rdb/search_record.h"

namespace kvasir {

namespace {

constexpr size_t kMaxNamedIndexes = 10000;
// Beyond this, indexes are only named.
constexpr size_t kMaxTranslatedBytes = 64 << 20;

struct AuxPart {
  RdbModulePart kind = RdbModulePart::kEnd;
  uint64_t number = 0;
  double real = 0;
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
                      : part.kind == RdbModulePart::kDouble ? in.real(&part.real)
                      : part.kind == RdbModulePart::kFloat  ? in.bytes(sizeof(float), &bytes)
                                                            : in.length(&part.number);
    if (!read) return false;
    part.text = bytes.view();
    visit(part);
  }
}

struct FoundIndexes {
  uint64_t count = 0;  // of those without definitions
  std::vector<std::string> names;
  std::vector<std::string> definitions;
  size_t bytes = 0;

  void add_name(std::string_view name) {
    if (names.size() < kMaxNamedIndexes) names.push_back(printable_key(std::string(name.substr(0, 256))));
  }
  void add(const ForeignIndex& index) {
    if (index.commands.empty() || bytes > kMaxTranslatedBytes) {
      count++;
      return add_name(index.name);
    }
    for (const std::vector<std::string>& words : index.commands) {
      std::string& definition = definitions.emplace_back();
      search::put_number(index.db, &definition);
      for (const std::string& word : words) search::put_string(word, &definition);
      bytes += definition.size();
    }
  }
};

// Two numbers, then sections with their supplements. A supplement is a header, and then strings up to an
// empty one.
bool read_valkey_indexes(RdbInput& in, FoundIndexes* out) {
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
      const ValkeySection section = translate_valkey_section(part.text);
      supplements = section.supplements;
      if (section.index) out->add(*section.index);
    }
  });
}

// The number of indexes, then each of them in a layout that changes with releases. If that is unknown, they
// are named. An index starts with its name, its flags, its number of fields and the name of a field, and is
// recognized by that. If the count shows that something else was taken for an index, only the first name is
// certain.
bool read_redis_indexes(RdbInput& in, unsigned version, FoundIndexes* out) {
  std::vector<ModulePart> parts;
  size_t bytes = 0;
  std::optional<uint64_t> count;
  std::string name;
  size_t matched = 0;  // parts of such a start
  const bool read = for_each_aux_part(in, [&](const AuxPart& part) {
    bytes += sizeof(ModulePart) + part.text.size();
    if (bytes <= kMaxTranslatedBytes)
      parts.push_back({part.kind, part.number, part.real, std::string(part.text)});
    if (!count) {
      count = part.number;
    } else if (part.is_text()) {
      if (matched == 3) out->add_name(name);
      name = part.text.substr(0, std::min<size_t>(part.text.find('\0'), 256));
      matched = 1;
    } else {
      const bool fits =
          part.is_number() && ((matched == 1 && part.number > 1) || (matched == 2 && part.number > 0));
      matched = fits ? matched + 1 : 0;
    }
  });
  if (const auto indexes = translate_redis_indexes(parts, version)) {
    out->names.clear();
    for (const ForeignIndex& index : *indexes) out->add(index);
    return read;
  }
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
  FoundIndexes indexes;
  if (!(module == "ft_index0" ? read_redis_indexes(in, rdb_module_version(module_id), &indexes)
                              : read_valkey_indexes(in, &indexes)))
    return false;
  out->definitions = std::move(indexes.definitions);
  const std::string remedy = " not carried over. The keys are, so run FT.CREATE again.";
  for (const std::string& name : indexes.names)
    out->notices.push_back(("Search index '" + name + "' is").append(remedy));
  if (indexes.count > indexes.names.size())
    out->notices.push_back(std::to_string(indexes.count - indexes.names.size()) + " more search indexes are" +
                           remedy);
  return true;
}

}  // namespace kvasir
