#include "state/requests/effects.h"

#include <new>

#include "base/strings/copy.h"

namespace kvasir {

namespace {

// A chunk of an EffectGroup takes effects up to this size. A larger effect has a chunk of its own.
constexpr size_t kEffectChunkBytes = 8 * 1024;
// An empty group keeps room for this many arguments and chunks.
constexpr size_t kKeptEffectSlots = 64;

}  // namespace

[[gnu::flatten]] Propagation::Item::Item(std::span<const Slice> argv, int db, size_t borrowed) {
  size_t bytes = sizeof(Header) + argv.size_bytes();
  for (const Slice& s : argv.subspan(borrowed)) bytes += s.size;
  header_ = new (::operator new(bytes)) Header{static_cast<uint32_t>(argv.size()), db};
  auto* copy = reinterpret_cast<Slice*>(header_ + 1);
  char* text = reinterpret_cast<char*>(copy + argv.size());
  for (const Slice s : argv.first(borrowed)) new (copy++) Slice(s);
  for (const Slice s : argv.subspan(borrowed)) {
    new (copy++) Slice(text, s.size);
    copy_short(text, s.data, s.size);
    text += s.size;
  }
}

void Propagation::DeleteItems::operator()(std::vector<Item>* items) const { delete items; }

void Propagation::insert(size_t at, Item item) {
  if (!has_items()) items_.reset(new std::vector<Item>());
  items_->insert(items_->begin() + static_cast<ptrdiff_t>(at), std::move(item));
}

void Propagation::rewrite(std::span<const Slice> argv) { replacement_ = Item(argv, -1); }

void Propagation::also(std::span<const Slice> argv) { insert(all().size(), Item(argv, -1)); }

void Propagation::before(int db, std::span<const Slice> argv) { insert(before_++, Item(argv, db)); }

void EffectGroup::add(int db, std::span<const Slice> argv, uint8_t targets) {
  size_t bytes = sizeof(Header) + argv.size() * sizeof(size_t);
  for (const Slice& s : argv) bytes += s.size;
  if (chunks_.empty() || chunks_.back().size() + bytes > kEffectChunkBytes) chunks_.emplace_back();
  std::string& chunk = chunks_.back();
  const size_t start = chunk.size();
  chunk.resize(start + bytes);
  char* at = chunk.data() + start;
  const auto put = [&at](const void* data, size_t size) {
    if (size != 0) memcpy(at, data, size);
    at += size;
  };
  const Header header{db, static_cast<uint32_t>(argv.size()), targets};
  put(&header, sizeof header);
  for (const Slice& s : argv) {
    put(&s.size, sizeof(size_t));
    put(s.data, s.size);
  }
  size_++;
  bytes_ += bytes;
}

EffectGroup::Header EffectGroup::decode(const char** at) {
  Header header;
  memcpy(&header, *at, sizeof header);
  *at += sizeof header;
  argv_.clear();
  for (uint32_t i = 0; i < header.argc; i++) {
    size_t size;
    memcpy(&size, *at, sizeof size);
    argv_.emplace_back(*at + sizeof size, size);
    *at += sizeof size + size;
  }
  return header;
}

void EffectGroup::release(std::string* chunk) {
  if (chunk == chunks_.data() && chunk->size() <= kEffectChunkBytes) return chunk->clear();
  std::string().swap(*chunk);
}

void EffectGroup::reset() {
  size_ = bytes_ = 0;
  if (chunks_.size() > 1) chunks_.resize(1);
  if (chunks_.capacity() > kKeptEffectSlots) chunks_ = std::vector<std::string>();
  if (argv_.capacity() > kKeptEffectSlots) argv_ = std::vector<Slice>();
}

}  // namespace kvasir
