#include "program_values.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <cstring>

#include "addon_values.h"
#include "base/math/numbers.h"
#include "base/strings/text.h"

namespace kvasir {

namespace {

constexpr int64_t kMaxString = (1 << 29) - 24;
constexpr size_t kAtLeast = 1024;
constexpr size_t kMaxNumberDigits = 10;
// clear() frees buffers larger than this.
constexpr size_t kKept = 1 << 20;
// Arrays up to this length are created by array_from_call(), which passes the elements as arguments. That
// many arguments fit in the stack space that ServerCall guarantees.
constexpr int64_t kMaxArrayFromCall = 8192;
constexpr size_t kFewItems = 32;

// Turns one RESP value at *p into a JavaScript value. The bytes are our own reply: they are well formed.
class ReplyReader {
 public:
  ReplyReader(napi_env env, Slice bytes, bool text, const ReplyConstants& constants)
      : env_(env), p_(bytes.data), end_(bytes.end()), text_(text), constants_(constants) {}

  napi_value value() {
    if (p_ == end_) return null();
    const char type = *p_++;
    switch (type) {
      case '$':
        return bulk();
      case ':':
        return integer();
      case '+':
        return status();
      case '-':
        return named("err", text(line()));
      case '*':
        return array(count());
      case '%':
        return named("map", array(2 * count()));
      case '~':
        return named("set", array(count()));
      case '_':
        line();
        return null();
      case '#':
        return boolean(line());
      case ',':
        return named("double", real(line()));
      case '(':
        return named("bigNumber", text(line()));
      case '=':
        return verbatim();
      case '|':
        // Skips the attributes and returns the reply that follows.
        for (int64_t left = 2 * count(); left > 0; left--) value();
        return value();
      default:
        // A RESP3 push. No command that a script may run replies with one.
        return null();
    }
  }

 private:
  Slice line() {
    const auto* at = static_cast<const char*>(memchr(p_, '\r', static_cast<size_t>(end_ - p_)));
    const Slice s(p_, static_cast<size_t>(at - p_));
    p_ = at + 2;
    return s;
  }
  int64_t count() {
    const bool negative = *p_ == '-';
    if (negative) p_++;
    uint64_t n = 0;
    for (; *p_ != '\r'; p_++) n = n * 10 + static_cast<uint64_t>(*p_ - '0');
    p_ += 2;
    return static_cast<int64_t>(negative ? 0 - n : n);
  }
  napi_value null() {
    napi_value v;
    check_status(env_, napi_get_null(env_, &v));
    return v;
  }
  napi_value text(Slice s) { return program_string(env_, s, text_); }
  napi_value integer() {
    napi_value v;
    check_status(env_, napi_create_int64(env_, count(), &v));
    return v;
  }
  napi_value boolean(Slice s) {
    napi_value v;
    check_status(env_, napi_get_boolean(env_, s[0] == 't', &v));
    return v;
  }
  napi_value real(Slice s) {
    napi_value v;
    const std::string digits = s.str();
    check_status(env_, napi_create_double(env_, strtod(digits.c_str(), nullptr), &v));
    return v;
  }
  napi_value bulk() {
    const int64_t n = count();
    if (n < 0) return null();
    const Slice s(p_, static_cast<size_t>(n));
    p_ += n + 2;
    if (n <= kMaxString) return text(s);
    // A string above V8's length limit is passed as a Buffer; see src/scripting/lua/huge-string.ts.
    napi_value buffer = nullptr;
    check_status(env_, napi_create_buffer_copy(env_, s.size, s.data, nullptr, &buffer));
    return buffer;
  }
  napi_value status() {
    const Slice s = line();
    if (s == Slice("OK", 2)) return constants_.ok.Value();
    return named("ok", text(s));
  }
  napi_value verbatim() {
    const int64_t n = count();
    const Slice format(p_, 3), s(p_ + 4, static_cast<size_t>(n) - 4);
    p_ += n + 2;
    napi_value v = named("verbatim", text(s));
    check_status(env_, napi_set_named_property(env_, v, "format", text(format)));
    return v;
  }
  napi_value named(const char* name, napi_value value) {
    napi_value v;
    check_status(env_, napi_create_object(env_, &v));
    check_status(env_, napi_set_named_property(env_, v, name, value));
    return v;
  }
  // One call is cheaper than the property lookup that napi_set_element makes for each item.
  napi_value array_from_call(size_t n) {
    std::array<napi_value, kFewItems> few;
    std::vector<napi_value> many(n > kFewItems ? n : 0);
    napi_value* const items = many.empty() ? few.data() : many.data();
    for (size_t i = 0; i < n; i++) items[i] = value();
    return constants_.array_of.Value().Call(n, items);
  }
  napi_value array(int64_t n) {
    if (n > 0 && n <= kMaxArrayFromCall) return array_from_call(static_cast<size_t>(n));
    if (n < 0) return null();
    napi_value v;
    check_status(env_, napi_create_array_with_length(env_, static_cast<size_t>(n), &v));
    for (int64_t i = 0; i < n; i++) {
      check_status(env_, napi_set_element(env_, v, static_cast<uint32_t>(i), value()));
    }
    return v;
  }

