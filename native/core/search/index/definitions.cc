#include "search/index/definitions.h"

#include <charconv>
#include <cinttypes>
#include <cstdio>

#include "base/hashing/crc64.h"
#include "persist/rdb/search_record.h"
#include "search/index/live_index.h"
#include "search/limits.h"

namespace kvasir::search {

namespace {

constexpr size_t kHexDigits = 16;

std::string hex_digits(uint64_t n) {
  char digits[kHexDigits + 1];
  snprintf(digits, sizeof digits, "%016" PRIx64, n);
  return digits;
}

template <class Words>
void put_words(const Words& words, std::string* out) {
  put_number(words.size(), out);
  for (const std::string& word : words) put_string(word, out);
}

void put_index(const LiveIndex& index, std::string* out) {
  put_number(index.definition.size(), out);
  for (const CommandWords& words : index.definition) put_words(words, out);
  put_words(index.aliases, out);
}

void require_valid_definitions(bool condition) {
  if (!condition) fail("ERR Damaged index definitions");
}

std::vector<Slice> take_words(RecordReader& in) {
  std::vector<Slice> words;
  for (size_t left = in.number(kMaxDefinitionBytes); left > 0; left--) {
    words.push_back(in.string());
    require_valid_definitions(in.valid());
  }
  return words;
}

void validate_commands(const std::vector<std::vector<Slice>>& commands) {
  std::optional<Schema> schema;
  for (const std::span<const Slice> words : commands) {
    require_valid_definitions(words.size() > 2 && words[0] == Slice(schema ? "FT.ALTER" : "FT.CREATE") &&
                              words[1] == commands.front()[1]);
    require_definition_size(words);
    schema = schema ? altered(*schema, words) : Schema(Arguments(words.subspan(2)));
  }
  require_valid_definitions(schema.has_value());
}

bool continues(const IndexDefinition& definition, const LiveIndex& index) {
  const auto same = [](const CommandWords& ours, const std::vector<Slice>& theirs) {
    return std::ranges::equal(ours, theirs, [](const std::string& a, Slice b) { return Slice(a) == b; });
  };
  return index.definition.size() <= definition.commands.size() &&
         std::equal(index.definition.begin(), index.definition.end(), definition.commands.begin(), same);
}

}  // namespace

std::string digest_of(const LiveIndex& index) {
  std::string bytes;
  put_index(index, &bytes);
  return hex_digits(crc64(bytes));
}

std::string version_of(const Catalog& catalog, int db) {
  return hex_digits(catalog.counter(db)) + hex_digits(crc64(encode_definitions(catalog, db)));
}

uint64_t counter_in(Slice version) {
  uint64_t counter = 0;
  const bool is_valid =
      version.size == 2 * kHexDigits &&
      std::from_chars(version.data, version.data + kHexDigits, counter, 16).ptr == version.data + kHexDigits;
  if (!is_valid || counter > INT64_MAX) fail("ERR Invalid version of index definitions");
  return counter;
}

std::string encode_definitions(const Catalog& catalog, int db) {
  std::string bytes;
  for (const auto& [name, index] : catalog.indexes(db)) put_index(*index, &bytes);
  return bytes;
}

Definitions decode_definitions(Slice bytes) {
  Definitions definitions;
  std::set<std::string_view> names;
  for (RecordReader in(bytes); !in.done();) {
    IndexDefinition index;
    for (size_t left = in.number(kMaxFields); left > 0; left--) index.commands.push_back(take_words(in));
    index.aliases = take_words(in);
    require_valid_definitions(in.valid() && index.aliases.size() <= kMaxAliases &&
                              definitions.size() < kMaxIndexes);
    validate_commands(index.commands);
    const std::string_view name = index.commands.front()[1].view();
    require_valid_definitions(names.insert(name).second);
    for (const Slice alias : index.aliases)
      require_valid_definitions(alias.size <= kMaxDefinitionBytes && names.insert(alias.view()).second);
    definitions.emplace(name, std::move(index));
  }
  return definitions;
}

void install_definitions(Catalog& catalog, int db, const Definitions& definitions) {
  if (catalog.size() - catalog.indexes(db).size() + definitions.size() > kMaxIndexes)
    fail("A server is limited to " + std::to_string(kMaxIndexes) + " indexes");
  for (std::shared_ptr<LiveIndex>& owner : catalog.all()) {
    LiveIndex& index = *std::exchange(owner, nullptr);
    if (index.db != db) continue;
    while (!index.aliases.empty()) catalog.remove_alias(db, std::string(*index.aliases.begin()));
    const auto wanted = definitions.find(index.name);
    if (wanted == definitions.end() || !continues(wanted->second, index)) catalog.drop(index);
  }
  for (const auto& [name, definition] : definitions) {
    LiveIndex* const known = catalog.find(db, name);
    LiveIndex& index = known != nullptr ? *known : catalog.create(db, definition.commands.front());
    while (index.definition.size() < definition.commands.size())
      catalog.alter(index, definition.commands[index.definition.size()]);
    for (const Slice alias : definition.aliases) catalog.set_alias(index, alias);
  }
}

}  // namespace kvasir::search
