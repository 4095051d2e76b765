// BF.LOAD, BF.SCANDUMP and BF.LOADCHUNK. BF.SCANDUMP returns a header and then the filter's bitmaps in
// pieces. The cursor that comes with a piece is 1 plus the offset of that piece's end in the concatenated
// bitmaps.
#include "base/math/numbers.h"
#include "datatypes/bloom/bloom_command.h"
#include "datatypes/bloom/descriptor.h"
#include "types/bloom/serialized.h"

namespace kvasir::bloom {

namespace {

bool parse_cursor(const Call& call, int64_t* cursor) {
  return parse_i64(call.arg(2), cursor) || fail(call, "ERR Second argument must be numeric");
}

void create_decoded(const Call& call, KeyWriter& key, decltype(decode_blob)& decode, Slice bytes) {
  std::unique_ptr<Chain> chain;
  const uint64_t affordable = affordable_bytes(call, 0, bytes.size);
  if (!check_status(call, decode(bytes, affordable, &chain), affordable)) return;
  note_scheme(call, *chain);
  store(key, std::move(chain));
  key.changed(kNotifyGeneric, "bloom.reserve");
  call.reply().ok();
}

void load_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  if (!check_filter(call, key.entry())) return;
  if (key.exists()) return call.reply().error("BUSYKEY Target key name already exists.");
  create_decoded(call, key, decode_blob, call.arg(2));
}

void scandump_command(Call& call) {
  const Chain* chain = require_filter(call);
  int64_t cursor = 0;
  if (chain == nullptr || !parse_cursor(call, &cursor)) return;
  call.reply().array(2);
  if (cursor == 0) {
    call.reply().integer(1);
    return call.reply().bulk(encode_header(*chain));
  }
  Slice piece = chain->bits_from(static_cast<uint64_t>(cursor) - 1);
  piece.size = std::min(piece.size, kChunkBytes);
  call.reply().integer(piece.empty() ? 0 : cursor + static_cast<int64_t>(piece.size));
  call.reply().bulk(piece);
}

void loadchunk_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  int64_t cursor = 0;
  if (!parse_cursor(call, &cursor) || !check_filter(call, key.entry())) return;
  const Slice piece = call.arg(3);
  if (!key.exists())
    return cursor == 1 ? create_decoded(call, key, decode_header, piece) : call.reply().error(kNotFound);
  if (cursor < 1 || cursor < static_cast<int64_t>(piece.size))
    return call.reply().error("ERR received bad data");
  // If the subtraction wraps around, the offset lies beyond every filter and is rejected below.
  const uint64_t offset = static_cast<uint64_t>(cursor) - piece.size - 1;
  const size_t room = Chain::of(key.view()).bits_from(offset).size;
  if (room == 0) return call.reply().error("ERR invalid offset - no link found");
  if (piece.size > room) return call.reply().error("ERR invalid chunk - Too big for current filter");
  Chain::of(key.edit()).overwrite_bits(offset, piece);
  note_scheme(call, Chain::of(key.view()));
  key.changed_without_event();
  call.reply().ok();
}

}  // namespace

void register_transfer_commands(HandlerMap& map) {
  map["bf.load"] = load_command;
  map["bf.scandump"] = scandump_command;
  map["bf.loadchunk"] = loadchunk_command;
}

}  // namespace kvasir::bloom
