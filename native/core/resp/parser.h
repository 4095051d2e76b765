// The request parser for RESP multibulk and inline commands, however the input is split into reads.
//
// Usually the turn's read buffer holds whole commands. Their arguments are then slices of that buffer, stored
// in the turn's ArgArena, and nothing is copied or allocated. Only an incomplete request at the end of a read
// becomes parser state: its bytes move to the connection's own buffer (`pending`), and the arguments found so
// far are kept as offsets into it, so that a huge command costs O(its size) however it is split. An
// incomplete argument of at least kBigArg bytes is read directly into a StrBuf of its size, which SET stores
// without a copy. If a client's requests have the same Shape (a long last argument of the same size, at the
// same offset), even the first read is not copied: the reactor guesses that the next request has that shape
// and reads its two parts into separate buffers, and adopt() checks the guess.
//
// Lengths announced by a client never cause an allocation beyond the bytes that it has sent, except for one
// big argument of an authenticated client (bounded by proto-max-bulk-len).
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <vector>

#include "base/strings/slice.h"
#include "base/strings/strbuf.h"

namespace kvasir {

inline constexpr size_t kInlineMax = 64 * 1024;  // longest inline command or length line
inline constexpr size_t kBigArg = 32 * 1024;

// Arrays of slices that live for one turn. Pointers stay valid until reset().
class ArgArena {
 public:
  explicit ArgArena(size_t slices_per_chunk = 16 * 1024);
  ~ArgArena();
  ArgArena(const ArgArena&) = delete;
  ArgArena& operator=(const ArgArena&) = delete;
  Slice* reserve(size_t n) {
    if (static_cast<size_t>(end_ - cur_) < n) next_chunk(n);
    return cur_;
  }
  void commit(size_t n) { cur_ += n; }
  // Bytes for the life of the turn (unquoted inline arguments).
  char* bytes(size_t n) {
    const size_t slots = (n + sizeof(Slice) - 1) / sizeof(Slice);
    char* p = reinterpret_cast<char*>(reserve(slots));
    commit(slots);
    return p;
  }
  void reset();
  // A position for rewind(), which frees everything reserved after it.
  struct Mark {
    size_t chunks;
    Slice *cur, *end;
  };
  [[nodiscard]] Mark mark() const { return {chunks_.size(), cur_, end_}; }
  void rewind(Mark m);

 private:
  void next_chunk(size_t n);
  const size_t chunk_size_;
  std::vector<Slice*> chunks_;
  Slice* cur_ = nullptr;
  Slice* end_ = nullptr;
};

struct Request {
  Slice* argv = nullptr;
  StrBuf** bufs =
      nullptr;  // parallel to argv where an argument is a StrBuf of its own (one reference each), or nullptr
  uint32_t argc = 0;
  bool alike = false;       // came from parse_alike()
  uint64_t wire_bytes = 0;  // encoded size

