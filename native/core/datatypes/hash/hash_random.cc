// HRANDFIELD.
#include <algorithm>
#include <limits>
#include <unordered_set>
#include <vector>

#include "base/math/numbers.h"
#include "commands/integer_args.h"
#include "datatypes/hash/descriptor.h"
#include "datatypes/hash/hash_value.h"

namespace kvasir {

namespace {

// Draws fields of a hashtable that have not expired, all equally likely. It samples the table until that
// fails too often, then lists the live fields once and draws from the list.
class FieldSampler {
 public:
  FieldSampler(const Call& call, CollectionView c, bool distinct)
      : dict_(static_cast<const BigHash*>(c.data)->dict),
        clock_(call.ks().field_clock()),
        rng_(call.core.rng),
        distinct_(distinct) {}

  // nullptr: no live field is left.
  const HashField* next() {
    if (!listed_) {
      for (int i = 0; i < kTries; i++) {
        const HashField* f = dict_.random(rng_);
        if (!clock_.hides(f->deadline()) && (!distinct_ || drawn_.insert(f).second)) return f;
      }
      list_fields();
    }
    if (live_.empty()) return nullptr;
    std::swap(live_[rng_.below(live_.size())], live_.back());
    const HashField* f = live_.back();
    if (distinct_) live_.pop_back();
    return f;
  }

  void list_fields() {
    listed_ = true;
    Dict<HashFieldTraits>::ConstIterator it(dict_);
    while (const HashField* f = it.next()) {
      if (!clock_.hides(f->deadline()) && !drawn_.contains(f)) live_.push_back(f);
    }
  }

 private:
  static constexpr int kTries = 100;

  const Dict<HashFieldTraits>& dict_;
  FieldClock clock_;
  Rng& rng_;
  bool distinct_, listed_ = false;
  std::unordered_set<const HashField*> drawn_;
  std::vector<const HashField*> live_;
};

// Writes fields, with values or without: pairs in RESP3, a flat array in RESP2. The array's length is filled
// in at the end.
class FieldReply {
 public:
  FieldReply(const Call& call, bool values)
      : call_(call), reply_(call.reply()), values_(values), mark_(reply_.begin_aggregate()) {}
  void emit(Slice field, const HashValue& value) {
    n_++;
    if (values_ && reply_.resp > 2) reply_.array(2);
    reply_.bulk(field);
    if (values_) reply_value(call_, value);
  }
  void emit(const HashField* f) {
    HashValue value;
    value.text = f->value();
    value.buffer = f->buffer();
    emit(f->field(), value);
  }
  void end() { reply_.end_array(mark_, values_ && reply_.resp == 2 ? n_ * 2 : n_); }

