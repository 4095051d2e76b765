#include "types/sketch/cuckoo_filter.h"

#include <bit>

#include "base/hashing/murmur.h"

namespace kvasir::sketch {

std::optional<CuckooFilter::Header> CuckooFilter::Header::decode(Slice bytes) {
  static_assert(offsetof(Header, expansion) + sizeof(uint16_t) == kEncodedBytes);
  if (bytes.size != kEncodedBytes) return std::nullopt;
  Header header;
  memcpy(static_cast<void*>(&header), bytes.data, kEncodedBytes);
  return header.is_valid() ? std::optional(header) : std::nullopt;
}

bool CuckooFilter::Header::is_valid() const {
  return std::has_single_bit(buckets) && tables >= 1 && tables <= kMaxTables && bucket_size >= 1 &&
         bucket_size <= kMaxBucketSize && max_iterations >= 1 &&
         (expansion == 0 ? tables == 1 : std::has_single_bit(expansion)) && bytes() <= kMaxBytes;
}

uint64_t CuckooFilter::Header::bytes() const {
  uint64_t total = sizeof(CuckooFilter);
  for (uint64_t i = 0, size = buckets; i < tables; i++, size *= expansion) {
    total += sizeof(Table) + size * bucket_size;
    if (size > kMaxBytes || total > kMaxBytes) return UINT64_MAX;
  }
  return total;
}

CuckooFilter::Probe CuckooFilter::Probe::of(Slice item) {
  const uint64_t hash = seeded_murmur64(item, 0);
  return {hash, static_cast<uint8_t>(hash % 255 + 1)};
}

std::unique_ptr<CuckooFilter> CuckooFilter::make(const Header& header) {
  CHECK(header.is_valid());
  auto filter = std::make_unique<CuckooFilter>();
  filter->header_ = header;
  if (!filter->tables_.try_grow(header.tables)) return nullptr;
  uint64_t buckets = header.buckets;
  for (Table& table : filter->tables_) {
    if (!table.slots.try_grow(buckets * header.bucket_size)) return nullptr;
    table.buckets = buckets;
    buckets *= header.expansion;
  }
  return filter;
}

CuckooFilter::Header CuckooFilter::grown() const {
  Header header = header_;
  header.tables++;
  return header;
}

bool CuckooFilter::grow() {
  CHECK(grown().is_valid());
  Table table{{}, tables_[header_.tables - 1].buckets * header_.expansion};
  if (!table.slots.try_grow(table.buckets * header_.bucket_size) || !tables_.try_grow(header_.tables + 1))
    return false;
  tables_[header_.tables++] = std::move(table);
  return true;
}

size_t CuckooFilter::find_in_bucket(const Table& table, Probe probe, uint8_t wanted) const {
  const size_t first = first_slot(table, probe);
  for (size_t slot = first; slot < first + header_.bucket_size; slot++) {
    if (table.slots[slot] == wanted) return slot;
  }
  return kNoSlot;
}

size_t CuckooFilter::find(const Table& table, Probe probe, uint8_t wanted) const {
  const size_t slot = find_in_bucket(table, probe, wanted);
  return slot != kNoSlot ? slot : find_in_bucket(table, probe.alternate(), wanted);
}

bool CuckooFilter::replace(Table& table, Probe probe, uint8_t from, uint8_t to) {
  const size_t slot = find(table, probe, from);
  if (slot != kNoSlot) table.slots[slot] = to;
  return slot != kNoSlot;
}

bool CuckooFilter::contains(Probe probe) const {
  return std::ranges::any_of(
      tables_, [&](const Table& table) { return find(table, probe, probe.fingerprint) != kNoSlot; });
}

// As in Redis, a fingerprint counts twice if its two buckets are the same.
uint64_t CuckooFilter::count(Probe probe) const {
  uint64_t total = 0;
  for (const Table& table : tables_) {
    for (const Probe side : {probe, probe.alternate()}) {
      const uint8_t* const bucket = &table.slots[first_slot(table, side)];
      total += static_cast<uint64_t>(std::count(bucket, bucket + header_.bucket_size, probe.fingerprint));
    }
  }
  return total;
}

// `probe` is always the fingerprint that has no slot. Each step can be reversed, so undoing needs no record.
bool CuckooFilter::displace(Table& table, Probe probe) {
  const auto exchange = [&](unsigned step) {
    std::swap(probe.fingerprint, table.slots[first_slot(table, probe) + step % header_.bucket_size]);
  };
  for (unsigned step = 0; step < header_.max_iterations; step++) {
    exchange(step);
    probe = probe.alternate();
    if (const size_t slot = find_in_bucket(table, probe, 0); slot != kNoSlot) {
      table.slots[slot] = probe.fingerprint;
      return true;
    }
  }
  for (unsigned step = header_.max_iterations; step-- > 0;) {
    probe = probe.alternate();
    exchange(step);
  }
  return false;
}

bool CuckooFilter::add(Probe probe) {
  bool placed = false;
  for (size_t i = tables_.size(); i > 0 && !placed; i--)
    placed = replace(tables_[i - 1], probe, 0, probe.fingerprint);
  if (!placed && !displace(tables_[tables_.size() - 1], probe)) return false;
  header_.items++;
  return true;
}

// The newest table goes first: two items that look alike there also do in the smaller tables, but not the
// reverse.
bool CuckooFilter::remove(Probe probe) {
  for (size_t i = tables_.size(); i-- > 0;) {
    if (!replace(tables_[i], probe, probe.fingerprint, 0)) continue;
    if (header_.items > 0)
      header_.items--;  // CF.LOADCHUNK can bring more fingerprints than its header counts
    if (++header_.deletions > header_.items / 10 && tables_.size() > 1) compact(false);
    return true;
  }
  return false;
}

// Returns whether the table is now empty.
bool CuckooFilter::drain(size_t index) {
  bool empty = true;
  Array<uint8_t>& slots = tables_[index].slots;
  for (size_t slot = 0; slot < slots.size(); slot++) {
    for (size_t older = 0; older < index && slots[slot] != 0; older++) {
      if (replace(tables_[older], {slot / header_.bucket_size, slots[slot]}, 0, slots[slot])) slots[slot] = 0;
    }
    empty &= slots[slot] == 0;
  }
  return empty;
}

void CuckooFilter::compact(bool thorough) {
  for (size_t i = tables_.size() - 1; i > 0; i--) {
    const bool empty = drain(i);
    if (empty && i == tables_.size() - 1) tables_.pop_back();
    if (!empty && !thorough) break;
  }
  header_.tables = tables_.size();
  header_.deletions = 0;
}

Slice CuckooFilter::slots_from(uint64_t offset) const {
  for (const Table& table : tables_) {
    const Slice slots = table.slots.bytes();
    if (offset < slots.size) return {slots.data + offset, slots.size - offset};
    offset -= slots.size;
  }
  return "";
}

Slice CuckooFilter::chunk_at(uint64_t offset) const {
  const Slice slots = slots_from(offset);
  return {slots.data, std::min(slots.size, size_t{16} << 20)};
}

void CuckooFilter::overwrite(uint64_t offset, Slice slots) {
  const Slice target = slots_from(offset);
  CHECK(slots.size <= target.size);
  if (!slots.empty()) memcpy(const_cast<char*>(target.data), slots.data, slots.size);
}

size_t CuckooFilter::allocated() const {
  size_t total = tables_.allocated();
  for (const Table& table : tables_) total += table.slots.allocated();
  return total;
}

void CuckooFilter::defrag(size_t part, Relocator& relocator) {
  if (part == 0) tables_.defrag(relocator);
  tables_[part].slots.defrag(relocator);
}

void CuckooFilter::mix(Sha1::Digest* digest) const {
  digest_mix(digest, header_.encoded());
  for (const Table& table : tables_) digest_mix(digest, table.slots.bytes());
}

}  // namespace kvasir::sketch