  // The request as it arrived, if that is known to be canonical RESP in one piece. Otherwise empty.
  [[nodiscard]] Slice encoded() const {
    return alike ? Slice(argv[argc - 1].end() + 2 - wire_bytes, wire_bytes) : Slice();
  }
  // Releases the arguments that have a StrBuf of their own.
  void release_buffers() const {
    if (bufs == nullptr) [[likely]]
      return;
    for (uint32_t i = 0; i < argc; i++) {
      if (bufs[i] != nullptr) bufs[i]->release();
    }
  }
};

// Fast path for a length line at p with one or two digits. Returns the position after the line, or nullptr if
// the general parser is needed.
inline const char* short_length(const char* p, const char* end, int64_t* v) {
  if (end - p < 5) return nullptr;
  const unsigned first = static_cast<unsigned char>(p[1]) - unsigned{'0'};
  if (p[2] == '\r') {
    if (first > 9 || p[3] != '\n') return nullptr;
    *v = first;
    return p + 4;
  }
  const unsigned second = static_cast<unsigned char>(p[2]) - unsigned{'0'};
  if (first - 1 > 8 || second > 9 || p[3] != '\r' || p[4] != '\n') return nullptr;
  *v = first * 10 + second;
  return p + 5;
}

// Fast path for the arguments [arg, last) of a request, if each has fewer than 1,000 bytes. `p` is at the
// CRLF before the first. Returns the position after the request, or nullptr if the general parser is needed.
[[gnu::always_inline]] inline const char* short_arguments(const char* p, const char* end, Slice* arg,
                                                          const Slice* last) {
  // Eight bytes hold that CRLF and the length line. XOR with "\r\n$0\r\n", or its like for two or three
  // digits, leaves only the values of the digits.
  constexpr uint64_t kOneDigit = 0x0a0d30240a0d, kTwoDigits = 0x0a0d3030240a0d,
                     kThreeDigits = 0x0a0d303030240a0d;
  ptrdiff_t at = p - end;
  for (; arg != last; arg++) {
    uint64_t line;
    if (at > -8) return nullptr;
    memcpy(&line, end + at, sizeof line);
    size_t size;
    if (end[at + 5] == '\r') {
      const uint64_t digits = std::rotr((line ^ kTwoDigits) << 8, 32);
      const uint64_t tens = digits & 0xff, ones = digits >> 8;
      if (tens - 1 > 8 || ones > 9) return nullptr;
      size = tens * 10 + ones;
      at += 7;
    } else if (end[at + 5] == '\n') {
      size = std::rotr((line ^ kOneDigit) << 16, 40);
      if (size > 9) return nullptr;
      at += 6;
    } else {
      const uint64_t digits = std::rotr(line ^ kThreeDigits, 24);
      const uint64_t hundreds = digits & 0xff, tens = digits >> 8 & 0xff, ones = digits >> 16;
      if (hundreds - 1 > 8 || tens > 9 || ones > 9) return nullptr;
      size = (hundreds * 10 + tens) * 10 + ones;
      at += 8;
    }
    *arg = {end + at, size};
    at += static_cast<ptrdiff_t>(size);
  }
  return at <= -2 && memcmp(end + at, "\r\n", 2) == 0 ? end + at + 2 : nullptr;
}

// The bytes of a request up to the end of its first argument. In a pipeline they usually repeat.
class RequestHead {
 public:
  // Records the head of the request at [p, end). Records none if it is longer than kMost bytes.
  void set(const char* p, const char* end, const Slice* argv, uint32_t argc) {
    static_assert(std::endian::native == std::endian::little);
    const auto size = static_cast<size_t>(argv[0].end() + 2 - p);
    if (size > kMost || end - p < kMost) return forget();
    size_ = static_cast<uint32_t>(size);
    name_size_ = static_cast<uint32_t>(argv[0].size);
    argc_ = argc;
    // A head has at least 10 bytes, so the shift is below 64.
    rest_mask_ = ~uint64_t{0} >> 8 * (kMost - size);
    first_ = load(p);
    rest_ = load(p + 8) & rest_mask_;
  }
  void forget() { *this = {}; }
  [[nodiscard]] bool begins(const char* p, const char* end) const {
    return end - p >= kMost && load(p) == first_ && (load(p + 8) & rest_mask_) == rest_;
  }
  [[nodiscard]] uint32_t size() const { return size_; }
  [[nodiscard]] uint32_t argc() const { return argc_; }
  // The command name in a request at p that begins with this head.
  [[nodiscard]] Slice name(const char* p) const { return {p + size_ - 2 - name_size_, name_size_}; }

