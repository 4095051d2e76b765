// System calls that are made together instead of one after the other: those by which connections are read at
// the beginning of a turn and answered at its end. I/O threads share them (io-threads), with decryption and
// encryption, or the kernel gets those of plain connections in one call (io-uring). Everything else about
// them - what a call came to, parsing, executing, closing - is done by the loop's thread, in the order in
// which it would be otherwise.
#include <algorithm>
#include <cerrno>

#include "net/reactor.h"

namespace kvasir {

namespace {

constexpr size_t kRoom = 1 << 20;  // most that a thread reads in a turn

}  // namespace

void Reactor::follow_io_threads() {
  Core& core = engine_->core;
  const size_t before = io_threads_.asked();
  const auto wanted = static_cast<size_t>(core.settings.io_threads);
  if (wanted == before) return;
  if (turn_number_ > 1) {
    core.log(LogLevel::kNotice, "Changing number of IO threads from %zu to %zu.", before, wanted);
  }
  const std::string error = io_threads_.resize(wanted);
  if (!error.empty()) {
    core.log(LogLevel::kWarning, "Can't create IO thread %zu, continuing with fewer threads: %s",
             io_threads_.size(), error.c_str());
  }
  rooms_.resize(io_threads_.size());
  for (Room& room : rooms_) {
    if (room.data == nullptr) room.data = std::make_unique_for_overwrite<char[]>(kRoom);
  }
}

// Whose next bytes have a place of their own, or need more than a read, is read by itself.
bool Reactor::reads_plainly(const Connection& c) const {
  return !c.closing && c.reading && !c.flags.close_after_reply && c.read_turn != turn_number_ &&
         !c.streamed && !c.shaking && c.arrival.data == nullptr && c.ahead.empty() &&
         !c.parser.has_pending() && !c.expects_big && !c.guesses_shape();
}

ssize_t Reactor::Noted::returned() const {
  if (n >= 0) return n;
  errno = static_cast<int>(-n);
  return -1;
}

// Reads those in unread_ that have nothing special about them.
void Reactor::receive_together() {
  follow_io_threads();
  follow_io_uring();
  reads_at_once_ = io_threads_.size() == 1 && !ring_.is_open() && !halted_;
  if (halted_) return;
  if (io_threads_.worth(unread_.size(), engine_->core.settings.io_threads_always_active)) {
    receive_by_threads();
  } else if (ring_.is_open() && unread_.size() > 1) {
    receive_in_batch();
  }
}

void Reactor::receive_by_threads() {
  const size_t count = unread_.size();
  // Nobody refers to what was read in the last turn.
  for (Room& room : rooms_) room.used = 0;
  noted_.assign(count, {});
  const bool always = engine_->core.settings.io_threads_always_active;
  io_threads_.share(count, always, IoThreads::Next::kSoon, [this](size_t thread, size_t i) {
    Connection& c = *unread_[i];
    Room& room = rooms_[thread];
    if (!reads_plainly(c) || room.used + kReadSize > kRoom) return;
    Noted& noted = noted_[i];
    noted.data = room.data.get() + room.used;
    noted.asked = kReadSize;
    const ssize_t n = c.socket.receive(noted.data, kReadSize);
    noted.n = n < 0 ? -errno : n;
    if (n > 0) room.used += static_cast<size_t>(n);
  });
  engine_->core.counters.threaded_reads += called();
}

void Reactor::receive_in_batch() {
  noted_.assign(unread_.size(), {});
  for (size_t i = 0; i < unread_.size(); i++) {
    Connection& c = *unread_[i];
    if (!reads_plainly(c) || c.socket.transport() != nullptr) continue;
    if (ring_.room() == 0) run_ring();
    Noted& noted = noted_[i];
    noted.asked = c.read_room;
    noted.data = input_.reserve(noted.asked);
    input_.commit(noted.asked);
    ring_.receive(call_tag(i), c.socket.fd(), noted.data, noted.asked);
  }
  run_ring();
}

size_t Reactor::called() const {
  return static_cast<size_t>(std::count_if(noted_.begin(), noted_.end(),
                                           [](const Noted& noted) { return noted.n != Noted::kNotCalled; }));
}

void Reactor::read_noted(Connection& c, const Noted& noted) {
  begin_read(c);
  if (c.shape_holdoff > 0) c.shape_holdoff--;
  if (!received(c, noted.returned(), noted.asked)) return;
  // Who sends more than there was room for gets more.
  if (noted.n == noted.asked) c.read_room = std::min(4 * noted.asked, kReadSize);
  parse(c, noted.data, noted.data + noted.n);
  c.expects_big = c.parser.reading_big();
  if (noted.n < noted.asked) note_steady(c);
}

// What the first call for a connection is to send; 0: nothing, or send() does it all.
int Reactor::first_parts(const Connection& c, iovec* parts) const {
  if (c.closing || c.writing || c.shaking) return 0;
  const int n = c.out.peek(parts, Ring::kParts);
  if (c.replica == nullptr) [[likely]]
    return n;
  return n == 0 && c.replica->streams() ? c.replica->reader->peek(parts, Ring::kParts) : 0;
}

// The first call for connections in flushing_; send() does what is left to be done.
void Reactor::send_together() {
  const size_t count = flushing_.size();
  if (io_threads_.worth(count, engine_->core.settings.io_threads_always_active)) {
    send_by_threads();
  } else if (ring_.is_open() && count > 1) {
    send_in_batch();
  } else {
    return;
  }
  take_sent();
}

// What became of the calls that noted_ has for the connections in flushing_.
void Reactor::take_sent() {
  Core& core = engine_->core;
  // Closing a connection may have others hear of it.
  for (size_t i = 0; i < noted_.size(); i++) {
    const Noted& noted = noted_[i];
    Connection& c = *flushing_[i];
    if (noted.n == Noted::kNotCalled || c.closing) continue;
    if (c.replica == nullptr) {
      sent(c, noted.returned());
    } else if (noted.n > 0) {
      core.counters.total_writes++;
      c.replica->reader->consume(static_cast<uint64_t>(noted.n));
      note_sent_to_replica(c, static_cast<uint64_t>(noted.n));
    }
  }
  noted_.clear();
}

void Reactor::send_by_threads() {
  const size_t count = flushing_.size();
  noted_.assign(count, {});
  const bool always = engine_->core.settings.io_threads_always_active;
  io_threads_.share(count, always, IoThreads::Next::kLater, [this](size_t, size_t i) {
    Connection& c = *flushing_[i];
    iovec parts[Ring::kParts];
    const int count_of_parts = first_parts(c, parts);
    if (count_of_parts == 0) return;
    const ssize_t n = c.socket.send(parts, count_of_parts);
    noted_[i].n = n < 0 ? -errno : n;
  });
  engine_->core.counters.threaded_writes += called();
}

void Reactor::send_in_batch() {
  noted_.assign(flushing_.size(), {});
  for (size_t i = 0; i < flushing_.size(); i++) {
    const Connection& c = *flushing_[i];
    if (c.socket.transport() != nullptr) continue;
    if (ring_.room() == 0) run_ring();
    iovec* const parts = ring_.room_for_parts();
    const int n = first_parts(c, parts);
    if (n > 0) ring_.send(call_tag(i), c.socket.fd(), parts, n);
  }
  run_ring();
}

}  // namespace kvasir
