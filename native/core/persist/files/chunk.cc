#include "persist/files/chunk.h"

#include <utility>

namespace kvasir {

namespace {

template <class Container>
void park_contents(Container& contents, SnapshotMemory* spill_to, SpillExtent* extent) {
  if (spill_to != nullptr && !contents.empty()) {
    *extent = spill_to->spill(
        {reinterpret_cast<const char*>(contents.data()), contents.size() * sizeof contents[0]});
    if (*extent) contents.clear();
  }
  // The budget is charged for the size, not the capacity, so unused capacity must stay small.
  constexpr size_t kMinFilledPercent = 75;
  if (contents.size() * 100 < contents.capacity() * kMinFilledPercent) contents.shrink_to_fit();
}

template <class Container>
bool load_contents(Container& contents, SpillExtent* extent) {
  if (!*extent) return true;
  contents.resize(extent->size() / sizeof contents[0]);
  if (!extent->read(0, extent->size(), reinterpret_cast<char*>(contents.data()))) return false;
  *extent = {};
  return true;
}

}  // namespace

void Chunk::append_pinned(Pinned part) {
  strings.push_back({bytes.size(), 0});
  pinned_bytes_ += part.size;
  pinned.push_back(std::move(part));
}

void Chunk::append(const Chunk& other) {
  for (const String& s : other.strings) strings.push_back({bytes.size() + s.at, s.size});
  bytes += other.bytes;
  pinned.insert(pinned.end(), other.pinned.begin(), other.pinned.end());
  pinned_bytes_ += other.pinned_bytes_;
}

void Chunk::clear() {
  bytes.clear();
  strings.clear();
  pinned.clear();
  checksum_follows = false;
  pinned_bytes_ = 0;
  spilled_bytes_ = spilled_strings_ = {};
  charge_.set(0);
}

void Chunk::park() {
  if (memory() == nullptr) return;
  charge_.set(0);
  SnapshotMemory* const spill_to = memory()->buffer_fits(resident_bytes()) ? nullptr : memory();
  park_contents(bytes, spill_to, &spilled_bytes_);
  park_contents(strings, spill_to, &spilled_strings_);
  update_charge();
}

bool Chunk::load() {
  if (!load_contents(bytes, &spilled_bytes_) || !load_contents(strings, &spilled_strings_)) return false;
  update_charge();
  return true;
}

}  // namespace kvasir
