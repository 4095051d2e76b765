#include "persist/foreign/valkey_index_definitions.h"

#include <algorithm>
#include <cstring>

#include "persist/rdb/search_record.h"

namespace kvasir {

namespace {

// The fields of a message. Reading stops at the first that is damaged.
class ProtobufMessage {
 public:
  explicit ProtobufMessage(std::string_view bytes) {
    enum WireType : uint8_t { kVarint = 0, kFixed64 = 1, kString = 2, kFixed32 = 5 };
    for (search::RecordReader in(bytes); !in.done() && fields_.size() < kMaxFields;) {
      const uint64_t tag = in.number(), type = tag & 7;
      Field field{.id = tag >> 3, .number = 0, .bytes = {}};
      const size_t width = type == kFixed64 ? sizeof(double) : sizeof(float);
      if (type == kVarint) {
        field.number = in.number();
      } else if (type == kString) {
        field.bytes = in.string().view();
      } else if ((type == kFixed64 || type == kFixed32) && in.rest().size >= width) {
        field.bytes = in.rest().view().substr(0, width);
        in = search::RecordReader(in.rest().view().substr(width));
      } else {
        return;
      }
      if (in.valid()) fields_.push_back(field);
    }
  }

  [[nodiscard]] bool has(uint64_t id) const { return find(id) != nullptr; }
  [[nodiscard]] uint64_t number(uint64_t id) const { return has(id) ? find(id)->number : 0; }
  [[nodiscard]] std::string text(uint64_t id) const { return std::string(bytes(id)); }
  [[nodiscard]] ProtobufMessage message(uint64_t id) const { return ProtobufMessage(bytes(id)); }
  template <class Float>
  [[nodiscard]] Float real(uint64_t id) const {
    Float x = 0;
    if (bytes(id).size() == sizeof x) memcpy(&x, bytes(id).data(), sizeof x);
    return x;
  }
  [[nodiscard]] std::vector<std::string_view> repeated(uint64_t id) const {
    std::vector<std::string_view> all;
    for (const Field& field : fields_) {
      if (field.id == id) all.push_back(field.bytes);
    }
    return all;
  }

 private:
  static constexpr size_t kMaxFields = 1 << 16;

  struct Field {
    uint64_t id, number;
    std::string_view bytes;
  };

  [[nodiscard]] const Field* find(uint64_t id) const {
    const auto it = std::ranges::find(fields_, id, &Field::id);
    return it == fields_.end() ? nullptr : &*it;
  }
  [[nodiscard]] std::string_view bytes(uint64_t id) const { return has(id) ? find(id)->bytes : ""; }

  std::vector<Field> fields_;
};

class ValkeyIndexWriter {
 public:
  explicit ValkeyIndexWriter(const ProtobufMessage& index) : index_(index) {}

  ForeignIndex translate() {
    enum : uint8_t {
      kName = 1,
      kPrefixes = 2,
      kKeyType = 3,
      kScore = 5,
      kAttributes = 6,
      kDatabase = 8,
      kStopWords = 11,
      kScoreField = 14,
      kFilter = 15,
    };
    std::vector<ProtobufMessage> attributes;
    for (const std::string_view bytes : index_.repeated(kAttributes)) attributes.emplace_back(bytes);
    const bool has_text =
        std::ranges::any_of(attributes, [](const auto& a) { return a.message(kKind).has(kText); });
    add({"FT.CREATE", index_.text(kName), "ON", name(index_.number(kKeyType), {"HASH", "JSON"})});
    add_list("PREFIX", index_.repeated(kPrefixes));
    if (has_text) add_list("STOPWORDS", index_.repeated(kStopWords));
    if (index_.has(kScore)) add({"SCORE", number_argument(index_.real<float>(kScore))});
    if (!index_.text(kScoreField).empty()) add({"SCORE_FIELD", index_.text(kScoreField)});
    if (!index_.text(kFilter).empty()) add({"FILTER", index_.text(kFilter)});
    add({"SCHEMA"});
    for (const ProtobufMessage& attribute : attributes) add_field(attribute);
    ForeignIndex translated{.db = index_.number(kDatabase), .name = index_.text(kName), .commands = {}};
    if (expressible_ && (!has_text || splits_words_as_we_do()))
      translated.commands.push_back(std::move(words_));
    return translated;
  }

 private:
  static constexpr uint64_t kKind = 3;  // of an attribute: a message with one of the following
  enum Kind : uint8_t { kVector = 1, kNumeric, kTag, kText };

