// Helpers for the stream commands: argument parsing, stream and group lookup, replies and propagation.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "commands/found_value.h"
#include "types/stream/stream.h"

namespace kvasir {

// ID parsers return false after replying with an error. This one takes `ms-seq`, or `ms` with a default
// sequence number, and stops at a NUL as Valkey does.
bool parse_stream_id(const Slice& text, uint64_t missing_seq, StreamId* id);
bool parse_stream_id(const Call& call, int arg, StreamId* id, uint64_t missing_seq = 0);
// Also accepts `-` and `+`, for the smallest and the greatest ID.
bool parse_stream_bound(const Call& call, int arg, StreamId* id, uint64_t missing_seq);
// Interval bounds. A "(" prefix makes a bound exclusive.
bool parse_interval_start(const Call& call, int arg, StreamId* id);
bool parse_interval_end(const Call& call, int arg, StreamId* id);
// Also accepts `ms-*`, and then sets *seq_given to false.
bool parse_new_stream_id(const Call& call, int arg, StreamId* id, bool* seq_given);
// Whether the argument is this single character, ignoring anything from a NUL on.
bool is_sign(const Slice& arg, char sign);

bool parse_number(const Call& call, int arg, int64_t* n);
// Replies with the error and returns false.
bool refuse_arguments(const Call& call, const char* error);

// A fixed-size array that is stored inline when small, and on the heap otherwise.
template <class T>
class SmallArray {
 public:
  explicit SmallArray(size_t n) : size_(n) {
    if (n > few_.size()) many_.resize(n);
  }
  T& operator[](size_t i) { return data()[i]; }
  T* begin() { return data(); }
  T* end() { return data() + size_; }

 private:
  T* data() { return size_ > few_.size() ? many_.data() : few_.data(); }
  size_t size_;
  std::array<T, 8> few_{};
  std::vector<T> many_;
};
using StreamIds = SmallArray<StreamId>;
// The ids from argument `first` on, as many as `ids` holds.
bool parse_stream_ids(const Call& call, int first, StreamIds* ids);

// --- streams ---
struct FoundStream {
  const Stream* stream = nullptr;
  bool wrong = false;  // the key has another type; the error was replied
  explicit operator bool() const { return stream != nullptr; }
  const Stream* operator->() const { return stream; }
};
FoundStream read_stream(const Call& call, int key_arg);
// Read-only access to the stream of a writer, for the checks that precede an edit.
FoundStream view_stream(const Call& call, const KeyWriter& key);
// The group named by argument 2. nullptr: an error was replied.
const StreamGroup* find_group(const Call& call, const FoundStream& found);
inline Stream* edit_stream(KeyWriter& key) { return &Stream::of(key.edit()); }
// nullptr if the stream has no such group.
inline StreamGroup* edit_group(KeyWriter& key, Slice name) { return edit_stream(key)->group(name); }

// --- replies ---
void reply_id(const Call& call, const StreamId& id);
// Replies with the entry that the reader is at: its id and an array of fields and values. The caller appends
// `extra` more elements.
void reply_entry(const Call& call, const StreamReader& reader, int extra = 0);
// Replies with the entries of an interval as an array; count 0: all.
void reply_entries(Reply& reply, const Stream& s, const StreamId& from, const StreamId& to, uint64_t count,
                   bool backwards = false);
void subcommand_syntax_error(const Call& call, const char* container);

// --- consumers ---
// Finds or creates the consumer, with event and propagation, and updates its seen time. `claim_follows`: the
// caller will propagate an XCLAIM for it, which creates it on replicas.
Consumer* seen_consumer(const Call& call, KeyWriter& key, StreamGroup* g, Slice name,
                        bool claim_follows = false);
// Sets the delivery time, and lets clients that are blocked with CLAIM recompute their wait.
void record_delivery(KeyWriter& key, StreamGroup* g, const StreamId& id, PendingEntry* entry,
                     int64_t delivered_ms);
// Propagates the pending entry's full state as an XCLAIM.
void propagate_claim(const Call& call, Slice key, const StreamGroup& g, Slice id, const PendingEntry& p);
// Propagates the group's read position as XGROUP SETID.
void propagate_group_id(const Call& call, Slice key, const StreamGroup& g);

}  // namespace kvasir