 private:
  const Call& call_;
  Reply& reply_;
  bool values_;
  Output::Mark mark_;
  int64_t n_ = 0;
};

// The positions of the fields of a PackedHash that have not expired.
std::vector<PackedHash::Pos> live_records(const Call& call, const PackedHashView& hash) {
  const FieldClock clock = call.ks().field_clock();
  std::vector<PackedHash::Pos> live;
  live.reserve(hash.size());
  for (PackedHash::Pos at = hash.begin(); at != hash.end(); at = hash.next(at)) {
    if (!clock.hides(hash.deadline(at))) live.push_back(at);
  }
  return live;
}

// One of those, or end().
PackedHash::Pos random_record(const Call& call, const PackedHashView& hash) {
  PackedHash::Pos at = hash.begin();
  for (size_t skipped = call.core.rng.below(hash.size()); skipped > 0; skipped--) at = hash.next(at);
  if (!call.ks().field_clock().hides(hash.deadline(at))) return at;
  const std::vector<PackedHash::Pos> live = live_records(call, hash);
  return live.empty() ? hash.end() : live[call.core.rng.below(live.size())];
}

void emit_at(const PackedHashView& hash, PackedHash::Pos at, FieldReply* out) {
  char tmp[kInt64Chars + 1];
  PackedHash::Record record;
  hash.read(at, &record);
  out->emit(record.name.str(tmp), HashValue(record));
}

// Emits `count` random fields, with repetition.
void emit_any(const Call& call, CollectionView c, size_t count, FieldReply* out) {
  if (c.encoding == Encoding::kHashtable) {
    FieldSampler sampler(call, c, false);
    for (; count > 0 && call.within_output_limit(); count--) {
      const HashField* f = sampler.next();
      if (f == nullptr) return;
      out->emit(f);
    }
    return;
  }
  const PackedHashView hash(c.data);
  const std::vector<PackedHash::Pos> live = live_records(call, hash);
  for (; count > 0 && !live.empty() && call.within_output_limit(); count--) {
    emit_at(hash, live[call.core.rng.below(live.size())], out);
  }
}

// Up to `count` different fields, in their stored order (Knuth's algorithm S: each is taken with the
// probability of the number still wanted over the number left).
void emit_from_packed(const Call& call, const PackedHashView& hash, size_t count, FieldReply* out) {
  const std::vector<PackedHash::Pos> live = live_records(call, hash);
  for (size_t i = 0; i < live.size() && count > 0; i++) {
    if (call.core.rng.below(live.size() - i) >= count) continue;
    emit_at(hash, live[i], out);
    count--;
  }
}

// The same for a hashtable. Emits fewer if too many fields have expired.
void emit_from_dict(const Call& call, CollectionView c, size_t count, size_t size, FieldReply* out) {
  FieldSampler sampler(call, c, true);
  // For more than an eighth of the fields one pass is cheaper than sampling.
  if (count * 8 > size) sampler.list_fields();
  for (; count > 0; count--) {
    const HashField* f = sampler.next();
    if (f == nullptr) return;
    out->emit(f);
  }
}

void random_fields(const Call& call, int64_t count, bool values) {
  const FoundHash found = read_hash(call, 1);
  if (found.wrong) return;
  if (!found || count == 0) return call.reply().array(0);
  const CollectionView c = found.collection();
  const size_t size = hash_size(c);
  FieldReply out(call, values);
  if (count < 0 || count == 1) {
    emit_any(call, c, count < 0 ? 0 - static_cast<uint64_t>(count) : 1, &out);
  } else if (static_cast<uint64_t>(count) >= size) {
    hash_for_each(c, call.ks().field_clock(),
                  [&](const Slice& field, const HashValue& value) { out.emit(field, value); });
  } else if (c.encoding != Encoding::kHashtable) {
    emit_from_packed(call, PackedHashView(c.data), static_cast<size_t>(count), &out);
  } else {
    emit_from_dict(call, c, static_cast<size_t>(count), size, &out);
  }
  out.end();
}

void random_one(const Call& call) {
  const FoundHash found = read_hash(call, 1);
  if (found.wrong) return;
  Reply& reply = call.reply();
  if (!found) return reply.null();
  const CollectionView c = found.collection();
  if (c.encoding == Encoding::kHashtable) {
    const HashField* f = FieldSampler(call, c, false).next();
    f == nullptr ? reply.null() : reply.bulk(f->field());
    return;
  }
  const PackedHashView hash(c.data);
  const PackedHash::Pos at = random_record(call, hash);
  if (at == hash.end()) return reply.null();
  char tmp[kInt64Chars + 1];
  PackedHash::Record record;
  hash.read(at, &record);
  reply.bulk(record.name.str(tmp));
}

// HRANDFIELD key [count [WITHVALUES]]
void hrandfield_command(Call& call) {
  constexpr int64_t kMost = std::numeric_limits<int64_t>::max();
  if (call.argc() == 2) return random_one(call);
  int64_t count;
  if (!parse_in_range(call, 2, -kMost, kMost, &count)) return;
  const bool values = call.argc() == 4;
  if (call.argc() > 4 || (values && !equals_nocase(call.arg(3), "withvalues"))) return call.syntax_error();
  if (values && (count < -kMost / 2 || count > kMost / 2)) {
    return call.reply().error("ERR value is out of range");
  }
  random_fields(call, count, values);
}

}  // namespace

void register_hash_random_command(HandlerMap& map) { map["hrandfield"] = hrandfield_command; }

}  // namespace kvasir
