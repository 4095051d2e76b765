// A cuckoo filter with 8-bit fingerprints (Fan, Andersen, Kaminsky and Mitzenmacher), which grows by adding
// tables.
#pragma once

#include <optional>

#include "types/sketch/sketch.h"

namespace kvasir::sketch {

class CuckooFilter : public Sketch {
 public:
  static constexpr Type kType = Type::kCuckooFilter;
  static constexpr uint64_t kMaxBytes = uint64_t{64} << 30, kMaxTables = UINT16_MAX;
  static constexpr int64_t kMaxCapacity = 1 << 30, kMaxBucketSize = 255, kMaxIterations = UINT16_MAX,
                           kMaxExpansion = 1 << 15;

  // Laid out like the first piece of CF.SCANDUMP.
  struct Header {
    static constexpr size_t kEncodedBytes = 38;

    uint64_t items = 0;
    uint64_t buckets = 0;    // of the first table
    uint64_t deletions = 0;  // since the last compaction
    uint64_t tables = 1;
    uint16_t bucket_size = 0;
    uint16_t max_iterations = 0;
    uint16_t expansion = 0;  // 0: the filter does not grow

    // Returns nothing unless the header is valid.
    static std::optional<Header> decode(Slice bytes);
    [[nodiscard]] Slice encoded() const { return {reinterpret_cast<const char*>(this), kEncodedBytes}; }
    [[nodiscard]] bool is_valid() const;
    // The size of such a filter, or UINT64_MAX if it is above kMaxBytes.
    [[nodiscard]] uint64_t bytes() const;
  };

  struct Table {
    Array<uint8_t> slots;
    uint64_t buckets;  // a power of two
  };

  // An item's fingerprint and one of its buckets, before that is reduced to the size of a table.
  struct Probe {
    static Probe of(Slice item);
    [[nodiscard]] Probe alternate() const {
      return {bucket ^ fingerprint * uint64_t{0x5bd1e995}, fingerprint};
    }

    uint64_t bucket;
    uint8_t fingerprint;
  };

  // Creates a filter with empty tables. The header must be valid. Returns nullptr if there is no memory.
  static std::unique_ptr<CuckooFilter> make(const Header& header);

  [[nodiscard]] const Header& header() const { return header_; }
  [[nodiscard]] const Array<Table>& tables() const { return tables_; }

  [[nodiscard]] bool contains(Probe probe) const;
  [[nodiscard]] uint64_t count(Probe probe) const;
  // Returns false, without a change, if there is no room. It always succeeds after grow().
  bool add(Probe probe);
  bool remove(Probe probe);
  // Moves fingerprints to older tables. Unless `thorough`, it stops at the first table that does not empty.
  void compact(bool thorough);

  // The header after grow(). The filter can grow only if that is valid.
  [[nodiscard]] Header grown() const;
  // Returns false if there is no memory.
  bool grow();

  // Treats all tables as one sequence of bytes, and returns those from `offset` to the end of their table.
  [[nodiscard]] Slice slots_from(uint64_t offset) const;
  // As much of slots_from() as goes into one CF.LOADCHUNK.
  [[nodiscard]] Slice chunk_at(uint64_t offset) const;
  // Precondition: `slots` fits into slots_from(offset).
  void overwrite(uint64_t offset, Slice slots);

  [[nodiscard]] uint64_t bytes() const { return header_.bytes(); }
  [[nodiscard]] size_t allocated() const;
  [[nodiscard]] size_t parts() const { return tables_.size(); }
  void defrag(size_t part, Relocator& relocator);
  void mix(Sha1::Digest* digest) const;

 private:
  static constexpr size_t kNoSlot = SIZE_MAX;

  [[nodiscard]] size_t first_slot(const Table& table, Probe probe) const {
    return (probe.bucket & (table.buckets - 1)) * header_.bucket_size;
  }
  [[nodiscard]] size_t find_in_bucket(const Table& table, Probe probe, uint8_t wanted) const;
  [[nodiscard]] size_t find(const Table& table, Probe probe, uint8_t wanted) const;
  bool replace(Table& table, Probe probe, uint8_t from, uint8_t to);
  bool displace(Table& table, Probe probe);
  bool drain(size_t index);

  Header header_;
  Array<Table> tables_;
};

}  // namespace kvasir::sketch
