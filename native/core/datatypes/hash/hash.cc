// Hashes: setting, reading and removing fields; HSCAN.
#include <algorithm>
#include <vector>

#include "base/math/numbers.h"
#include "base/strings/glob.h"
#include "commands/scan_args.h"
#include "commands/slicing.h"
#include "datatypes/hash/descriptor.h"
#include "datatypes/hash/hash_value.h"

namespace kvasir {

namespace {

// ------------------------------------------------------------------ setting

// If a new hash has at most this much text, its exact size is computed before it is allocated.
constexpr size_t kSingleAllocation = 1024;

// Arguments 2, 3, ... as pairs; for HSET, HMSET and HSETNX.
class Pairs {
 public:
  explicit Pairs(const Call& call) : call_(call) {
    for (int i = 2; i < call.argc(); i++) {
      const size_t n = call.arg(i).size;
      longest_ = std::max(longest_, n);
      bytes_ += n;
    }
  }
  [[nodiscard]] size_t count() const { return static_cast<size_t>(call_.argc() - 2) / 2; }

  [[gnu::always_inline]] void prepare(HashWriter& hash) const {
    const EncodingLimits& limits = call_.core.settings.encodings;
    if (hash.exists()) {
      hash_expect(&hash.edit(), limits, count(), longest_, bytes_);
      return;
    }
    // Allocate the exact size up front.
    const size_t room = bytes_ <= kSingleAllocation ? PackedHash::cost(call_.argv.subspan(2)) : 0;
    hash.create(Type::kHash, hash_make(limits, count(), longest_, room));
  }

