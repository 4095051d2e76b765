#include "net/socket_events.h"

#include <algorithm>
#include <utility>

namespace kvasir {

namespace {

// Calls have odd tags (IoResult::ring_tag), and a multishot receive has the address of its connection.
constexpr uint64_t kPollerTag = 2;

uint64_t tag_of(const Connection& c) { return reinterpret_cast<uintptr_t>(&c); }

constexpr uint16_t kMaxMultishotThreshold = 1024;

}  // namespace

void SocketEvents::watch(Connection& c) {
  cancel_multishot(c);
  poller_->watch(c.handle, c.reading, c.writing);
}

void SocketEvents::watch_unsent(Connection& c) {
  if (c.writing || !c.socket.unsent()) return;
  c.writing = true;
  watch(c);
}

void SocketEvents::stop_watching(Connection& c) {
  cancel_multishot(c);
  if (c.handle != nullptr) poller_->remove(std::exchange(c.handle, nullptr));
}

void SocketEvents::apply_settings() {
  if (ring_wanted_ == core_.settings.io_uring) return;
  ring_wanted_ = core_.settings.io_uring;
  if (ring_.is_open()) {
    waiter_->give_up();
    ring_.close();
    poller_watched_ = false;
  }
  if (!ring_wanted_) return;
  const std::string error = ring_.open();
  if (!error.empty()) {
    core_.log(LogLevel::kVerbose, "io_uring is not available, falling back to epoll: %s", error.c_str());
  }
}

void SocketEvents::run_ring() {
  ring_.run([this](const Ring::Result& r) { on_completion(r); });
}

void SocketEvents::wait_ring(int ms) {
  ring_.wait(ms, [this](const Ring::Result& r) { on_completion(r); });
}

void SocketEvents::wait(int set, int ms, uint32_t gather_us) {
  if (!poller_watched_) ring_.watch(kPollerTag, set);
  poller_watched_ = true;
  if (gather_us > 0 && ms != 0) {
    ring_.gather(stats_.gathering().enough(), gather_us, [this](const Ring::Result& r) { on_completion(r); });
  } else {
    wait_ring(ms);
  }
}

// Runs inside the ring's completion loop, so it only records the result.
void SocketEvents::on_completion(const Ring::Result& r) {
  if ((r.tag & 1) != 0) {
    reinterpret_cast<IoResult*>(r.tag - 1)->n = r.n == -ECANCELED ? IoResult::kNotCalled : r.n;
  } else if (r.tag == kPollerTag) {
    poller_watched_ = false;
    poller_ready_ = true;
  } else {
    on_multishot_completion(*reinterpret_cast<Connection*>(r.tag), r);
  }
}

void SocketEvents::on_multishot_completion(Connection& c, const Ring::Result& r) {
  if (r.data != nullptr) {
    const RingInput input{r.data, static_cast<uint32_t>(r.n), r.buffer};
    stats_.count_read(c);
    if (c.ring_input.data == nullptr && c.buffered.empty()) {
      c.ring_input = input;
    } else {
      copy_to_buffered(c, input, false);
    }
    mark_unread(c);
  }
  if (!r.last) return;
  c.multishot = false;
  multishots_--;
  // Ended by EOF, an error or a lack of buffers: the poller takes over.
  if (!c.closing) poller_->watch(c.handle, c.reading, c.writing);
}

void SocketEvents::try_start_multishot(Connection& c) {
  if (!ring_.streams() || c.closing || !c.reading || c.writing || c.socket.transport() != nullptr ||
      c.replica != nullptr || c.flags.primary || ring_.room() <= 1 || !poller_->wait_by(waiter_)) {
    return;
  }
  poller_->ignore(c.handle);
  ring_.stream(tag_of(c), c.socket.fd());
  c.multishot = true;
  multishots_++;
}

void SocketEvents::cancel_multishot(Connection& c) {
  if (c.multishot) {
    c.complete_reads = 0;
    c.multishot_threshold = std::min<uint16_t>(2 * c.multishot_threshold, kMaxMultishotThreshold);
  }
  while (c.multishot) {
    if (ring_.room() == 0) run_ring();
    ring_.cancel(tag_of(c));
    wait_ring(1);
  }
  if (c.ring_input.data != nullptr) copy_to_buffered(c, std::exchange(c.ring_input, {}), true);
}

void SocketEvents::copy_to_buffered(Connection& c, const RingInput& input, bool first) {
  stats_.count_received(c, input.n);
  c.buffered.emplace(first ? c.buffered.begin() : c.buffered.end(), input.data, input.n);
  c.buffered_bytes += input.n;
  ring_.give_back(input.buffer);
}

void SocketEvents::release_buffers(size_t from) {
  for (size_t i = from; i < held_buffers_.size(); i++) ring_.give_back(held_buffers_[i]);
  held_buffers_.resize(from);
}

}  // namespace kvasir
