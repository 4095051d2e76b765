// Random members of sets: SPOP, SRANDMEMBER.
#include "types/set/set_random.h"

#include <limits>

#include "base/math/numbers.h"
#include "commands/integer_args.h"
#include "commands/propagation_batch.h"
#include "datatypes/set/descriptor.h"
#include "datatypes/set/set_args.h"

namespace kvasir {

namespace {

void spop_count(const Call& call) {
  Keyspace& ks = call.ks();
  int64_t count;
  if (!parse_positive(call, 2, &count)) return;
  KeyWriter key = write_key(call, 1);
  if (!check_type(call, key, Type::kSet)) return;
  if (!key.exists() || count == 0) return call.reply().set(0);
  Collection& c = key.edit();
  const size_t size = set_size(c);
  const size_t n = std::min(static_cast<uint64_t>(count), static_cast<uint64_t>(size));
  if (n == size) {
    // Valkey reads the key through SUNION here, which counts a keyspace hit.
    ks.stats.hits++;
    reply_members(call.reply(), c, true);
    key.remove_all_elements();
    if (call.propagating())
      call.propagation().rewrite({ks.lazyfree_server_del ? "UNLINK" : "DEL", key.name()});
    return key.changed(kNotifySet, "spop", n);
  }
  PropagationBatch removed(call, "SREM", key.name());
  call.reply().set(count);
  set_pop(&c, call.core.settings.encodings, call.core.rng, n, [&](const SetItem& item) {
    reply_member(call, item);
    char tmp[kInt64Chars + 1];
    if (call.propagating()) removed.add({item.str(tmp)});
  });
  removed.flush();
  key.changed(kNotifySet, "spop", n);
}

void spop_command(Call& call) {
  if (call.argc() == 3) return spop_count(call);
  if (call.argc() > 3) return call.syntax_error();
  KeyWriter key = write_key(call, 1);
  if (!check_type(call, key, Type::kSet)) return;
  if (!key.exists()) return call.reply().null();
  Collection& c = key.edit();
  set_pop(&c, call.core.rng, [&](const SetItem& item) {
    reply_member(call, item);
    if (!call.propagating()) return;
    char tmp[kInt64Chars + 1];
    call.propagation().rewrite({"SREM", key.name(), item.str(tmp)});
  });
  key.changed(kNotifySet, "spop");
}

void srandmember_command(Call& call) {
  if (call.argc() > 3) return call.syntax_error();
  Reply& reply = call.reply();
  const auto emit = [&](const SetItem& item) { reply_member(call, item); };
  if (call.argc() == 2) {
    const FoundSet found = read_set(call, 1);
    if (found.wrong) return;
    if (!found) return reply.null();
    return set_random(found.collection(), call.core.rng, emit);
  }
  constexpr int64_t kMost = std::numeric_limits<int64_t>::max();
  int64_t count;
  if (!parse_in_range(call, 2, -kMost, kMost, &count)) return;
  const FoundSet found = read_set(call, 1);
  if (found.wrong) return;
  if (!found || count == 0) return reply.array(0);
  const CollectionView c = found.collection();
  if (count < 0) {
    // With repetition. Stops early if the client's output limit is reached.
    reply.array(-count);
    for (; count < 0 && call.within_output_limit(); count++) set_random(c, call.core.rng, emit);
    return;
  }
  const size_t size = set_size(c);
  if (static_cast<uint64_t>(count) >= size) return reply_members(call.reply(), c, false);
  reply.array(count);
  set_sample(c, call.core.rng, static_cast<size_t>(count), emit);
}

}  // namespace

void register_set_random_commands(HandlerMap& map) {
  map["spop"] = spop_command;
  map["srandmember"] = srandmember_command;
}

}  // namespace kvasir
