#include "state/messaging/push.h"

#include <algorithm>
#include <utility>

#include "base/math/numbers.h"
#include "state/clients/client.h"

namespace kvasir {

namespace {
// Above this size, a client's output limit is checked before the turn ends.
constexpr size_t kLongOutput = 16 * 1024;

void append_header(std::string* out, char type, size_t n) {
  char digits[24];
  out->push_back(type);
  out->append(digits, format_u64(digits, n));
  out->append("\r\n", 2);
}
}  // namespace

StrBuf* PushBody::buffer() {
  if (buf_ == nullptr) {
    buf_ = StrBuf::copy_of(bytes_);
    bytes_ = buf_->slice();
  }
  return buf_;
}

void PushFrame::add_to(Output& out) const {
  out.add_turn(head.data, head.size);
  if (buf != nullptr) out.add_ref(buf, body.data, body.size);
  if (tail.size != 0) out.add_turn(tail.data, tail.size);
}

void Pushes::encode_bulks(std::string* out, uint8_t resp, size_t elements,
                          std::initializer_list<Slice> bulks) {
  append_header(out, resp == 2 ? '*' : '>', elements);
  for (const Slice& s : bulks) {
    append_header(out, '$', s.size);
    out->append(s.data, s.size);
    out->append("\r\n", 2);
  }
}

PushFrame Pushes::message(const Client& to, std::initializer_list<Slice> bulks, PushBody& body) {
  scratch_.clear();
  encode_bulks(&scratch_, to.reply.resp, bulks.size() + 1, bulks);
  append_header(&scratch_, '$', body.bytes().size);
  return encode(to, scratch_, body, {"\r\n", 2});
}

PushFrame Pushes::encode(const Client& to, Slice head, PushBody& body, Slice tail) {
  const size_t from = to.reply.arena().reference_from;
  ReplyArena& arena = to.reply.arena().shared();
  const bool refer = from != 0 && body.bytes().size >= from;
  const size_t size = head.size + (refer ? 0 : body.bytes().size) + tail.size;
  char* const p = arena.reserve(size);
  char* at = std::copy_n(head.data, head.size, p);
  if (!refer) at = std::copy_n(body.bytes().data, body.bytes().size, at);
  std::copy_n(tail.data, tail.size, at);
  arena.commit(size);
  PushFrame f;
  if (!refer) {
    f.head = {p, size};
  } else {
    f.head = {p, head.size};
    f.buf = body.buffer();
    f.body = body.bytes();
    f.tail = {at, tail.size};
  }
  return f;
}

bool Pushes::receives(const Client& c) {
  return !c.flags.close_asap && !c.flags.close_after_reply && !c.flags.output_dropped;
}

void Pushes::send(Client& c, const PushFrame& f) {
  if (&c != current_) return send_now(c, f);
  if (!receives(c)) return;
  f.add_to(deferred_);
  unfinished = true;
  if (deferred_.bytes() > kLongOutput) c.reply.charge(deferred_.total_memory());
}

void Pushes::send_now(Client& c, const PushFrame& f) {
  if (!receives(c)) return;
  f.add_to(c.out);
  c.flags.exposes_data = true;
  c.output_added();
  if (current_ != nullptr && c.out.bytes() > kLongOutput) {
    if (lagging_.empty() || lagging_.back() != &c) lagging_.push_back(&c);
    unfinished = true;
    // One transaction or script can send any number of pushes.
    c.reply.charge(0);
  }
}

void Pushes::suspend(Suspended* to) {
  to->current = std::exchange(current_, nullptr);
  to->deferred.splice(deferred_);
  to->unfinished = std::exchange(unfinished, false);
}

void Pushes::take_back(Suspended* from) {
  current_ = from->current;
  deferred_.splice(from->deferred);
  unfinished = from->unfinished || !lagging_.empty();
}

void Pushes::end(std::vector<Client*>* lagging) {
  if (!deferred_.empty()) {
    if (!receives(*current_)) {
      deferred_.clear();
    } else {
      current_->out.splice(deferred_);
      current_->flags.exposes_data = true;
      current_->output_added();
      if (current_->out.bytes() > kLongOutput) lagging_.push_back(current_);
    }
  }
  lagging->swap(lagging_);
  lagging_.clear();
  unfinished = false;
}

}  // namespace kvasir
