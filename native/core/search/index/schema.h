// What FT.CREATE and FT.ALTER define.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "search/arguments.h"
#include "search/index/text.h"
#include "types/json/path.h"
#include "types/type.h"
#include "types/vector/space.h"

namespace kvasir::search {

// Where a value is in a key: a field of a hash, or a path in a JSON document.
class Location {
 public:
  // A path that is invalid has an error().
  Location(Slice text, bool is_path);

  [[nodiscard]] const std::string& text() const { return parsed_->text; }
  // nullptr for a field of a hash.
  [[nodiscard]] const json::Path* path() const { return parsed_->path.get(); }

 private:
  struct Parsed {
    std::string text;
    std::unique_ptr<json::Path> path;  // refers to `text`
  };
  std::shared_ptr<const Parsed> parsed_;
};

enum class FieldType : uint8_t { kText, kTag, kNumeric, kGeo, kVector };

struct VectorOptions {
  bool hnsw = false;
  bool multiple = false;  // the path can give several vectors
  vec::Component component = vec::Component::kFloat32;
  vec::Metric metric = vec::Metric::kL2;
  size_t dimensions = 0;
  size_t degree = 16;
  size_t ef_construction = 200;
  size_t ef_runtime = 100;
  double epsilon = 0.01;

  [[nodiscard]] vec::Space space() const { return {component, metric, dimensions}; }
};

struct Field {
  explicit Field(Location where) : location(std::move(where)), name(location.text()) {}

  Location location;
  std::string name;
  FieldType type = FieldType::kText;
  bool indexed = true;
  bool sortable = false;
  bool unnormalized = false;  // a SORTABLE field keeps its case
  bool index_missing = false;
  bool index_empty = false;
  bool suffix_trie = false;
  bool stemmed = true;          // TEXT
  double weight = 1;            // TEXT
  bool case_sensitive = false;  // TAG
  std::string separator;        // TAG: one byte or none
  VectorOptions vector;
};

inline constexpr size_t kNoField = SIZE_MAX;

struct Schema {
  // Parses the arguments of FT.CREATE that follow the name.
  explicit Schema(Arguments args);
  // Parses the fields at the end of FT.CREATE or FT.ALTER.
  void add_fields(Arguments args);

  [[nodiscard]] bool is_json() const { return key_type != Type::kHash; }
  // The position of the field with this name, or kNoField.
  [[nodiscard]] size_t find(Slice name) const;
  // Like Location's constructor, but fails for an invalid path.
  [[nodiscard]] Location locate(Slice text) const;

  Type key_type = Type::kHash;
  std::vector<std::string> prefixes;  // never empty
  std::vector<Field> fields;
  StopWords stop_words;
  double default_score = 1;
  bool counts_frequencies = true;
  bool allows_highlighting = true;
  std::vector<Location> score_field;  // one or none
  std::vector<const char*> options;   // for FT.INFO
};

const char* name_of(FieldType type);
const char* name_of(vec::Component component);
const char* name_of(vec::Metric metric);

// Fails unless the language is English.
void require_english(Slice language);

}  // namespace kvasir::search