 private:
  const Call& call_;
  size_t longest_ = 0, bytes_ = 0;
};

// This is also how HINCRBYFLOAT reaches a replica.
[[gnu::noinline]] int64_t set_one_pair_undoably(const Call& call, HashWriter& hash) {
  const HashStored stored = hash.set_field_undoably(call.arg(2), hash.input(3));
  hash.changed_field("hset", stored);
  return stored == HashStored::kUpdated ? 0 : 1;
}

// Returns the number of fields added, or -1 after replying with an error.
int64_t set_pairs(const Call& call) {
  if (call.argc() % 2 == 1) {
    call.reply().errorf("ERR wrong number of arguments for '%s' command", call.command.fullname.c_str());
    return -1;
  }
  HashWriter hash(call, Lookup::kUpsert);
  if (!check_type(call, hash, Type::kHash)) return -1;
  if (hash.prefers_undo() && call.argc() == 4) [[unlikely]]
    return set_one_pair_undoably(call, hash);
  const Pairs pairs(call);
  pairs.prepare(hash);
  int64_t added = 0;
  size_t revived = 0;
  const auto set = [&](int i, uint64_t known) __attribute__((always_inline)) {
    const HashStored stored = hash.set_field(call.arg(i), hash.input(i + 1), kNoExpiry, false, known);
    if (stored != HashStored::kUpdated) added++;
    if (stored == HashStored::kRevived) [[unlikely]] {
      hash.name_field(call.arg(i));
      revived++;
    }
  };
  call.argc() == 4 ? set(2, call.known_hash(2)) : hash.for_each_field(2, 2, set);
  hash.report_expired(revived);
  hash.changed_without_event(pairs.count());
  hash.add_field_event("hset", call.argv.subspan(2), 2);
  return added;
}

void hset_command(Call& call) {
  const int64_t added = set_pairs(call);
  if (added >= 0) call.reply().integer(added);
}

void hmset_command(Call& call) {
  if (set_pairs(call) >= 0) call.reply().ok();
}

void hsetnx_command(Call& call) {
  HashWriter hash(call, Lookup::kUpsert);
  if (!check_type(call, hash, Type::kHash)) return;
  const Slice field = call.arg(2);
  if (hash.has_field(field, call.known_hash(2))) return call.reply().integer(0);
  Pairs(call).prepare(hash);
  const HashStored stored = hash.set_field(field, hash.input(3), kNoExpiry, false, call.known_hash(2));
  hash.changed_field("hset", stored);
  // Propagate as HSET: a replica may still have a field that has expired here.
  if (hash.had_deadlines() && call.propagating()) {
    call.propagation().rewrite({"HSET", hash.name(), field, call.arg(3)});
  }
  call.reply().integer(1);
}

// ------------------------------------------------------------------ reading

void hget_command(Call& call) {
  const FoundHash found = read_hash(call, 1);
  if (found.wrong) return;
  if (!found) return call.reply().null();
  reply_field(call, found.collection(), call.arg(2), call.ks().field_clock(), call.known_hash(2));
}

void hmget_command(Call& call) {
  const FoundHash found = read_hash(call, 1);
  if (found.wrong) return;
  const FieldClock clock = call.ks().field_clock();
  call.reply().array(call.argc() - 2);
  if (!found) {
    for (int i = 2; i < call.argc(); i++) call.reply().null();
    return;
  }
  const CollectionView c = found.collection();
  FieldSearch search;
  const auto reply_one = [&](int i, uint64_t known) __attribute__((always_inline)) {
    HashValue value;
    hash_get(c, search, call.arg(i), clock, &value, known) ? reply_value(call, value) : call.reply().null();
  };
  for_each_element(call, 2, 1, [c] { return hash_dict(c); }, reply_one);
}

enum Parts : unsigned { kFields = 1, kValues = 2 };

void write_all(Reply& reply, CollectionView c, const FieldClock& clock, unsigned parts) {
  const bool map = parts == (kFields | kValues);
  // With deadlines, the number of unexpired fields is known only after visiting them.
  const bool counted = !hash_has_deadlines(c);
  Output::Mark mark{};
  int64_t n = static_cast<int64_t>(hash_size(c));
  if (!counted) {
    mark = reply.begin_aggregate();
    n = 0;
  } else {
    map ? reply.map(n) : reply.array(n);
  }
  ReplyBatch batch(reply);
  YieldPoints points;
  hash_for_each(c, clock, [&](const Slice& field, const HashValue& value) {
    if (parts & kFields) batch.bulk(field);
    if (parts & kValues) write_hash_value(batch, value);
    if (!counted) n++;
    points.pass();
  });
  batch.flush();
  if (!counted) map ? reply.end_map(mark, n) : reply.end_array(mark, n);
}

void reply_all(const Call& call, unsigned parts) {
  const FoundHash found = read_hash(call, 1);
  if (found.wrong) return;
  if (!found) return parts == (kFields | kValues) ? call.reply().map(0) : call.reply().array(0);
  const CollectionView c = found.collection();
  const size_t size = hash_size(c);
  reply_from(call, *found.entry, size, size,
             [=, clock = call.ks().field_clock()](Reply& reply) { write_all(reply, c, clock, parts); });
}

void hgetall_command(Call& call) { reply_all(call, kFields | kValues); }
void hkeys_command(Call& call) { reply_all(call, kFields); }
void hvals_command(Call& call) { reply_all(call, kValues); }

void hlen_command(Call& call) {
  const FoundHash found = read_hash(call, 1);
  if (found.wrong) return;
  call.reply().integer(found ? static_cast<int64_t>(hash_size(found.collection())) : 0);
}

// Looks up the field in argument 2. Returns false after replying with an error, or with 0 for a missing
// field.
bool lookup_field(const Call& call, HashValue* value) {
  const FoundHash found = read_hash(call, 1);
  if (found.wrong) return false;
  if (found && hash_get(found.collection(), call.arg(2), call.ks().field_clock(), value, call.known_hash(2)))
    return true;
  call.reply().integer(0);
  return false;
}

void hstrlen_command(Call& call) {
  HashValue value;
  if (lookup_field(call, &value)) call.reply().integer(static_cast<int64_t>(value.size()));
}

void hexists_command(Call& call) {
  HashValue value;
  if (lookup_field(call, &value)) call.reply().integer(1);
}

void hscan_command(Call& call) {
  ScanOptions options;
  if (!parse_scan_cursor(call, 2, &options)) return;
  const FoundHash found = read_hash(call, 1);
  if (found.wrong) return;
  Reply& reply = call.reply();
  if (!found) {
    reply.array(2);
    reply.bulk("0");
    return reply.array(0);
  }
  if (!parse_scan_options(call, ScanOf::kHash, 3, &options)) return;

  const CollectionView c = found.collection();
  const FieldClock clock = call.ks().field_clock();
  const auto matches = [&](const Slice& field) {
    return !options.filtered || glob_match(options.pattern, field);
  };
  // The cursor precedes the fields in the reply, so collect them first. The pointers stay valid: nothing
  // changes.
  const bool big = c.encoding == Encoding::kHashtable;
  std::vector<const HashField*> fields;
  uint64_t cursor = 0;
  if (big) {
    cursor = options.cursor;
    uint64_t steps = static_cast<uint64_t>(options.count) * 10;
    int64_t sampled = 0;
    do {
      cursor = hash_scan(c, clock, cursor, [&](const HashField* f) {
        sampled++;
        if (matches(f->field())) fields.push_back(f);
      });
    } while (cursor != 0 && steps-- != 0 && sampled < options.count);
  }
  reply.array(2);
  char digits[24];
  reply.bulk({digits, format_u64(digits, cursor)});
  const int64_t words = options.names_only ? 1 : 2;
  if (big) {
    reply.array(static_cast<int64_t>(fields.size()) * words);
    for (const HashField* f : fields) {
      reply.bulk(f->field());
      if (options.names_only) continue;
      const StrBuf* const buffer = f->buffer();
      buffer != nullptr ? reply.bulk(buffer, buffer->slice()) : reply.bulk(f->value());
    }
    return;
  }
  const Output::Mark mark = reply.begin_aggregate();
  ReplyBatch batch(reply);
  int64_t n = 0;
  hash_for_each(c, clock, [&](const Slice& field, const HashValue& value) {
    if (!matches(field)) return;
    batch.bulk(field);
    if (!options.names_only) write_hash_value(batch, value);
    n += words;
  });
  batch.flush();
  reply.end_array(mark, n);
}

// ------------------------------------------------------------------ removing

void hdel_command(Call& call) {
  HashWriter hash(call);
  if (!check_type(call, hash, Type::kHash)) return;
  if (!hash.exists()) return call.reply().integer(0);
  ChangedFields deleted(call, hash.had_deadlines());
  hash.for_each_field(2, 1, [&](int i, uint64_t known) {
    if (hash.remove_field(call.arg(i), known)) deleted.add(call.arg(i));
  });
  deleted.declare(hash, "hdel");
  if (deleted.count() > 0) deleted.propagate_removal();
  call.reply().integer(static_cast<int64_t>(deleted.count()));
}

}  // namespace

void register_hash_commands(HandlerMap& map) {
  map["hset"] = hset_command;
  map["hmset"] = hmset_command;
  map["hsetnx"] = hsetnx_command;
  map["hget"] = hget_command;
  map["hmget"] = hmget_command;
  map["hgetall"] = hgetall_command;
  map["hkeys"] = hkeys_command;
  map["hvals"] = hvals_command;
  map["hlen"] = hlen_command;
  map["hstrlen"] = hstrlen_command;
  map["hexists"] = hexists_command;
  map["hscan"] = hscan_command;
  map["hdel"] = hdel_command;
}

}  // namespace kvasir
