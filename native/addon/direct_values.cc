#include "direct_values.h"

#include <algorithm>
#include <cstring>
#include <optional>

#include "addon_values.h"
#include "base/strings/text.h"

namespace kvasir {

namespace {

constexpr int64_t kMaxSafeInteger = (int64_t{1} << 53) - 1;
// Items reach an array as the arguments of calls, which is far cheaper than setting each. Arguments take
// stack space.
constexpr size_t kItemsPerCall = 2048;
// A longer string is measured first, instead of getting the room that any string of its length could need.
constexpr size_t kMaxUnmeasuredUnits = 256 * 1024;
// A shorter string, such as a command's name or a key, costs less to narrow here than V8's encoder does.
constexpr size_t kShortUnits = 48;
// A string of this range of sizes is taken for ASCII if it begins with a sample of that, and is checked
// later.
constexpr size_t kMinCopiedFirst = 4096, kMaxCachedBytes = 512 * 1024, kSampleBytes = 512;

// Parses the digits of a line that the server wrote.
int64_t number_in(Slice digits) {
  const bool negative = digits[0] == '-';
  uint64_t n = 0;
  for (size_t i = negative ? 1 : 0; i < digits.size; i++) n = n * 10 + static_cast<uint64_t>(digits[i] - '0');
  return static_cast<int64_t>(negative ? 0 - n : n);
}

bool append_if_ascii(std::span<const char16_t> units, ByteQueue* to) {
  char* out = to->reserve(units.size() + 1);
  unsigned bits = 0;
  for (const char16_t unit : units) {
    bits |= unit;
    *out++ = static_cast<char>(unit);
  }
  if (bits >= 0x80) return false;
  to->commit(units.size());
  return true;
}

Napi::Error string_too_long(napi_env env) {
  Napi::Error error =
      Napi::Error::New(env, "The reply is too long for a JavaScript string. Ask for it as a Buffer.");
  error.Set("code", "ERR_STRING_TOO_LONG");
  return error;
}

// Finds the end of the first reply, in linear time however the bytes arrive.
class ReplyEnd {
 public:
  // `bytes` must begin with those of the last call, unless that found an end. Returns 0 for an incomplete
  // reply, and nothing if the bytes are not RESP2.
  std::optional<size_t> find(Slice bytes) {
    while (missing_ > 0 && at_ < bytes.size) {
      const char* const line = bytes.data + at_;
      const auto* const feed = static_cast<const char*>(memchr(line, '\n', bytes.size - at_));
      if (feed == nullptr) return 0;
      if (feed - line < 2) return std::nullopt;
      at_ = static_cast<size_t>(feed + 1 - bytes.data);
      missing_--;
      if (*line == '+' || *line == '-' || *line == ':') continue;
      if (*line != '$' && *line != '*') return std::nullopt;
      const int64_t n = number_in({line + 1, static_cast<size_t>(feed - line) - 2});
      if (n >= 0) (*line == '$' ? at_ : missing_) += static_cast<size_t>(*line == '$' ? n + 2 : n);
    }
    if (missing_ > 0 || at_ > bytes.size) return 0;
    missing_ = 1;
    return std::exchange(at_, 0);
  }

 private:
  size_t at_ = 0;       // where the next value begins
  size_t missing_ = 1;  // values
};

}  // namespace

void append_bytes(napi_env env, napi_value value, ByteQueue* to) {
  size_t n = 0;
  char16_t units[kShortUnits + 1];
  if (napi_get_value_string_utf16(env, value, units, std::size(units), &n) == napi_ok) {
    if (n < kShortUnits && append_if_ascii({units, n}, to)) return;
    if (n == kShortUnits) check_status(env, napi_get_value_string_utf16(env, value, nullptr, 0, &n));
    size_t room = n * kMostBytesPerUnit;
    if (n > kMaxUnmeasuredUnits) check_status(env, napi_get_value_string_utf8(env, value, nullptr, 0, &room));
    // With room for the terminating NUL.
    check_status(env, napi_get_value_string_utf8(env, value, to->reserve(room + 1), room + 1, &n));
    return to->commit(n);
  }
  napi_typedarray_type type{};
  void* data = nullptr;
  check_status(env, napi_get_typedarray_info(env, value, &type, &n, &data, nullptr, nullptr));
  if (type != napi_uint8_array) throw Napi::TypeError::New(env, "a string or a Uint8Array was expected");
  to->append({static_cast<const char*>(data), n});
}

// Reads the pieces of a reply in order. What it returns is valid until the next read.
class ReplyConverter::Cursor {
 public:
  explicit Cursor(std::span<const iovec> pieces) : next_(pieces.data()) {}

