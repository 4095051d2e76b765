// The TDIGEST commands that read.
#include <cmath>
#include <vector>

#include "datatypes/sketch/sketch_command.h"

namespace kvasir::sketch {

namespace {

bool parse_quantile(const Call& call, Slice text, double* out) {
  if (!parse_double(text, out)) return fail(call, "ERR T-Digest: error parsing quantile");
  return (*out >= 0 && *out <= 1) || fail(call, "ERR T-Digest: quantile should be in [0,1]");
}

bool parse_cdf_value(const Call& call, Slice text, double* out) {
  return parse_double(text, out) || fail(call, "ERR T-Digest: error parsing cdf");
}

bool parse_ranked_value(const Call& call, Slice text, double* out) {
  return parse_double(text, out) || fail(call, "ERR T-Digest: error parsing value");
}

bool parse_rank(const Call& call, Slice text, double* out) {
  int64_t rank = 0;
  if (!parse_i64(text, &rank)) return fail(call, "ERR T-Digest: error parsing rank");
  *out = static_cast<double>(rank);
  return rank >= 0 || fail(call, "ERR T-Digest: rank needs to be non negative");
}

void reply_quantile(Reply& reply, const Distribution& d, double quantile) {
  reply.real(d.value_at(quantile * d.weight));
}

void reply_cdf(Reply& reply, const Distribution& d, double value) { reply.real(d.rank_of(value) / d.weight); }

template <bool kReverse>
void reply_rank(Reply& reply, const Distribution& d, double value) {
  if (d.weight == 0) return reply.integer(-2);
  if (kReverse ? value > d.max : value < d.min) return reply.integer(-1);
  const double rank = kReverse ? d.weight - d.rank_of(value) : d.rank_of(value);
  reply.integer(static_cast<int64_t>(std::ceil(rank - 0.5)));
}

template <bool kReverse>
void reply_value_at(Reply& reply, const Distribution& d, double rank) {
  if (d.weight > 0 && rank >= d.weight) return reply.real(kReverse ? -HUGE_VAL : HUGE_VAL);
  reply.real(d.value_at(kReverse ? d.weight - 1 - rank : rank));
}

// Gives one estimate for each argument.
template <auto kParse, auto kReply>
void tdigest_estimate_command(Call& call) {
  const auto* digest = read_key<TDigest>(call);
  if (digest == nullptr) return;
  std::vector<double> inputs(call.argv.size() - 2);
  for (size_t i = 0; i < inputs.size(); i++) {
    if (!kParse(call, call.argv[2 + i], &inputs[i])) return;
  }
  const Distribution distribution = digest->distribution();
  call.reply().array(std::ssize(inputs));
  for (const double input : inputs) kReply(call.reply(), distribution, input);
}

template <double (TDigest::*kExtreme)() const>
void tdigest_extreme_command(Call& call) {
  if (const auto* digest = read_key<TDigest>(call))
    call.reply().real(digest->size() == 0 ? NAN : (digest->*kExtreme)());
}

void tdigest_trimmed_mean_command(Call& call) {
  const auto* digest = read_key<TDigest>(call);
  if (digest == nullptr) return;
  Reply& reply = call.reply();
  double low = 0, high = 0;
  if (!parse_double(call.arg(2), &low)) return reply.error("ERR T-Digest: error parsing low_cut_percentile");
  if (!parse_double(call.arg(3), &high))
    return reply.error("ERR T-Digest: error parsing high_cut_percentile");
  if (std::min(low, high) < 0 || std::max(low, high) > 1)
    return reply.error("ERR T-Digest: low_cut_percentile and high_cut_percentile should be in [0,1]");
  if (low >= high)
    return reply.error("ERR T-Digest: low_cut_percentile should be lower than high_cut_percentile");
  reply.real(digest->distribution().trimmed_mean(low, high));
}

void tdigest_info_command(Call& call) {
  const auto* digest = read_key<TDigest>(call);
  if (digest == nullptr) return;
  const auto weight = static_cast<uint64_t>(digest->weight());
  const auto merged_weight = static_cast<uint64_t>(digest->merged_weight());
  reply_properties(call, {{"Compression", digest->compression()},
                          {"Capacity", digest->capacity()},
                          {"Merged nodes", digest->merged_size()},
                          {"Unmerged nodes", digest->size() - digest->merged_size()},
                          {"Merged weight", merged_weight},
                          {"Unmerged weight", weight - merged_weight},
                          {"Observations", weight},
                          {"Total compressions", digest->compressions()},
                          {"Memory usage", sizeof(TDigest) + digest->allocated()}});
}

}  // namespace

void register_t_digest_read_commands(HandlerMap& map) {
  map["tdigest.quantile"] = tdigest_estimate_command<parse_quantile, reply_quantile>;
  map["tdigest.cdf"] = tdigest_estimate_command<parse_cdf_value, reply_cdf>;
  map["tdigest.rank"] = tdigest_estimate_command<parse_ranked_value, reply_rank<false>>;
  map["tdigest.revrank"] = tdigest_estimate_command<parse_ranked_value, reply_rank<true>>;
  map["tdigest.byrank"] = tdigest_estimate_command<parse_rank, reply_value_at<false>>;
  map["tdigest.byrevrank"] = tdigest_estimate_command<parse_rank, reply_value_at<true>>;
  map["tdigest.min"] = tdigest_extreme_command<&TDigest::min>;
  map["tdigest.max"] = tdigest_extreme_command<&TDigest::max>;
  map["tdigest.trimmed_mean"] = tdigest_trimmed_mean_command;
  map["tdigest.info"] = tdigest_info_command;
}

}  // namespace kvasir::sketch
