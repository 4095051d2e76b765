// The idempotency IDs that a stream remembers for XADD IDMP. Each belongs to a producer and names the entry
// that it added. An ID expires by the time in that entry's id, so every server agrees on when it does.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "base/memory/counted_allocator.h"
#include "base/strings/slice.h"
#include "types/stream/stream_id.h"

namespace kvasir {

struct IdempotencyLimits {
  static constexpr uint64_t kMaxSeconds = 86400, kMaxIds = 10000;

  uint64_t seconds = 100;
  uint64_t ids = 100;  // for each producer
  bool operator==(const IdempotencyLimits&) const = default;
};

// The idempotency ID that IDMPAUTO gives to these fields and values, in any order of the pairs. It equals
// Redis's, so a retry is still recognized after the stream has moved.
std::string idempotency_id_of(std::span<const Slice> pairs);

class StreamProducers {
  using Text = std::basic_string<char, std::char_traits<char>, CountedAllocator<char>>;
  template <class T>
  using ByText = std::map<Text, T, std::less<>, CountedAllocator<std::pair<const Text, T>>>;

 public:
  struct Record {
    std::string_view idempotency_id;  // a key of Producer::index
    StreamId entry;
  };
  using Records = std::list<Record, CountedAllocator<Record>>;
  struct Producer {
    Records records;  // oldest first; never empty
    ByText<Records::iterator> index;
  };
  struct Counts {
    size_t producers, ids;
  };

  StreamProducers() = default;
  StreamProducers(const StreamProducers&) = delete;
  StreamProducers& operator=(const StreamProducers&) = delete;
  void copy_to(StreamProducers* empty) const;

  [[nodiscard]] const IdempotencyLimits& limits() const { return limits_; }
  // Also forgets all IDs.
  void set_limits(const IdempotencyLimits& limits);

  [[nodiscard]] std::optional<StreamId> find(Slice producer, Slice idempotency_id, int64_t now_ms) const;
  // Replaces a record of the same ID, or else the producer's oldest if it is at its limit.
  void record(Slice producer, Slice idempotency_id, const StreamId& entry);
  // Frees a bounded number of expired IDs.
  void expire_some(int64_t now_ms);
  [[nodiscard]] Counts count_unexpired(int64_t now_ms) const;

  // These include expired IDs that have not been freed.
  [[nodiscard]] const ByText<Producer>& all() const { return producers_; }
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] size_t estimate_bytes() const;
  // Whether nothing but the counters differs from a new object.
  [[nodiscard]] bool is_default() const { return size_ == 0 && limits_ == IdempotencyLimits(); }

  uint64_t added = 0, duplicates = 0;  // over the stream's lifetime

 private:
  using Age = std::pair<uint64_t, std::string_view>;  // the time of a producer's oldest record, and its name

  [[nodiscard]] bool is_expired(uint64_t entry_ms, int64_t now_ms) const;
  void forget(Producer& producer, Records::iterator record);

  IdempotencyLimits limits_;
  ByText<Producer> producers_;
  std::set<Age, std::less<>, CountedAllocator<Age>> by_age_;  // one element for each producer
  size_t size_ = 0, text_bytes_ = 0;
};

}  // namespace kvasir
