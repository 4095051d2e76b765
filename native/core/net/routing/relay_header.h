// What a relay of a database's port sends first on the owner's ordinary port, before any TLS handshake:
//
//   relay   *db 7\r\n
//   owner   +                  it serves database 7, and the client's bytes may follow
//           -ERR ...\r\n       the client gets this error
//           (closes)           it is not the owner now, so the relay asks again later
//
// To a server without whole databases the header is a protocol error. It never gets the client's requests,
// which it would run in database 0.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace kvasir {

struct RelayHeader {
  static constexpr size_t kMaxBytes = 11;
  static constexpr char kAccepted = '+';

  static std::string encode(int database);
  // `input` is the beginning of a connection.
  static RelayHeader parse(std::string_view input);

  enum class Kind : uint8_t { kAbsent, kIncomplete, kComplete } kind = Kind::kAbsent;
  int database = 0;
  size_t bytes = 0;
};

}  // namespace kvasir
