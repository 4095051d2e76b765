// Implements src/native/debug.ts.
#include <sys/mman.h>

#include <cstdlib>
#include <ctime>

#include "base/check.h"
#include "base/strings/glob.h"
#include "dict/table.h"
#include "engine/tier/tier.h"
#include "generated.h"
#include "keyspace/digest.h"
#include "keyspace/key_writer.h"
#include "keyspace/recount.h"
#include "keyspace/value.h"
#include "persist/rdb/rdb_object.h"
#include "search/index/catalog.h"
#include "simd/kernels.h"
#include "types/list/quicklist.h"

namespace kvasir::js {

namespace {

std::string hex(const Sha1::Digest& d) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string s;
  for (const uint8_t b : d) {
    s += kDigits[b >> 4];
    s += kDigits[b & 15];
  }
  return s;
}

size_t serialized_length(const Entry& e, bool compress) {
  std::string bytes;
  RdbWriter out(&bytes, compress);
  rdb_save_value(out, e);
  return bytes.size();
}

const Entry* find_entry(Keyspace& ks, int db, const std::string& key) {
  return ks.peek(ks.db(db), ks.ref(db, key));
}

}  // namespace

std::string DebugBinding::digest() { return hex(digest_dataset(core.keyspace)); }

std::vector<Number> DebugBinding::recount() {
  core.keyspace.complete_held_edit();
  engine.search->book_index_bytes();
  std::vector<Number> bytes;
  bytes.reserve(static_cast<size_t>(core.keyspace.databases()));
  for (int id = 0; id < core.keyspace.databases(); id++)
    bytes.emplace_back(recount_charge(core.keyspace.db(id)) + core.keyspace.db(id).index_bytes);
  return bytes;
}

std::string DebugBinding::digest_value(int db, const std::string& key) {
  Sha1::Digest sum{};
  if (const Entry* e = find_entry(core.keyspace, db, key))
    digest_entry(&sum, *e, core.keyspace.field_clock().hidden_before);
  return hex(sum);
}

std::optional<std::string> DebugBinding::object(int db, const std::string& key, bool fast) {
  const Entry* e = find_entry(core.keyspace, db, key);
  if (e == nullptr) return std::nullopt;
  const Keyspace& ks = core.keyspace;
  char text[512];
  int n = snprintf(text, sizeof text, "Value at:%p refcount:1 encoding:%s", static_cast<const void*>(e),
                   encoding_name(e->encoding()));
  if (!fast) {
    n += snprintf(text + n, sizeof text - static_cast<size_t>(n), " serializedlength:%zu",
                  serialized_length(*e, core.settings.rdb_compression));
  }
  const size_t rest = sizeof text - static_cast<size_t>(n);
  if (ks.access_data == AccessData::kFrequency) {
    n += snprintf(text + n, rest, " lfu_freq:%u lfu_access_time_minutes:%u", ks.lfu_frequency(*e),
                  e->lru() >> 8);
  } else if (ks.access_data == AccessData::kIdleTime) {
    n += snprintf(text + n, rest, " lru:%u lru_seconds_idle:%u", e->lru(), ks.idle_seconds(*e));
  }
  if (e->encoding() == Encoding::kQuicklist) {
    const auto* list = e->pointer<const Quicklist>();
    n += snprintf(text + n, sizeof text - static_cast<size_t>(n),
                  " ql_nodes:%zu ql_avg_node:%.2f ql_listpack_max:%d ql_compressed:%d", list->nodes(),
                  static_cast<double>(list->size()) / static_cast<double>(list->nodes()), list->fill(),
                  list->compresses() ? 1 : 0);
    if (!fast) {
      n += snprintf(text + n, sizeof text - static_cast<size_t>(n), " ql_uncompressed_size:%zu",
                    list->unpacked_bytes());
    }
  }
  return std::string(text, static_cast<size_t>(n));
}

void DebugBinding::populate(int db_index, uint64_t count, const std::string& name, uint64_t size) {
  Keyspace& ks = core.keyspace;
  Database& db = ks.db(db_index);
  const std::string prefix = name + ':';
  if (!ks.clustered()) db.reserve(0, db.size() + count);
  std::string value;
  for (size_t i = 0; i < count; i++) {
    const std::string number = std::to_string(i);
    // Valkey formats the key name in a 128-byte buffer, so it is truncated to the same length.
    const std::string key = (prefix + number).substr(0, 127);
    if (engine.tier != nullptr) engine.tier->make_room();
    KeyWriter writer(ks, db, ks.ref(db, key));
    if (writer.exists()) continue;
    value = "value:" + number;
    if (size != 0) value.resize(size, '\0');
    Entry* const e = Entry::make_string(key, value);
    writer.set(core.compression == nullptr ? e : core.compression->compress(db, e));
    writer.changed_uncounted();
  }
}