  // The next line with its type, without CRLF.
  Slice line() {
    const char* p = at_;
    while (p != end_ && *p != '\n') p++;
    if (p == end_) [[unlikely]]
      return line_across_pieces();
    const char* const begin = std::exchange(at_, p + 1);
    return {begin, static_cast<size_t>(p - 1 - begin)};
  }
  // The content of a bulk string. Skips its CRLF.
  Slice bulk(size_t n) {
    if (left() < n + 2) [[unlikely]]
      return bulk_across_pieces(n);
    return {std::exchange(at_, at_ + n + 2), n};
  }

 private:
  [[nodiscard]] size_t left() const { return static_cast<size_t>(end_ - at_); }
  void enter_piece_if_needed() {
    if (at_ != end_) return;
    at_ = static_cast<const char*>(next_->iov_base);
    end_ = at_ + next_->iov_len;
    next_++;
  }
  char byte() {
    enter_piece_if_needed();
    return *at_++;
  }
  Slice line_across_pieces() {
    if (at_ == end_) {
      enter_piece_if_needed();
      return line();
    }
    joined_.clear();
    for (char c = byte(); c != '\n'; c = byte()) joined_.push_back(c);
    return {joined_.data(), joined_.size() - 1};
  }
  Slice bulk_across_pieces(size_t n) {
    enter_piece_if_needed();
    Slice content(at_, n);
    if (left() >= n) {
      at_ += n;
    } else {
      joined_.clear();
      joined_.reserve(n);
      while (joined_.size() < n) {
        enter_piece_if_needed();
        const size_t part = std::min(left(), n - joined_.size());
        joined_.append(std::exchange(at_, at_ + part), part);
      }
      content = joined_;
    }
    byte();
    byte();
    return content;
  }

