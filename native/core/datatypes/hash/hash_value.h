// Helpers for the hash commands: lookup, writing, replies, and parsing the FIELDS list of the expiry
// commands.
#pragma once

#include <cstdint>
#include <vector>

#include "commands/found_value.h"
#include "commands/key_batch.h"
#include "resp/reply_batch.h"
#include "types/hash/hash.h"

namespace kvasir {

using FoundHash = FoundValue;
inline FoundHash read_hash(const Call& call, int key_arg) {
  return expect_type(call, call.ks().lookup_read(call.db(), call.key(key_arg)), Type::kHash);
}

// A writer for the hash under argument 1, with the clock by which its fields expire. Change fields only
// through its methods, which keep its FieldSearch valid.
class HashWriter : public KeyWriter {
 public:
  [[gnu::always_inline]] explicit HashWriter(const Call& call, Lookup lookup = Lookup::kWrite)
      : KeyWriter(call.ks(), call.db(), call.key(1), lookup),
        call_(call),
        clock_(call.ks().field_clock()),
        existed_(exists()),
        had_deadlines_(exists() && entry()->type() == Type::kHash && hash_has_deadlines(view())) {
    if (!existed_) search_.start_empty();
  }
  [[gnu::always_inline]] ~HashWriter() {
    if (last_added_or_removed_.data != nullptr && exists()) share_names();
  }

  [[nodiscard]] const FieldClock& clock() const { return clock_; }
  // Whether a field had a deadline when the hash was looked up.
  [[nodiscard]] bool had_deadlines() const { return had_deadlines_; }
  // `data` is null if the key is missing.
  [[nodiscard]] CollectionView view_or_none() const { return exists() ? view() : CollectionView{}; }
  [[nodiscard]] const Dict<HashFieldTraits>* dict() const { return exists() ? hash_dict(view()) : nullptr; }

  // for_each_element() over the fields of this hash.
  template <class F>
  [[gnu::always_inline]] void for_each_field(int first, int step, F&& f) const {
    for_each_element(call_, first, step, [this] { return dict(); }, f);
  }

  bool get_field(Slice field, HashValue* value, uint64_t hash = 0) {
    return exists() && hash_get(view(), search_, field, clock_, value, hash);
  }
  [[nodiscard]] bool has_field(Slice field, uint64_t hash = 0) const {
    return exists() && hash_exists(view(), field, clock_, hash);
  }
  [[nodiscard]] HashInput input(int arg) const {
    return {call_.arg(arg), call_.bufs == nullptr ? nullptr : call_.bufs[arg]};
  }
  // Here and in remove_field(), the bytes of `field` must outlive the writer.
  [[gnu::always_inline]] HashStored set_field(Slice field, const HashInput& value,
                                              int64_t deadline = kNoExpiry, bool keep = false,
                                              uint64_t hash = 0) {
    const HashStored stored =
        hash_set(&edit(), search_, call_.core.settings.encodings, field, value, deadline, keep, clock_, hash);
    if (stored == HashStored::kAdded) last_added_or_removed_ = field;
    return stored;
  }
  // Whether set_field_undoably() applies: a snapshot would otherwise copy a large packed hash.
  [[nodiscard, gnu::always_inline]] bool prefers_undo() const {
    return existed_ && is_due_for_snapshot() && is_large_packed_hash();
  }
  // As set_field() without a deadline, but the snapshot keeps only the old value of the field.
  [[gnu::noinline]] HashStored set_field_undoably(Slice field, const HashInput& value);
  // Precondition: get_field() has just found the field.
  void redate_field(Slice field, int64_t deadline) { hash_redate(&edit(), search_, field, deadline); }
  // hash_common_deadline() of every `step`th argument from `first` on.
  [[nodiscard]] int64_t common_deadline(int first, size_t step = 1) const {
    if (!had_deadlines_) return kNoExpiry;
    return hash_common_deadline(view(), call_.argv.subspan(static_cast<size_t>(first)), step, clock_);
  }
  // Precondition: common_deadline() has just returned one.
  void redate_common(int64_t deadline) { hash_redate_common(edit(), deadline); }
  // Also removes a field that has expired.
  bool purge_field(Slice field) {
    search_.forget();
    return exists() && hash_remove(&edit(), field, {});
  }
  bool remove_field(Slice field, uint64_t hash = 0) {
    if (!exists() || !hash_remove(&edit(), field, clock_, hash)) return false;
    search_.forget();
    last_added_or_removed_ = field;
    return true;
  }
  // Reports expired fields that were overwritten, as if they had expired now. Pass each to name_field()
  // first.
  void report_expired(size_t fields) {
    if (fields == 0) return;
    call_.ks().stats.expired_fields += fields;
    add_field_event("hexpired", {});
  }
  // Declares that the field in argument 2 was stored.
  [[gnu::always_inline]] void changed_field(const char* event, HashStored stored) {
    if (stored == HashStored::kRevived) [[unlikely]] {
      name_field(call_.arg(2));
      report_expired(1);
    }
    changed_without_event();
    add_field_event(event, call_.argv.subspan(2, 1));
  }

