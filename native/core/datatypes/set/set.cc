// Sets: adding, removing, moving and looking up members, counting and listing them.
#include <vector>

#include "base/math/numbers.h"
#include "base/strings/glob.h"
#include "commands/scan_args.h"
#include "commands/slicing.h"
#include "datatypes/set/descriptor.h"
#include "datatypes/set/set_args.h"
#include "resp/reply_batch.h"

namespace kvasir {

void reply_members(Reply& reply, CollectionView c, bool as_set) {
  const auto n = static_cast<int64_t>(set_size(c));
  as_set ? reply.set(n) : reply.array(n);
  ReplyBatch batch(reply);
  YieldPoints points;
  set_for_each(c, [&](const SetItem& item) {
    item.is_int ? batch.bulk_integer(item.number) : batch.bulk(item.text);
    points.pass();
    return true;
  });
}

namespace {

// ------------------------------------------------------------------ changing

void sadd_command(Call& call) {
  const EncodingLimits& limits = call.core.settings.encodings;
  const std::span<const Slice> members = call.argv.subspan(2);
  KeyWriter key = write_key(call, 1, Lookup::kUpsert);
  if (!check_type(call, key, Type::kSet)) return;
  if (key.exists()) {
    set_expect(&key.edit(), limits, members.size());
  } else {
    key.create(Type::kSet, set_make(limits, members[0], members.size()));
  }
  const size_t added = set_add_all(&key.edit(), limits, members, call.known_hash(2));
  key.changed(kNotifySet, "sadd", added);
  call.reply().integer(static_cast<int64_t>(added));
}

void srem_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  if (!check_type(call, key, Type::kSet)) return;
  if (!key.exists()) return call.reply().integer(0);
  const size_t removed = set_remove_all(&key.edit(), call.argv.subspan(2), call.known_hash(2));
  key.changed(kNotifySet, "srem", removed);
  call.reply().integer(static_cast<int64_t>(removed));
}

void smove_command(Call& call) {
  const EncodingLimits& limits = call.core.settings.encodings;
  const Slice member = call.arg(3);
  KeyWriter source = write_key(call, 1);
  if (call.arg(1) == call.arg(2)) {
    if (!check_type(call, source, Type::kSet)) return;
    return call.reply().integer(source.exists() && set_contains(source.view(), member) ? 1 : 0);
  }
  KeyWriter target = write_key(call, 2);
  if (!source.exists()) return call.reply().integer(0);
  if (!check_type(call, source, Type::kSet) || !check_type(call, target, Type::kSet)) return;
  const bool removed = set_remove(&source.edit(), member);
  source.changed(kNotifySet, "srem", removed ? 1 : 0);
  source.finish();
  if (!removed) return call.reply().integer(0);
  if (!target.exists()) target.create(Type::kSet, set_make(limits, member, 1));
  const bool added = set_add(&target.edit(), limits, member);
  target.changed(kNotifySet, "sadd", added ? 1 : 0);
  call.reply().integer(1);
}

// ------------------------------------------------------------------ reading

// SISMEMBER key member [XX]
void sismember_command(Call& call) {
  const bool only_existing = call.argc() > 3;
  if (only_existing && (call.argc() > 4 || !equals_nocase(call.arg(3), "xx"))) return call.syntax_error();
  const FoundSet found = read_set(call, 1);
  if (found.wrong) return;
  if (!found && only_existing) return call.reply().integer(-1);
  call.reply().integer(found && set_contains(found.collection(), call.arg(2), call.known_hash(2)) ? 1 : 0);
}

void smismember_command(Call& call) {
  const FoundSet found = read_set(call, 1);
  if (found.wrong) return;
  std::span<const Slice> members = call.argv.subspan(2);
  call.reply().array(static_cast<int64_t>(members.size()));
  constexpr size_t kBatch = 64;
  bool present[kBatch] = {};
  while (!members.empty()) {
    const size_t n = std::min(kBatch, members.size());
    if (found) set_contains_all(found.collection(), members.first(n), present);
    for (size_t i = 0; i < n; i++) call.reply().integer(present[i] ? 1 : 0);
    members = members.subspan(n);
  }
}

void scard_command(Call& call) {
  const FoundSet found = read_set(call, 1);
  if (found.wrong) return;
  call.reply().integer(found ? static_cast<int64_t>(set_size(found.collection())) : 0);
}

void smembers_command(Call& call) {
  const FoundSet found = read_set(call, 1);
  if (found.wrong) return;
  if (!found) return call.reply().set(0);
  const CollectionView c = found.collection();
  reply_from(call, *found.entry, set_size(c), set_size(c),
             [c](Reply& reply) { reply_members(reply, c, true); });
}

void sscan_command(Call& call) {
  ScanOptions options;
  if (!parse_scan_cursor(call, 2, &options)) return;
  const FoundSet found = read_set(call, 1);
  if (found.wrong) return;
  Reply& reply = call.reply();
  if (!found) {
    reply.array(2);
    reply.bulk("0");
    return reply.array(0);
  }
  if (!parse_scan_options(call, ScanOf::kSet, 3, &options)) return;

  // The cursor precedes the members in the reply, so collect them first. The slices stay valid: nothing
  // changes.
  const CollectionView c = found.collection();
  const bool table = c.encoding == Encoding::kHashtable;
  std::vector<Slice> members;
  uint64_t cursor = 0;
  if (table) {
    cursor = options.cursor;
    uint64_t steps = static_cast<uint64_t>(options.count) * 10;
    int64_t sampled = 0;
    do {
      cursor = set_scan(c, cursor, [&](const Slice& member) {
        sampled++;
        if (!options.filtered || glob_match(options.pattern, member)) members.push_back(member);
      });
    } while (cursor != 0 && steps-- != 0 && sampled < options.count);
  }
  reply.array(2);
  char digits[24];
  reply.bulk({digits, format_u64(digits, cursor)});
  ReplyBatch batch(reply);
  if (table) {
    batch.array(static_cast<int64_t>(members.size()));
    for (const Slice& member : members) batch.bulk(member);
    return;
  }
  const Output::Mark mark = reply.begin_aggregate();
  int64_t n = 0;
  char tmp[kInt64Chars + 1];
  set_for_each(c, [&](const SetItem& item) {
    const Slice member = item.str(tmp);
    if (!options.filtered || glob_match(options.pattern, member)) {
      batch.bulk(member);
      n++;
    }
    return true;
  });
  batch.flush();
  reply.end_array(mark, n);
}

}  // namespace

void register_set_commands(HandlerMap& map) {
  map["sadd"] = sadd_command;
  map["srem"] = srem_command;
  map["smove"] = smove_command;
  map["sismember"] = sismember_command;
  map["smismember"] = smismember_command;
  map["scard"] = scard_command;
  map["smembers"] = smembers_command;
  map["sscan"] = sscan_command;
}

}  // namespace kvasir
