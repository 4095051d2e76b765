// Unsolicited output: Pub/Sub messages, invalidations and MONITOR lines.
//
// A push to many clients is encoded once in the turn's arena, and every subscriber's Output refers to it;
// consecutive frames merge into one range. Whatever a socket does not take is copied to that client's own
// blocks at the end of the turn. A long body (ReplyArena::reference_from) is instead held in a StrBuf that
// all outputs reference, so that a slow subscriber causes no copy either.
//
// Pushes can also be made outside a turn (expiry in the cron). The frame stays in the arena until the next
// turn resets it, and that turn first sends or copies the output of every client queued by
// Client::output_added().
//
// A push to the running command's own client must follow the outermost command's reply, so it waits in
// `deferred_`.
#pragma once

#include <initializer_list>
#include <string>
#include <vector>

#include "base/strings/slice.h"
#include "base/strings/strbuf.h"
#include "resp/output.h"

namespace kvasir {

struct Client;

// The part that several frames share: the message, or the array of keys.
class PushBody {
 public:
  // buf: the buffer that already holds the bytes, or nullptr.
  PushBody(Slice bytes, StrBuf* buf) : bytes_(bytes), buf_(buf == nullptr ? nullptr : buf->retain()) {}
  ~PushBody() {
    if (buf_ != nullptr) buf_->release();
  }
  PushBody(const PushBody&) = delete;
  PushBody& operator=(const PushBody&) = delete;

  [[nodiscard]] Slice bytes() const { return bytes_; }
  // The buffer that holds the bytes, created on first use.
  StrBuf* buffer();

 private:
  Slice bytes_;
  StrBuf* buf_;
};

// An encoded push: a range in the turn's arena, optionally followed by a referenced buffer and another range.
// Valid while its PushBody lives and until the arena is reset. Empty: not encoded yet.
struct PushFrame {
  Slice head;
  Slice body;
  StrBuf* buf = nullptr;
  Slice tail;

  [[nodiscard]] bool empty() const { return head.size == 0; }
  void add_to(Output& out) const;
};

class Pushes {
 public:
  // A frame encoded for one client can be sent to any other with the same protocol, since all clients share
  // one arena.
  //
  // Encodes a push (RESP3) or array (RESP2) of these bulk strings, then the body as a bulk string.
  PushFrame message(const Client& to, std::initializer_list<Slice> bulks, PushBody& body);
  // The head, followed by the body verbatim.
  PushFrame frame(const Client& to, Slice head, PushBody& body) { return encode(to, head, body, {}); }
  // A header and bulk strings, encoded into out.
  static void encode_bulks(std::string* out, uint8_t resp, size_t elements,
                           std::initializer_list<Slice> bulks);

  // The client of the outermost running command, or nullptr.
  [[nodiscard]] Client* current() const { return current_; }
  void begin(Client* c) { current_ = c; }
  // False if a push to the client would be dropped, so that it need not be encoded.
  static bool receives(const Client& c);
  void send(Client& c, const PushFrame& f);
  // Sends without waiting for the running command's reply, as MONITOR output requires.
  void send_now(Client& c, const PushFrame& f);

  // The saved state of a suspended command, while other clients run.
  struct Suspended {
    Client* current = nullptr;
    Output deferred;
    bool unfinished = false;
  };
  void suspend(Suspended* to);
  void take_back(Suspended* from);

  // True if end() must be called when the running command ends.
  bool unfinished = false;
  // Called after the outermost command: sends its client the deferred pushes. Returns in *lagging the clients
  // whose output limits must be checked.
  void end(std::vector<Client*>* lagging);

 private:
  static PushFrame encode(const Client& to, Slice head, PushBody& body, Slice tail);

  Client* current_ = nullptr;
  Output deferred_;
  std::vector<Client*> lagging_;  // clients may be closed but are not freed while a command runs
  std::string scratch_;
};

}  // namespace kvasir
