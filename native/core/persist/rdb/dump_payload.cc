#include "persist/rdb/dump_payload.h"

#include <cstring>

#include "base/hashing/crc64.h"
#include "persist/foreign/rdb_redis.h"
#include "persist/rdb/rdb_file.h"
#include "persist/type_codec.h"

namespace kvasir {

namespace {

uint16_t footer_version(Type type, uint16_t wanted) {
  const TypeCodec* const codec = codec_of(type);
  return codec != nullptr && codec->dumps_for_redis ? kRdbOldVersion : rdb_version_for(type, wanted);
}

bool is_padded_value(Type type, CollectionView c) {
  const ModuleCodec* const module = codec_of(type)->module;
  return module != nullptr && module->is_padded != nullptr && module->is_padded(c);
}

}  // namespace

void append_payload_footer(std::string* payload, size_t start, uint16_t version) {
  payload->append(reinterpret_cast<const char*>(&version), 2);
  RdbWriter(payload, false).le64(crc64({payload->data() + start, payload->size() - start}));
}

void append_payload(std::string* payload, const Entry& e, bool compress, uint16_t version,
                    BackLength back_length) {
  const size_t start = payload->size();
  RdbWriter out(payload, compress, nullptr, back_length);
  out.byte(static_cast<uint8_t>(rdb_type_of(e)));
  rdb_save_value(out, e);
  append_payload_footer(payload, start, footer_version(e.type(), version));
}

void aof_write_restore(AofCommands& out, Slice key, Type type, CollectionView c) {
  std::string payload;
  RdbWriter writer(&payload, is_padded_value(type, c));
  writer.byte(static_cast<uint8_t>(RdbType::kModule));
  rdb_save_collection(writer, key, type, c);
  append_payload_footer(&payload, 0, kRdbOldVersion);
  out.command({"RESTORE", key, "0", payload});
}

void stream_payload(const Entry& e, bool compress, uint16_t version, const std::function<void(Slice)>& emit) {
  std::string part;
  uint64_t crc = 0;
  const std::function<void()> drain = [&] {
    crc = crc64(crc, part.data(), part.size());
    emit(part);
    part.clear();
  };
  RdbWriter out(&part, compress, &drain);
  out.byte(static_cast<uint8_t>(rdb_type_of(e)));
  rdb_save_value(out, e);
  version = footer_version(e.type(), version);
  part.append(reinterpret_cast<const char*>(&version), 2);
  out.le64(crc64(crc, part.data(), part.size()));
  emit(part);
}

std::string portable_payload(const Entry& e, bool compress) {
  if (rdb_type_of(e) == RdbType::kModule && is_padded_value(e.type(), e.collection())) compress = true;
  const bool old_type = static_cast<uint8_t>(rdb_type_of(e)) < kFirstForeignType;
  std::string payload;
  append_payload(&payload, e, compress, old_type ? kRdbOldVersion : kRdbVersion);
  return payload;
}

std::optional<uint16_t> payload_version(Slice payload, bool verify_checksum) {
  if (payload.size < kPayloadFooterBytes) return std::nullopt;
  uint16_t version;
  uint64_t crc;
  memcpy(&version, payload.end() - kPayloadFooterBytes, 2);
  memcpy(&crc, payload.end() - 8, 8);
  // Redis propagates HIMPORT as a RESTORE without a checksum.
  if (crc == 0 && is_recent_redis_version(version)) return version;
  if (version < 1 || (verify_checksum && crc64({payload.data, payload.size - 8}) != crc)) return std::nullopt;
  return version;
}

RdbLoaded load_payload(RdbInput& in, Slice key, int64_t expire_ms, const EncodingLimits& limits,
                       Entry** out) {
  uint8_t type;
  if (!in.byte(&type)) return RdbLoaded::kCorrupt;
  while (is_redis_opcode(type, in.version)) {
    if (!rdb_read_redis_record(in, type) || !in.byte(&type)) return RdbLoaded::kCorrupt;
  }
  return rdb_load_value(in, type, key, expire_ms, limits, out);
}

}  // namespace kvasir