  void add(std::initializer_list<std::string> more) { words_.insert(words_.end(), more); }
  void add_list(const char* option, const std::vector<std::string_view>& items) {
    add({option, std::to_string(items.size())});
    words_.insert(words_.end(), items.begin(), items.end());
  }
  // The values of an enumeration start at 1.
  std::string name(uint64_t value, std::initializer_list<const char*> names) {
    expressible_ = expressible_ && value - 1 < names.size();
    return expressible_ ? names.begin()[value - 1] : "";
  }

  [[nodiscard]] bool splits_words_as_we_do() const {
    enum : uint8_t { kLanguage = 4, kPunctuation = 9, kShortestStemmed = 12 };
    const std::string punctuation = index_.text(kPunctuation);
    const auto separates = [&](char c) { return punctuation.find(c) != std::string::npos; };
    const uint64_t shortest = index_.number(kShortestStemmed);
    return index_.number(kLanguage) <= 1 && (shortest == 0 || shortest == 4) && !separates('_') &&
           std::ranges::all_of(std::string_view(",.<>{}[]\"':;!@#$%^&*()-+=~"), separates);
  }

  void add_field(const ProtobufMessage& attribute) {
    enum : uint8_t { kAlias = 1, kSource = 2, kSortable = 4, kUnnormalized = 5 };
    enum : uint8_t { kSeparator = 1, kCaseSensitive = 2 };
    enum : uint8_t { kNoStem = 2, kWeight = 3 };
    add({attribute.text(kSource)});
    if (attribute.has(kAlias)) add({"AS", attribute.text(kAlias)});
    const ProtobufMessage kind = attribute.message(kKind);
    if (kind.has(kVector)) return add_vector(kind.message(kVector));
    if (kind.has(kTag)) {
      const ProtobufMessage tag = kind.message(kTag);
      add({"TAG", "SEPARATOR", tag.has(kSeparator) ? tag.text(kSeparator) : ","});
      if (tag.number(kCaseSensitive) != 0) add({"CASESENSITIVE"});
    } else if (kind.has(kText)) {
      const ProtobufMessage text = kind.message(kText);
      add({"TEXT", "WEIGHT", text.has(kWeight) ? number_argument(text.real<double>(kWeight)) : "1"});
      if (text.number(kNoStem) != 0) add({"NOSTEM"});
    } else {
      expressible_ = expressible_ && kind.has(kNumeric);
      add({"NUMERIC"});
    }
    if (attribute.number(kSortable) == 0) return;
    add({"SORTABLE"});
    if (attribute.number(kUnnormalized) != 0) add({"UNF"});
  }

  void add_vector(const ProtobufMessage& vector) {
    enum : uint8_t { kDimensions = 1, kMetric = 3, kType = 4, kHnsw = 6, kFlat = 7 };
    enum : uint8_t { kDegree = 1, kConstructionEffort = 2, kEffort = 3 };
    constexpr uint64_t kValkeyDefaultEffort = 10;
    expressible_ = expressible_ && (vector.has(kHnsw) || vector.has(kFlat));
    add({"VECTOR", vector.has(kHnsw) ? "HNSW" : "FLAT", ""});
    const size_t first = words_.size();
    add({"TYPE", name(vector.number(kType), {"FLOAT32", "FLOAT16", "BFLOAT16"}), "DIM",
         std::to_string(vector.number(kDimensions)), "DISTANCE_METRIC",
         name(vector.number(kMetric), {"L2", "IP", "COSINE"})});
    const ProtobufMessage hnsw = vector.message(kHnsw);
    if (hnsw.has(kDegree)) add({"M", std::to_string(hnsw.number(kDegree))});
    if (hnsw.has(kConstructionEffort))
      add({"EF_CONSTRUCTION", std::to_string(hnsw.number(kConstructionEffort))});
    if (hnsw.has(kEffort) && hnsw.number(kEffort) != kValkeyDefaultEffort)
      add({"EF_RUNTIME", std::to_string(hnsw.number(kEffort))});
    words_[first - 1] = std::to_string(words_.size() - first);
  }

  const ProtobufMessage& index_;
  std::vector<std::string> words_;
  bool expressible_ = true;
};

}  // namespace

ValkeySection translate_valkey_section(std::string_view message) {
  enum : uint8_t { kType = 1, kSupplements = 2, kIndex = 3 };
  constexpr uint64_t kIndexSection = 1;
  const ProtobufMessage section(message);
  ValkeySection translated{.supplements = section.number(kSupplements), .index = std::nullopt};
  if (section.number(kType) == kIndexSection)
    translated.index = ValkeyIndexWriter(section.message(kIndex)).translate();
  return translated;
}

}  // namespace kvasir