  napi_env env_;
  const char* p_;
  const char* end_;
  const bool text_;
  const ReplyConstants& constants_;
};

}  // namespace

napi_value program_string(napi_env env, Slice bytes, bool text) {
  napi_value v = nullptr;
  if (!text || is_ascii(bytes)) {
    check_status(env, napi_create_string_latin1(env, bytes.data, bytes.size, &v));
  } else {
    std::u16string units;
    decode_text(bytes, &units);
    check_status(env, napi_create_string_utf16(env, units.data(), units.size(), &v));
  }
  return v;
}

std::optional<size_t> program_reply_size(Slice reply, bool text) {
  constexpr int64_t kMaxArray = 1 << 26;
  constexpr size_t kBytesPerValue = 32, kBytesPerObject = 192;
  size_t bytes = reply.size;
  for (const char* p = reply.data; p < reply.end();) {
    const char type = *p++;
    const char* const line_end = std::find(p, reply.end(), '\r');
    int64_t n = 0;
    parse_i64({p, static_cast<size_t>(line_end - p)}, &n);
    p = line_end + 2;
    bytes += type == '$' || type == ':' || type == '_' ? kBytesPerValue : kBytesPerObject;
    if (type == '$' || type == '=') {
      if (n > kMaxString && (text || type == '=')) return std::nullopt;
      if (n >= 0) p += n + 2;
    } else if (type == '*' || type == '~' || type == '%') {
      if ((type == '%' ? 2 * n : n) > kMaxArray) return std::nullopt;
    }
  }
  return bytes;
}

ReplyConstants::ReplyConstants(Napi::Env env)
    : ok(Napi::Persistent(env.RunScript("Object.freeze({ ok: 'OK' })").As<Napi::Object>())),
      array_of(Napi::Persistent(env.RunScript("(...items) => items").As<Napi::Function>())) {}

napi_value program_reply(napi_env env, Slice reply, bool text, const ReplyConstants& constants) {
  return ReplyReader(env, reply, text, constants).value();
}

void define_text_functions(Napi::Env env, Napi::Object exports) {
  exports.Set("textOf", Napi::Function::New(env, [](const Napi::CallbackInfo& info) {
                return Napi::Value(info.Env(), program_string(info.Env(), latin1_bytes(info[0]), true));
              }));
  exports.Set("bytesOf", Napi::Function::New(env, [](const Napi::CallbackInfo& info) {
                ProgramStrings strings;
                if (!strings.add(info.Env(), info[0], true))
                  throw Napi::TypeError::New(info.Env(), "a string was expected");
                return latin1(info.Env(), strings.all()[0]);
              }));
}

// ------------------------------------------------------------------ ProgramStrings

bool ProgramStrings::add(napi_env env, napi_value value, bool text) {
  return (text ? add_text(env, value) : add_bytes(env, value)) || add_array(env, value);
}

bool ProgramStrings::add_bytes(napi_env env, napi_value value) {
  char* at = reserve(1);
  const size_t room = bytes_.size() - used_;
  size_t n = 0;
  if (napi_get_value_string_latin1(env, value, at, room, &n) != napi_ok) return false;
  if (n + 1 >= room) {
    // The copy may have been truncated, so get the length and copy again.
    check_status(env, napi_get_value_string_latin1(env, value, nullptr, 0, &n));
    check_status(env, napi_get_value_string_latin1(env, value, reserve(n + 1), n + 1, &n));
  }
  added(n);
  return true;
}

bool ProgramStrings::add_text(napi_env env, napi_value value) {
  if (units_.empty()) units_.resize(kAtLeast);
  size_t n = 0;
  if (napi_get_value_string_utf16(env, value, units_.data(), units_.size(), &n) != napi_ok) return false;
  if (n + 1 >= units_.size()) {
    check_status(env, napi_get_value_string_utf16(env, value, nullptr, 0, &n));
    units_.resize(n + 2);
    check_status(env, napi_get_value_string_utf16(env, value, units_.data(), units_.size(), &n));
  }
  const std::u16string_view units(units_.data(), n);
  if (!encode_ascii(units, reserve(n))) n = encode_text(units, reserve(n * kMostBytesPerUnit));
  added(n);
  return true;
}

bool ProgramStrings::add_array(napi_env env, napi_value value) {
  bool is_array = false;
  check_status(env, napi_is_typedarray(env, value, &is_array));
  if (!is_array) return false;
  napi_typedarray_type type;
  size_t n = 0;
  void* data = nullptr;
  check_status(env, napi_get_typedarray_info(env, value, &type, &n, &data, nullptr, nullptr));
  if (type != napi_uint8_array) return false;
  char* at = reserve(n);
  if (n > 0) memcpy(at, data, n);
  added(n);
  return true;
}

void ProgramStrings::add_digits(int32_t n) {
  char* at = reserve(kMaxNumberDigits);
  added(static_cast<size_t>(std::to_chars(at, at + kMaxNumberDigits, n).ptr - at));
}

std::span<const Slice> ProgramStrings::all() {
  const char* at = bytes_.data();
  for (Slice& s : all_) {
    if (s.data != nullptr) continue;
    s.data = at;
    at += s.size;
  }
  return all_;
}

void ProgramStrings::clear() {
  used_ = 0;
  all_.clear();
  if (bytes_.size() > kKept) std::vector<char>().swap(bytes_);
  if (units_.size() > kKept) std::vector<char16_t>().swap(units_);
}

char* ProgramStrings::reserve(size_t n) {
  // One extra byte for the terminating NUL.
  if (bytes_.size() - used_ <= n) bytes_.resize(std::max({bytes_.size() * 2, used_ + n + 1, kAtLeast}));
  return bytes_.data() + used_;
}

void ProgramStrings::added(size_t n) {
  used_ += n;
  all_.emplace_back(nullptr, n);
}

}  // namespace kvasir
