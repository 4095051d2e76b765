#include "search/aggregate/groups.h"

#include <cmath>

#include "search/query/matcher.h"

namespace kvasir::search {

void Groups::add(std::span<const Value> row) {
  const size_t count = step_.keys.size();
  keys_.resize(count);
  choices_.assign(count, 0);
  for (bool more = true; more;) {
    more = false;
    for (size_t i = 0; i < count; i++) {
      const Value& key = row[step_.keys[i].input];
      keys_[i] = !key.is_list() ? key : key.items().empty() ? Value() : key.items()[choices_[i]];
      // Advances to the next combination, like an odometer.
      if (more || !key.is_list()) continue;
      more = ++choices_[i] < key.items().size();
      if (!more) choices_[i] = 0;
    }
    const Group& group = group_of(keys_);
    for (size_t i = 0; i < step_.reducers.size(); i++) reduce(step_.reducers[i], group.states[i], row);
  }
}

Groups::Group& Groups::group_of(std::span<const Value> keys) {
  identity_.assign(1, '\0');
  for (const Value& key : keys) {
    key.append_identity(&identity_);
    Work::require_room(identity_.size());
  }
  work_.spend(Work::kLookupSteps + identity_.size() / Work::kBytesPerStep);
  const uint64_t hash = hash_bytes(identity_);
  if (Group* known = by_identity_.find(identity_, hash)) return *known;
  auto* const group = arena_.make<Group>(1);
  *group = {arena_.copy(identity_), arena_.make<Value>(keys.size()),
            arena_.make<State>(step_.reducers.size())};
  for (size_t i = 0; i < keys.size(); i++)
    group->keys[i] = keys[i].exists() ? keys[i].copy_to(arena_) : Value::null();
  by_identity_.insert_new(group, hash);
  groups_.push_back(group);
  Work::require_room(arena_.bytes());
  return *group;
}

void Groups::reduce(const Reducer& reducer, State& state, std::span<const Value> row) {
  const Value& value = row[reducer.input];
  work_.spend(2 + value.weight() / Work::kBytesPerStep);
  if (reducer.kind == Reducer::Kind::kCount) {
    state.count++;
  } else if (reducer.kind == Reducer::Kind::kFirstValue) {
    reduce_first(reducer, state, value, reducer.order ? row[reducer.order->column] : Value());
  } else {
    reduce_value(reducer, state, value);
  }
  Work::require_room(arena_.bytes());
}

void Groups::reduce_first(const Reducer& reducer, State& state, const Value& value, const Value& order) {
  const bool descending = reducer.order && reducer.order->descending;
  if (state.count++ > 0 && compare_for_sort(order, state.first->order.value, descending) >= 0) return;
  if (state.first == nullptr) state.first = arena_.make<First>(1);
  assign(state.first->value, value);
  assign(state.first->order, order);
}

void Groups::assign(Slot& slot, const Value& value) {
  if (!value.is_text() || value.bytes().empty()) {
    slot.value = value.copy_to(arena_);
    return;
  }
  const Slice text = value.bytes();
  if (text.size > slot.capacity) {
    slot.capacity = std::max(text.size, 2 * slot.capacity);
    slot.bytes = static_cast<char*>(arena_.take(slot.capacity));
  }
  std::copy_n(text.data, text.size, slot.bytes);
  slot.value = Value::text({slot.bytes, text.size});
}

void Groups::reduce_value(const Reducer& reducer, State& state, const Value& value) {
  if (value.is_list()) {
    for (const Value& item : value.items()) {
      work_.spend();
      reduce_value(reducer, state, item);
    }
  } else if (!value.exists()) {
    return;
  } else if (reducer.kind == Reducer::Kind::kCountDistinct && !keeps_distinct_values_) {
    if (is_new(state, value)) state.count++;
  } else if (reducer.kind == Reducer::Kind::kCountDistinct || reducer.kind == Reducer::Kind::kList) {
    if (is_new(state, value)) keep(state, value);
  } else if (reducer.kind == Reducer::Kind::kSample) {
    if (state.sample == nullptr) state.sample = arena_.make<Value>(reducer.sample_size);
    const size_t place = state.count < reducer.sample_size ? state.count : rng_.below(state.count + 1);
    if (place < reducer.sample_size) state.sample[place] = value.copy_to(arena_);
    state.count++;
  } else if (double x = 0; value.to_number(&x)) {
    reduce_number(reducer, state, x);
  }
}

void Groups::reduce_number(const Reducer& reducer, State& state, double x) {
  if (reducer.kind == Reducer::Kind::kQuantile) return keep(state, Value::stored(x));
  const bool first = state.count++ == 0;
  if (reducer.kind == Reducer::Kind::kMin) {
    state.result = first ? x : std::fmin(state.result, x);
  } else if (reducer.kind == Reducer::Kind::kMax) {
    state.result = first ? x : std::fmax(state.result, x);
  } else if (reducer.kind == Reducer::Kind::kDeviation) {
    // Welford's method.
    const double delta = x - state.result;
    state.result += delta / static_cast<double>(state.count);
    state.squares += delta * (x - state.result);
  } else {
    state.result += x;
  }
}

bool Groups::is_new(const State& state, const Value& value) {
  const auto address = reinterpret_cast<uintptr_t>(&state);
  identity_.assign(reinterpret_cast<const char*>(&address), sizeof address);
  value.append_identity(&identity_);
  work_.spend(Work::kLookupSteps);
  const uint64_t hash = hash_bytes(identity_);
  if (seen_.find(identity_, hash) != nullptr) return false;
  auto* const seen = arena_.make<Seen>(1);
  seen->identity = arena_.copy(identity_);
  seen_.insert_new(seen, hash);
  return true;
}

void Groups::keep(State& state, const Value& value) {
  auto* const item = arena_.make<Item>(1);
  *item = {value.copy_to(arena_), state.items};
  state.items = item;
  state.count++;
}

// In the order in which they were kept.
std::span<Value> Groups::kept(const State& state) {
  auto* const values = arena_.make<Value>(state.count);
  size_t at = state.count;
  for (const Item* item = state.items; item != nullptr; item = item->next) {
    work_.spend();
    values[--at] = item->value;
  }
  return {values, state.count};
}

Value Groups::result_of(const Reducer& reducer, const State& state) {
  using enum Reducer::Kind;
  const auto count = static_cast<double>(state.count);
  switch (reducer.kind) {
    case kCount:
    case kCountDistinct:
      return Value::computed(count);
    case kSum:
      return Value::computed(state.count > 0 ? state.result : NAN);
    case kMin:
      return Value::computed(state.count > 0 ? state.result : INFINITY);
    case kMax:
      return Value::computed(state.count > 0 ? state.result : -INFINITY);
    case kAverage:
      return Value::computed(state.count > 0 ? state.result / count : NAN);
    case kDeviation:
      return Value::computed(state.count > 1 ? std::sqrt(state.squares / (count - 1)) : 0);
    case kList:
      return Value::list(kept(state));
    case kFirstValue:
      return state.first != nullptr && state.first->value.value.exists() ? state.first->value.value
                                                                         : Value::null();
    case kSample:
      return Value::list({state.sample, std::min(state.count, reducer.sample_size)});
    case kQuantile:
      break;
  }
  if (state.count == 0) return Value::computed(NAN);
  std::span<Value> values = kept(state);
  sort_in_steps(values, work_,
                [](const Value& a, const Value& b) { return compare_for_sort(a, b, false) < 0; });
  // The nearest rank.
  return values[static_cast<size_t>(std::max(std::ceil(reducer.quantile * count), 1.0)) - 1];
}

void Groups::write(size_t group, std::span<Value> row) {
  work_.spend(Work::kLookupSteps + step_.reducers.size());
  for (size_t i = 0; i < step_.keys.size(); i++) row[step_.keys[i].output] = groups_[group]->keys[i];
  for (size_t i = 0; i < step_.reducers.size(); i++)
    row[step_.reducers[i].output] = result_of(step_.reducers[i], groups_[group]->states[i]);
}

void Groups::write_part(PartWriter& out) {
  out.number(groups_.size());
  for (const Group* group : groups_) {
    for (size_t i = 0; i < step_.keys.size(); i++) out.value(group->keys[i]);
    for (size_t i = 0; i < step_.reducers.size(); i++) {
      const Reducer& reducer = step_.reducers[i];
      const State& state = group->states[i];
      out.number(state.count);
      out.real(state.result);
      out.real(state.squares);
      const First first = state.first != nullptr ? *state.first : First();
      out.value(first.order.value);
      out.value(state.sample != nullptr  ? result_of(reducer, state)
                : state.items != nullptr ? Value::list(kept(state))
                                         : first.value.value);
    }
  }
}

void Groups::merge(PartReader& in) {
  Arena scratch;
  keys_.resize(step_.keys.size());
  for (size_t left = in.number(keys_.empty() ? 1 : kIdLimit); left > 0; left--) {
    scratch.clear();
    for (Value& key : keys_) key = in.value(scratch);
    const Group& group = group_of(keys_);
    for (size_t i = 0; i < step_.reducers.size(); i++)
      merge_state(step_.reducers[i], group.states[i], in, scratch);
    Work::require_room(arena_.bytes());
  }
}

void Groups::merge_state(const Reducer& reducer, State& state, PartReader& in, Arena& scratch) {
  constexpr uint64_t kMaxCount = uint64_t{1} << 48;
  using enum Reducer::Kind;
  const size_t count = in.number(kMaxCount);
  const double result = in.real(), squares = in.real();
  const Value order = in.value(scratch), value = in.value(scratch);
  if (count == 0) return;
  switch (reducer.kind) {
    case kCountDistinct:
    case kList:
    case kQuantile:
      return reduce_value(reducer, state, value);
    case kFirstValue:
      return reduce_first(reducer, state, value, order);
    case kMin:
    case kMax:
      return reduce_number(reducer, state, result);
    case kSample:
      PartReader::require(value.is_list() && value.items().size() == std::min(count, reducer.sample_size));
      merge_sample(reducer, state, value.items(), count);
      break;
    case kDeviation: {
      // Chan's method.
      const double delta = result - state.result;
      const double share = static_cast<double>(count) / static_cast<double>(state.count + count);
      state.squares += squares + delta * delta * static_cast<double>(state.count) * share;
      state.result += delta * share;
      break;
    }
    case kCount:
    case kSum:
    case kAverage:
      state.result += result;
  }
  state.count += count;
}

// Draws without replacement from both sets of values, each of which is represented by its sample.
void Groups::merge_sample(const Reducer& reducer, State& state, std::span<const Value> sample, size_t count) {
  if (state.sample == nullptr) state.sample = arena_.make<Value>(reducer.sample_size);
  std::vector<Value> samples[] = {{state.sample, state.sample + std::min(state.count, reducer.sample_size)},
                                  {sample.begin(), sample.end()}};
  size_t left[] = {state.count, count};
  for (size_t i = 0; i < reducer.sample_size && left[0] + left[1] > 0; i++) {
    work_.spend(Work::kLookupSteps);
    const size_t side = rng_.below(left[0] + left[1]) < left[0] ? 0 : 1;
    std::vector<Value>& values = samples[side];
    std::swap(values[rng_.below(values.size())], values.back());
    state.sample[i] = side == 0 ? values.back() : values.back().copy_to(arena_);
    values.pop_back();
    left[side]--;
  }
}

}  // namespace kvasir::search
