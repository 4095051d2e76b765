// PFADD, PFCOUNT and PFMERGE on strings that are HyperLogLogs.
#include "datatypes/string/hyperloglog.h"

#include <array>
#include <cstring>
#include <utility>

#include "commands/cold_keys.h"
#include "commands/key_batch.h"
#include "datatypes/string/descriptor.h"
#include "keyspace/plain_string.h"

namespace kvasir {

bool check_hll(const Call& call, const Entry* e) {
  if (e->type() != Type::kString) {
    call.wrong_type();
    return false;
  }
  if (!e->is_int() && hll::is_hll(PlainString(*e).bytes())) return true;
  call.reply().error("WRONGTYPE Key is not a valid HyperLogLog string value.");
  return false;
}

void corrupt_hll(const Call& call) { call.reply().error("INVALIDOBJ Corrupted HLL object detected"); }

HllValue::HllValue(KeyWriter& key) : key_(key) {
  if (!key.exists()) hll::write_empty(reinterpret_cast<uint8_t*>(add_raw_string(key, hll::kEmptySize)));
  HllValue::resize(key.entry()->string_size());
}

void HllValue::resize(size_t n) {
  data = reinterpret_cast<uint8_t*>(resize_string(key_, n));
  size = n;
}

size_t sparse_limit(const Call& call) {
  return static_cast<size_t>(call.core.settings.encodings.hll_sparse_max_bytes);
}

namespace {

uint8_t* writable_header(const StringEditor& editor) {
  return reinterpret_cast<uint8_t*>(editor.writable(0, hll::kHeaderSize));
}

// A snapshot copies only the pages that change, and most elements change none.
void add_to_dense(const Call& call, KeyWriter& key) {
  const auto* current = reinterpret_cast<const uint8_t*>(key.entry()->string_value(nullptr).data);
  StringEditor editor;
  uint8_t* edited = nullptr;
  uint64_t changes = 0;
  for (const Slice element : call.argv.subspan(2)) {
    const auto [index, value] = hll::register_of(element);
    if (value <= hll::dense_register(current + hll::kHeaderSize, index)) continue;
    if (changes++ == 0) {
      editor = StringEditor(key, hll::kDenseSize);
      current = edited = writable_header(editor);
      hll::invalidate_cardinality(edited);
    }
    const size_t first_byte = index * hll::kRegisterBits / 8,
                 last_byte = ((index + 1) * hll::kRegisterBits - 1) / 8;
    static_cast<void>(editor.writable(hll::kHeaderSize + first_byte, last_byte - first_byte + 1));
    hll::set_dense_register(edited + hll::kHeaderSize, index, value);
  }
  key.changed(kNotifyString, "pfadd", changes);
  call.reply().integer(changes != 0 ? 1 : 0);
}

void pfadd_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  if (key.exists() && !check_hll(call, key.entry())) return;
  if (key.exists() && hll::encoding_of(key.entry()->string_value(nullptr)) == hll::Encoding::kDense)
    return add_to_dense(call, key);
  uint64_t changes = key.exists() ? 0 : 1;
  HllValue value(key);
  int i = 2;
  for (; i < call.argc(); i++) {
    const hll::Change c = hll::add(value, call.arg(i), sparse_limit(call));
    if (c == hll::Change::kCorrupt) break;
    if (c == hll::Change::kChanged) changes++;
  }
  if (changes != 0) hll::invalidate_cardinality(value.data);
  key.changed(kNotifyString, "pfadd", changes);
  if (i < call.argc()) {
    // The HyperLogLog is corrupt. The elements before argument i were added, so only those are propagated.
    if (changes != 0 && call.propagating())
      call.propagation().rewrite(call.argv.first(static_cast<size_t>(i)));
    return corrupt_hll(call);
  }
  call.reply().integer(changes != 0 ? 1 : 0);
}

// Merges the keys from argument 1 on into raw registers, and sets *dense if any is dense. Returns false after
// replying with an error.
bool merge_keys(const Call& call, uint8_t* raw, bool* dense) {
  if (!admit_cold_keys(call)) return false;
  std::array<Slice, 16> waiting;  // dense HyperLogLogs, to be merged in one pass
  size_t n = 0;
  const bool valid = for_each_key(call, 1, call.argc(), 1, [&](int, const KeyRef& k) {
    const Entry* e = call.ks().lookup_read(call.db(), k);
    if (e == nullptr) return true;
    if (!check_hll(call, e)) return false;
    const Slice s = e->string_value(nullptr);
    if (hll::encoding_of(s) == hll::Encoding::kDense) {
      *dense = true;
      waiting[n++] = s;
      if (n == waiting.size()) hll::merge_dense(raw, {waiting.data(), std::exchange(n, 0)});
      return true;
    }
    if (hll::merge(raw, s)) return true;
    corrupt_hll(call);
    return false;
  });
  hll::merge_dense(raw, {waiting.data(), n});
  return valid;
}

// Caches the cardinality on a replica. The cache is part of the value, which must stay equal to the
// primary's, so the edit is only temporary (keyspace/local_edits.h).
void cache_on_replica(const Call& call, const KeyRef& k, uint64_t cardinality) {
  KeyWriter key = write_key(call, k, Lookup::kRaw);
  if (!call.core.local_edits.keep_original(key)) return;
  hll::cache_cardinality(writable_header(StringEditor(key, 0)), cardinality);
  key.unchanged();
}

void pfcount_command(Call& call) {
  if (call.argc() > 2) {
    alignas(64) uint8_t raw[hll::kRegisters] = {};
    bool dense = false;
    if (!merge_keys(call, raw, &dense)) return;
    return call.reply().integer(static_cast<int64_t>(hll::cardinality_of_raw(raw)));
  }
  Keyspace& ks = call.ks();
  Database& db = call.db();
  const KeyRef k = call.key(1);
  const Entry* e = ks.lookup_read(db, k);
  if (e == nullptr) return call.reply().integer(0);
  if (!check_hll(call, e)) return;
  uint64_t cardinality;
  const bool cached = hll::cached_cardinality(e->string_value(nullptr), &cardinality);
  // Storing the count is a write, and one that cannot commit would hold all reads.
  if ((ks.mode.replica || call.core.cannot_commit()) && !call.is_replay()) {
    if (!cached) {
      if (!hll::cardinality(e->string_value(nullptr), &cardinality)) return corrupt_hll(call);
      if (ks.mode.replica && ks.replica_read_only) cache_on_replica(call, k, cardinality);
    }
  } else if (!cached || e->encoding() != Encoding::kRaw) {
    // As in Valkey, the encoding becomes raw even if the cached cardinality is valid.
    KeyWriter key = write_key(call, k, Lookup::kRaw);
    const StringEditor value(key, 0);
    const bool computed = !cached && hll::cardinality(value.bytes(), &cardinality);
    if (computed) hll::cache_cardinality(writable_header(value), cardinality);
    key.changed_without_event(computed ? 1 : 0);
    if (!cached && !computed) return corrupt_hll(call);
  }
  call.reply().integer(static_cast<int64_t>(cardinality));
}

void pfmerge_command(Call& call) {
  alignas(64) uint8_t raw[hll::kRegisters] = {};
  bool dense = false;
  if (!merge_keys(call, raw, &dense)) return;

  KeyWriter key = write_key(call, 1);
  HllValue value(key);
  if (dense) {
    if (value.size != hll::kDenseSize) value.resize(hll::kDenseSize);
    value.data[4] = static_cast<uint8_t>(hll::Encoding::kDense);
    simd::kernels().hll_pack(value.data + hll::kHeaderSize, raw);
  } else {
    hll::raise_all(value, raw, sparse_limit(call));
  }
  hll::invalidate_cardinality(value.data);
  key.changed(kNotifyString, "pfadd");
  call.reply().ok();
}

}  // namespace

void register_hyperloglog_commands(HandlerMap& map) {
  map["pfadd"] = pfadd_command;
  map["pfcount"] = pfcount_command;
  map["pfmerge"] = pfmerge_command;
}

}  // namespace kvasir
