#include "base/strings/string_pin.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

#include "base/check.h"
#include "base/memory/reclaim.h"

namespace kvasir {

static_assert(StringPin::kMinSize > kMaxSlabObject, "an orphan is passed to mem_disown");

namespace {

constexpr size_t kSpillStep = 4 * StringPin::kPageSize;
constexpr size_t kMaxSpillShare = size_t{1} << 20;

}  // namespace

// A pinned buffer.
struct StringPin::Source {
  // A pinned buffer only grows, so it still has every byte that a pin covers.
  void preserve(size_t offset, size_t size) {
    for (size_t index = offset / kPageSize; index * kPageSize < offset + size; index++) {
      const size_t start = index * kPageSize;
      std::shared_ptr<const Page> page;
      for (StringPin* pin : pins) {
        if (std::max(start, offset) >= pin->size_) continue;
        if (pin->pages_.empty()) {
          pin->pages_.resize((pin->size_ + kPageSize - 1) / kPageSize);
          pin->overhead_.add(pin->pages_.size() * sizeof page);
        }
        if (pin->pages_[index] != nullptr) continue;
        if (page == nullptr) {
          const Slice contents(buffer->data() + start, std::min(kPageSize, buffer->size() - start));
          page = std::make_shared<const Page>(contents, orphan.memory());
        }
        pin->pages_[index] = page;
      }
    }
  }

  StrBuf* buffer = nullptr;
  std::vector<StringPin*> pins;
  SnapshotCharge orphan;  // the buffer's size once it is an orphan
  uint64_t orphan_number = 0;
  size_t spilled = 0;  // bytes of the orphan that its pins no longer need
};

// Process-wide, because StrBuf::release() knows only the buffer.
struct StringPin::Registry {
  // Forgets the source. Returns its buffer if that is an orphan, for the caller to free outside the lock.
  StrBuf* remove(Source* source) {
    StrBuf* const buffer = source->buffer;
    const bool orphan = orphans.erase({source->orphan.memory(), source->orphan_number}) != 0;
    for (StringPin* pin : source->pins) pin->source_ = nullptr;
    sources.erase(buffer);
    if (orphan) return buffer;
    buffer->set_pinned(false);
    return nullptr;
  }

  std::mutex mutex;
  std::map<const StrBuf*, Source> sources;
  std::map<std::pair<SnapshotMemory*, uint64_t>, Source*> orphans;  // by budget, oldest first
  uint64_t orphans_seen = 0;
};

// Never destroyed: other threads may release buffers while the process exits.
StringPin::Registry& StringPin::registry() {
  static auto* const instance = new Registry;
  return *instance;
}

StringPin::StringPin(const StrBuf* buffer, SnapshotMemory* memory)
    : size_(buffer->size()),
      overhead_(memory, SnapshotCharge::Account::kBuffers, sizeof(StringPin) + sizeof(Source)) {
  DCHECK(size_ >= kMinSize);
  const std::lock_guard lock(registry().mutex);
  source_ = &registry().sources[buffer];
  if (source_->pins.empty()) {
    source_->buffer = const_cast<StrBuf*>(buffer);  // only its reference count changes
    source_->buffer->set_pinned(true);
  }
  if (source_->orphan.memory() == nullptr) {
    source_->orphan = SnapshotCharge(memory, SnapshotCharge::Account::kBuffers);
  }
  source_->pins.push_back(this);
}

StringPin::~StringPin() {
  std::unique_lock lock(registry().mutex);
  if (source_ == nullptr) return;
  std::erase(source_->pins, this);
  if (!source_->pins.empty()) return;
  StrBuf* const orphan = registry().remove(source_);
  lock.unlock();
  mem_free_disowned(orphan);
}

bool StringPin::read(size_t offset, size_t size, char* out) const {
  while (size > 0) {
    const size_t in_page = offset % kPageSize;
    const size_t n = std::min(size, kPageSize - in_page);
    const Page* page = nullptr;
    {
      const std::lock_guard lock(registry().mutex);
      if (!pages_.empty()) page = pages_[offset / kPageSize].get();
      if (page == nullptr) memcpy(out, source_->buffer->data() + offset, n);
    }
    if (page != nullptr && !page->read(in_page, n, out)) return false;
    offset += n;
    out += n;
    size -= n;
  }
  return true;
}

void StringPin::preserve(const StrBuf* buffer, size_t offset, size_t size) {
  const std::lock_guard lock(registry().mutex);
  const auto found = registry().sources.find(buffer);
  if (found != registry().sources.end()) found->second.preserve(offset, size);
}

StrBuf* StringPin::ensure_capacity(StrBuf* buffer, size_t size) {
  if (!buffer->pinned() || buffer->refs() > 1) return StrBuf::ensure_capacity(buffer, size);
  if (size <= buffer->capacity()) return buffer;
  const std::lock_guard lock(registry().mutex);
  auto source = registry().sources.extract(buffer);
  buffer->set_pinned(false);
  buffer = StrBuf::ensure_capacity(buffer, size);
  if (source.empty()) return buffer;  // the last pin has just gone
  buffer->set_pinned(true);
  source.key() = source.mapped().buffer = buffer;
  registry().sources.insert(std::move(source));
  return buffer;
}

bool StringPin::spill_orphan(SnapshotMemory* memory) {
  std::unique_lock lock(registry().mutex);
  const auto oldest = registry().orphans.lower_bound({memory, 0});
  if (oldest == registry().orphans.end() || oldest->first.first != memory) return false;
  Source* const source = oldest->second;
  source->preserve(source->spilled, kSpillStep);
  source->spilled += kSpillStep;
  if (source->spilled < source->buffer->size()) return true;
  StrBuf* const orphan = registry().remove(source);
  lock.unlock();
  mem_free_disowned(orphan);
  return true;
}

void StrBuf::release_to_pins() {
  StringPin::Registry& registry = StringPin::registry();
  std::unique_lock lock(registry.mutex);
  const auto found = registry.sources.find(this);
  if (found == registry.sources.end()) return mem_free(this);  // the last pin has just gone
  StringPin::Source& source = found->second;
  source.orphan.set(footprint());
  source.orphan_number = ++registry.orphans_seen;
  registry.orphans[{source.orphan.memory(), source.orphan_number}] = &source;
  mem_disown(this);
  if (source.orphan.memory() == nullptr) return;
  const std::shared_ptr<SnapshotMemory> memory = source.orphan.memory()->weak_from_this().lock();
  const size_t due = std::min(source.orphan.bytes(), kMaxSpillShare);
  lock.unlock();
  // One loop iteration can replace any number of strings, so spilling between iterations might not keep up.
  // The command that orphans a string therefore spills up to twice that string's size itself.
  for (size_t done = 0; done < 2 * due && memory->should_spill(); done += kSpillStep) {
    if (!StringPin::spill_orphan(memory.get())) break;
  }
}

}  // namespace kvasir
