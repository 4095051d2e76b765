// The CF commands that write.
//
// The creation of a filter is propagated as a CF.RESERVE with every property, and refused items are left out,
// so a copy does not depend on its server's parameters. A replayed command that leaves properties out comes
// from Redis, and gets this server's defaults.
#include <bit>
#include <vector>

#include "datatypes/sketch/sketch_command.h"

namespace kvasir::sketch {

namespace {

constexpr const char* kFilterExists = "ERR item exists";
constexpr const char* kTooManyTables = "Maximum expansions reached";

// A Redis primary may have a smaller cf-bucket-size than this server.
bool has_valid_capacity(const Call& call, const CuckooSettings& wanted) {
  return (wanted.capacity >= 2 * wanted.bucket_size || is_replayed(call)) &&
         wanted.capacity <= CuckooFilter::kMaxCapacity;
}

bool store_filter(const Call& call, KeyWriter& key, const CuckooFilter::Header& header) {
  return check_size(call, header.bytes(), CuckooFilter::kMaxBytes) &&
         store(call, key, CuckooFilter::make(header), "cf.reserve");
}

bool reserve_filter(const Call& call, KeyWriter& key, const CuckooSettings& wanted) {
  // cf-initial-size and cf-bucket-size are set independently.
  const int64_t capacity = std::max(wanted.capacity, 2 * wanted.bucket_size);
  const auto expansion = static_cast<uint16_t>(wanted.expansion);
  const CuckooFilter::Header header = {
      .buckets = std::bit_ceil(static_cast<uint64_t>(capacity / wanted.bucket_size)),
      .bucket_size = static_cast<uint16_t>(wanted.bucket_size),
      .max_iterations = static_cast<uint16_t>(wanted.max_iterations),
      .expansion = expansion == 0 ? expansion : std::bit_ceil(expansion),
  };
  if (!store_filter(call, key, header)) return false;
  if (call.propagating()) {
    call.propagation().before(call.client.db, {"CF.RESERVE", call.arg(1), std::to_string(capacity),
                                               "BUCKETSIZE", std::to_string(wanted.bucket_size),
                                               "MAXITERATIONS", std::to_string(wanted.max_iterations),
                                               "EXPANSION", std::to_string(wanted.expansion)});
  }
  return true;
}

void cf_reserve_command(Call& call) {
  if (call.argc() % 2 == 0) return reply_wrong_arity(call);
  CuckooSettings wanted = call.core.settings.cuckoo;
  if (!parse_i64(call.arg(2), &wanted.capacity)) return call.reply().error("Bad capacity");
  int understood = 3;
  const auto option = [&](const std::string& name, int64_t least, int64_t most, int64_t* out) {
    const int at = find_word(call, 3, name);
    if (at == call.argc()) return true;
    understood += 2;
    if (at + 1 == call.argc() || !parse_i64(call.arg(at + 1), out))
      return fail(call, "Couldn't parse " + name);
    return (*out >= least && *out <= most) ||
           fail(call, name + ": value must be in the range [" + std::to_string(least) + ", " +
                          std::to_string(most) + "]");
  };
  if (!option("MAXITERATIONS", 1, CuckooFilter::kMaxIterations, &wanted.max_iterations) ||
      !option("BUCKETSIZE", 1, CuckooFilter::kMaxBucketSize, &wanted.bucket_size) ||
      !option("EXPANSION", 0, CuckooFilter::kMaxExpansion, &wanted.expansion))
    return;
  // Redis ignores other words.
  if (understood < call.argc() && !is_replayed(call)) return call.reply().error("Unknown argument received");
  if (!has_valid_capacity(call, wanted))
    return call.reply().error("Capacity must be in the range [2 * BUCKETSIZE, 1073741824]");
  KeyWriter key = write_key(call, 1);
  if (!check_type(call, key, CuckooFilter::kType)) return;
  if (key.exists()) return call.reply().error(kFilterExists);
  if (!reserve_filter(call, key, wanted)) return;
  call.propagation().suppress();
  call.reply().ok();
}

// Returns the error, or nullptr if the filter has grown.
const char* grow_filter(const Call& call, CuckooFilter& filter) {
  // As in Redis, cf-max-expansions is checked only when a command begins. This bounds the work of one
  // command.
  const auto most_tables =
      static_cast<uint64_t>(std::max<int64_t>(call.core.settings.cuckoo.max_tables, 1024));
  const CuckooFilter::Header grown = filter.grown();
  if (grown.tables > CuckooFilter::kMaxTables || (grown.tables > most_tables && !is_replayed(call)))
    return kTooManyTables;
  if (const char* refusal = size_refusal(call, filter.bytes(), grown.bytes(), CuckooFilter::kMaxBytes))
    return refusal;
  return filter.grow() ? nullptr : kNoMemory;
}

struct Insertion {
  bool unique = false;
  bool as_array = false;
  bool creates = true;
  int first_item = 2;
};

enum class Inserted : int8_t { kFailed = -2, kFull = -1, kPresent = 0, kAdded = 1 };

// Replies only for kFailed.
Inserted insert_item(const Call& call, CuckooFilter& filter, Slice item, bool unique) {
  const auto probe = CuckooFilter::Probe::of(item);
  if (unique && filter.contains(probe)) return Inserted::kPresent;
  while (!filter.add(probe)) {
    if (filter.header().expansion == 0) return Inserted::kFull;
    if (const char* error = grow_filter(call, filter)) {
      call.reply().error(error);
      return Inserted::kFailed;
    }
  }
  return Inserted::kAdded;
}

void reply_inserted(const Call& call, const Insertion& how, Inserted result) {
  if (how.as_array && (how.unique || call.reply().resp == 2))
    return call.reply().integer(static_cast<int64_t>(result));
  if (!how.as_array && result == Inserted::kFull) return reply_item_error(call, "Filter is full");
  call.reply().boolean(result == Inserted::kAdded);
}

void insert_items(const Call& call, const Insertion& how, const CuckooSettings& wanted) {
  KeyWriter key = write_key(call, 1);
  if (!key.exists() && how.creates) {
    if (!reserve_filter(call, key, wanted)) return;
  } else {
    const auto* found = require<CuckooFilter>(call, key.entry());
    if (found == nullptr) return;
    if (std::cmp_greater_equal(found->header().tables, wanted.max_tables) && !is_replayed(call))
      return call.reply().error(kTooManyTables);
  }
  auto& filter = as<CuckooFilter>(key.edit());
  const uint64_t before = filter.header().items;
  std::vector<Slice> propagated;
  if (how.as_array && call.propagating()) propagated = {"CF.INSERT", call.arg(1), "ITEMS"};
  if (how.as_array) call.reply().array(call.argc() - how.first_item);
  for (int at = how.first_item; at < call.argc(); at++) {
    const Inserted result = insert_item(call, filter, call.arg(at), how.unique);
    if (result != Inserted::kFailed) reply_inserted(call, how, result);
    if (result == Inserted::kAdded && !propagated.empty()) propagated.push_back(call.arg(at));
  }
  const uint64_t added = filter.header().items - before;
  key.changed(kNotifyGeneric, "cf.add", added);
  if (added > 0 && !propagated.empty()) call.propagation().rewrite(propagated);
}

template <bool kUnique>
void cf_add_command(Call& call) {
  insert_items(call, {.unique = kUnique}, call.core.settings.cuckoo);
}

template <bool kUnique>
void cf_insert_command(Call& call) {
  Insertion how = {.unique = kUnique, .as_array = true};
  CuckooSettings wanted = call.core.settings.cuckoo;
  for (int at = 2; at < call.argc(); at++) {
    // Redis recognises an option by its first letter, and propagates it unchanged.
    const auto is = [&, word = call.arg(at)](Slice name) {
      return is_replayed(call) ? !word.empty() && ascii_lower(word[0]) == name[0] : equals_nocase(word, name);
    };
    if (is("nocreate")) {
      how.creates = false;
    } else if (is("items")) {
      how.first_item = at + 1;
      if (how.first_item < call.argc()) return insert_items(call, how, wanted);
    } else if (!is("capacity")) {
      return call.reply().error("Unknown argument received");
    } else if (++at < call.argc()) {
      if (!parse_i64(call.arg(at), &wanted.capacity)) return call.reply().error("Bad capacity");
      if (!has_valid_capacity(call, wanted))
        return call.reply().error("Capacity must be in the range [cf-bucket-size * 2, 1073741824]");
    }
  }
  reply_wrong_arity(call);
}

bool holds_filter(const KeyWriter& key) { return key.exists() && key.entry()->type() == CuckooFilter::kType; }

void cf_del_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  if (!holds_filter(key)) return call.reply().error("Not found");
  const bool removed = as<CuckooFilter>(key.edit()).remove(CuckooFilter::Probe::of(call.arg(2)));
  key.changed(kNotifyGeneric, "cf.del", removed ? 1 : 0);
  call.reply().boolean(removed);
}

void cf_compact_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  if (!holds_filter(key)) return call.reply().error("Cuckoo filter was not found");
  as<CuckooFilter>(key.edit()).compact(true);
  key.changed(kNotifyGeneric, "cf.compact");
  call.reply().ok();
}

