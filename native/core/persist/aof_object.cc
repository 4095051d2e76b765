#include "persist/aof_object.h"

#include <algorithm>

#include "base/numbers.h"
#include "types/list.h"
#include "types/set.h"
#include "types/zset.h"

namespace kvasir {

void AofCommands::line(char type, uint64_t n) {
  char text[kInt64Chars + 3];
  out_->append(text, format_length_line(text, type, n));
}

void AofCommands::arg(Slice s, const StrBuf* buffer) {
  if (chunk_ == nullptr || buffer == nullptr || s.size < StringPin::kMinSize) return arg(s);
  line('$', s.size);
  auto pin = buffer == pinned_ ? chunk_->pinned.back().pin : chunk_->pin(buffer);
  pinned_ = buffer;
  chunk_->append_pinned({std::move(pin), static_cast<size_t>(s.data - buffer->data()), s.size, true});
  out_->append("\r\n", 2);
}

void AofCommands::arg(int64_t v) {
  char text[kInt64Chars];
  arg(Slice(text, format_i64(text, v)));
}

void AofCommands::arg(uint64_t v) {
  char text[kInt64Chars];
  arg(Slice(text, format_u64(text, v)));
}

void AofCommands::arg(double v) {
  char text[kDoubleChars];
  arg(Slice(text, format_double(text, v)));
}

namespace {

// Commands "name key item ..." with up to kItemsPerCommand items of `width` arguments each.
class Batches {
 public:
  Batches(AofCommands* out, Slice name, Slice key, size_t items, size_t width)
      : out_(*out), name_(name), key_(key), left_(items), width_(width) {}
  // Before each item.
  void item() {
    if (in_command_ == 0) {
      in_command_ = std::min(left_, AofCommands::kItemsPerCommand);
      out_.begin(2 + in_command_ * width_);
      out_.arg(name_);
      out_.arg(key_);
    }
    in_command_--;
    left_--;
  }

