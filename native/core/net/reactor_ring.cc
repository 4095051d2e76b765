// What the ring does for the reactor (io-uring, net/ring.h) besides calls that are made together: it receives
// for connections whose requests come whole, one read after the other, and the replies of a turn leave in the
// system call that waits for the next. A request and its reply cost one entry to the kernel then, not three.
//
// The poller does not know such a connection: it is `streamed`. Whatever takes the poller - its client waits
// for a key, takes no more replies, sends what is better read to its place - goes through watch(), which ends
// the stream first. What the ring received until then is read before anything else.
#include <algorithm>
#include <utility>

#include "net/reactor.h"

namespace kvasir {

namespace {

// What operations on the ring are for: calls have odd tags (call_tag), streams their connection's address.
constexpr uint64_t kPollerTag = 2;

uint64_t tag_of(const Connection& c) { return reinterpret_cast<uintptr_t>(&c); }

constexpr uint16_t kNeverSteady = 1024;

}  // namespace

void Reactor::follow_io_uring() {
  Core& core = engine_->core;
  if (ring_wanted_ == core.settings.io_uring) return;
  ring_wanted_ = core.settings.io_uring;
  if (ring_.is_open()) {
    give_up();
    ring_.close();
    poller_watched_ = false;
  }
  if (!ring_wanted_) return;
  const std::string error = ring_.open();
  if (!error.empty()) {
    core.log(LogLevel::kVerbose, "io_uring is not available, falling back to epoll: %s", error.c_str());
  }
}

void Reactor::run_ring() {
  ring_.run([this](const Ring::Result& r) { take(r); });
}
void Reactor::wait_ring(int ms) {
  ring_.wait(ms, [this](const Ring::Result& r) { take(r); });
}

// In the midst of a system call's results: notes what there is, and does nothing about it.
void Reactor::take(const Ring::Result& r) {
  if ((r.tag & 1) != 0) {
    noted_[r.tag >> 1].n = r.n == -ECANCELED ? Noted::kNotCalled : r.n;
  } else if (r.tag == kPollerTag) {
    poller_watched_ = false;
    poller_ready_ = true;
  } else {
    arrived(*reinterpret_cast<Connection*>(r.tag), r);
  }
}

void Reactor::arrived(Connection& c, const Ring::Result& r) {
  if (r.data != nullptr) {
    const Arrival arrival{r.data, static_cast<uint32_t>(r.n), r.buffer};
    note_read(c);
    if (c.arrival.data == nullptr && c.ahead.empty()) {
      c.arrival = arrival;
    } else {
      put_aside(c, arrival, false);
    }
    remember_unread(c);
  }
  if (!r.last) return;
  c.streamed = false;
  streams_--;
  // The end, a failure, or a lack of buffers: the poller tells of what there is.
  if (!c.closing) poller_->watch(c.handle, c.reading, c.writing);
}

void Reactor::read_arrival(Connection& c) {
  const Arrival arrival = std::exchange(c.arrival, {});
  if (c.parser.has_pending()) {
    put_aside(c, arrival, true);
    read_ahead(c);
  } else {
    lent_.push_back(arrival.buffer);
    count_received(c, arrival.n);
    parse(c, arrival.data, arrival.data + arrival.n);
    // Behind it are later arrivals, or what the poller has told of while this stood in the list.
    if (!c.ahead.empty() || !c.streamed) remember_unread(c);
  }
  if (c.closing) return;
  // Who sends much is read by ourselves: to where it stays, and no more of it than a turn takes.
  if (arrival.n == Ring::kBuffer || !c.ahead.empty() || c.parser.reading_big() || c.guesses_shape()) {
    watch(c);
  }
}

// Copies what arrived to Connection::ahead. first: the rest of it came later.
void Reactor::put_aside(Connection& c, const Arrival& arrival, bool first) {
  count_received(c, arrival.n);
  c.ahead.emplace(first ? c.ahead.begin() : c.ahead.end(), arrival.data, arrival.n);
  c.ahead_bytes += arrival.n;
  ring_.give_back(arrival.buffer);
}

// After a read that has emptied the socket.
void Reactor::note_steady(Connection& c) {
  if (c.parser.has_pending() || c.guesses_shape() || c.ended) {
    c.steady = 0;
    return;
  }
  if (c.steady < c.steady_enough) {
    c.steady++;
    return;
  }
  if (!ring_.streams() || io_threads_.size() > 1 || c.closing || !c.reading || c.writing ||
      c.socket.transport() != nullptr || c.replica != nullptr || c.flags.primary || ring_.room() <= 1 ||
      !poller_->wait_by(this)) {
    return;
  }
  poller_->ignore(c.handle);
  ring_.stream(tag_of(c), c.socket.fd());
  c.streamed = true;
  streams_++;
}

void Reactor::watch(Connection& c) {
  end_stream(c);
  poller_->watch(c.handle, c.reading, c.writing);
}

// What has been received is read later, if anybody reads on.
void Reactor::end_stream(Connection& c) {
  if (c.streamed) {
    c.steady = 0;
    c.steady_enough = std::min<uint16_t>(2 * c.steady_enough, kNeverSteady);
  }
  while (c.streamed) {
    if (ring_.room() == 0) run_ring();
    ring_.cancel(tag_of(c));
    wait_ring(1);
  }
  if (c.arrival.data != nullptr) put_aside(c, std::exchange(c.arrival, {}), true);
}

void Reactor::give_up() {
  for (auto& [id, c] : connections_) {
    if (!c->closing && (c->streamed || c->arrival.data != nullptr)) watch(*c);
  }
}

void Reactor::return_buffers(size_t from) {
  for (size_t i = from; i < lent_.size(); i++) ring_.give_back(lent_[i]);
  lent_.resize(from);
}

// ------------------------------------------------------------------ waiting

// Its replies are one call's, or what is left of them can follow at once.
bool Reactor::leaves_plainly(const Connection& c) {
  return !c.closing && !c.writing && !c.flags.close_after_reply && c.socket.transport() == nullptr &&
         (c.replica == nullptr || c.replica->streams());
}

// Leaves the replies to wait(), if the loop waits next and nothing is to be done before. What a turn does
// behind its replies is then done behind the wait. False: nothing has happened.
bool Reactor::leave_with_wait() {
  const size_t count = flushing_.size();
  if (streams_ == 0 || count == 0 || halted_ || !poller_->waits_next() || count >= ring_.room() ||
      io_threads_.size() > 1 || !closing_.empty() || !postponed_.empty() || dataset_ != nullptr ||
      engine_->core.settings.maxmemory_clients != 0 || !engine_->at_rest() ||
      !std::all_of(flushing_.begin(), flushing_.end(),
                   [](const Connection* c) { return leaves_plainly(*c); })) {
    return false;
  }
  noted_.assign(count, {});
  for (size_t i = 0; i < count; i++) {
    const Connection& c = *flushing_[i];
    iovec* const parts = ring_.room_for_parts();
    const int n = first_parts(c, parts);
    size_t bytes = 0;
    for (int part = 0; part < n; part++) bytes += parts[part].iov_len;
    if (n > 0) {
      ring_.send_whole(call_tag(i), c.socket.fd(), parts, n);
      // Unless we hear otherwise.
      noted_[i].n = static_cast<ssize_t>(bytes);
    }
    // The rest follows at once.
    if (bytes < c.out.bytes() + (c.replica == nullptr ? 0 : c.replica->behind())) poller_->wake();
  }
  if (!unread_.empty()) poller_->wake();
  leaving_ = true;
  return true;
}

bool Reactor::wait(int set, int ms) {
  if (!poller_watched_) ring_.watch(kPollerTag, set);
  poller_watched_ = true;
  const uint32_t us = std::exchange(gather_us_, 0);
  if (us > 0 && ms != 0) {
    ring_.gather(gathering_.enough(), us, [this](const Ring::Result& r) { take(r); });
  } else {
    wait_ring(ms);
  }
  if (leaving_) {
    leaving_ = false;
    take_sent();
    finish_replies();
    clean_up();
    in_turn_ = false;
  }
  if (!unread_.empty()) poller_->wake();
  return std::exchange(poller_ready_, false);
}

}  // namespace kvasir
