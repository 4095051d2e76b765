#include "net/batch_io.h"

#include <algorithm>
#include <cerrno>

namespace kvasir {

namespace {

constexpr size_t kReadBufferSize = 1 << 20;  // the most that a thread reads in a turn

// Fills `parts` for the connection's first write and returns their number; 0: leave it out of the batch.
int peek_output(const Connection& c, iovec* parts) {
  if (c.closing || c.writing || c.handshaking) return 0;
  const int n = c.out.peek(parts, Ring::kParts);
  if (c.replica == nullptr) [[likely]]
    return n;
  return n == 0 && c.replica->streams() ? c.replica->reader->peek(parts, Ring::kParts) : 0;
}

}  // namespace

void BatchIo::apply_settings() {
  const size_t before = threads_.asked();
  const auto wanted = static_cast<size_t>(core_.settings.io_threads);
  if (wanted == before) return;
  if (turn_.number > 1) {
    core_.log(LogLevel::kNotice, "Changing number of IO threads from %zu to %zu.", before, wanted);
  }
  const std::string error = threads_.resize(wanted);
  if (!error.empty()) {
    core_.log(LogLevel::kWarning, "Can't create IO thread %zu, continuing with fewer threads: %s",
              threads_.size(), error.c_str());
  }
  read_buffers_.resize(threads_.size());
  for (ReadBuffer& buffer : read_buffers_) {
    if (buffer.data == nullptr) buffer.data = std::make_unique_for_overwrite<char[]>(kReadBufferSize);
  }
}

// False if the next bytes have a destination of their own or need more than a plain read.
bool BatchIo::can_batch_read(const Connection& c) const {
  return !c.closing && c.reading && !c.flags.close_after_reply && c.read_turn != turn_.number &&
         !c.multishot && !c.handshaking && c.ring_input.data == nullptr && c.buffered.empty() &&
         !c.parser.has_pending() && !c.expects_big && !c.guesses_shape();
}

void BatchIo::receive(const Batch& batch, InputArena* input, Results* results) {
  if (threads_.worth(batch.size(), core_.settings.io_threads_always_active)) {
    receive_on_threads(batch, *results);
  } else if (events_.ring().is_open() && batch.size() > 1) {
    receive_on_ring(batch, *input, *results);
  }
}

void BatchIo::receive_on_threads(const Batch& batch, Results& results) {
  const size_t count = batch.size();
  // The previous turn's input is no longer referenced.
  for (ReadBuffer& buffer : read_buffers_) buffer.used = 0;
  results.assign(count, {});
  const bool always = core_.settings.io_threads_always_active;
  threads_.share(count, always, IoThreads::Next::kSoon, [&](size_t thread, size_t i) {
    Connection& c = *batch[i];
    ReadBuffer& buffer = read_buffers_[thread];
    if (!can_batch_read(c) || buffer.used + kReadSize > kReadBufferSize) return;
    IoResult& result = results[i];
    result.data = buffer.data.get() + buffer.used;
    result.asked = kReadSize;
    const ssize_t n = c.socket.receive(result.data, kReadSize);
    result.n = n < 0 ? -errno : n;
    if (n > 0) buffer.used += static_cast<size_t>(n);
  });
  core_.counters.threaded_reads += std::ranges::count_if(results, &IoResult::called);
}

void BatchIo::receive_on_ring(const Batch& batch, InputArena& input, Results& results) {
  results.assign(batch.size(), {});
  for (size_t i = 0; i < batch.size(); i++) {
    Connection& c = *batch[i];
    if (!can_batch_read(c) || c.socket.transport() != nullptr) continue;
    if (events_.ring().room() == 0) events_.run_ring();
    IoResult& result = results[i];
    result.asked = c.batch_read_size;
    result.data = input.reserve(result.asked);
    input.commit(result.asked);
    events_.ring().receive(results[i].ring_tag(), c.socket.fd(), result.data, result.asked);
  }
  events_.run_ring();
}

void BatchIo::send(const Batch& batch, Results* results) {
  if (threads_.worth(batch.size(), core_.settings.io_threads_always_active)) {
    send_on_threads(batch, *results);
  } else if (events_.ring().is_open() && batch.size() > 1) {
    send_on_ring(batch, *results);
  }
}

void BatchIo::send_on_threads(const Batch& batch, Results& results) {
  const size_t count = batch.size();
  results.assign(count, {});
  const bool always = core_.settings.io_threads_always_active;
  threads_.share(count, always, IoThreads::Next::kLater, [&](size_t, size_t i) {
    Connection& c = *batch[i];
    iovec parts[Ring::kParts];
    const int count_of_parts = peek_output(c, parts);
    if (count_of_parts == 0) return;
    const ssize_t n = c.socket.send(parts, count_of_parts);
    results[i].n = n < 0 ? -errno : n;
  });
  core_.counters.threaded_writes += std::ranges::count_if(results, &IoResult::called);
}

void BatchIo::send_on_ring(const Batch& batch, Results& results) {
  results.assign(batch.size(), {});
  for (size_t i = 0; i < batch.size(); i++) {
    const Connection& c = *batch[i];
    if (c.socket.transport() != nullptr) continue;
    if (events_.ring().room() == 0) events_.run_ring();
    iovec* const parts = events_.ring().room_for_parts();
    const int n = peek_output(c, parts);
    if (n > 0) events_.ring().send(results[i].ring_tag(), c.socket.fd(), parts, n);
  }
  events_.run_ring();
}

bool BatchIo::queue_sends(const Batch& batch, Results* results) {
  Ring& ring = events_.ring();
  bool complete = true;
  results->assign(batch.size(), {});
  for (size_t i = 0; i < batch.size(); i++) {
    const Connection& c = *batch[i];
    iovec* const parts = ring.room_for_parts();
    const int n = peek_output(c, parts);
    size_t bytes = 0;
    for (int part = 0; part < n; part++) bytes += parts[part].iov_len;
    if (n > 0) {
      IoResult& result = (*results)[i];
      ring.send_whole(result.ring_tag(), c.socket.fd(), parts, n);
      // Only a short or failed send has a completion, which overwrites this.
      result.n = static_cast<ssize_t>(bytes);
    }
    if (bytes < c.out.bytes() + (c.replica == nullptr ? 0 : c.replica->behind())) complete = false;
  }
  return complete;
}

}  // namespace kvasir