std::string DebugBinding::table_stats(int db_index, bool full) {
  const Database& db = core.keyspace.db(db_index);
  std::string text = "[Dictionary HT]\n";
  dict::TableStats sum[2];
  bool rehashing = false;
  for (int s = db.next_with_dict(0); s < Database::kSlots; s = db.next_with_dict(s + 1)) {
    const EntryDict& one = db.slot(s)->keys;
    sum[0].add(one.table_stats(0, full));
    if (!one.rehashing()) continue;
    if (!db.is_clustered()) sum[0].rehash_index = one.table_stats(0, false).rehash_index;
    sum[1].add(one.table_stats(1, full));
    rehashing = true;
  }
  sum[1].table = 1;
  sum[0].print(&text, full);
  if (rehashing) sum[1].print(&text, full);
  // Keys with a deadline have no table of their own.
  text += "[Expires HT]\n";
  dict::TableStats{.used = db.all_expires()}.print(&text, full);
  return text;
}

std::optional<std::variant<std::string, std::monostate>> DebugBinding::value_table_stats(
    int db, const std::string& key, bool full) {
  const Entry* e = find_entry(core.keyspace, db, key);
  if (e == nullptr) return std::nullopt;
  std::string text;
  if (!kvasir::value_table_stats(*e, full, &text)) return std::monostate();
  return text;
}

std::optional<std::vector<std::string>> DebugBinding::simd_kernels(const std::optional<std::string>& select) {
  if (select && !simd::select(*select)) return std::nullopt;
  std::vector<std::string> names{std::string(simd::kernels().name)};
  for (const auto* kernels : simd::available()) names.emplace_back(kernels->name);
  return names;
}

void DebugBinding::sleep(int64_t us) {
  const timespec duration{us / 1000000, us % 1000000 * 1000};
  nanosleep(&duration, nullptr);
}

void DebugBinding::fuzz_glob() {
  Rng rng;
  for (int i = 0; i < 1000000; i++) {
    char text[32];
    char pattern[32];
    const size_t text_size = rng.below(sizeof text);
    const size_t pattern_size = rng.below(sizeof pattern);
    for (size_t j = 0; j < text_size; j++) text[j] = static_cast<char>(rng.below(128));
    for (size_t j = 0; j < pattern_size; j++) pattern[j] = static_cast<char>(rng.below(128));
    (void)glob_match({pattern, pattern_size}, {text, text_size}, false);
  }
}

void DebugBinding::crash(const CrashKind& how) {
  if (how != CrashKind::kOom) report_crash_cause("A DEBUG command asked for this crash.");
  if (how == CrashKind::kSegfault) {
    // Crashes by writing to a read-only page. The compiler cannot optimize this write away.
    auto* page =
        static_cast<volatile char*>(mmap(nullptr, 4096, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0));
    *page = 'x';
  } else if (how == CrashKind::kOom) {
    mem_free(mem_alloc(SIZE_MAX / 2));
  } else if (how == CrashKind::kPanic) {
    core.log(LogLevel::kWarning, "------------------------------------------------");
    core.log(LogLevel::kWarning, "!!! Software Failure. Press left mouse button to continue");
    core.log(LogLevel::kWarning, "Guru Meditation: DEBUG PANIC called at Unix time %lld #%s:%d",
             static_cast<long long>(time(nullptr)), "debug.cc", __LINE__);
    core.log(LogLevel::kWarning, "------------------------------------------------");
  } else {
    core.log(LogLevel::kWarning, "=== ASSERTION FAILED ===");
    core.log(LogLevel::kWarning, "==> %s:%d '1 == 2' is not true", "debug.cc", __LINE__);
  }
  abort();
}

void DebugBinding::set_dict_resizing(bool allowed) {
  dict::set_resize_policy(allowed ? dict::ResizePolicy::kAllow : dict::ResizePolicy::kForbid);
}

void DebugBinding::set_force_tls_write_error(bool on) {
  kept.tls.refuse_writes(on);
  if (!on) reactor.writer().retry_writes();
}

}  // namespace kvasir::js
