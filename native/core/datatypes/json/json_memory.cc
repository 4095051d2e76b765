#include "datatypes/json/json_memory.h"

#include <unordered_map>

#include "types/json/document.h"

namespace kvasir::json {

namespace {

// What a big container takes beyond the packed one: for itself, and for each element or member.
constexpr size_t kBigContainerBytes = 256, kBigElementBytes = 16, kBigMemberBytes = 64;
// Each container of three bytes can become a big one.
constexpr size_t kMostBytesPerPackedByte = 100;

bool becomes_big(Value container, const Addition& added) {
  return !container.is_big() && (container.packed_size() + added.packed_bytes > kMaxPackedBytes ||
                                 container.count() + added.children > kMaxPackedCount);
}

size_t conversion_bytes(Value container) {
  return kBigContainerBytes +
         container.count() * (container.is_object() ? kBigMemberBytes : kBigElementBytes);
}

// The memory for the packed containers that the additions make big.
size_t predict_conversions(Value root, const Selection& selection, const AdditionAt& addition) {
  const std::vector<Match>& matches = selection.matches();
  // In this order, the matches inside one packed value follow each other.
  std::vector<size_t> order = selection.edit_order();
  std::ranges::sort(order, std::less(), [&](size_t i) { return matches[i].value.address(); });
  size_t bytes = 0;
  std::unordered_map<const uint8_t*, Addition> grown;
  const auto settle = [&] {
    for (const auto& [address, added] : std::exchange(grown, {})) {
      if (becomes_big(Value(address), added)) bytes += conversion_bytes(Value(address));
    }
  };
  std::vector<Step> location;
  std::vector<const uint8_t*> route;  // the packed containers around a match
  for (const size_t i : order) {
    const Addition added = addition(i);
    if (added.packed_bytes == 0) continue;
    selection.locate(matches[i], &location);
    Value v = root;
    size_t depth = 0;
    for (; depth < location.size() && v.is_big(); depth++) v = v.child(location[depth]);
    if (!grown.contains(v.address())) settle();
    route.clear();
    for (; depth < location.size(); v = v.child(location[depth++])) route.push_back(v.address());
    size_t packed_bytes = added.packed_bytes;
    if (added.children > 0 && v.is_container() && !v.is_big()) {
      const Addition& all = grown[v.address()] += added;
      // The containers around a big one are big too.
      if (v.count() + all.children > kMaxPackedCount) packed_bytes += kMaxPackedBytes;
    }
    for (const uint8_t* container : route) grown[container] += {packed_bytes};
  }
  settle();
  return bytes;
}

}  // namespace

Addition Addition::element(Value v) {
  if (v.is_big()) return {kMaxPackedBytes + 1, memory_size(v) + kBigElementBytes, 1};
  return {v.packed_size(), v.packed_size() + v.packed_size() / 4 + kBigElementBytes, 1};
}

Addition Addition::member(size_t name_bytes, Value v) {
  return element(v) += {name_bytes + kLongHeader, name_bytes + kBigMemberBytes};
}

Addition Addition::merging(Value patch, Value target) {
  if (!patch.is_object() || !target.is_object()) return element(patch).replacing(target);
  Addition all;
  for (Children c(patch); c.next();) {
    if (c.value.kind() == Kind::kNull) continue;
    const Value old = target.find(c.name.text()).value;
    if (!old) {
      all += member(c.name.text().size, c.value);
      continue;
    }
    const Addition inner = merging(c.value, old);
    all += {inner.packed_bytes, inner.memory_bytes};
    if (old.is_object() && becomes_big(old, inner)) all += {kMaxPackedBytes, conversion_bytes(old)};
  }
  return all;
}

Addition& Addition::operator+=(const Addition& other) {
  packed_bytes += other.packed_bytes;
  memory_bytes += other.memory_bytes;
  children += other.children;
  return *this;
}

Addition Addition::replacing(Value old) const {
  const Addition freed = element(old);
  const bool stays_big = packed_bytes > kMaxPackedBytes && !old.is_big();
  return {packed_bytes - (stays_big ? 0 : std::min(packed_bytes, freed.packed_bytes)),
          memory_bytes - std::min(memory_bytes, freed.memory_bytes)};
}

size_t predict_memory(Value root, const Selection& selection, const AdditionAt& addition, size_t room,
                      bool close) {
  size_t bytes = 0, growing = 0;
  for (size_t i = 0; i < selection.matches().size(); i++) {
    const Addition added = addition(i);
    bytes += added.memory_bytes;
    growing += added.packed_bytes > 0 ? 1 : 0;
  }
  const size_t rough =
      bytes + kMostBytesPerPackedByte * std::min(growing * kMaxPackedBytes, rough_size(root));
  return (rough <= room && !close) || bytes > room ? rough
                                                   : bytes + predict_conversions(root, selection, addition);
}

}  // namespace kvasir::json
