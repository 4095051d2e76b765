// The TOPK commands.
#include "datatypes/sketch/sketch_command.h"

namespace kvasir::sketch {

namespace {

bool parse_shape(const Call& call, TopK::Shape* shape) {
  if (!parse_positive(call, 2, &shape->k, "TopK: invalid k")) return false;
  if (call.argc() == 3) return true;
  uint32_t width = 0, depth = 0;
  if (!parse_positive(call, 3, &width, "TopK: invalid width") ||
      !parse_positive(call, 4, &depth, "TopK: invalid depth"))
    return false;
  shape->grid = {width, depth};
  return (parse_double(call.arg(5), &shape->decay) && shape->decay > 0 && shape->decay <= 1) ||
         fail(call, "TopK: invalid decay value. must be '<= 1' & '> 0'");
}

void topk_reserve_command(Call& call) {
  if (call.argc() != 3 && call.argc() != 6) return reply_wrong_arity(call);
  KeyWriter key = write_key(call, 1);
  if (key.exists()) return call.reply().error("TopK: key already exists");
  TopK::Shape shape;
  if (parse_shape(call, &shape) && check_size(call, shape.bytes()) &&
      store(call, key, TopK::make(shape), "topk.reserve"))
    call.reply().ok();
}

// Does not reply.
bool parse_occurrences(Slice text, int64_t* increment) {
  return parse_i64(text, increment) && *increment >= 0 && *increment <= 100'000;
}

// As in Redis, the items before an invalid increment are counted, and the error ends the reply.
template <bool kWithIncrements>
void topk_add_command(Call& call) {
  constexpr int kStep = kWithIncrements ? 2 : 1;
  if (kWithIncrements && call.argc() % 2 != 0) return reply_wrong_arity(call);
  KeyWriter key = write_key(call, 1);
  if (require<TopK>(call, key.entry()) == nullptr) return;
  uint64_t bytes = as<TopK>(key.view()).bytes();
  int64_t increment = 1;
  int end = 2;
  for (; end < call.argc() && (!kWithIncrements || parse_occurrences(call.arg(end + 1), &increment));
       end += kStep)
    bytes += call.arg(end).size;
  if (bytes > kMaxWholeBytes) return call.reply().error(kTooLarge);

  auto& top = as<TopK>(key.edit());
  const int items = (end - 2) / kStep;
  call.reply().array(items + (end < call.argc() ? 1 : 0));
  for (int at = 2; at < end; at += kStep) {
    if (kWithIncrements) parse_occurrences(call.arg(at + 1), &increment);
    const TopK::Leader expelled = top.add(call.arg(at), static_cast<uint32_t>(increment));
    expelled.is_vacant() ? call.reply().null() : call.reply().bulk(expelled.item());
  }
  key.changed(kNotifyGeneric, "topk.add", static_cast<uint64_t>(items));
  if (end == call.argc()) return;
  reply_item_error(
      call, "TopK: increment must be an integer greater or equal to 0 and smaller or equal to 100,000");
  if (items > 0 && call.propagating()) call.propagation().rewrite(call.argv.first(static_cast<size_t>(end)));
}

template <bool kCounts>
void topk_query_command(Call& call) {
  const auto* top = read_key<TopK>(call);
  if (top == nullptr) return;
  call.reply().array(call.argc() - 2);
  for (const Slice item : call.argv.subspan(2))
    kCounts ? call.reply().integer(top->estimate(item)) : call.reply().boolean(top->contains(item));
}

void topk_list_command(Call& call) {
  if (call.argc() > 3) return reply_wrong_arity(call);
  const bool with_counts = call.argc() == 3;
  if (with_counts && !equals_nocase(call.arg(2), "withcount"))
    return call.reply().error("WITHCOUNT keyword expected");
  const auto* top = read_key<TopK>(call);
  if (top == nullptr) return;
  const std::vector<const TopK::Leader*> leaders = top->ranking();
  call.reply().array(std::ssize(leaders) * (with_counts ? 2 : 1));
  for (const TopK::Leader* leader : leaders) {
    call.reply().bulk(leader->item());
    if (with_counts) call.reply().integer(leader->count);
  }
}

void topk_info_command(Call& call) {
  const auto* top = read_key<TopK>(call);
  if (top == nullptr) return;
  const TopK::Shape& shape = top->shape();
  reply_properties(call, {{"k", shape.k}, {"width", shape.grid.width}, {"depth", shape.grid.depth}}, 1);
  call.reply().status("decay");
  call.reply().real(shape.decay);
}

}  // namespace

void register_top_k_commands(HandlerMap& map) {
  map["topk.reserve"] = topk_reserve_command;
  map["topk.add"] = topk_add_command<false>;
  map["topk.incrby"] = topk_add_command<true>;
  map["topk.query"] = topk_query_command<false>;
  map["topk.count"] = topk_query_command<true>;
  map["topk.list"] = topk_list_command;
  map["topk.info"] = topk_info_command;
}

}  // namespace kvasir::sketch
