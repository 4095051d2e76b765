// Converts the arguments and replies of an application's calls (src/native/direct.ts).
//
// Unlike a script's values (program_values.h), these are what a client library would give: invalid UTF-8
// becomes U+FFFD, a large integer is a bigint, and arrays and errors belong to the caller's realm.
#pragma once

#include <napi.h>
#include <sys/uio.h>

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/strings/byte_queue.h"

namespace kvasir {

// Appends a string as UTF-8, or the bytes of a Uint8Array. Throws for any other value.
void append_bytes(napi_env env, napi_value value, ByteQueue* to);

class ReplyConverter {
 public:
  enum class Bulk : uint8_t { kText, kBuffer };

  // `factories` is a ReplyFactories.
  explicit ReplyConverter(Napi::Object factories);

  // Converts one whole RESP2 reply, which may be split anywhere. Throws if a value is too large for
  // JavaScript.
  napi_value convert(std::span<const iovec> reply, Bulk bulk);
  napi_value error(Slice text) { return call(error_, {{string(text)}}); }

 private:
  class Cursor;
  struct OpenArray {
    size_t first;  // in items_
    int64_t missing;
  };

  napi_value call(const Napi::FunctionReference& function, std::span<const napi_value> args);
  napi_value string(Slice bytes);
  napi_value buffer(Slice bytes);
  napi_value integer(int64_t n);
  napi_value array(std::span<napi_value> items);

  napi_env env_;
  Napi::FunctionReference array_, append_, allocate_, error_;
  std::vector<napi_value> items_;  // of the open arrays, outermost first
  std::vector<OpenArray> open_;
  std::vector<char16_t> units_;
};

// Returns the `next` function of a ReplySource, which takes replies from `bytes`.
Napi::Function make_reply_taker(Napi::Object factories, std::shared_ptr<ByteQueue> bytes);

// Exports createReplyQueue(factories) to JavaScript.
void define_reply_queue(Napi::Env env, Napi::Object exports);

}  // namespace kvasir