 private:
  void share_names();
  [[nodiscard, gnu::noinline]] bool is_large_packed_hash() const;

  const Call& call_;
  FieldClock clock_;
  bool existed_, had_deadlines_;
  Slice last_added_or_removed_;
  FieldSearch search_;
};

// The fields that a command changed. Only these are propagated: a replica ignores deadlines while it applies
// a command, so it would also change the expired fields that the command skipped here.
class ChangedFields {
 public:
  // `rewrite` false: the command is propagated unchanged.
  explicit ChangedFields(const Call& call, bool rewrite = true)
      : call_(call),
        rewrite_(rewrite && call.propagating()),
        listed_(rewrite_ || call.ks().notifies_fields()) {}

  void add(Slice field) {
    count_++;
    if (listed_) fields_.push_back(field);
  }
  [[nodiscard]] uint64_t count() const { return count_; }
  // Declares the changes, if any, with an event that names the fields.
  [[gnu::always_inline]] void declare(HashWriter& hash, const char* event) const {
    hash.changed_without_event(count_);
    if (count_ > 0) hash.add_field_event(event, fields_);
  }
  // Propagates the changed fields as HDEL.
  void propagate_removal() const;
  // Propagates the changed fields as HPEXPIREAT, or as HPERSIST for kNoExpiry.
  void propagate_deadline(int64_t deadline) const;

 private:
  const Call& call_;
  bool rewrite_;
  bool listed_;  // fields_ is kept, for the rewritten command or for events
  uint64_t count_ = 0;
  std::vector<Slice> fields_;
};

// `Writer` is Reply or ReplyBatch.
template <class Writer>
[[gnu::always_inline]] inline void write_hash_value(Writer& reply, const HashValue& value) {
  if (value.is_int) {
    reply.bulk_integer(value.number);
  } else if (value.buffer != nullptr) {
    reply.bulk(value.buffer, value.text);
  } else {
    reply.bulk(value.text);
  }
}
inline void reply_value(const Call& call, const HashValue& value) { write_hash_value(call.reply(), value); }
// Replies with the field's value, or null. c.data is null for a missing hash.
void reply_field(const Call& call, CollectionView c, Slice field, const FieldClock& clock, uint64_t hash = 0);

// The list FIELDS numfields field ... at the end of a command's arguments.
struct FieldList {
  int token = 0;  // index of the FIELDS argument
  int first = 0;  // index of the first field
};
// Whether Valkey before 9.1.3 and Kvasir 0.9 take this key of HSETEX for the keyword. Such a key is logged
// with HSET and HPEXPIREAT.
inline bool is_keyword_like(Slice key) { return equals_nocase(key, "fields"); }
// Finds the word FIELDS from argument `from` on. Returns false if it is missing or is the last argument.
bool find_field_list(const Call& call, int from, FieldList* list);
// Parses the list at argument 2. Returns false after replying with an error: a syntax error if FIELDS is
// missing, or `mismatch` if numfields does not match the number of fields.
bool parse_field_list(const Call& call, const char* mismatch, FieldList* list);
// Checks numfields in a list from find_field_list(), with `words` arguments per field. Returns false after
// replying with an error.
bool check_field_count(const Call& call, const FieldList& list, int words, const char* mismatch);
inline constexpr const char* kFieldCountMismatch =
    "ERR numfields should be greater than 0 and match the provided number of fields";

// Declares a field deadline that the running write sets, because Redis refuses a very late one.
void note_field_deadline(const Call& call, int64_t deadline);

}  // namespace kvasir