void cf_loadchunk_command(Call& call) {
  int64_t cursor = 0;
  if (!parse_i64(call.arg(2), &cursor) || cursor == 0) return call.reply().error("Invalid position");
  const Slice piece = call.arg(3);
  KeyWriter key = write_key(call, 1);
  if (cursor == 1) {
    if (!check_type(call, key, CuckooFilter::kType)) return;
    if (key.exists()) return call.reply().error(kFilterExists);
    const auto header = CuckooFilter::Header::decode(piece);
    if (!header) return call.reply().error("Invalid header");
    if (store_filter(call, key, *header)) call.reply().ok();
    return;
  }
  const auto* filter = require<CuckooFilter>(call, key.entry());
  if (filter == nullptr) return;
  // If the subtraction wraps around, the offset lies beyond every table.
  const uint64_t offset = static_cast<uint64_t>(cursor) - piece.size - 1;
  if (piece.empty() || piece.size > filter->slots_from(offset).size)
    return call.reply().error("Couldn't load chunk!");
  as<CuckooFilter>(key.edit()).overwrite(offset, piece);
  key.changed(kNotifyGeneric, "cf.loadchunk");
  call.reply().ok();
}

}  // namespace

void register_cuckoo_write_commands(HandlerMap& map) {
  map["cf.reserve"] = cf_reserve_command;
  map["cf.add"] = cf_add_command<false>;
  map["cf.addnx"] = cf_add_command<true>;
  map["cf.insert"] = cf_insert_command<false>;
  map["cf.insertnx"] = cf_insert_command<true>;
  map["cf.del"] = cf_del_command;
  map["cf.compact"] = cf_compact_command;
  map["cf.loadchunk"] = cf_loadchunk_command;
}

}  // namespace kvasir::sketch
