// BF.ADD, BF.MADD, BF.INSERT and BF.RESERVE.
//
// Kvasir and Valkey propagate the creation of a filter as a BF.INSERT with every property, SEED included. A
// replayed command that creates a filter without SEED therefore comes from Redis, or from Redis's dialect.
// Such a filter gets Redis's hash scheme and Redis's stock defaults, so that it does not depend on this
// server's configuration.
#include <algorithm>
#include <optional>
#include <vector>

#include "base/math/numbers.h"
#include "base/math/rng.h"
#include "datatypes/bloom/bloom_command.h"
#include "datatypes/bloom/descriptor.h"

namespace kvasir::bloom {

namespace {

// The largest properties that Redis accepts.
constexpr uint64_t kRedisMaxCapacity = 1 << 30, kRedisMaxExpansion = 1 << 15;

struct AddOptions {
  explicit AddOptions(const Call& call) : wanted(is_replayed(call) ? Settings() : call.core.settings.bloom) {}

  Settings wanted;
  std::optional<Seed> seed;
  bool nonscaling = false;
  bool nocreate = false;
  int64_t scale_to = 0;   // VALIDATESCALETO
  bool tightens = false;  // TIGHTENING

  [[nodiscard]] bool scales() const { return !nonscaling && wanted.expansion != 0; }
};

bool parse_error_rate(const Call& call, Slice text, double* out) {
  if (!parse_double(text, out)) return fail(call, "ERR bad error rate");
  return is_fraction(*out) || fail(call, "ERR (0 < error rate range < 1)");
}

bool parse_ratio(const Call& call, Slice text, double* out) {
  if (!parse_double(text, out)) return fail(call, "ERR bad tightening ratio");
  return is_fraction(*out) || fail(call, "ERR (0 < tightening ratio range < 1)");
}

template <class Integer>
bool parse_capacity(const Call& call, Slice text, Integer* out) {
  int64_t n = 0;
  if (!parse_i64(text, &n) || n < 0) return fail(call, "ERR bad capacity");
  *out = static_cast<Integer>(n);
  return n > 0 || fail(call, "ERR (capacity should be larger than 0)");
}

bool parse_expansion(const Call& call, Slice text, uint32_t* out) {
  int64_t n = 0;
  if (!parse_i64(text, &n) || n < 0 || n > UINT32_MAX) return fail(call, "ERR bad expansion");
  *out = static_cast<uint32_t>(n);
  return true;
}

bool parse_seed(const Call& call, Slice text, std::optional<Seed>* out) {
  if (text.size != sizeof(Seed)) return fail(call, "ERR invalid seed");
  memcpy(out->emplace().data(), text.data, text.size);
  return true;
}

// Redis recognises the options of BF.INSERT by single letters, and propagates them unchanged.
Slice option_name(const Call& call, Slice word) {
  if (!is_replayed(call)) return word;
  const auto letter = [&](size_t i) { return i < word.size ? ascii_lower(word[i]) : '\0'; };
  switch (letter(0)) {
    case 'i':
      return "items";
    case 'c':
      return "capacity";
    case 'e':
      return letter(1) == 'r' ? "error" : "expansion";
    case 'n':
      return letter(2) == 'c' ? "nocreate" : "nonscaling";
    default:
      return word;
  }
}

// Leaves *at on the first item.
bool parse_insert_options(const Call& call, int* at, AddOptions* options) {
  Settings& wanted = options->wanted;
  while (*at < call.argc()) {
    const Slice name = option_name(call, call.arg((*at)++));
    const auto is = [&](Slice word) { return equals_nocase(name, word); };
    const auto value = [&](auto parse, auto* out) {
      return *at < call.argc() ? parse(call, call.arg((*at)++), out) : wrong_arity(call);
    };
    if (is("items")) return *at < call.argc() || wrong_arity(call);
    bool ok = true;
    if (is("nocreate")) {
      options->nocreate = true;
    } else if (is("nonscaling")) {
      options->nonscaling = true;
    } else if (is("capacity")) {
      ok = value(parse_capacity<uint64_t>, &wanted.capacity);
    } else if (is("error")) {
      ok = value(parse_error_rate, &wanted.error);
    } else if (is("expansion")) {
      ok = value(parse_expansion, &wanted.expansion);
    } else if (is("tightening")) {
      ok = value(parse_ratio, &wanted.ratio);
      options->tightens = true;
    } else if (is("seed")) {
      ok = value(parse_seed, &options->seed);
    } else if (is("validatescaleto")) {
      ok = value(parse_capacity<int64_t>, &options->scale_to);
    } else {
      ok = fail(call, "ERR unknown argument received");
    }
    if (!ok) return false;
  }
  return true;
}

bool parse_reserve_options(const Call& call, AddOptions* options) {
  Settings& wanted = options->wanted;
  if (!parse_error_rate(call, call.arg(2), &wanted.error) ||
      !parse_capacity(call, call.arg(3), &wanted.capacity))
    return false;
  bool expands = false;
  for (int at = 4; at < call.argc(); at++) {
    if (equals_nocase(call.arg(at), "nonscaling")) {
      options->nonscaling = true;
    } else if (equals_nocase(call.arg(at), "expansion")) {
      if (++at == call.argc()) return fail(call, "ERR no expansion");
      if (!parse_expansion(call, call.arg(at), &wanted.expansion)) return false;
      expands = wanted.expansion != 0;
    } else if (!is_replayed(call)) {  // Redis ignores other words
      return fail(call, "ERR unknown argument received");
    }
  }
  return !(expands && options->nonscaling) || fail(call, "ERR nonscaling filters cannot expand");
}

Recipe recipe_for(const Call& call, const AddOptions& options) {
  const Settings& wanted = options.wanted;
  // Only Valkey's scheme has a seed and a ratio.
  if (!options.seed && (is_replayed(call) || (chooses_redis(call) && !options.tightens))) {
    const uint32_t scaling = options.scales() ? 0 : uint32_t{kNoScaling};
    // The expansion is stored even if it is unused, and NONSCALING is propagated without one.
    const uint32_t expansion =
        options.nonscaling && !call.is_replay() ? Settings().expansion : wanted.expansion;
    return {.scheme = Scheme::kRedis, .expansion = expansion, .options = kExactSize | kHash64 | scaling};
  }
  Recipe recipe{.expansion = options.scales() ? wanted.expansion : 0,
                .error = wanted.error,
                .ratio = wanted.ratio,
                .seed = options.seed.value_or(kFixedSeed)};
  if (!options.seed && wanted.random_seed) random_bytes(recipe.seed.data(), recipe.seed.size());
  recipe.random_seed = recipe.seed != kFixedSeed;
  return recipe;
}

// Checks that a filter with these options could grow to the capacity in VALIDATESCALETO, whether or not the
// key exists.
bool check_reach(const Call& call, const AddOptions& options) {
  if (options.scale_to == 0 || is_replayed(call)) return true;
  if (!options.scales()) return fail(call, "ERR cannot use NONSCALING and VALIDATESCALETO options together");
  const Recipe recipe = recipe_for(call, options);
  Shape first;
  Extent extent;
  Reach reach = {0, Status::kTooLarge};
  if (recipe.first_shape(options.wanted.capacity, options.wanted.error, &first) == Status::kOk &&
      extent.add(first, max_bytes(call)))
    reach = reach_of(recipe, first, 1, extent, max_bytes(call));
  if (reach.capacity >= static_cast<uint64_t>(options.scale_to)) return true;
  if (reach.obstacle == Status::kTooLarge)
    return fail(call, "ERR provided VALIDATESCALETO causes bloom object to exceed memory limit");
  if (reach.obstacle == Status::kErrorRateUnderflow)
    return fail(call, "ERR provided VALIDATESCALETO causes false positive to degrade to 0");
  return check_status(call, reach.obstacle);
}

bool create_filter(const Call& call, KeyWriter& key, const AddOptions& options) {
  auto chain = std::make_unique<Chain>(recipe_for(call, options));
  Shape shape;
  if (!check_status(call, chain->recipe().first_shape(options.wanted.capacity, options.wanted.error, &shape)))
    return false;
  const uint64_t limit = shape.bytes > max_bytes(call) ? max_bytes(call) : affordable_bytes(call, 0);
  if (!check_status(call, chain->append(shape, 0, nullptr, limit), limit)) return false;
  store(key, std::move(chain));
  return true;
}

// Names every property, in a form that the module with the chain's scheme accepts.
void propagate_creation(const Call& call, const Chain& chain, const AddOptions& options,
                        std::span<const Slice> items) {
  const Recipe& recipe = chain.recipe();
  note_scheme(call, chain);
  if (options.wanted.capacity > kRedisMaxCapacity || recipe.expansion > kRedisMaxExpansion)
    note_inapplicable(call, ReplicaKind::kRedis);
  if (!call.propagating()) return;
  char capacity[kInt64Chars], expansion[kInt64Chars], error[kDoubleChars], ratio[kDoubleChars];
  std::vector<Slice> argv = {"BF.INSERT", call.arg(1)};
  const auto option = [&](Slice name, Slice value) { argv.insert(argv.end(), {name, value}); };
  const Slice capacity_text(capacity, format_u64(capacity, options.wanted.capacity));
  const Slice error_text(error, format_double(error, options.wanted.error));
  if (recipe.scheme == Scheme::kRedis && items.empty()) {
    argv = {"BF.RESERVE", call.arg(1), error_text, capacity_text};
  } else {
    option("CAPACITY", capacity_text);
    option("ERROR", error_text);
  }
  if (recipe.scheme == Scheme::kValkey) {
    option("TIGHTENING", {ratio, format_double(ratio, recipe.ratio)});
    option("SEED", {recipe.seed.data(), recipe.seed.size()});
  }
  if (recipe.scales() || (recipe.scheme == Scheme::kRedis && recipe.expansion == 0)) {
    option("EXPANSION", {expansion, format_u64(expansion, recipe.expansion)});
  } else {
    argv.emplace_back("NONSCALING");
  }
  if (!items.empty()) argv.emplace_back("ITEMS");
  argv.insert(argv.end(), items.begin(), items.end());
  call.propagation().rewrite(argv);
}

// Adds the arguments from `first` on as items, until an item is refused. The error for that item is the last
// element of the reply.
void add_items(const Call& call, KeyWriter& key, const AddOptions& options, int first, bool as_array) {
  if (!check_filter(call, key.entry())) return;
  const bool creates = !key.exists();
  if (creates && options.nocreate) return call.reply().error(kNotFound);
  if (creates && !create_filter(call, key, options)) return;

  Chain& chain = Chain::of(key.edit());
  const std::span<const Slice> items = call.argv.subspan(static_cast<size_t>(first));
  const uint64_t limit = affordable_bytes(call, chain.extent().bytes);
  std::vector<bool> added;
  Status status = Status::kOk;
  for (const Slice item : items) {
    bool is_new = false;
    status = chain.add(item, limit, &is_new);
    if (status != Status::kOk) break;
    added.push_back(is_new);
  }
  const auto changes = static_cast<uint64_t>(std::count(added.begin(), added.end(), true));
  // Redis also propagates the items that a full filter refused. Valkey does so if the same command added
  // earlier items. In those cases a full filter is not an error during a replay.
  if (status == Status::kFull && is_replayed(call) && (chain.type() == kRedisBloom || changes > 0)) {
    status = Status::kOk;
    added.push_back(false);
  }
  if (as_array) call.reply().array(std::ssize(added) + (status == Status::kOk ? 0 : 1));
  for (const bool is_new : added) reply_flag(call, is_new);
  check_status(call, status, limit);

  key.changed(kNotifyGeneric, "bloom.add", changes);
  // A replica applies commands without the filter's memory limit and would accept the items that were refused
  // here, so those are not propagated.
  if (creates) {
    key.changed(kNotifyGeneric, "bloom.reserve");
    propagate_creation(call, chain, options, items.first(added.size()));
  } else if (changes > 0) {
    // Redis knows none of these options, which mean nothing for a filter that exists.
    if (options.seed || options.tightens || options.scale_to != 0)
      note_inapplicable(call, ReplicaKind::kRedis);
    if (status != Status::kOk && call.propagating())
      call.propagation().rewrite(call.argv.first(static_cast<size_t>(first) + added.size()));
  }
}

template <bool kAsArray>
void add_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  add_items(call, key, AddOptions(call), 2, kAsArray);
}

void insert_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  AddOptions options(call);
  int at = 2;
  if (parse_insert_options(call, &at, &options) && check_reach(call, options))
    add_items(call, key, options, at, true);
}

void reserve_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  AddOptions options(call);
  if (!parse_reserve_options(call, &options) || !check_filter(call, key.entry())) return;
  if (key.exists()) return call.reply().error("ERR item exists");
  if (!create_filter(call, key, options)) return;
  key.changed(kNotifyGeneric, "bloom.reserve");
  propagate_creation(call, Chain::of(key.view()), options, {});
  call.reply().ok();
}

}  // namespace

void register_add_commands(HandlerMap& map) {
  map["bf.add"] = add_command<false>;
  map["bf.madd"] = add_command<true>;
  map["bf.insert"] = insert_command;
  map["bf.reserve"] = reserve_command;
}

}  // namespace kvasir::bloom
