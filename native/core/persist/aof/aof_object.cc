#include "persist/aof/aof_object.h"

#include "base/math/numbers.h"
#include "keyspace/plain_string.h"
#include "persist/type_codec.h"

namespace kvasir {

void AofCommands::line(char type, uint64_t n) {
  char text[kInt64Chars + 3];
  out_->append(text, format_length_line(text, type, n));
}

void AofCommands::arg(Slice s, const StrBuf* buffer) {
  if (chunk_ == nullptr || !StringPin::suits(buffer)) return arg(s);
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

void write_string(AofCommands& out, const Entry& e) {
  const PlainString string(e);
  const Slice value = string.bytes();
  size_t at = 0;
  do {
    const size_t size = std::min(value.size - at, AofCommands::kStringPieceBytes);
    out.begin(3);
    out.arg(at == 0 ? Slice("SET") : Slice("APPEND"));
    out.arg(e.key());
    out.arg({value.data + at, size}, string.buffer());
    at += size;
  } while (at < value.size);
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

// Omits the source node: the reader only tracks the import.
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
  if (e.type() == Type::kString) {
    write_string(out, e);
  } else {
    codec_of(e.type())->aof_write(out, key, e.collection());
  }
  aof_write_deadline(out, e);
}

void aof_write_deadline(AofCommands& out, const Entry& e) {
  if (!e.has_expiry_slot() || e.expire_ms() == kNoExpiry) return;
  out.begin(3);
  out.arg(Slice("PEXPIREAT"));
  out.arg(e.key());
  out.arg(e.expire_ms());
}

}  // namespace kvasir