 private:
  AofCommands& out_;
  Slice name_, key_;
  size_t left_, width_;
  size_t in_command_ = 0;
};

void write_string(AofCommands& out, const Entry& e) {
  char number[kInt64Chars + 4];
  const Slice value = e.string_value(number);
  size_t at = 0;
  do {
    const size_t size = std::min(value.size - at, AofCommands::kStringPieceBytes);
    out.begin(3);
    out.arg(at == 0 ? Slice("SET") : Slice("APPEND"));
    out.arg(e.key());
    out.arg({value.data + at, size}, e.has_buffer() ? e.buffer() : nullptr);
    at += size;
  } while (at < value.size);
}

void write_list(AofCommands& out, Slice key, CollectionView c) {
  char number[kInt64Chars + 1];
  Batches batches(&out, "RPUSH", key, list_size(c), 1);
  ListReader reader(c, 0, ListEnd::kTail);
  for (ListItem item; reader.take(&item);) {
    batches.item();
    out.arg(item.str(number));
  }
}

void write_set(AofCommands& out, Slice key, CollectionView c) {
  char number[kInt64Chars + 1];
  Batches batches(&out, "SADD", key, set_size(c), 1);
  set_for_each(c, [&](const SetItem& item) {
    batches.item();
    out.arg(item.str(number));
    return true;
  });
}

void write_zset(AofCommands& out, Slice key, CollectionView c) {
  char number[kInt64Chars + 1];
  Batches batches(&out, "ZADD", key, zset_size(c), 2);
  for (ZsetCursor at(c, 0); at.valid(); at.next()) {
    batches.item();
    out.arg(at.score());
    out.arg(at.member(number));
  }
}

void write_hash(AofCommands& out, Slice key, CollectionView c) {
  size_t lasting = hash_size(c);
  if (hash_has_deadlines(c)) {
    hash_for_each(c, {}, [&](const Slice& field, const HashValue& value) {
      if (value.deadline == kNoExpiry) return;
      lasting--;
      aof_write_dated_field(out, key, field, value);
    });
  }
  char number[kInt64Chars + 1];
  Batches batches(&out, "HMSET", key, lasting, 2);
  hash_for_each(c, {}, [&](const Slice& field, const HashValue& value) {
    if (value.deadline != kNoExpiry) return;
    batches.item();
    out.arg(field);
    out.arg(value.str(number));
  });
}

void write_id(AofCommands& out, const StreamId& id) { out.arg(StreamIdText(id).slice()); }

void write_command(AofCommands& out, std::initializer_list<Slice> argv) {
  out.begin(argv.size());
  for (const Slice word : argv) out.arg(word);
}

// Commands accept counters only up to INT64_MAX.
void write_counter(AofCommands& out, uint64_t n) { out.arg(std::min<uint64_t>(n, INT64_MAX)); }

void write_group(AofCommands& out, Slice key, const StreamGroup& group) {
  aof_write_group(out, key, group.name(), group.last_id, group.entries_read);
  for (PendingEntries::Place p = group.pending().first(); p; p.next()) {
    const PendingEntry& entry = p.value();
    aof_write_pending(out, key, group.name(), entry.consumer->name(), p.key(), entry.delivered_ms,
                      entry.deliveries);
  }
  aof_write_pending_end(out, key);
  for (Consumers::Place p = group.consumers().first(); p; p.next()) {
    if (p.key()->pending.empty()) aof_write_consumer(out, key, group.name(), p.key()->name());
  }
}

void write_stream_value(AofCommands& out, Slice key, const Stream& s) {
  for (StreamGroups::Place p = s.first_group(); p; p.next()) write_group(out, key, *p.key());
  for (StreamNodes::Place p = s.nodes().first(); p; p.next()) aof_write_node(out, key, p.id(), p.listpack());
  aof_write_numbers(out, key, s);
}

}  // namespace

void aof_write_time(std::string* out, int64_t second) {
  out->append("#TS:").append(std::to_string(second)).append("\r\n");
}

void aof_write_select(AofCommands& out, int db) {
  out.begin(2);
  out.arg(Slice("SELECT"));
  out.arg(static_cast<int64_t>(db));
}

void aof_write_library(AofCommands& out, Slice source) {
  out.begin(3);
  out.arg(Slice("FUNCTION"));
  out.arg(Slice("LOAD"));
  out.arg(source);
}

// Without the source: who reads it only follows the import.
void aof_write_slot_import(AofCommands& out, const SlotImport& import) {
  out.begin(6 + 2 * import.ranges.size());
  for (const char* word : {"CLUSTER", "SYNCSLOTS", "ESTABLISH", "NAME"}) out.arg(Slice(word));
  out.arg(Slice(import.name));
  out.arg(Slice("SLOTSRANGE"));
  for (const auto& [first, last] : import.ranges) {
    out.arg(int64_t{first});
    out.arg(int64_t{last});
  }
}

void aof_write_entry(AofCommands& out, const Entry& e) {
  const Slice key = e.key();
  switch (e.type()) {
    case Type::kString:
      write_string(out, e);
      break;
    case Type::kList:
      write_list(out, key, e.collection());
      break;
    case Type::kSet:
      write_set(out, key, e.collection());
      break;
    case Type::kZset:
      write_zset(out, key, e.collection());
      break;
    case Type::kHash:
      write_hash(out, key, e.collection());
      break;
    case Type::kStream:
      write_stream_value(out, key, Stream::of(e.collection()));
      break;
  }
  aof_write_deadline(out, e);
}

void aof_write_dated_field(AofCommands& out, Slice key, Slice field, const HashValue& value) {
  if (equals_nocase(key, "fields")) {  // HSETEX would take the key for its keyword
    write_command(out, {"HMSET", key, field, value.text});
    return write_command(out, {"HPEXPIREAT", key, std::to_string(value.deadline), "FIELDS", "1", field});
  }
  out.begin(8);
  out.arg(Slice("HSETEX"));
  out.arg(key);
  out.arg(Slice("PXAT"));
  out.arg(value.deadline);
  out.arg(Slice("FIELDS"));
  out.arg(Slice("1"));
  out.arg(field);
  out.arg(value.text, value.buffer);
}

void aof_write_node(AofCommands& out, Slice key, const StreamId& id, const ListpackView& lp) {
  char number[kInt64Chars + 1];
  const StreamNode node(lp, id);
  for (StreamEntry e = node.skip_deleted(node.first()); e; e = node.skip_deleted(node.next(e))) {
    out.begin(3 + e.fields * 2);
    out.arg(Slice("XADD"));
    out.arg(key);
    write_id(out, e.id);
    node.for_each_field(e, [&](const ListpackItem& field, const ListpackItem& value) {
      out.arg(field.str(number));
      out.arg(value.str(number));
    });
  }
}

void aof_write_numbers(AofCommands& out, Slice key, const Stream& s) {
  // An entry that is trimmed at once creates an empty stream.
  if (s.length == 0) write_command(out, {"XADD", key, "MAXLEN", "0", "0-1", "x", "y"});
  out.begin(7);
  out.arg(Slice("XSETID"));
  out.arg(key);
  write_id(out, s.last_id);
  out.arg(Slice("ENTRIESADDED"));
  write_counter(out, s.entries_added);
  out.arg(Slice("MAXDELETEDID"));
  write_id(out, s.max_deleted_id);
}

void aof_write_group(AofCommands& out, Slice key, Slice group, const StreamId& last_id,
                     int64_t entries_read) {
  out.begin(8);
  for (const Slice word : {Slice("XGROUP"), Slice("CREATE"), key, group}) out.arg(word);
  write_id(out, last_id);
  out.arg(Slice("MKSTREAM"));
  out.arg(Slice("ENTRIESREAD"));
  out.arg(std::max(entries_read, StreamGroup::kUnknown));
}

void aof_write_pending(AofCommands& out, Slice key, Slice group, Slice consumer, const StreamId& id,
                       int64_t delivered_ms, uint64_t deliveries) {
  if (id.is_zero()) return;  // only from a crafted payload; XADD rejects it
  write_command(out, {"XADD", key, StreamIdText(id).slice(), "x", "y"});
  out.begin(12);
  for (const Slice word : {Slice("XCLAIM"), key, group, consumer, Slice("0")}) out.arg(word);
  write_id(out, id);
  out.arg(Slice("TIME"));
  out.arg(delivered_ms);
  out.arg(Slice("RETRYCOUNT"));
  write_counter(out, deliveries);
  out.arg(Slice("JUSTID"));
  out.arg(Slice("FORCE"));
}

void aof_write_pending_end(AofCommands& out, Slice key) {
  write_command(out, {"XTRIM", key, "MAXLEN", "0"});
  write_command(out, {"XSETID", key, "0-0"});
}

void aof_write_consumer(AofCommands& out, Slice key, Slice group, Slice consumer) {
  write_command(out, {"XGROUP", "CREATECONSUMER", key, group, consumer});
}

void aof_write_deadline(AofCommands& out, const Entry& e) {
  if (!e.has_expiry_slot() || e.expire_ms() == kNoExpiry) return;
  out.begin(3);
  out.arg(Slice("PEXPIREAT"));
  out.arg(e.key());
  out.arg(e.expire_ms());
}

}  // namespace kvasir
