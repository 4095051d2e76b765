// A snapshot's view of a long string: the bytes as they were when the pin was made, without a copy.
//
// A pin is not a reference, so the key may still change the buffer in place. The writer calls preserve()
// first, which copies the affected pages for the pins. When the last reference is released the buffer becomes
// an orphan: it leaves used_memory, counts against the snapshot budget, and can be spilled.
//
// Pins are made on the event loop's thread, and may be read and destroyed on any thread.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "base/memory/snapshot_memory.h"
#include "base/strings/strbuf.h"

namespace kvasir {

class StringPin {
 public:
  // Shorter strings are cheaper to copy and to spill, unless only a part of them is about to change.
  static constexpr size_t kMinSize = 16 * 1024, kMinEditedSize = 2 * 1024;

  // Whether a snapshot should pin the buffer, which may be nullptr, instead of copying it. An editor asks for
  // that by holding a pin itself.
  static bool suits(const StrBuf* buffer) {
    return buffer != nullptr && (buffer->size() >= kMinSize || buffer->pinned());
  }

  // The caller holds a reference to the buffer. `memory` may be nullptr.
  StringPin(const StrBuf* buffer, SnapshotMemory* memory);
  ~StringPin();
  StringPin(const StringPin&) = delete;
  StringPin& operator=(const StringPin&) = delete;

  // Returns false, with errno set, if a spilled page cannot be read.
  [[nodiscard]] bool read(size_t offset, size_t size, char* out) const;

  // Copies the pages that hold these bytes of a pinned buffer, unless its pins have them already.
  static void preserve(const StrBuf* buffer, size_t offset, size_t size);
  // Like StrBuf::ensure_capacity(), but does not copy a buffer just because it is pinned. The caller must
  // call preserve() before it overwrites bytes.
  static StrBuf* ensure_capacity(StrBuf* buffer, size_t size);
  // Spills a few pages of an orphan, and frees it after the last. Returns false if there is no orphan.
  static bool spill_orphan(SnapshotMemory* memory);

 private:
  friend class StrBuf;
  struct Pages;
  struct Source;
  struct Registry;
  static Registry& registry();

  const size_t size_;
  size_t page_size_;
  SnapshotCharge overhead_;
  // Guarded by the registry's mutex.
  Source* source_;                                   // nullptr once pages_ has every page
  std::vector<std::shared_ptr<const Pages>> pages_;  // empty, or one per page; nullptr where unchanged
};

}  // namespace kvasir
