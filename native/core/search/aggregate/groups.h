// The state of one GROUPBY step.
#pragma once

#include <functional>
#include <span>

#include "base/hashing/hash.h"
#include "base/math/rng.h"
#include "dict/dict.h"
#include "search/aggregate/aggregation.h"
#include "search/work.h"

namespace kvasir::search {

class Groups {
 public:
  // What the groups keep goes into `arena`. All arguments must outlive this object.
  Groups(const GroupStep& step, Arena& arena, Work& work) : step_(step), arena_(arena), work_(work) {}

  // A row whose key is a list joins a group for each item.
  void add(std::span<const Value> row);

  [[nodiscard]] size_t size() const { return groups_.size(); }
  // Writes a group's keys and results into the row. Groups are in the order of their first rows.
  void write(size_t group, std::span<Value> row);

  // For a shard: must precede add() if write_part() follows.
  void keep_distinct_values() { keeps_distinct_values_ = true; }
  void write_part(PartWriter& out);
  // Adds a shard's groups.
  void merge(PartReader& in);

 private:
  struct Item {
    Value value;
    Item* next;
  };
  // A value that is replaced many times, and reuses its memory.
  struct Slot {
    Value value;
    char* bytes = nullptr;
    size_t capacity = 0;
  };
  struct First {
    Slot value, order;
  };
  struct State {
    size_t count = 0;
    double result = 0;        // the sum, extreme or mean
    double squares = 0;       // of the deviations from the mean
    First* first = nullptr;   // FIRST_VALUE
    Item* items = nullptr;    // the newest first
    Value* sample = nullptr;  // RANDOM_SAMPLE
  };
  struct Group {
    Slice identity;
    Value* keys;
    State* states;
  };
  template <class T>
  struct ByIdentity {
    using Elem = T*;
    static Slice key(const T* item) { return item->identity; }
    static uint64_t hash(Slice identity) { return hash_bytes(identity); }
  };
  struct Seen {
    Slice identity;
  };

  Group& group_of(std::span<const Value> keys);
  void reduce(const Reducer& reducer, State& state, std::span<const Value> row);
  void reduce_value(const Reducer& reducer, State& state, const Value& value);
  void reduce_number(const Reducer& reducer, State& state, double x);
  void reduce_first(const Reducer& reducer, State& state, const Value& value, const Value& order);
  void merge_state(const Reducer& reducer, State& state, PartReader& in, Arena& scratch);
  void merge_sample(const Reducer& reducer, State& state, std::span<const Value> sample, size_t count);
  void assign(Slot& slot, const Value& value);
  bool is_new(const State& state, const Value& value);
  void keep(State& state, const Value& value);
  std::span<Value> kept(const State& state);
  Value result_of(const Reducer& reducer, const State& state);

  const GroupStep& step_;
  Arena& arena_;
  Work& work_;
  Vector<Group*> groups_;
  Dict<ByIdentity<Group>> by_identity_;
  Dict<ByIdentity<Seen>> seen_;  // pairs of a state and a value
  std::string identity_;
  std::vector<Value> keys_;
  std::vector<size_t> choices_;  // for each key that is a list, a position in it
  Rng rng_;
  bool keeps_distinct_values_ = false;
};

}  // namespace kvasir::search