 private:
  static constexpr int kMost = 16;
  static uint64_t load(const char* p) {
    uint64_t word;
    memcpy(&word, p, sizeof word);
    return word;
  }
  uint64_t first_ = 0, rest_ = 1, rest_mask_ = 0;  // these values match nothing
  uint32_t size_ = 0, name_size_ = 0, argc_ = 0;
};

enum class ParseError : uint8_t {
  kNone,
  kBigInline,
  kUnbalancedQuotes,
  kNulInInline,
  kBigMultibulkCount,
  kMultibulkLength,
  kUnauthMultibulkLength,
  kBigBulkCount,
  kBulkLength,
  kUnauthBulkLength,
  kExpectedDollar,
  kCrlf,
  kReplicatedInline,  // an inline command from the primary, which sends only arrays, so its input is corrupt
};
// The error's reply ("ERR Protocol error: …"); got is the character of kExpectedDollar.
std::string parse_error_reply(ParseError e, char got);
// The wording of the log line.
const char* parse_error_log(ParseError e);

enum class ParseResult : uint8_t { kRequest, kMore, kError };

// The sizes of a request whose last argument is long.
struct Shape {
  uint32_t head = 0;  // bytes before the last argument's data
  uint32_t bulk = 0;  // length of that argument; 0: no such request
  bool operator==(const Shape&) const = default;

  static constexpr size_t kMaxHead = 4096, kMinBulk = 8 * 1024, kMaxBulk = size_t{2} << 20;
  // The shape of a multibulk request; empty if its sizes are out of bounds.
  static Shape of(const Request& r) {
    const size_t bulk = r.argc > 1 ? r.argv[r.argc - 1].size : 0;
    if (bulk < kMinBulk || bulk > kMaxBulk || r.wire_bytes > kMaxHead + bulk) return {};
    return {static_cast<uint32_t>(r.wire_bytes - bulk - 2), static_cast<uint32_t>(bulk)};
  }
};

class RequestParser {
 public:
  RequestParser() = default;
  ~RequestParser();
  RequestParser(const RequestParser&) = delete;
  RequestParser& operator=(const RequestParser&) = delete;

  // Limits of this connection; set before every parse.
  struct Limits {
    int64_t max_bulk = 512LL << 20;
    bool authenticated = true;
    bool replicated = false;  // a primary or an import: no length limits, no direct reads
  };

  // Parses one request from [*p, end). kRequest: *p is after it. kMore: *p is at the start of an incomplete
  // request; the caller must pass exactly [*p, end) to keep(). kError: see error() and got(). A request with
  // argc 0 (empty line, "*0", "*-1") is a kRequest too, which the caller ignores.
  ParseResult parse(const char** p, const char* end, const Limits& limits, ArgArena* args, Request* out);

  // Fast path for a complete, short request with the same command and argument count as the last one from
  // parse(). False: nothing was consumed, and the caller falls back to parse(). Only for authenticated
  // clients.
  [[gnu::always_inline]] bool parse_alike(const char** cursor, const char* end, ArgArena* args,
                                          Request* out) {
    const char* p = *cursor;
    if (!head_.begins(p, end)) return false;
    const uint32_t argc = head_.argc();
    Slice* const argv = args->reserve(argc);
    argv[0] = head_.name(p);
    p = short_arguments(p + head_.size() - 2, end, argv + 1, argv + argc);
    if (p == nullptr) return false;
    args->commit(argc);
    out->argv = argv;
    out->argc = argc;
    out->alike = true;
    out->wire_bytes = static_cast<uint64_t>(p - *cursor);
    *cursor = p;
    return true;
  }

  enum class Adopted : uint8_t { kRequest, kMore, kWrongGuess };
  // Checks a read that guessed the request's Shape. That read put shape.head bytes at p, and `got` more, at
  // most shape.bulk + 2, into `value`. If the bytes match the shape so far, takes over the reference to
  // `value` and returns kRequest, as parse() does, or kMore if the rest is pending. kWrongGuess: nothing was
  // taken. Precondition: !has_pending().
  Adopted adopt(const char* p, Shape shape, StrBuf* value, size_t got, const Limits& limits, ArgArena* args,
                Request* out);

