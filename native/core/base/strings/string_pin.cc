#include "base/strings/string_pin.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

#include "base/check.h"
#include "base/memory/reclaim.h"

namespace kvasir {

namespace {

// No edit copies more than it would after a fork.
constexpr size_t kPinPageBytes = 4096, kShortPinPageBytes = 1024, kShortPinBytes = 64 * 1024;
constexpr size_t kSpillStep = 128 * 1024;
constexpr size_t kMaxDueSpillBytes = size_t{1} << 20;

}  // namespace

// A copy of consecutive pages.
struct StringPin::Pages {
  Pages(const StrBuf& buffer, size_t from, size_t to, SnapshotMemory* memory)
      : start(from), copy({buffer.data() + from, std::min(to, buffer.size()) - from}, memory) {}

  size_t start;
  SnapshotCopy copy;
};

// A pinned buffer.
struct StringPin::Source {
  // Whether the pin reads the byte at this offset from the buffer.
  [[nodiscard]] bool reads(const StringPin& pin, size_t offset) const {
    return offset < pin.size_ && (pin.pages_.empty() || pin.pages_[offset / page_size] == nullptr);
  }

  // A pinned buffer only grows, so it still has every byte that a pin covers.
  void preserve(size_t offset, size_t size) {
    const auto is_needed = [&](size_t at) {
      return std::ranges::any_of(pins,
                                 [&](const StringPin* pin) { return reads(*pin, std::max(at, offset)); });
    };
    for (size_t from = offset - offset % page_size, to = 0; from < offset + size; from = to) {
      to = from + page_size;
      if (!is_needed(from)) continue;
      while (to < offset + size && to - from < kSpillStep && is_needed(to)) to += page_size;
      const auto pages = std::make_shared<const Pages>(*buffer, from, to, orphan.memory());
      for (StringPin* pin : pins) share(pages, to, pin);
    }
  }

  void share(const std::shared_ptr<const Pages>& pages, size_t end, StringPin* pin) const {
    if (pin->pages_.empty()) {
      pin->pages_.resize((pin->size_ + page_size - 1) / page_size);
      pin->overhead_.add(pin->pages_.size() * sizeof pages);
    }
    for (size_t at = pages->start; at < end; at += page_size) {
      if (reads(*pin, at)) pin->pages_[at / page_size] = pages;
    }
  }

  StrBuf* buffer = nullptr;
  size_t page_size = 0;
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
  const std::lock_guard lock(registry().mutex);
  source_ = &registry().sources[buffer];
  if (source_->pins.empty()) {
    source_->buffer = const_cast<StrBuf*>(buffer);  // only its reference count changes
    source_->buffer->set_pinned(true);
    source_->page_size = size_ < kShortPinBytes ? kShortPinPageBytes : kPinPageBytes;
  }
  page_size_ = source_->page_size;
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
    // The event loop may be waiting for the lock.
    constexpr size_t kMaxLockedBytes = 32 * 1024;
    size_t n = std::min(size, kMaxLockedBytes);
    const Pages* pages = nullptr;
    {
      const std::lock_guard lock(registry().mutex);
      if (!pages_.empty()) {
        size_t index = offset / page_size_;
        pages = pages_[index].get();
        while (index * page_size_ < offset + n && pages_[index].get() == pages) index++;
        n = std::min(n, index * page_size_ - offset);
      }
      if (pages == nullptr) memcpy(out, source_->buffer->data() + offset, n);
    }
    if (pages != nullptr && !pages->copy.read(offset - pages->start, n, out)) return false;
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
  const size_t due = std::min(source.orphan.bytes(), kMaxDueSpillBytes);
  lock.unlock();
  // One loop iteration can replace any number of strings, so spilling between iterations might not keep up.
  // The command that orphans a string therefore spills up to twice that string's size itself.
  for (size_t done = 0; done < 2 * due && memory->should_spill(); done += kSpillStep) {
    if (!StringPin::spill_orphan(memory.get())) break;
  }
}

}  // namespace kvasir
