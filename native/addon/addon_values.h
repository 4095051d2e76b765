// Conversions between the core's values and JavaScript's. Bytes are passed as latin1 strings: one character
// is one byte, and passing a string is an order of magnitude cheaper than passing a Buffer.
#pragma once

#include <napi.h>

#include <string>

#include "base/strings/slice.h"

namespace kvasir {

[[noreturn, gnu::cold, gnu::noinline]] inline void throw_last_error(napi_env env) {
  throw Napi::Error::New(env);
}

// Throws Napi::Error if an N-API call has failed.
inline void check_status(napi_env env, napi_status status) {
  if (status != napi_ok) throw_last_error(env);
}

inline Napi::String latin1(Napi::Env env, Slice s) {
  napi_value v = nullptr;
  if (napi_create_string_latin1(env, s.data, s.size, &v) != napi_ok) {
    throw Napi::RangeError::New(env, "the value is too long for a JavaScript string");
  }
  return {env, v};
}

inline std::string latin1_bytes(const Napi::Value& v) {
  size_t n = 0;
  check_status(v.Env(), napi_get_value_string_latin1(v.Env(), v, nullptr, 0, &n));
  std::string s(n, '\0');
  check_status(v.Env(), napi_get_value_string_latin1(v.Env(), v, s.data(), n + 1, &n));
  return s;
}

}  // namespace kvasir
