// The input is read as the index definitions that a cluster node sends, and as those in the files of Valkey
// and Redis. The commands that come out must give a schema or an error.
#include "persist/foreign/valkey_index_definitions.h"
#include "persist/rdb/search_record.h"
#include "search/index/definitions.h"
#include "search/index/schema.h"

using namespace kvasir;

namespace {

template <class F>
void succeed_or_refuse(const F& attempt) {
  try {
    attempt();
  } catch (const search::Error& error) {
    CHECK(!error.reply.empty());
  }
}

void parse(const ForeignIndex& index) {
  if (index.commands.empty()) return;
  const std::vector<Slice> words(index.commands.front().begin(), index.commands.front().end());
  CHECK(words.size() > 2 && words[1] == Slice(index.name));
  succeed_or_refuse(
      [&] { CHECK(!search::Schema(search::Arguments(std::span(words).subspan(2))).fields.empty()); });
}

// Each is its kind, and then a string or a number.
std::vector<ModulePart> module_parts(search::RecordReader in) {
  std::vector<ModulePart> parts;
  while (!in.done()) {
    ModulePart& part = parts.emplace_back();
    part.kind = static_cast<RdbModulePart>(in.number(static_cast<uint64_t>(RdbModulePart::kString)));
    if (part.kind == RdbModulePart::kString) {
      part.text = in.string().str();
    } else {
      part.number = in.number();
      part.real = static_cast<double>(part.number);
    }
  }
  return parts;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  succeed_or_refuse([&] {
    for (const auto& [name, index] : search::decode_definitions(bytes)) CHECK(!index.commands.empty());
  });
  if (const ValkeySection section = translate_valkey_section(bytes); section.index) parse(*section.index);
  const std::vector<ModulePart> parts = module_parts(search::RecordReader(bytes));
  for (const unsigned version : {23U, 25U, 27U}) {
    for (const ForeignIndex& index :
         translate_redis_indexes(parts, version).value_or(std::vector<ForeignIndex>()))
      parse(index);
  }
  return 0;
}
