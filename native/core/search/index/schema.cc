#include "search/index/schema.h"

#include <algorithm>
#include <array>
#include <limits>

#include "search/index/stemmer.h"
#include "search/limits.h"
#include "types/json/document.h"

namespace kvasir::search {

namespace {

template <class T>
struct Named {
  const char* name;
  T value;
};

constexpr std::array<Named<FieldType>, 5> kFieldTypes = {{{"TEXT", FieldType::kText},
                                                          {"TAG", FieldType::kTag},
                                                          {"NUMERIC", FieldType::kNumeric},
                                                          {"GEO", FieldType::kGeo},
                                                          {"VECTOR", FieldType::kVector}}};
constexpr std::array<Named<vec::Component>, 6> kComponents = {{{"FLOAT64", vec::Component::kFloat64},
                                                               {"FLOAT32", vec::Component::kFloat32},
                                                               {"FLOAT16", vec::Component::kFloat16},
                                                               {"BFLOAT16", vec::Component::kBfloat16},
                                                               {"INT8", vec::Component::kInt8},
                                                               {"UINT8", vec::Component::kUint8}}};
constexpr std::array<Named<vec::Metric>, 3> kMetrics = {
    {{"L2", vec::Metric::kL2}, {"IP", vec::Metric::kInnerProduct}, {"COSINE", vec::Metric::kCosine}}};

constexpr size_t kMaxVectorDimensions = 32768, kMaxVectorDegree = 512, kMaxConstructionEffort = 4096;

template <class T, size_t N>
bool accept_one_of(Arguments& args, const std::array<Named<T>, N>& choices, T* out) {
  for (const auto& [name, value] : choices) {
    if (!args.accept(name)) continue;
    *out = value;
    return true;
  }
  return false;
}

template <class T, size_t N>
const char* name_among(const std::array<Named<T>, N>& choices, T value) {
  return std::ranges::find(choices, value, &Named<T>::value)->name;
}

VectorOptions parse_vector_options(Arguments& field) {
  VectorOptions v;
  field.refuse({"SVS-VAMANA"});
  v.hnsw = field.accept("HNSW");
  if (!v.hnsw && !field.accept("FLAT")) field.fail_option("Expected FLAT or HNSW");
  bool has_type = false, has_metric = false;
  for (Arguments args = field.list(kMaxListed); !args.done();) {
    if (args.accept("TYPE")) {
      has_type = accept_one_of(args, kComponents, &v.component);
      if (!has_type) args.fail_option("Expected FLOAT64, FLOAT32, FLOAT16, BFLOAT16, INT8 or UINT8");
    } else if (args.accept("DISTANCE_METRIC")) {
      has_metric = accept_one_of(args, kMetrics, &v.metric);
      if (!has_metric) args.fail_option("Expected L2, IP or COSINE");
    } else if (args.accept("DIM")) {
      v.dimensions = args.integer(1, kMaxVectorDimensions);
    } else if (args.accept("INITIAL_CAP") || args.accept("BLOCK_SIZE")) {
      // Hints for allocating ahead. Each vector has its own allocation here.
      args.integer(0, INT64_MAX);
    } else if (v.hnsw && args.accept("M")) {
      v.degree = args.integer(2, kMaxVectorDegree);
    } else if (v.hnsw && args.accept("EF_CONSTRUCTION")) {
      v.ef_construction = args.integer(1, kMaxConstructionEffort);
    } else if (v.hnsw && args.accept("EF_RUNTIME")) {
      v.ef_runtime = args.integer(1, kMaxEffort);
    } else if (v.hnsw && args.accept("EPSILON")) {
      v.epsilon = args.number(0, std::numeric_limits<float>::max());
    } else {
      args.fail_unknown();
    }
  }
  if (!has_type || !has_metric || v.dimensions == 0)
    fail("Missing mandatory parameter: a VECTOR field needs TYPE, DIM and DISTANCE_METRIC");
  return v;
}

// Returns false if the next argument is no option of this type of field.
bool accept_field_option(Arguments& args, Field* field) {
  const bool text = field->type == FieldType::kText, tag = field->type == FieldType::kTag;
  const bool vector = field->type == FieldType::kVector;
  if (text) args.refuse({"PHONETIC"});
  if (args.accept("INDEXMISSING")) {
    field->index_missing = true;
  } else if (!vector && args.accept("SORTABLE")) {
    field->sortable = true;
    field->unnormalized = args.accept("UNF") || field->type == FieldType::kNumeric;
  } else if (!vector && args.accept("NOINDEX")) {
    field->indexed = false;
  } else if ((text || tag) && args.accept("INDEXEMPTY")) {
    field->index_empty = true;
  } else if ((text || tag) && args.accept("WITHSUFFIXTRIE")) {
    field->suffix_trie = true;
  } else if (text && args.accept("NOSUFFIXTRIE")) {
    field->suffix_trie = false;
  } else if (text && args.accept("NOSTEM")) {
    field->stemmed = false;
  } else if (text && args.accept("WEIGHT")) {
    field->weight = args.number(0, std::numeric_limits<float>::max());
  } else if (tag && args.accept("CASESENSITIVE")) {
    field->case_sensitive = true;
  } else if (tag && args.accept("SEPARATOR")) {
    field->separator = excerpt(args.next());
    if (field->separator.size() != 1) args.fail_option("Tag separator must be a single character");
  } else {
    return false;
  }
  return true;
}

Field parse_field(const Schema& schema, Arguments& args) {
  Field field(schema.locate(args.next()));
  if (args.accept("AS")) field.name = args.next().str();
  args.refuse({"GEOSHAPE"});
  if (!accept_one_of(args, kFieldTypes, &field.type))
    fail("Invalid field type for field `" + excerpt(field.name) + "`");
  if (field.type == FieldType::kVector) {
    field.vector = parse_vector_options(args);
    field.vector.multiple = schema.is_json() && !field.location.path()->is_definite();
  }
  if (field.type == FieldType::kTag && !schema.is_json()) field.separator = ",";
  while (accept_field_option(args, &field)) {
  }
  if (field.index_missing && !field.indexed)
    fail("Field `" + excerpt(field.name) + "` cannot be defined with both `NOINDEX` and `INDEXMISSING`");
  if (field.sortable && (field.case_sensitive || schema.is_json())) field.unnormalized = true;
  return field;
}

}  // namespace

Location::Location(Slice text, bool is_path) {
  auto parsed = std::make_shared<Parsed>();
  parsed->text = text.str();
  if (is_path) parsed->path = std::make_unique<json::Path>(parsed->text);
  parsed_ = std::move(parsed);
}

Schema::Schema(Arguments args) {
  std::vector<Slice> score_source;
  while (!args.accept("SCHEMA")) {
    if (args.done()) fail("No schema found");
    args.refuse({"FILTER", "LANGUAGE_FIELD", "PAYLOAD_FIELD", "TEMPORARY", "SKIPINITIALSCAN", "PUNCTUATION"});
    if (args.accept("ON")) {
      key_type = args.accept("JSON") ? kJson : Type::kHash;
      if (!is_json() && !args.accept("HASH")) args.fail_option("Expected HASH or JSON");
    } else if (args.accept("PREFIX")) {
      prefixes.clear();
      for (Arguments list = args.list(kMaxPrefixes); !list.done();) prefixes.push_back(list.next().str());
    } else if (args.accept("STOPWORDS")) {
      std::vector<std::string> words;
      for (Arguments list = args.list(kMaxStopWords); !list.done();)
        words.push_back(normal_form(list.next()));
      stop_words = StopWords(std::move(words));
    } else if (args.accept("NOSTOPWORDS")) {
      stop_words = StopWords(std::vector<std::string>());
    } else if (args.accept("MINSTEMSIZE")) {
      if (args.integer(0, INT32_MAX) != kShortestStemmedWord)
        fail_unsupported("MINSTEMSIZE other than " + std::to_string(kShortestStemmedWord));
    } else if (args.accept("LANGUAGE")) {
      require_english(args.next());
    } else if (args.accept("SCORE")) {
      default_score = args.number(0, 1);
    } else if (args.accept("SCORE_FIELD")) {
      score_source = {args.next()};
    } else if (args.accept("MAXTEXTFIELDS")) {
      options.push_back("MAXTEXTFIELDS");
    } else if (args.accept("NOHL")) {
      options.push_back("NOHL");
      allows_highlighting = false;
    } else if (args.accept("NOOFFSETS")) {
      options.push_back("NOOFFSETS");
      allows_highlighting = false;
    } else if (args.accept("NOFREQS")) {
      options.push_back("NOFREQS");
      counts_frequencies = false;
    } else if (args.accept("NOFIELDS")) {
      options.push_back("NOFIELDS");
    } else if (args.accept("INDEXALL")) {
      if (!args.accept("ENABLE") && !args.accept("DISABLE")) args.fail_option("Expected ENABLE or DISABLE");
    } else if (!args.accept("WITHOFFSETS")) {
      args.fail_unknown();
    }
  }
  if (prefixes.empty()) prefixes.emplace_back();
  for (const Slice text : score_source) score_field.push_back(locate(text));
  add_fields(args);
}

void Schema::add_fields(Arguments args) {
  if (args.done()) fail(kNoFieldsError);
  while (!args.done()) {
    if (fields.size() == kMaxFields) fail("Schema is limited to " + std::to_string(kMaxFields) + " fields");
    Field field = parse_field(*this, args);
    if (find(field.name) != kNoField) fail("Duplicate field in schema - " + excerpt(field.name));
    fields.push_back(std::move(field));
  }
}

size_t Schema::find(Slice name) const {
  for (size_t i = 0; i < fields.size(); i++) {
    if (Slice(fields[i].name) == name) return i;
  }
  return kNoField;
}

Location Schema::locate(Slice text) const {
  Location location(text, is_json());
  if (is_json() && !location.path()->error().empty()) fail("Invalid JSONPath '" + excerpt(text) + "'");
  return location;
}

const char* name_of(FieldType type) { return name_among(kFieldTypes, type); }
const char* name_of(vec::Component component) { return name_among(kComponents, component); }
const char* name_of(vec::Metric metric) { return name_among(kMetrics, metric); }

void require_english(Slice language) {
  if (!equals_nocase(language, "english")) fail_unsupported("LANGUAGE " + excerpt(language));
}

}  // namespace kvasir::search