  const iovec* next_;
  const char *at_ = nullptr, *end_ = nullptr;
  std::string joined_;
};

ReplyConverter::ReplyConverter(Napi::Object factories)
    : env_(factories.Env()),
      array_(Napi::Persistent(factories.Get("array").As<Napi::Function>())),
      append_(Napi::Persistent(factories.Get("append").As<Napi::Function>())),
      allocate_(Napi::Persistent(factories.Get("allocate").As<Napi::Function>())),
      error_(Napi::Persistent(factories.Get("error").As<Napi::Function>())) {}

napi_value ReplyConverter::convert(std::span<const iovec> reply, Bulk bulk) {
  items_.clear();
  open_.clear();
  Cursor cursor(reply);
  while (true) {
    const Slice line = cursor.line();
    const Slice rest(line.data + 1, line.size - 1);
    napi_value value = nullptr;
    if (line[0] == '+') {
      value = string(rest);
    } else if (line[0] == '-') {
      value = error(rest);
    } else if (const int64_t n = number_in(rest); line[0] == ':') {
      value = integer(n);
    } else if (n < 0) {
      check_status(env_, napi_get_null(env_, &value));
    } else if (line[0] == '$') {
      const Slice bytes = cursor.bulk(static_cast<size_t>(n));
      value = bulk == Bulk::kText ? string(bytes) : buffer(bytes);
    } else if (line[0] != '*') {
      throw Napi::Error::New(env_, "the reply is not RESP2");
    } else if (n == 0) {
      value = array({});
    } else {
      open_.push_back({items_.size(), n});
      continue;
    }
    for (; !open_.empty(); open_.pop_back()) {
      items_.push_back(value);
      if (--open_.back().missing > 0) break;
      value = array(std::span(items_).subspan(open_.back().first));
      items_.resize(open_.back().first);
    }
    if (!open_.empty()) continue;
    if (items_.capacity() > 16 * kItemsPerCall) items_.shrink_to_fit();
    return value;
  }
}

napi_value ReplyConverter::call(const Napi::FunctionReference& function, std::span<const napi_value> args) {
  napi_value receiver = nullptr, result = nullptr;
  check_status(env_, napi_get_undefined(env_, &receiver));
  check_status(env_, napi_call_function(env_, receiver, function.Value(), args.size(), args.data(), &result));
  return result;
}

napi_value ReplyConverter::string(Slice bytes) {
  napi_value value = nullptr;
  if (bytes.size >= kMinCopiedFirst && bytes.size <= kMaxCachedBytes &&
      is_ascii({bytes.data, kSampleBytes})) {
    // The copy brings the bytes into the cache sooner than the check would.
    check_status(env_, napi_create_string_latin1(env_, bytes.data, bytes.size, &value));
    if (is_ascii(bytes)) return value;
  } else if (is_ascii(bytes)) {
    if (napi_create_string_latin1(env_, bytes.data, bytes.size, &value) == napi_ok) return value;
  }
  // V8's own decoder takes several times as long. It is left the invalid bytes, and texts too long to copy.
  if (bytes.size <= kMaxCachedBytes) {
    if (units_.size() < bytes.size + kDecodeSlack) units_.resize(bytes.size + kDecodeSlack);
    if (const std::optional<size_t> count = decode_valid_text(bytes, units_.data())) {
      check_status(env_, napi_create_string_utf16(env_, units_.data(), *count, &value));
      return value;
    }
  }
  if (napi_create_string_utf8(env_, bytes.data, bytes.size, &value) == napi_ok) return value;
  throw string_too_long(env_);
}

// napi_create_buffer_copy() would not use Node's pool of small buffers.
napi_value ReplyConverter::buffer(Slice bytes) {
  const napi_value value = call(allocate_, {{integer(static_cast<int64_t>(bytes.size))}});
  void* data = nullptr;
  size_t size = 0;
  check_status(env_, napi_get_buffer_info(env_, value, &data, &size));
  if (size != bytes.size) throw Napi::Error::New(env_, "the Buffer has the wrong size");
  if (size > 0) memcpy(data, bytes.data, size);
  return value;
}

napi_value ReplyConverter::integer(int64_t n) {
  napi_value value = nullptr;
  const bool is_safe = n >= -kMaxSafeInteger && n <= kMaxSafeInteger;
  if (is_safe) {
    check_status(env_, napi_create_int64(env_, n, &value));
  } else {
    check_status(env_, napi_create_bigint_int64(env_, n, &value));
  }
  return value;
}

// Overwrites items that it has used.
napi_value ReplyConverter::array(std::span<napi_value> items) {
  const napi_value whole = call(array_, items.first(std::min(items.size(), kItemsPerCall)));
  for (size_t at = kItemsPerCall; at < items.size(); at += kItemsPerCall) {
    items[at - 1] = whole;
    call(append_, items.subspan(at - 1, 1 + std::min(items.size() - at, kItemsPerCall)));
  }
  return whole;
}

Napi::Function make_reply_taker(Napi::Object factories, std::shared_ptr<ByteQueue> bytes) {
  struct Taker {
    std::shared_ptr<ByteQueue> bytes;
    ReplyConverter converter;
    ReplyEnd end;
  };
  const auto taker = std::make_shared<Taker>(Taker{std::move(bytes), ReplyConverter(factories), {}});
  return Napi::Function::New(factories.Env(), [taker](const Napi::CallbackInfo& info) {
    const Napi::Env env = info.Env();
    ByteQueue& queue = *taker->bytes;
    const std::optional<size_t> size = taker->end.find(queue.bytes());
    if (!size) throw Napi::Error::New(env, "the reply is not RESP2");
    if (*size == 0) return env.Undefined();
    const iovec reply{const_cast<char*>(queue.bytes().data), *size};
    const auto bulk =
        info[0].As<Napi::Boolean>().Value() ? ReplyConverter::Bulk::kBuffer : ReplyConverter::Bulk::kText;
    napi_value value = nullptr;
    try {
      value = taker->converter.convert({&reply, 1}, bulk);
    } catch (const Napi::Error& error) {
      // The replies after it can still be read.
      value = error.Value();
    }
    queue.consume(*size);
    return Napi::Value(env, value);
  });
}

void define_reply_queue(Napi::Env env, Napi::Object exports) {
  exports.Set("createReplyQueue", Napi::Function::New(env, [](const Napi::CallbackInfo& info) {
                const auto bytes = std::make_shared<ByteQueue>();
                Napi::Object queue = Napi::Object::New(info.Env());
                queue.Set("next", make_reply_taker(info[0].As<Napi::Object>(), bytes));
                queue.Set("push", Napi::Function::New(info.Env(), [bytes](const Napi::CallbackInfo& push) {
                            append_bytes(push.Env(), push[0], bytes.get());
                          }));
                return queue;
              }));
}

}  // namespace kvasir
