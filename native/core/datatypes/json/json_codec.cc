// JSON documents in RDB files and the AOF. See docs/internals/formats.md.
#include <cmath>

#include "base/math/numbers.h"
#include "datatypes/json/descriptor.h"
#include "datatypes/json/json_dialect.h"
#include "persist/type_codec.h"
#include "types/json/builder.h"
#include "types/json/parser.h"
#include "types/json/writer.h"

namespace kvasir {

namespace {

constexpr unsigned kNodesVersion = 0, kTextVersion = 3, kCborVersion = 4;
constexpr unsigned kJsonVersions[] = {kTextVersion, kCborVersion, kNodesVersion};
constexpr const char* kInvalidDocument = "Invalid JSON document";

void save_document(ModuleWriter& out, CollectionView c) {
  json::Writer writer;
  writer.value(json::root_of(c));
  const StrBuf* const buffer = writer.seal();
  buffer != nullptr ? out.string(buffer) : out.string(writer.text());
}

enum NodeCode : uint8_t {
  kNull = 1,
  kString = 2,
  kReal = 4,
  kInteger = 8,
  kBoolean = 16,
  kObject = 32,
  kArray = 64,
  kPair = 128
};

bool load_string_node(ModuleReader& in, json::Builder& out) {
  Slice text;
  if (!in.string(&text)) return false;
  if (text.size > json::kMaxTextBytes) return in.input().refuse(kInvalidDocument);
  out.string(text);
  return true;
}

// Loads the oldest encoding, in which each value is a type code followed by its contents.
bool load_node(ModuleReader& in, json::Builder& out, size_t depth) {
  uint64_t code = 0, n = 0;
  if (out.excess() != json::Builder::Excess::kNone) return false;
  if (!in.integer(&code)) return false;
  switch (code) {
    case kNull:
      out.null();
      return true;
    case kString:
      return load_string_node(in, out);
    case kInteger:
      if (!in.integer(&n)) return false;
      out.integer(static_cast<int64_t>(n));
      return true;
    case kReal: {
      double real = 0;
      char text[kDoubleChars];
      if (!in.real(&real)) return false;
      if (!std::isfinite(real)) break;
      out.number({text, format_double(text, real)});
      return true;
    }
    case kBoolean: {
      Slice digit;
      if (!in.string(&digit)) return false;
      if (digit != Slice("0") && digit != Slice("1")) break;
      out.boolean(digit[0] == '1');
      return true;
    }
    case kObject:
    case kArray: {
      if (!in.integer(&n)) return false;
      if (depth == json::kMaxDepth) break;
      json::Builder::Open open = out.open(code == kObject);
      for (; open.count < n; open.count++) {
        if (open.object) {
          if (!in.integer(&code)) return false;
          if (code != kPair) return in.input().refuse(kInvalidDocument);
          if (!load_string_node(in, out)) return false;
        }
        if (!load_node(in, out, depth + 1)) return false;
      }
      out.close(open);
      return true;
    }
    default:
      break;
  }
  return in.input().refuse(kInvalidDocument);
}

bool load_document(ModuleReader& in, Collection* c) {
  const json::Allowance allowance = {.memory_bytes = in.input().memory_room};
  if (in.version() == kNodesVersion) {
    json::Builder builder(allowance);
    const bool complete = load_node(in, builder, 0);
    json::Owned root = complete ? builder.finish() : json::Owned();
    if (builder.excess() != json::Builder::Excess::kNone) return in.input().refuse_for_memory();
    if (complete) *c = json::make_document(std::move(root));
    return complete;
  }
  Slice bytes;
  if (!in.string(&bytes)) return false;
  if (bytes.size > json::kMaxTextBytes) return in.input().refuse("JSON document too large");
  json::Parsed parsed = in.version() == kCborVersion ? json::parse_cbor(bytes, json::kMaxDepth, allowance)
                                                     : json::parse_text(bytes, json::kMaxDepth, {allowance});
  if (parsed.status == json::Parsed::Status::kOutOfMemory) return in.input().refuse_for_memory();
  if (parsed.status == json::Parsed::Status::kTooDeep)
    return in.input().refuse("JSON document nested too deeply");
  if (parsed.status != json::Parsed::Status::kOk) return in.input().refuse(kInvalidDocument);
  *c = json::make_document(std::move(parsed.value));
  return true;
}

void write_document_command(AofCommands& out, Slice key, CollectionView c) {
  json::Writer writer;
  writer.value(json::root_of(c));
  const StrBuf* const buffer = writer.seal();
  out.begin(4);
  for (const Slice word : {Slice(json::kMarkedSet), key, Slice(".")}) out.arg(word);
  out.arg(writer.text(), buffer);
}

uint64_t scan_document(CollectionView c, const ElementSizeVisitor& visit) {
  visit(json::text_size(json::root_of(c)));
  return 1;
}

constexpr ModuleCodec kJsonModule = {.versions = kJsonVersions, .save = save_document, .load = load_document};

}  // namespace

constinit const TypeCodec kJsonCodec = {
    .module = &kJsonModule,
    .aof_write = write_document_command,
    .scan_elements = scan_document,
};

}  // namespace kvasir
