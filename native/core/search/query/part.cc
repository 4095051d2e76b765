#include "search/query/part.h"

#include <bit>

namespace kvasir::search {

namespace {

enum class ValueTag : uint8_t { kMissing, kNull, kComputed, kStored, kText, kList, kDigits };

constexpr unsigned kMaxListDepth = 16;

}  // namespace

// With its bytes swapped, a round number is short.
void PartWriter::real(double x) { number(__builtin_bswap64(std::bit_cast<uint64_t>(x))); }

void PartWriter::string(Slice text) {
  if (bytes_.size() + text.size > kMaxGatheredBytes)
    fail("The shards' results are limited to " + std::to_string(kMaxGatheredBytes >> 20) + " MB");
  work_.spend(1 + text.size / Work::kBytesPerStep);
  put_string(text, &bytes_);
}

void PartWriter::value(const Value& value) {
  const auto tag = [&](ValueTag which) { number(static_cast<uint64_t>(which)); };
  work_.spend();
  Work::require_room(bytes_.size());
  switch (value.kind()) {
    case Value::Kind::kMissing:
      return tag(ValueTag::kMissing);
    case Value::Kind::kNull:
      return tag(ValueTag::kNull);
    case Value::Kind::kNumber:
      if (value.remainder() != 0) {
        Arena arena;
        tag(ValueTag::kDigits);
        return string(value.to_text(arena));
      }
      tag(value.has_all_digits() ? ValueTag::kStored : ValueTag::kComputed);
      return real(value.number());
    case Value::Kind::kText:
      tag(ValueTag::kText);
      return string(value.bytes());
    case Value::Kind::kList:
      tag(ValueTag::kList);
      number(value.items().size());
      for (const Value& item : value.items()) this->value(item);
  }
}

void PartReader::require(bool condition) {
  if (!condition) fail("ERR A shard sent a damaged search result");
}

uint64_t PartReader::number(uint64_t most) {
  work_.spend();
  const uint64_t n = in_.number(most);
  require(in_.valid());
  return n;
}

double PartReader::real() { return std::bit_cast<double>(__builtin_bswap64(number(UINT64_MAX))); }

Slice PartReader::string() {
  work_.spend();
  const Slice text = in_.string();
  require(in_.valid());
  return text;
}

std::span<const Value> PartReader::list(Arena& arena) {
  const Value items = value(arena);
  require(items.is_list());
  return items.items();
}

Value PartReader::nested_value(Arena& arena, unsigned depth) {
  switch (static_cast<ValueTag>(number(static_cast<uint64_t>(ValueTag::kDigits)))) {
    case ValueTag::kMissing:
      return {};
    case ValueTag::kNull:
      return Value::null();
    case ValueTag::kComputed:
      return Value::computed(real());
    case ValueTag::kStored:
      return Value::stored(real());
    case ValueTag::kText:
      return Value::text(string());
    case ValueTag::kDigits:
      return Value::parse_number(string());
    case ValueTag::kList:
      break;
  }
  require(depth < kMaxListDepth);
  const size_t count = number(in_.rest().size);
  Work::require_room(arena.bytes() + count * sizeof(Value));
  auto* const items = arena.make<Value>(count);
  for (size_t i = 0; i < count; i++) items[i] = nested_value(arena, depth + 1);
  return Value::list({items, count});
}

}  // namespace kvasir::search
