// KEYS, SCAN and CLUSTERSCAN, and the argument parsing shared with the other SCAN commands.
#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "base/hashing/crc16.h"
#include "base/math/numbers.h"
#include "base/strings/glob.h"
#include "commands/generic/keys.h"
#include "commands/generic/keys_walk.h"
#include "commands/handlers.h"
#include "commands/scan_args.h"

namespace kvasir {

bool parse_scan_cursor(const Call& call, int at, ScanOptions* out) {
  if (parse_u64(call.arg(at), &out->cursor)) return true;
  call.reply().error("ERR invalid cursor");
  return false;
}

bool parse_scan_options(const Call& call, ScanOf of, int from, ScanOptions* out) {
  for (int i = from; i < call.argc(); i++) {
    const Slice word = call.arg(i);
    const bool has_value = i + 1 < call.argc();
    if (equals_nocase(word, "count") && has_value) {
      if (!parse_i64(call.arg(++i), &out->count)) {
        call.not_an_integer();
        return false;
      }
      if (out->count < 1) {
        call.syntax_error();
        return false;
      }
    } else if (equals_nocase(word, "match") && has_value) {
      out->pattern = call.arg(++i);
      out->filtered = out->pattern != Slice("*");
    } else if (equals_nocase(word, "type") && (of == ScanOf::kKeys || of == ScanOf::kCluster) && has_value) {
      const std::string name = call.arg(++i).str();
      if (!parse_type_name(name.c_str(), &out->type)) {
        call.reply().error(std::string("ERR unknown type name '") + name.c_str() + "'");
        return false;
      }
      out->any_type = false;
    } else if (equals_nocase(word, "slot") && of == ScanOf::kCluster && has_value) {
      if (out->slot >= 0) {
        call.reply().error("ERR SLOT option can only be specified once");
        return false;
      }
      int64_t slot;
      if (!parse_i64(call.arg(++i), &slot) || slot < 0 || slot >= Database::kSlots) {
        call.reply().error("ERR Invalid or out of range slot");
        return false;
      }
      out->slot = static_cast<int>(slot);
    } else if (equals_nocase(word, "novalues")) {
      if (of != ScanOf::kHash) {
        call.reply().error("ERR NOVALUES option can only be used in HSCAN");
        return false;
      }
      out->names_only = true;
    } else if (equals_nocase(word, "noscores")) {
      if (of != ScanOf::kZset) {
        call.reply().error("ERR NOSCORES option can only be used in ZSCAN");
        return false;
      }
      out->names_only = true;
    } else {
      call.syntax_error();
      return false;
    }
  }
  return true;
}

int pattern_slot(const Call& call, Slice pattern) {
  const auto slot_of = [&](Slice key) { return call.ks().slot_of(call.client.db, key); };
  if (call.ks().whole.contains(call.client.db)) return slot_of(pattern);
  bool tag_possible = true;
  size_t open = pattern.size;  // position of the first '{'
  for (size_t i = 0; i < pattern.size; i++) {
    const char c = pattern[i];
    // A wildcard or an escape before the end of the hash tag leaves the slot unknown.
    if (c == '*' || c == '?' || c == '[' || c == '\\') return -1;
    if (c == '{' && tag_possible && open == pattern.size) {
      open = i;
    } else if (c == '}' && open < i && tag_possible) {
      if (i > open + 1) return slot_of({pattern.data, i + 1});
      tag_possible = false;  // an empty "{}" means that the key has no hash tag
    }
  }
  return slot_of(pattern);
}

namespace {

void keys_command(Call& call) {
  Keyspace& ks = call.ks();
  Database& db = call.db();
  const Slice pattern = call.arg(1);
  const bool all = pattern == Slice("*");
  const int only = ks.clustered() && !all ? pattern_slot(call, pattern) : -1;
  if (list_keys_in_slices(call, pattern, only)) return;
  Reply& reply = call.reply();
  const Output::Mark start = reply.begin_aggregate();
  int64_t n = 0;
  for (int s = only >= 0 ? only : db.next_slot(KeyIndex::kAll, 0); s >= 0;
       s = only >= 0 ? -1 : db.next_slot(KeyIndex::kAll, s + 1)) {
    const SlotDict* d = db.slot(s);
    if (d == nullptr || db.hidden(s)) continue;
    EntryDict::ConstIterator it(d->keys);
    for (const Entry* e = it.next(); e != nullptr && call.within_output_limit(); e = it.next()) {
      if (ks.expired(*e) || (!all && !glob_match(pattern, e->key()))) continue;
      reply.bulk(e->key());
      n++;
    }
  }
  reply.end_array(start, n);
}

// One SCAN step over slots first..last. Appends the keys to *found and returns the next cursor.
uint64_t scan_slots(Call& call, const ScanOptions& options, uint64_t cursor, int first, int last,
                    std::vector<const Entry*>* found) {
  Keyspace& ks = call.ks();
  Database& db = call.db();
  int64_t sampled = 0;
  const auto visit = [&](const Entry* e) {
    sampled++;
    if (!options.any_type && e->type() != options.type) return;
    if (options.filtered && !glob_match(options.pattern, e->key())) return;
    // Deleting an expired key does not move the entries found so far.
    if (ks.expire_if_due(db, ks.ref(db, e->key()), *e) != Expiry::kValid) return;
    found->push_back(e);
  };
  // Bound the work in a sparse table to 10 * COUNT steps.
  uint64_t steps = static_cast<uint64_t>(options.count) * 10;
  do {
    cursor = db.scan(cursor, first, last, visit);
  } while (cursor != 0 && steps-- != 0 && sampled < options.count);
  return cursor;
}

void reply_scan(const Call& call, Slice cursor, const std::vector<const Entry*>& found) {
  Reply& reply = call.reply();
  reply.array(2);
  reply.bulk(cursor);
  reply.array(static_cast<int64_t>(found.size()));
  for (const Entry* e : found) reply.bulk(e->key());
}

// A fingerprint of this server's hash order. A cursor is only valid for the same order.
uint64_t hash_order() { return hash_bytes("clusterscan"); }

// A whole database needs no slot in its cursors, so they carry the hash order in those bits. A cursor from
// before a move or a failover restarts the scan.
uint64_t scan_whole_database(Call& call, const ScanOptions& options, std::vector<const Entry*>* found) {
  constexpr uint64_t kSlotMask = kSlotCount - 1;
  const uint64_t order = hash_order() & kSlotMask;
  const int slot = slot_of_whole_database(call.client.db);
  const uint64_t position = (options.cursor & kSlotMask) == order ? options.cursor & ~kSlotMask : 0;
  const uint64_t next = scan_slots(call, options, position | static_cast<uint64_t>(slot), slot, slot, found);
  return next == 0 ? 0 : (next & ~kSlotMask) | order;
}

void scan_command(Call& call) {
  ScanOptions options;
  if (!parse_scan_cursor(call, 1, &options) || !parse_scan_options(call, ScanOf::kKeys, 2, &options)) return;
  const Keyspace& ks = call.ks();
  int first = 0;
  int last = ks.clustered() ? Database::kSlots - 1 : 0;
  if (ks.clustered() && options.filtered) {
    const int only = pattern_slot(call, options.pattern);
    if (only >= 0) first = last = only;
  }
  std::vector<const Entry*> found;
  const uint64_t cursor = ks.has_whole_slot(call.client.db)
                              ? scan_whole_database(call, options, &found)
                              : scan_slots(call, options, options.cursor, first, last, &found);
  char digits[24];
  reply_scan(call, {digits, format_u64(digits, cursor)}, found);
}

// ------------------------------------------------------------------ CLUSTERSCAN

// Not a lambda, which g++ would spend seconds trying to evaluate at compile time.
std::vector<std::string> find_slot_tags() {
  constexpr std::string_view kDigits = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
  std::vector<std::string> found(kSlotCount);
  const auto note = [&](const std::string& text) {
    std::string& place = found[hash_slot(text)];
    if (place.empty()) place = text;
  };
  // Three characters cover every slot.
  std::vector<std::string> last{""};
  for (int length = 1; length <= 3; length++) {
    std::vector<std::string> longer;
    for (const std::string& text : last) {
      for (const char digit : kDigits) longer.push_back(text + digit);
    }
    std::for_each(longer.begin(), longer.end(), note);
    last = std::move(longer);
  }
  return found;
}

// The hash tag that a cursor carries so that clients route it to the slot's node: the shortest string that
// hashes to the slot, with ties broken in kDigits order. These match Valkey's tags.
const std::string& slot_tag(int slot) {
  static const std::vector<std::string> tags = find_slot_tags();
  return tags[static_cast<size_t>(slot)];
}

// hash_order() in six characters.
std::string order_print() {
  auto print = static_cast<uint32_t>(hash_order());
  std::string text(6, '0');
  for (size_t i = text.size(); i-- > 0; print >>= 6) text[i] = static_cast<char>('0' + (print & 0x3f));
  return text;
}

std::string first_cursor(int slot) { return "0-{" + slot_tag(slot) + "}-0"; }

// "<fingerprint>-<hash tag>-<cursor>". A cursor from another server restarts the slot.
bool parse_cluster_cursor(Slice text, int* slot, uint64_t* cursor) {
  const std::string_view s(text.data, text.size);
  const size_t tag = s.find('-');
  const size_t local = tag == std::string_view::npos ? tag : s.find('-', tag + 1);
  if (local == std::string_view::npos) return false;
  const std::string_view hashed = s.substr(tag + 1, local - tag - 1);
  *slot = static_cast<int>(hash_slot({hashed.data(), hashed.size()}));
  const std::string_view digits = s.substr(local + 1);
  if (!parse_u64({digits.data(), digits.size()}, cursor)) return false;
  if (s.substr(0, tag) != order_print()) *cursor = 0;
  return true;
}

// CLUSTERSCAN cursor [MATCH pattern] [COUNT n] [TYPE type] [SLOT slot]: scans the cluster in slot order.
void clusterscan_command(Call& call) {
  if (!call.ks().clustered()) return call.reply().error("ERR This instance has cluster support disabled");
  ScanOptions options;
  if (!parse_scan_options(call, ScanOf::kCluster, 2, &options)) return;
  const bool has_one_slot = options.filtered || call.ks().whole.contains(call.client.db);
  const int matched = has_one_slot ? pattern_slot(call, options.pattern) : -1;
  const bool nothing = options.slot >= 0 && matched >= 0 && options.slot != matched;
  if (call.arg(1) == Slice("0")) {
    const int slot = options.slot >= 0 ? options.slot : std::max(matched, 0);
    return reply_scan(call, nothing ? "0" : first_cursor(slot), {});
  }
  int slot;
  uint64_t cursor;
  if (!parse_cluster_cursor(call.arg(1), &slot, &cursor)) return call.reply().error("ERR Invalid cursor");
  if (options.slot >= 0 && slot != options.slot) {
    return call.reply().error("ERR Cursor slot mismatch with SLOT argument");
  }
  if (matched >= 0 && slot != matched) {
    return reply_scan(call, !nothing && matched > slot ? first_cursor(matched) : "0", {});
  }
  int last = slot;
  const bool all = options.slot < 0 && matched < 0;
  if (all) {
    const ClusterMap& map = call.core.cluster;
    while (last + 1 < Database::kSlots && map.owner(last + 1) == map.owner(slot)) last++;
  }
  std::vector<const Entry*> found;
  cursor = scan_slots(call, options, cursor, slot, last, &found);
  std::string next = "0";
  if (cursor != 0) {
    const int at = static_cast<int>(cursor & (kSlotCount - 1));
    next = order_print() + "-{" + slot_tag(at) + "}-" + std::to_string(cursor);
  } else if (all && last + 1 < Database::kSlots) {
    next = first_cursor(last + 1);
  }
  reply_scan(call, next, found);
}

}  // namespace

void register_key_scan_commands(HandlerMap& map) {
  map["keys"] = keys_command;
  map["scan"] = scan_command;
  map["clusterscan"] = clusterscan_command;
}

}  // namespace kvasir
