// Writes replies in RESP2 or RESP3 into a client's Output. All differences between the two protocols are
// handled here: handlers give a reply's type (a map, a double, a null), not its encoding.
//
// The writer asks its limit before it takes more memory, so a handler need not check the size of its reply.
// After a refusal the rest is dropped, and the handler runs to its end.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "base/math/numbers.h"
#include "base/strings/copy.h"
#include "base/strings/slice.h"
#include "resp/output.h"

namespace kvasir {

class Reply {
 public:
  Reply(Output* out, ReplyArena* arena) : out_(out), arena_(arena) {}

  uint8_t resp = 2;    // 2 or 3
  bool muted = false;  // everything is dropped: CLIENT REPLY OFF / SKIP, or the limit has refused
  // If this points to an empty string, that string receives the text of the first error, even when muted. For
  // clients that expect no errors.
  std::string* first_error = nullptr;

  // Whether the output may grow by this many bytes. It is asked about once per chunk of the arena, possibly
  // on a fiber. If it returns false, its owner must see to it that the incomplete output is not used.
  using Limit = std::function<bool(size_t bytes)>;
  void set_limit(Limit limit) { limit_ = std::move(limit); }
  // Asks the limit for n more bytes, and mutes the writer if it refuses. Call it before building a long part
  // of a reply in other memory.
  [[gnu::noinline]] bool charge(size_t n);

  // Bytes written so far by this writer (commandlog large-reply, tot-net-out of a command).
  [[nodiscard]] uint64_t written() const { return written_; }
  // Error replies not yet counted in the statistics. take_errors() resets the count, so that a nested
  // command's error is not counted again for the outer command (EXEC).
  [[nodiscard]] uint64_t errors() const { return errors_; }
  uint64_t take_errors() { return std::exchange(errors_, 0); }
  [[nodiscard]] Slice last_error() const { return {last_error_, last_error_size_}; }

  [[gnu::always_inline]] void raw(Slice s) {
    char* p = begin(s.size);
    if (p == nullptr) return;
    memcpy(p, s.data, s.size);
    end(p, s.size);
  }
  [[gnu::always_inline]] void ok() { raw({"+OK\r\n", 5}); }
  void status(Slice s) { line('+', s); }
  // `text` begins with the error code and has no leading '-': "WRONGTYPE Operation …", "ERR syntax error". CR
  // and LF become spaces.
  [[gnu::noinline]] void error(Slice text);
  void errorf(const char* format, ...) __attribute__((format(printf, 2, 3)));

  [[gnu::flatten]] void integer(int64_t v) {
    if (v >= 0 && v <= 9) {
      char small[4] = {':', static_cast<char>('0' + v), '\r', '\n'};
      raw({small, 4});
      return;
    }
    char* p = begin(24);
    if (p == nullptr) return;
    p[0] = ':';
    size_t n = 1 + format_i64(p + 1, v);
    p[n++] = '\r';
    p[n++] = '\n';
    end(p, n);
  }

  [[gnu::flatten]] void bulk(Slice s) {
    char* p = begin(s.size + 25);
    if (p == nullptr) return;
    size_t n = format_length_line(p, '$', s.size);
    copy_short(p + n, s.data, s.size);
    n += s.size;
    memcpy(p + n, "\r\n", 2);
    end(p, n + 2);
  }
  // A string that lives in buf: referenced when it is long (ReplyArena::reference_from), copied when it is
  // short.
  [[gnu::noinline]] void bulk(const StrBuf* buf, Slice s);
  void bulk_integer(int64_t v) {
    char tmp[kInt64Chars];
    // The bound keeps GCC from warning about the branches of copy_short() for longer strings.
    bulk({tmp, std::min(format_i64(tmp, v), sizeof tmp)});
  }

  void null() { raw(resp == 2 ? Slice("$-1\r\n", 5) : Slice("_\r\n", 3)); }
  void null_array() { raw(resp == 2 ? Slice("*-1\r\n", 5) : Slice("_\r\n", 3)); }
  void boolean(bool v) {
    raw(resp == 2 ? (v ? Slice(":1\r\n", 4) : Slice(":0\r\n", 4))
                  : (v ? Slice("#t\r\n", 4) : Slice("#f\r\n", 4)));
  }
  void real(double v);             // RESP3 double, RESP2 bulk
  void human_real(long double v);  // real() with the digits that INCRBYFLOAT prints
  void verbatim(Slice text, const char format[3]);

  void array(int64_t n) { header('*', n); }
  void map(int64_t pairs) { resp == 2 ? header('*', pairs * 2) : header('%', pairs); }
  void set(int64_t n) { header(resp == 2 ? '*' : '~', n); }
  void push(int64_t n) { header(resp == 2 ? '*' : '>', n); }
  void attribute(int64_t pairs) { header('|', pairs); }  // RESP3 only

  // An aggregate whose length is known after its elements: begin_*() … elements … end_*(mark, n).
  Output::Mark begin_aggregate() { return muted ? Output::Mark{0} : out_->mark(); }
  void end_array(Output::Mark m, int64_t n) { end_header(m, '*', n); }
  void end_map(Output::Mark m, int64_t pairs) {
    resp == 2 ? end_header(m, '*', pairs * 2) : end_header(m, '%', pairs);
  }
  void end_set(Output::Mark m, int64_t n) { end_header(m, resp == 2 ? '*' : '~', n); }
  // Like end_array(), for a bulk string of n bytes that was written with raw().
  void end_bulk(Output::Mark m, size_t n) {
    end_header(m, '$', static_cast<int64_t>(n));
    raw({"\r\n", 2});
  }

  Output& output() { return *out_; }
  [[nodiscard]] ReplyArena& arena() const { return *arena_; }

 private:
  [[gnu::always_inline]] char* begin(size_t n) {
    if (muted) return nullptr;
    if (!arena_->has_room(n)) [[unlikely]]
      return begin_chunk(n);
    return arena_->reserve(n);
  }
  [[gnu::noinline, gnu::cold]] char* begin_chunk(size_t n);
  [[gnu::always_inline]] void end(const char* p, size_t n) {
    arena_->commit(n);
    out_->add_turn(p, n);
    written_ += n;
  }
  void header(char type, int64_t n) {
    char* p = begin(24);
    if (p == nullptr) return;
    end(p, format_length_line(p, type, static_cast<uint64_t>(n)));
  }
  void end_header(Output::Mark m, char type, int64_t n);
  void line(char type, Slice s);

  Output* out_;
  ReplyArena* arena_;
  uint64_t written_ = 0;
  uint64_t errors_ = 0;
  char last_error_[32] = {};  // the error's code word, for INFO errorstats
  uint8_t last_error_size_ = 0;
  Limit limit_;
};

}  // namespace kvasir
