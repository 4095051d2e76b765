#include "engine/room/need.h"

#include <algorithm>

#include "base/compression/compressed_string.h"
#include "base/hashing/crc16.h"
#include "base/hashing/hash.h"
#include "base/tier/tier_file.h"
#include "keyspace/memory.h"
#include "keyspace/plain_string.h"
#include "keyspace/tier/cold_values.h"
#include "keyspace/value.h"
#include "search/index/catalog.h"
#include "state/core.h"
#include "types/hash/hash.h"
#include "types/hash/shared_names.h"

namespace kvasir {

namespace {

// A table doubles when it is full, and has overflow buckets before that. So about 4 of 7 slots are in use.
constexpr size_t kTableBytesPerKey = sizeof(dict::Bucket) / 4;
// These bound the tool's memory for trial indexes, and the time that a server spends on trial compression.
constexpr size_t kMaxTrialIndexedBytes = size_t{16} << 20, kMaxTrialCompressedBytes = size_t{256} << 10;

// What the compressed strings of a sample would take more if they were plain, or had no dictionary.
struct Expansion {
  double plain = 0, without_dictionary = 0;
};

Expansion expansion_of(const KeySample& sample) {
  double saved = 0, saved_by_dictionary = 0, tried_saved = 0, tried_lost = 0;
  size_t tried_bytes = 0;
  for (const Entry* e : sample.entries) {
    if (e->type() != Type::kString || !e->is_compressed()) continue;
    const size_t size = e->string_size();
    const double now =
        static_cast<double>(plain_entry_bytes(e->key().size, size)) - static_cast<double>(value_bytes(*e, 0));
    saved += now;
    if (e->compressed()->dictionary() == nullptr) continue;
    saved_by_dictionary += now;
    if (tried_bytes > kMaxTrialCompressedBytes) continue;
    tried_bytes += size;
    const Slice frame = compress_to_frame(PlainString(*e).bytes(), nullptr);
    tried_saved += now;
    tried_lost += now - static_cast<double>(bytes_saved_by(frame, e->key().size, size));
  }
  if (saved <= 0) return {};
  const double scale = static_cast<double>(sample.keys) / static_cast<double>(sample.entries.size());
  return {.plain = saved * scale,
          .without_dictionary = tried_saved > 0 ? saved_by_dictionary * tried_lost / tried_saved * scale : 0};
}

// Each document counts as an equal share of its index.
double index_bytes_of(Core& core, const SlotMask& slots, const DatabaseFilter& databases) {
  constexpr size_t kSampledDocuments = 1024;
  double bytes = 0;
  for (const auto& live : core.search->all()) {
    if (databases && !databases(core.keyspace.db(live->db))) continue;
    const search::IdTable<search::Document>& documents = live->index().documents();
    const size_t step = documents.end() / kSampledDocuments + 1;
    size_t sampled = 0, in_slots = 0;
    for (search::Id id = documents.next(0); id != search::kNoId; id = documents.next(id + step)) {
      sampled++;
      if (slots[static_cast<size_t>(core.keyspace.slot_of(live->db, documents[id]->key()))]) in_slots++;
    }
    if (sampled == 0) continue;
    bytes += static_cast<double>(live->index().bytes().total()) * static_cast<double>(in_slots) /
             static_cast<double>(sampled);
  }
  return bytes;
}

bool schema_covers(const search::Schema& schema, const Entry& e) {
  return e.type() == schema.key_type && std::ranges::any_of(schema.prefixes, [&](const std::string& prefix) {
           return e.key().view().starts_with(prefix);
         });
}

}  // namespace

size_t deferred_savings(const Core& core, const KeySample& sample) {
  if (core.compression == nullptr || !core.compression->is_behind()) return 0;
  size_t bytes = 0, tried = 0, saved = 0;
  for (const Entry* e : sample.entries) {
    if (e->type() != Type::kString || e->is_compressed()) continue;
    const PlainString value(*e);
    if (!may_compress(value.bytes())) continue;
    bytes += value.bytes().size;
    if (tried > kMaxTrialCompressedBytes) continue;
    tried += value.bytes().size;
    saved += bytes_saved_by(compress_to_frame(value.bytes(), nullptr), e->key().size, value.bytes().size);
  }
  return tried == 0 ? 0 : bytes * saved / tried * sample.keys / sample.entries.size();
}

Need need_of_slots(Core& core, const SlotMask& slots, const DatabaseFilter& databases) {
  Keyspace& ks = core.keyspace;
  const KeySample sample = sample_keys(ks, slots, KeyIndex::kAll, databases);
  const auto keys = static_cast<double>(estimate_slot_memory(ks, slots, KeyIndex::kAll, databases));
  const auto directories = static_cast<double>(directory_bytes_for(ks, slots, databases));
  const double stored = std::min(keys + directories + index_bytes_of(core, slots, databases),
                                 static_cast<double>(used_memory() + TierFile::current_cold_bytes()));
  const Expansion expansion = expansion_of(sample);
  const TierableBytes tierable = estimate_tierable_bytes(sample);
  const auto expiring = static_cast<double>(estimate_slot_memory(ks, slots, KeyIndex::kExpiring, databases));
  const double plain = stored + expansion.plain;
  const double compressed = stored - std::min(stored, static_cast<double>(deferred_savings(core, sample)));
  return {.plain = plain,
          .compressed = compressed + expansion.without_dictionary,
          .with_dictionary = compressed,
          .tierable = std::min(plain, static_cast<double>(tierable.resident + tierable.cold)),
          .expiring = keys > 0 ? plain * std::min(1.0, expiring / keys) : 0};
}

size_t decoded_entry_bytes(const Entry& e) {
  // A tool's process has no slabs, so it does not round sizes as a server does.
  if (e.type() == Type::kString && !e.is_int()) return plain_entry_bytes(e.key().size, e.string_size());
  const size_t bytes = value_bytes(e, SIZE_MAX);
  if (e.type() != Type::kHash || e.collection().encoding == Encoding::kHashtable) return bytes;
  const PackedHashView hash(e.collection().data);
  return bytes - hash.footprint() + mem_good_size(hash.bytes());
}

void NeedEstimate::define_index(int db, std::span<const Slice> words) {
  if (words.size() < 3) return;
  auto& indexes = databases_[db].indexes;
  const auto known = indexes.find(words[1].str());
  try {
    if (words[0] == Slice("FT.CREATE") && known == indexes.end()) {
      auto index = std::make_unique<search::Index>(search::Schema(search::Arguments(words.subspan(2))));
      indexes[words[1].str()].index = std::move(index);
    } else if (words[0] == Slice("FT.ALTER") && known != indexes.end() && known->second.indexed_bytes == 0) {
      search::Index& index = *known->second.index;
      index.extend(search::altered(index.schema(), words));
    }
  } catch (const search::Error&) {  // NOLINT(bugprone-empty-catch): the target will refuse the command too
  }
}

size_t NeedEstimate::stored_bytes(Entry& e) {
  // The tier's file does not round sizes up as the allocator does.
  if (const size_t cold = target_.has_tier ? tierable_bytes(e) : 0; cold > 0)
    return mem_good_size(sizeof(Entry) + sizeof(ColdRef) + e.key().size) + cold;
  const size_t bytes = decoded_entry_bytes(e);
  if (!target_.shares_names || e.type() != Type::kHash || e.collection().encoding == Encoding::kHashtable)
    return bytes;
  const PackedHash hash(e.collection().data);
  const std::string names = hash.sharable_names();
  if (names.empty()) return bytes;
  const auto fingerprint = static_cast<uint32_t>(hash_bytes(names));
  if (shared_names_.contains(fingerprint))
    return bytes - mem_good_size(hash.bytes()) + mem_good_size(hash.bytes() - names.size());
  if (name_census_.count(fingerprint, SharedNames::kOffers)) shared_names_.insert(fingerprint);
  return bytes;
}

size_t NeedEstimate::new_table_bytes(DatabaseTotals& database, int db, Slice key) const {
  if (!target_.is_clustered || database.is_occupied) return 0;
  const auto slot = static_cast<size_t>(key_slot(target_.whole, db, key));
  if (database.slots[slot]) return 0;
  const size_t slots = database.slots.count();
  const size_t directory = SlotDirectory::bytes_for(slots + 1) - SlotDirectory::bytes_for(slots);
  database.slots.set(slot);
  return directory + mem_good_size(sizeof(SlotDict)) + sizeof(dict::Bucket);
}

void NeedEstimate::add_to_indexes(DatabaseTotals& database, const Entry& e, size_t bytes) {
  for (auto& [name, trial] : database.indexes) {
    if (!schema_covers(trial.index->schema(), e)) continue;
    trial.covered_bytes += bytes;
    // An index whose keys come late still gets a sample.
    if (indexed_bytes_ > kMaxTrialIndexedBytes && trial.indexed_bytes > kMaxTrialIndexedBytes / 256) continue;
    trial.index->update(e.key(), &e, 0, SIZE_MAX);
    trial.indexed_bytes += bytes;
    indexed_bytes_ += bytes;
  }
}

void NeedEstimate::add(int db, Entry& e, bool expires, size_t replaced) {
  DatabaseTotals& database = databases_[db];
  const size_t stored = stored_bytes(e);
  double bytes = static_cast<double>(stored) - static_cast<double>(replaced);
  if (replaced == 0) {
    bytes += static_cast<double>(kTableBytesPerKey + (expires ? sizeof(int64_t) : 0) +
                                 new_table_bytes(database, db, e.key()));
    add_to_indexes(database, e, stored);
  }
  SavingsEstimate::Bytes saved;
  if (target_.may_compress && e.type() == Type::kString)
    saved = database.savings.add(e.key().size, PlainString(e).bytes());
  keys_.plain += bytes;
  keys_.compressed += bytes - saved.alone;
  keys_.with_dictionary += bytes - saved.with_dictionary;
  keys_.tierable += static_cast<double>(tierable_bytes(e) - std::min(tierable_bytes(e), replaced));
  if (expires) keys_.expiring += bytes;
}

Need NeedEstimate::result() const {
  Need need = keys_;
  for (const auto& [db, database] : databases_) {
    for (const auto& [name, trial] : database.indexes) {
      if (trial.indexed_bytes == 0) continue;
      const auto measured = static_cast<double>(trial.index->bytes().total());
      const double bytes =
          measured * static_cast<double>(trial.covered_bytes) / static_cast<double>(trial.indexed_bytes);
      for (double* sum : {&need.plain, &need.compressed, &need.with_dictionary}) *sum += bytes;
      // Later keys bring fewer new words, so they can cost much less.
      need.extrapolated += (bytes - measured) / 2;
    }
  }
  return need;
}

}  // namespace kvasir
