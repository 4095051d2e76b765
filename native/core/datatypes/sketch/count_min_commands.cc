// The CMS commands.
#include <vector>

#include "datatypes/sketch/sketch_command.h"

namespace kvasir::sketch {

namespace {

bool parse_dimensions(const Call& call, Grid* grid) {
  return parse_positive(call, 2, &grid->width, "CMS: invalid width") &&
         parse_positive(call, 3, &grid->depth, "CMS: invalid depth");
}

bool parse_tolerances(const Call& call, Grid* grid) {
  double error = 0, probability = 0;
  if (!parse_double(call.arg(2), &error) || error <= 0 || error >= 1)
    return fail(call, "CMS: invalid overestimation value");
  if (!parse_double(call.arg(3), &probability) || probability <= 0 || probability >= 1)
    return fail(call, "CMS: invalid prob value");
  const std::optional<Grid> found = CountMin::grid_for(error, probability);
  if (!found) return fail(call, "CMS: invalid init arguments");
  *grid = *found;
  return true;
}

template <bool (*kParse)(const Call&, Grid*)>
void cms_init_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  if (key.exists()) return call.reply().error("CMS: key already exists");
  Grid grid;
  if (!kParse(call, &grid) || !check_size(call, CountMin::bytes_for(grid)) ||
      !store(call, key, CountMin::make(grid), "cms.init"))
    return;
  if (call.propagating())
    call.propagation().rewrite(
        {"CMS.INITBYDIM", call.arg(1), std::to_string(grid.width), std::to_string(grid.depth)});
  call.reply().ok();
}

void cms_incrby_command(Call& call) {
  if (call.argc() % 2 != 0) return reply_wrong_arity(call);
  KeyWriter key = write_key(call, 1);
  if (require<CountMin>(call, key.entry()) == nullptr) return;
  int64_t increment = 0;
  for (int at = 3; at < call.argc(); at += 2) {
    if (!parse_i64(call.arg(at), &increment)) return call.reply().error("CMS: Cannot parse number");
    if (increment < 0) return call.reply().error("CMS: Number cannot be negative");
  }
  auto& sketch = as<CountMin>(key.edit());
  call.reply().array(call.argc() / 2 - 1);
  for (int at = 3; at < call.argc(); at += 2) {
    parse_i64(call.arg(at), &increment);
    const uint32_t count = sketch.add(call.arg(at - 1), static_cast<uint64_t>(increment));
    count == UINT32_MAX ? reply_item_error(call, "CMS: INCRBY overflow") : call.reply().integer(count);
  }
  key.changed(kNotifyGeneric, "cms.incrby");
}

// numkeys source... [WEIGHTS weight...]
// No key may be accessed before this check, because the ACL check and routing find none without a valid
// count.
bool parse_term_count(const Call& call, int* out) {
  int64_t count = 0;
  if (!parse_i64(call.arg(2), &count)) return fail(call, "CMS: invalid numkeys");
  if (count < 1) return fail(call, "CMS: Number of keys must be positive");
  const int weights = find_word(call, 3, "weights");
  const bool weighted = weights < call.argc();
  if (count != weights - 3 || (weighted && count != call.argc() - weights - 1))
    return fail(call, weighted ? "CMS: wrong number of keys/weights" : "CMS: wrong number of keys");
  *out = static_cast<int>(count);
  return true;
}

bool parse_terms(const Call& call, int count, Grid grid, std::vector<CountMin::Term>* terms) {
  const bool weighted = call.argc() > 3 + count;
  for (int i = 0; i < count; i++) {
    int64_t weight = 1;
    if (weighted && !parse_i64(call.arg(4 + count + i), &weight))
      return fail(call, "CMS: invalid weight value");
    const auto* source = read_key<CountMin>(call, 3 + i);
    if (source == nullptr) return false;
    if (source->grid() != grid) return fail(call, "CMS: width/depth is not equal");
    terms->push_back({source, weight});
  }
  return true;
}

void cms_merge_command(Call& call) {
  int count = 0;
  if (!parse_term_count(call, &count)) return;
  KeyWriter key = write_key(call, 1);
  const auto* target = require<CountMin>(call, key.entry());
  std::vector<CountMin::Term> terms;
  if (target == nullptr || !parse_terms(call, count, target->grid(), &terms)) return;
  const bool merged = as<CountMin>(key.edit()).assign_sum(terms);
  key.changed(kNotifyGeneric, "cms.merge", merged ? 1 : 0);
  merged ? call.reply().ok() : call.reply().error("CMS: MERGE overflow");
}

void cms_query_command(Call& call) {
  const auto* sketch = read_key<CountMin>(call);
  if (sketch == nullptr) return;
  call.reply().array(call.argc() - 2);
  for (const Slice item : call.argv.subspan(2)) call.reply().integer(sketch->estimate(item));
}

void cms_info_command(Call& call) {
  if (const auto* sketch = read_key<CountMin>(call))
    reply_properties(
        call, {{"width", sketch->grid().width}, {"depth", sketch->grid().depth}, {"count", sketch->total()}});
}

}  // namespace

void register_count_min_commands(HandlerMap& map) {
  map["cms.initbydim"] = cms_init_command<parse_dimensions>;
  map["cms.initbyprob"] = cms_init_command<parse_tolerances>;
  map["cms.incrby"] = cms_incrby_command;
  map["cms.merge"] = cms_merge_command;
  map["cms.query"] = cms_query_command;
  map["cms.info"] = cms_info_command;
}

}  // namespace kvasir::sketch
