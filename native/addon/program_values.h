// Converts values between scripts (src/scripting) and the core: the arguments of their commands, and replies.
//
// Lua gets strings as bytes, one per character (latin1). JavaScript gets them as text (base/strings/text.h).
#pragma once

#include <napi.h>

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/strings/slice.h"

namespace kvasir {

napi_value program_string(napi_env env, Slice bytes, bool text);

// Collects a script's strings as bytes in one buffer, which is reused.
class ProgramStrings {
 public:
  // Adds a string, or the bytes of a Uint8Array. False: the value is neither.
  bool add(napi_env env, napi_value value, bool text);
  // Adds a slice without copying it. It must stay valid until clear().
  void refer_to(Slice s) { all_.push_back(s); }
  // Adds a number as decimal text. Precondition: n >= 0.
  void add_digits(int32_t n);
  // Everything added since the last clear(), valid until the next clear(). Nothing may be added after this
  // call.
  std::span<const Slice> all();
  void clear();
  [[nodiscard]] size_t copied_bytes() const { return used_; }

 private:
  bool add_bytes(napi_env env, napi_value value);
  bool add_text(napi_env env, napi_value value);
  bool add_array(napi_env env, napi_value value);
  // Returns room for n more bytes.
  char* reserve(size_t n);
  void added(size_t n);

  std::vector<char> bytes_;
  size_t used_ = 0;
  std::vector<char16_t> units_;
  std::vector<Slice> all_;  // a slice with null data is stored in bytes_, after the previous such slice
};

// Returns the bytes of JavaScript heap that an encoded reply needs once converted, or nothing if the reply
// has a text or an array that is too long for V8.
std::optional<size_t> program_reply_size(Slice reply, bool text);

// JavaScript values that all replies of one server share.
struct ReplyConstants {
  explicit ReplyConstants(Napi::Env env);

  Napi::ObjectReference ok;          // { ok: 'OK' }
  Napi::FunctionReference array_of;  // returns its arguments as an array
};

// Converts an encoded reply to a JavaScript value (ReplyValue in src/native/scripts.ts).
napi_value program_reply(napi_env env, Slice reply, bool text, const ReplyConstants& constants);

// Exports textOf(bytes) and bytesOf(text) to JavaScript.
void define_text_functions(Napi::Env env, Napi::Object exports);

}  // namespace kvasir