  // --- state between reads ---
  [[nodiscard]] bool has_pending() const { return size_ > 0 || big_ != nullptr; }
  // Copies unparsed input to the pending buffer: the remainder after kMore, or whole requests that may not
  // run yet.
  void keep(const char* p, size_t n);
  // The destination of the next read when has_pending(): the rest of a big argument, or the space after the
  // pending bytes. *room is its size (at least `want`, unless a big argument needs less).
  char* read_buffer(size_t want, size_t* room);
  // The next read fills a big argument, and nothing else.
  [[nodiscard]] bool reading_big() const { return big_ != nullptr; }
  // Records that n bytes were read into read_buffer().
  void did_read(size_t n);
  // Parses from the pending bytes, as parse() does; call until it returns kMore.
  ParseResult parse_pending(const Limits& limits, ArgArena* args, Request* out);
  // After the requests of a turn were executed: drops the parsed part of the pending bytes.
  void compact();
  // Forgets the pending bytes, which another parser has taken over. They must not include a big argument.
  void drop_pending();

  [[nodiscard]] ParseError error() const { return error_; }
  [[nodiscard]] char got() const { return got_; }
  [[nodiscard]] Slice pending() const { return {buf_ + pos_, size_ - pos_}; }
  // Called periodically between turns to shrink oversized buffers. An idle connection keeps no empty buffer.
  void trim(bool idle);

  // Memory of the pending bytes, the big argument and the argument list.
  [[nodiscard]] size_t memory() const;
  // Free space after the pending bytes and in the big argument.
  [[nodiscard]] size_t room() const;
  // Bytes of requests that are not complete, and of those kept for later.
  [[nodiscard]] size_t held() const { return pending_size() + big_wire_; }
  [[nodiscard]] size_t pending_size() const { return size_ - pos_ + big_filled_; }
  // The part of pending_size() that is already parsed, before a big argument that is being read directly.
  [[nodiscard]] size_t parsed_size() const { return big_ == nullptr ? 0 : scan_ - pos_; }

 private:
  struct Arg {
    size_t offset;  // in buf_
    size_t size;
    StrBuf* buf;  // if set, holds the argument, and `offset` is unused
  };
  ParseResult parse_inline(const char** p, const char* end, ArgArena* args, Request* out);
  ParseResult resume(const Limits& limits, ArgArena* args, Request* out);
  // Parses the line "$<length>" at *p and advances past it. kRequest: the line was complete.
  ParseResult bulk_length(const char** p, const char* end, const Limits& limits, int64_t* len);
  ParseResult fail(ParseError e, char got = 0) {
    error_ = e;
    got_ = got;
    return ParseResult::kError;
  }
  void reset_request();
  void reserve_buffer(size_t n);

  // The unfinished request: state of resume().
  char* buf_ = nullptr;
  size_t size_ = 0, cap_ = 0;
  size_t pos_ = 0;         // start of the current request in buf_
  size_t scan_ = 0;        // first byte not yet looked at by resume()
  int64_t multibulk_ = 0;  // arguments still to come; 0: no multibulk header seen yet
  int64_t bulk_ = -1;      // length of the argument being read; -1: its header is to come
  std::vector<Arg> args_;
  StrBuf* big_ = nullptr;  // the argument being read directly; has big_filled_ of bulk_ + 2 bytes
  size_t big_filled_ = 0;
  size_t peak_ = 0;      // largest size_ since the last trim()
  size_t big_wire_ = 0;  // wire bytes of this request that went to StrBufs
  RequestHead head_;     // of the last request from parse()
  ParseError error_ = ParseError::kNone;
  char got_ = 0;
};

// Splits an inline command or a configuration line into arguments with the shell-like quoting that the
// protocol defines ("…" with \n \r \t \b \a \xHH escapes, '…' with \'). False: unbalanced quotes. The
// arguments are written to storage, which must have room for line.size bytes; slices refer to it.
bool split_args(Slice line, char* storage, std::vector<Slice>* out);

}  // namespace kvasir
