// TDIGEST.CREATE, TDIGEST.RESET, TDIGEST.ADD and TDIGEST.MERGE.
#include <cmath>
#include <vector>

#include "datatypes/sketch/sketch_command.h"

namespace kvasir::sketch {

namespace {

constexpr const char* kWrongKeyword = "ERR T-Digest: wrong keyword";
constexpr const char* kWeightOverflow = "ERR T-Digest: overflow detected";

bool parse_compression(const Call& call, int at, uint64_t* compression) {
  int64_t n = 0;
  if (!parse_i64(call.arg(at), &n)) return fail(call, "ERR T-Digest: error parsing compression parameter");
  if (n < 1) return fail(call, "ERR T-Digest: compression parameter needs to be a positive integer");
  *compression = static_cast<uint64_t>(n);
  if (*compression > TDigest::kMaxCompression) return fail(call, kTooLarge);
  return TDigest(*compression).capacity() * sizeof(Centroid) <= usage_limit(call) ||
         fail(call, kAboveUsageLimit);
}

void tdigest_create_command(Call& call) {
  if (call.argc() != 2 && call.argc() != 4) return reply_wrong_arity(call);
  KeyWriter key = write_key(call, 1);
  if (!check_type(call, key, TDigest::kType)) return;
  if (key.exists()) return call.reply().error("ERR T-Digest: key already exists");
  uint64_t compression = 100;
  if (call.argc() == 4) {
    if (!equals_nocase(call.arg(2), "compression")) return call.reply().error(kWrongKeyword);
    if (!parse_compression(call, 3, &compression)) return;
  }
  if (store(call, key, std::make_unique<TDigest>(compression), "tdigest.create")) call.reply().ok();
}

void tdigest_reset_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  if (require<TDigest>(call, key.entry()) == nullptr) return;
  auto& digest = as<TDigest>(key.edit());
  digest = TDigest(digest.compression());
  key.changed(kNotifyGeneric, "tdigest.reset");
  call.reply().ok();
}

void tdigest_add_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  const auto* found = require<TDigest>(call, key.entry());
  if (found == nullptr) return;
  std::vector<double> values(call.argv.size() - 2);
  for (size_t i = 0; i < values.size(); i++) {
    if (!parse_double(call.argv[2 + i], &values[i]))
      return call.reply().error("ERR T-Digest: error parsing val parameter");
    if (!std::isfinite(values[i]))
      return call.reply().error("ERR T-Digest: val parameter needs to be a finite number");
  }
  if (found->weight() + static_cast<double>(values.size()) > TDigest::kMaxWeight)
    return call.reply().error(kWeightOverflow);
  auto& digest = as<TDigest>(key.edit());
  for (const double value : values) digest.add({value, 1});
  key.changed(kNotifyGeneric, "tdigest.add", values.size());
  call.reply().ok();
}

struct DigestMerge {
  std::vector<const TDigest*> inputs;
  uint64_t compression = 0;
};

// No key may be accessed before this check, because the ACL check and routing find none without a valid
// count.
bool parse_source_count(const Call& call, int* out) {
  int64_t count = 0;
  if (!parse_i64(call.arg(2), &count)) return fail(call, "ERR T-Digest: error parsing numkeys");
  if (count < 1) return fail(call, "ERR T-Digest: numkeys needs to be a positive integer");
  if (count > call.argc() - 3) return reply_wrong_arity(call), false;
  *out = static_cast<int>(count);
  return true;
}

// numkeys source... [COMPRESSION compression] [OVERRIDE]. `target` is nullptr for a missing key.
bool parse_merge(const Call& call, int count, const TDigest* target, DigestMerge* merge) {
  const int options = 3 + count;
  for (int at = options; at < call.argc(); at++) {
    if (equals_nocase(call.arg(at), "override")) {
      target = nullptr;
    } else if (equals_nocase(call.arg(at), "compression") && merge->compression == 0) {
      if (++at == call.argc()) return reply_wrong_arity(call), false;
      if (!parse_compression(call, at, &merge->compression)) return false;
    } else if (!is_replayed(call)) {  // Redis ignores other words beside an option
      return fail(call, kWrongKeyword);
    }
  }
  if (target != nullptr) merge->inputs.push_back(target);
  uint64_t largest = 0;
  for (int at = 3; at < options; at++) {
    const auto* source = read_key<TDigest>(call, at);
    if (source == nullptr) return false;
    merge->inputs.push_back(source);
    largest = std::max(largest, source->compression());
  }
  if (merge->compression == 0) merge->compression = target != nullptr ? target->compression() : largest;
  return true;
}

void tdigest_merge_command(Call& call) {
  int count = 0;
  if (!parse_source_count(call, &count)) return;
  KeyWriter key = write_key(call, 1);
  DigestMerge merge;
  if (!check_type(call, key, TDigest::kType) ||
      !parse_merge(call, count, key.exists() ? &as<TDigest>(key.view()) : nullptr, &merge))
    return;
  auto merged = std::make_unique<TDigest>(merge.compression);
  double weight = 0;
  uint64_t centroids = 0;
  for (const TDigest* input : merge.inputs) {
    weight += input->weight();
    centroids += input->size();
  }
  if (weight > TDigest::kMaxWeight) return call.reply().error(kWeightOverflow);
  if (!check_size(call, std::min(centroids, merged->capacity()) * sizeof(Centroid))) return;
  for (const TDigest* input : merge.inputs) merged->merge(*input);
  // As in Redis, the key loses its TTL.
  key.set(Entry::make_collection(key.name(), TDigest::kType, to_collection(std::move(merged))));
  key.changed(kNotifyGeneric, "tdigest.merge");
  call.reply().ok();
}

}  // namespace

void register_t_digest_write_commands(HandlerMap& map) {
  map["tdigest.create"] = tdigest_create_command;
  map["tdigest.reset"] = tdigest_reset_command;
  map["tdigest.add"] = tdigest_add_command;
  map["tdigest.merge"] = tdigest_merge_command;
}

}  // namespace kvasir::sketch
