// BF.EXISTS, BF.MEXISTS, BF.CARD, BF.INFO and BF.DEBUG.
#include <cinttypes>
#include <cstdio>

#include "datatypes/bloom/bloom_command.h"
#include "datatypes/bloom/descriptor.h"

namespace kvasir::bloom {

namespace {

template <bool kAsArray>
void exists_command(Call& call) {
  const Entry* entry = call.ks().lookup_read(call.db(), call.key(1));
  // Redis finds nothing in a key of another type.
  if (chooses_redis(call) && entry != nullptr && !is_filter(*entry)) entry = nullptr;
  if (!check_filter(call, entry)) return;
  if (kAsArray) call.reply().array(call.argc() - 2);
  for (const Slice item : call.argv.subspan(2))
    reply_flag(call, entry != nullptr && Chain::of(entry->collection()).contains(item));
}

void reply_count(const Call& call, uint64_t n) { call.reply().integer(static_cast<int64_t>(n)); }

void card_command(Call& call) {
  const Entry* entry = call.ks().lookup_read(call.db(), call.key(1));
  if (check_filter(call, entry))
    reply_count(call, entry == nullptr ? 0 : Chain::of(entry->collection()).items());
}

void reply_error_rate(const Call& call, const Chain& chain) {
  const Recipe& recipe = chain.recipe();
  const bool halved = recipe.scheme == Scheme::kRedis && recipe.scales();
  call.reply().real(recipe.error_of(0, chain.filters().front().shape) * (halved ? 2 : 1));
}

void reply_expansion(const Call& call, const Chain& chain) {
  chain.recipe().scales() ? reply_count(call, chain.recipe().expansion) : call.reply().null();
}

void reply_reach(const Call& call, const Chain& chain) {
  const std::span<const Filter> filters = chain.filters();
  const Reach reach =
      reach_of(chain.recipe(), filters.back().shape, filters.size(), chain.extent(), max_bytes(call));
  reply_count(call, reach.capacity);
}

struct InfoField {
  enum Scope : uint8_t { kBoth, kValkey, kValkeyIfScaling };
  const char* option;
  const char* label;
  Scope scope;
  void (*reply)(const Call& call, const Chain& chain);
};

constexpr InfoField kInfoFields[] = {
    {"capacity", "Capacity", InfoField::kBoth,
     [](const Call& call, const Chain& chain) { reply_count(call, chain.extent().capacity); }},
    {"size", "Size", InfoField::kBoth,
     [](const Call& call, const Chain& chain) { reply_count(call, chain.extent().bytes); }},
    {"filters", "Number of filters", InfoField::kBoth,
     [](const Call& call, const Chain& chain) { reply_count(call, chain.filters().size()); }},
    {"items", "Number of items inserted", InfoField::kBoth,
     [](const Call& call, const Chain& chain) { reply_count(call, chain.items()); }},
    {"error", "Error rate", InfoField::kValkey, reply_error_rate},
    {"expansion", "Expansion rate", InfoField::kBoth, reply_expansion},
    {"tightening", "Tightening ratio", InfoField::kValkeyIfScaling,
     [](const Call& call, const Chain& chain) { call.reply().real(chain.recipe().ratio); }},
    {"maxscaledcapacity", "Max scaled capacity", InfoField::kValkeyIfScaling, reply_reach},
};

void info_command(Call& call) {
  if (call.argc() > 3) return static_cast<void>(wrong_arity(call));
  const Chain* chain = require_filter(call);
  if (chain == nullptr) return;
  const bool redis = chooses_redis(call) || wants_redis_shapes(call), single = call.argc() == 3;
  std::vector<const InfoField*> fields;
  for (const InfoField& field : kInfoFields) {
    if (field.scope == InfoField::kValkeyIfScaling && !chain->recipe().scales()) continue;
    if (single ? equals_nocase(call.arg(2), field.option) : !redis || field.scope == InfoField::kBoth)
      fields.push_back(&field);
  }
  if (fields.empty()) return call.reply().error("ERR invalid information value");
  if (single && !wants_redis_shapes(call)) {
    if (redis) call.reply().array(1);
    return fields.front()->reply(call, *chain);
  }
  redis ? call.reply().map(std::ssize(fields)) : call.reply().array(2 * std::ssize(fields));
  for (const InfoField* field : fields) {
    call.reply().status(field->label);
    field->reply(call, *chain);
  }
}

void debug_command(Call& call) {
  const Chain* chain = require_filter(call);
  if (chain == nullptr) return;
  const Recipe& recipe = chain->recipe();
  const int width = recipe.scheme == Scheme::kRedis && (recipe.options & kHash64) == 0 ? 32 : 64;
  call.reply().array(1 + std::ssize(chain->filters()));
  call.reply().bulk("size:" + std::to_string(chain->items()));
  size_t index = 0;
  for (const Filter& filter : chain->filters()) {
    const Shape& shape = filter.shape;
    char line[256];
    snprintf(line, sizeof line,
             "bytes:%" PRIu64 " bits:%" PRIu64 " hashes:%u hashwidth:%d capacity:%" PRIu64 " size:%" PRIu64
             " ratio:%g",
             shape.bytes, shape.bytes * 8, shape.hashes, width, shape.capacity, filter.items,
             recipe.error_of(index++, shape));
    call.reply().bulk(Slice(line));
  }
}

}  // namespace

void register_read_commands(HandlerMap& map) {
  map["bf.exists"] = exists_command<false>;
  map["bf.mexists"] = exists_command<true>;
  map["bf.card"] = card_command;
  map["bf.info"] = info_command;
  map["bf.debug"] = debug_command;
}

}  // namespace kvasir::bloom
