// The state that the main thread and an I/O thread share for one lent connection (net/threads/io_threads.h).
//
// The two threads take turns with the input. The I/O thread reads and parses once, and posts an IoReport. The
// requests and the connection's parser then belong to the main thread, until it has executed them and allows
// the next read. Output is independent of input, with one batch in flight at most.
//
// While the requests of a deep pipeline run, the I/O thread parses those that follow. It only peeks at the
// socket, and uses a parser of its own, so a recall has nothing to undo.
//
// The I/O thread holds the mutex while it uses the socket or the parser. The main thread locks the mutex only
// to detach.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <vector>

#include "base/prefetch.h"
#include "net/connections/connection.h"
#include "net/threads/io_arenas.h"
#include "state/requests/pending.h"

namespace kvasir {

class IoChannel;
class IoThread;

// The main thread's state that I/O threads read, on a cache line that seldom changes.
struct alignas(64) IoSettings {
  const CommandTable* commands = nullptr;
  bool clustered = false;
  std::atomic<int64_t> max_bulk{0}, query_buffer_limit{0}, busy_poll_us{0};
};

struct IoReport {
  enum class Kind : uint8_t {
    kInput,    // see IoChannel::input()
    kSent,     // the previous batch is sent, so stage() accepts output again
    kStalled,  // a full socket, EOF or an error, which the main thread handles
  };
  std::shared_ptr<IoChannel> channel;
  Kind kind;
};
using IoReports = std::vector<IoReport>;

class IoChannel : public std::enable_shared_from_this<IoChannel> {
 public:
  struct Input {
    std::vector<Pending> requests;
    size_t bytes = 0;       // bytes read; the main thread clears it before the next read
    bool unparsed = false;  // parsing stopped at a protocol error or at the query buffer limit
    bool filled = false;    // the read got as many bytes as it asked for
  };

  IoChannel(Connection* c, IoThread* owner)
      : connection(c), thread(owner), socket_(&c->socket), parser_(&c->parser) {}

  // --- main thread ---
  Connection* connection;          // nullptr once the connection has its socket and parser back, or is closed
  IoThread* const thread;          // valid until detach()
  bool is_input_deferred = false;  // its kInput report has come, but was not admitted
  bool last_read_filled = false;   // of the last Input that was collected
  // Valid from a kInput report to the next allow_read(), and after detach().
  Input& input() { return input_; }
  // Prefetches the fields that the I/O thread has written, and that a turn will write again.
  void prefetch_state() const {
    prefetch_for_write(this);
    prefetch_for_write(&sending_);
    prefetch_for_write(&mutex_);
  }
  // Takes all of `out` for send(). Returns false if a batch is still in flight; a kSent report follows once
  // that batch is sent.
  bool stage(Output* out, IoArenas* arenas);
  // Ends the I/O thread's access, and tries to send the batch in flight. Returns the unsent part, which the
  // caller must settle or clear at once.
  Output& detach();

  // --- I/O thread ---
  void on_readable(bool ended) {
    readable_ = true;
    ended_ |= ended;
  }
  void allow_read() { may_read_ = true; }
  void allow_send() { may_send_ = true; }
  // read() and send() do nothing unless the main thread has allowed them since they last ran.
  // read() returns whether look_ahead() should follow, once the reports are posted.
  bool read(const IoSettings& settings, IoReports* reports);
  void send(IoReports* reports);
  void look_ahead(const IoSettings& settings);

 private:
  enum class Sending : uint8_t { kNo, kYes, kAwaited };
  static constexpr size_t kArgChunk = 32;

  // Holds the arguments of the requests that arrived in one read.
  struct Storage {
    StrRef bytes;
    ArgArena args{kArgChunk};
  };
  // The storage has `carried` bytes of the parser's incomplete request, then `peeked` bytes of the socket.
  struct Lookahead {
    std::unique_ptr<Storage> storage = std::make_unique<Storage>();
    size_t carried = 0, peeked = 0;
    std::vector<Pending> requests;
    Slice rest;  // what follows the requests
  };

  bool prepare_lookahead();
  void adopt_lookahead();
  void parse_fresh(Slice bytes, const IoSettings& settings);
  void parse_pending(const IoSettings& settings);
  bool write_output();
  void report(IoReport::Kind kind, IoReports* reports) { reports->push_back({shared_from_this(), kind}); }

  Input input_;
  std::atomic<Sending> sending_{Sending::kNo};
  // The bytes of output_ that were in the turn's arena are either leased or copied to staging_.
  IoArenas::Lease lease_;
  StrRef staging_;
  Output output_;

  std::mutex mutex_;
  Socket* socket_;  // nullptr: detached
  RequestParser* parser_;
  std::unique_ptr<Storage> storage_ = std::make_unique<Storage>();  // of input_
  std::unique_ptr<Lookahead> ahead_;                                // created on first use
  bool readable_ = true;  // TLS may hold input that epoll does not report
  bool ended_ = false;
  bool may_read_ = false, may_send_ = false;
};

}  // namespace kvasir
