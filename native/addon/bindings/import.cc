// Implements src/native/import.ts.
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <limits>

#include "base/compression/compressed_string.h"
#include "base/hashing/crc16.h"
#include "base/math/numbers.h"
#include "generated.h"
#include "keyspace/charge.h"
#include "keyspace/tier/cold_values.h"
#include "keyspace/value.h"
#include "persist/aof/aof_object.h"
#include "persist/foreign/rdb_unsupported.h"
#include "persist/rdb/dump_payload.h"
#include "persist/rdb/rdb_reader.h"
#include "persist/type_codec.h"
#include "room.h"
#include "types/hash/hash.h"
#include "types/json/document.h"
#include "types/stream/stream.h"

namespace kvasir::js {

namespace {

using Bytes = Napi::Buffer<char>;

Bytes copy_to_buffer(Napi::Env env, const std::string& bytes) {
  return Bytes::Copy(env, bytes.data(), bytes.size());
}

struct DecodedPayload {
  std::unique_ptr<Entry, void (*)(Entry*)> entry{nullptr, value_destroy};
  std::string problem;  // if `entry` is null: the end of an error message that begins "The key holds"
};

DecodedPayload decode_payload(const Bytes& payload, Slice key) {
  DecodedPayload decoded;
  const std::optional<uint16_t> version = payload_version({payload.Data(), payload.Length()}, true);
  if (!version) {
    decoded.problem = "a value whose DUMP payload has a wrong checksum.";
    return decoded;
  }
  RdbInput in({payload.Data(), payload.Length() - kPayloadFooterBytes});
  in.version = *version;
  Entry* e = nullptr;
  const RdbLoaded loaded = load_payload(in, key, kNoExpiry, {}, &e);
  if (loaded == RdbLoaded::kOk) {
    decoded.entry.reset(e);
  } else if (loaded == RdbLoaded::kUnsupported) {
    decoded.problem = in.unsupported;
  } else {
    decoded.problem = "a value of type " + std::to_string(static_cast<uint8_t>(payload.Data()[0])) +
                      " in RDB version " + std::to_string(*version) + ", which Kvasir cannot decode.";
  }
  return decoded;
}

// Returns false if every field has expired.
bool mix_field_deadlines(CollectionView hash, int64_t now_ms, Sha1::Digest* digest) {
  FieldClock clock;
  clock.hidden_before = now_ms;
  bool any = false;
  hash_for_each(hash, clock, [&](const Slice& field, const HashValue& value) {
    any = true;
    if (value.deadline != kNoExpiry) digest_xor(digest, std::to_string(value.deadline) + ":" + field.str());
  });
  return any;
}

// Omits delivery times, read counters, and consumers that have nothing pending. The delivery counts have a
// digest of their own, because a primary does not replicate all their changes.
void mix_stream_groups(const Stream& stream, Sha1::Digest* digest, Sha1::Digest* deliveries) {
  digest_mix(digest, StreamIdText(stream.last_id).slice());
  for (StreamGroups::Place g = stream.first_group(); g; g.next()) {
    digest_mix(digest, g.key()->name());
    digest_mix(digest, StreamIdText(g.key()->last_id).slice());
    for (PendingEntries::Place p = g.key()->pending().first(); p; p.next()) {
      digest_mix(digest, StreamIdText(p.key()).slice());
      digest_mix(digest, p.value().consumer_name());
      digest_mix(deliveries, std::to_string(p.value().deliveries));
    }
  }
}

// The digits of a number before its exponent, without trailing zeros.
std::string significant_digits(std::string_view number) {
  std::string digits(number.substr(0, number.find('e')));
  std::erase(digits, '.');
  digits.erase(digits.find_last_not_of('0') + 1);
  return digits;
}

// Whether the text is an integer that would be printed with other digits after a conversion to a double.
bool is_rounded_integer(std::string_view text, double real) {
  if (text.find_first_of(".eE") != std::string_view::npos || real == 0) return false;
  // format_double() is not always the shortest, and the prebuilt binaries cannot use std::to_chars().
  using Limits = std::numeric_limits<double>;
  char shortest[kDoubleChars];
  for (int digits = Limits::digits10; digits <= Limits::max_digits10; digits++) {
    static_cast<void>(std::snprintf(shortest, sizeof shortest, "%.*e", digits - 1, real));
    if (std::strtod(shortest, nullptr) == real) break;
  }
  return significant_digits(text) != significant_digits(shortest);
}

// Returns the same text for all notations of a number.
std::string canonical_number(json::Value number) {
  if (number.kind() == json::Kind::kInteger) return std::to_string(number.integer());
  const double real = number.real();
  if (is_rounded_integer(number.text().view(), real)) return number.text().str();
  if (real == std::trunc(real) && real >= -0x1p63 && real < 0x1p63)
    return std::to_string(static_cast<int64_t>(real));
  char text[kDoubleChars];
  return {text, format_double(text, real)};
}

// The digest ignores number notation and the order of an object's members, because Redis reformats numbers
// and reorders members when one is deleted. Unlike DEBUG DIGEST, it depends on the order of array elements.
void mix_json_value(json::Value v, Sha1::Digest* digest) {
  if (v.is_numeric()) return digest_mix(digest, canonical_number(v));
  if (v.kind() == json::Kind::kString) return digest_mix(digest, '"' + v.text().str());
  if (!v.is_container())
    return digest_mix(digest, v.kind() == json::Kind::kNull ? "null" : v.boolean() ? "true" : "false");
  digest_mix(digest, v.is_object() ? "{" : "[");
  for (json::Children c(v); c.next();) {
    Sha1::Digest child{};
    digest_mix(&child, c.name ? c.name.text().str() : std::to_string(c.step));
    mix_json_value(c.value, &child);
    digest_xor(digest, {reinterpret_cast<const char*>(child.data()), child.size()});
  }
}

NeedEstimate& estimate_in(const Napi::Value& handle) {
  return *handle.As<Napi::External<NeedEstimate>>().Data();
}

RdbChunk to_rdb_chunk(Napi::Env env, RdbReader& reader, std::vector<RdbRecord> decoded) {
  const Bytes no_data = Bytes::New(env, 0);
  std::vector<DataRecord> records;
  records.reserve(decoded.size());
  for (RdbRecord& record : decoded) {
    records.push_back({.kind = record.kind,
                       .db = record.db,
                       .key = std::move(record.key),
                       .deadline = std::to_string(record.expire_ms),
                       .data = record.data.empty() ? no_data : copy_to_buffer(env, record.data)});
  }
  return {.records = std::move(records),
          .done = reader.done(),
          .more = reader.has_more(),
          .error = reader.error(),
          .surplus = reader.surplus()};
}

}  // namespace

Napi::Value ImportBinding::create_rdb_reader(bool payloads) {
  return Napi::External<RdbReader>::New(env, new RdbReader(payloads),
                                        [](Napi::Env, RdbReader* reader) { delete reader; });
}

RdbChunk ImportBinding::push_rdb(const Napi::Value& handle, const Bytes& bytes) {
  RdbReader& reader = *handle.As<Napi::External<RdbReader>>().Data();
  return to_rdb_chunk(env, reader, reader.push({bytes.Data(), bytes.Length()}));
}

RdbChunk ImportBinding::resume_rdb(const Napi::Value& handle) {
  RdbReader& reader = *handle.As<Napi::External<RdbReader>>().Data();
  return to_rdb_chunk(env, reader, reader.resume());
}

std::variant<Bytes, std::string> ImportBinding::convert_payload(const Bytes& payload, const std::string& key,
                                                                uint64_t db) {
  const auto [entry, problem] = decode_payload(payload, key);
  if (!entry) return rdb_unsupported_message(&key, db, problem);
  return copy_to_buffer(env, portable_payload(*entry));
}

std::optional<Bytes> ImportBinding::payload_commands(const Bytes& payload, const std::string& key) {
  const auto entry = decode_payload(payload, key).entry;
  if (!entry) return std::nullopt;
  std::string commands;
  AofCommands out(&commands);
  aof_write_entry(out, *entry);
  return copy_to_buffer(env, commands);
}

std::optional<std::string> ImportBinding::payload_digest(const Bytes& payload, int64_t now_ms) {
  const auto entry = decode_payload(payload, "").entry;
  if (!entry) return std::nullopt;
  Sha1::Digest digest{};
  digest_mix(&digest, type_name(entry->type()));
  if (entry->type() == kJson) {
    mix_json_value(json::root_of(entry->collection()), &digest);
  } else if (const TypeCodec* codec = codec_of(entry->type());
             codec != nullptr && codec->mix_repeatable != nullptr) {
    codec->mix_repeatable(entry->collection(), &digest);
  } else {
    value_mix(*entry, &digest, now_ms);
  }
  Sha1::Digest deliveries{};
  if (entry->type() == Type::kStream)
    mix_stream_groups(Stream::of(entry->collection()), &digest, &deliveries);
  if (entry->type() == Type::kHash && !mix_field_deadlines(entry->collection(), now_ms, &digest)) return "";
  return std::string(digest.begin(), digest.end()).append(deliveries.begin(), deliveries.end());
}

std::optional<PayloadMemory> ImportBinding::payload_memory(const Bytes& payload, const std::string& key) {
  const auto entry = decode_payload(payload, key).entry;
  if (!entry) return std::nullopt;
  return PayloadMemory{.bytes = decoded_entry_bytes(*entry), .tierable = tierable_bytes(*entry)};
}

std::string ImportBinding::compression_problem() { return check_compression(true); }

Napi::Value ImportBinding::create_need_estimate(const NeedTarget& target) {
  auto* const estimate =
      new NeedEstimate({.is_clustered = target.is_clustered,
                        .whole = {target.first_whole_database},
                        .shares_names = target.shares_names,
                        .has_tier = target.has_tier,
                        .may_compress = target.may_compress && check_compression(true).empty()});
  for (const int db : target.occupied) estimate->mark_occupied(db);
  return Napi::External<NeedEstimate>::New(env, estimate, [](Napi::Env, NeedEstimate* one) { delete one; });
}

void ImportBinding::add_index_need(const Napi::Value& estimate, int db,
                                   const std::vector<std::string>& words) {
  estimate_in(estimate).define_index(db, std::vector<Slice>(words.begin(), words.end()));
}

std::optional<Number> ImportBinding::add_key_need(const Napi::Value& estimate, int db, const std::string& key,
                                                  const Bytes& payload, bool expires, int64_t replaced) {
  const auto entry = decode_payload(payload, key).entry;
  if (!entry) return std::nullopt;
  estimate_in(estimate).add(db, *entry, expires, static_cast<size_t>(replaced));
  return kKeyCharge + key.size() + value_charge(*entry);
}

Number ImportBinding::slot_charge() { return kSlotCharge; }

KeysNeed ImportBinding::estimated_need(const Napi::Value& estimate) {
  return to_keys_need(estimate_in(estimate).result());
}

Bytes ImportBinding::library_payload(const Bytes& source) {
  std::string payload;
  RdbWriter out(&payload, false);
  out.byte(static_cast<uint8_t>(RdbOpcode::kFunction));
  out.string({source.Data(), source.Length()});
  append_payload_footer(&payload, 0, kRdbVersion);
  return copy_to_buffer(env, payload);
}

Number ImportBinding::hash_slot(const std::string& key) { return kvasir::hash_slot(key); }

}  // namespace kvasir::js
