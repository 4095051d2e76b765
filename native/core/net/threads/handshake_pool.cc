#include "net/threads/handshake_pool.h"

#include <pthread.h>
#include <sched.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <string>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "base/threads/signals_blocked.h"

namespace kvasir {

namespace {

class PlaceholderTransport final : public Transport {
 public:
  Handshake shake_hands() override { return Handshake::kGoesOn; }
  ssize_t receive(const iovec* /*parts*/, int /*count*/) override { return would_block(); }
  [[nodiscard]] bool ended() const override { return false; }
  ssize_t send(const iovec* /*parts*/, int count) override { return count == 0 ? 0 : would_block(); }
  [[nodiscard]] bool unsent() const override { return false; }
  [[nodiscard]] const std::string& error() const override { return error_; }

 private:
  static ssize_t would_block() {
    errno = EAGAIN;
    return -1;
  }
  std::string error_;
};

// exit() frees OpenSSL's global state, and a program may call it while a server is running. This object is
// constructed after OpenSSL's initialization, so its destructor runs first, and stops the handshake steps of
// all pools before that state is freed.
class HandshakeExitGuard {
 public:
  ~HandshakeExitGuard() {
    // Limits the wait for running steps. A step that takes longer is blocked in a system call.
    constexpr int kMaxWaitMs = 2000;
    exiting = true;
    for (int ms = 0; ms < kMaxWaitMs && running > 0; ms++) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }

  static Transport::Handshake step(Transport& transport) {
    running++;
    const Transport::Handshake result = exiting ? Transport::Handshake::kFailed : transport.shake_hands();
    running--;
    return result;
  }

 private:
  static inline std::atomic<bool> exiting{false};
  static inline std::atomic<int> running{0};
};

// One CPU is left to the main thread.
size_t handshake_thread_limit() {
  constexpr int kMaxThreads = 4;
  cpu_set_t cpus;
  if (sched_getaffinity(0, sizeof cpus, &cpus) != 0) return kMaxThreads;
  return static_cast<size_t>(std::clamp(CPU_COUNT(&cpus) - 1, 1, kMaxThreads));
}

}  // namespace

HandshakePool::~HandshakePool() {
  {
    const std::lock_guard lock(mutex_);
    CHECK(queue_.empty());
    stopping_ = true;
  }
  wake_.notify_all();
  for (std::thread& thread : threads_) thread.join();
  if (ended_handle_ != nullptr) poller_->remove(ended_handle_);
}

void HandshakePool::advance(Connection& c) {
  DCHECK(c.handshaking);
  if (max_threads_ == 0) max_threads_ = handshake_thread_limit();
  if (threads_.size() <= steps_in_flight_ && threads_.size() < max_threads_) add_thread();
  // add_thread() may log, and a log listener may have closed the connection.
  if (c.closing) return;
  Job& job = jobs_.try_emplace(c.id, c).first->second;
  if (job.in_flight) {
    job.more_input = true;
  } else {
    begin_step(job, c);
  }
}

void HandshakePool::begin_step(Job& job, Connection& c) {
  job.transport = c.socket.wrap(std::make_unique<PlaceholderTransport>());
  job.in_flight = true;
  job.more_input = false;
  steps_in_flight_++;
  if (job.first_step) first_steps_++;
  if (threads_.empty()) {
    job.result = job.transport->shake_hands();
    ended_inline_.push_back(&job);
    poller_->wake();
    return;
  }
  {
    const std::lock_guard lock(mutex_);
    job.position = queue_.insert(queue_.end(), &job);
    job.queued = true;
  }
  wake_.notify_one();
}

void HandshakePool::end_step(Job& job) {
  job.in_flight = false;
  steps_in_flight_--;
  if (std::exchange(job.first_step, false)) first_steps_--;
}

void HandshakePool::cancel(Connection& c) {
  const auto found = jobs_.find(c.id);
  if (found == jobs_.end()) return;
  Job& job = found->second;
  if (job.in_flight) {
    std::unique_lock lock(mutex_);
    if (!job.queued) {
      lock.unlock();
      // Only shuts the socket down. If the socket were closed, a new connection could reuse the descriptor
      // while the step still uses it.
      ::shutdown(c.socket.fd(), SHUT_RDWR);
      job.orphan = std::move(c.socket);
      return;
    }
    queue_.erase(job.position);
    end_step(job);
  }
  jobs_.erase(found);
}

void HandshakePool::collect(const std::function<void(Connection&, Transport::Handshake)>& stepped) {
  std::vector<Job*> ended;
  if (ended_ != nullptr) ended_->take(&ended);
  ended.insert(ended.end(), ended_inline_.begin(), ended_inline_.end());
  ended_inline_.clear();
  // `stepped` may close any connection. The later jobs in the list remain valid, since they still count as in
  // flight.
  for (Job* const job : ended) {
    end_step(*job);
    Connection* const c = job->connection.get();
    const uint64_t id = job->id;
    const Transport::Handshake result = job->result;
    const bool in_progress = c != nullptr && result == Transport::Handshake::kGoesOn;
    const bool again = in_progress && job->more_input;
    if (c != nullptr) c->socket.wrap(std::move(job->transport));
    if (!in_progress) jobs_.erase(id);
    if (c != nullptr) stepped(*c, result);
    if (again) advance(*c);
  }
}

void HandshakePool::add_thread() {
  static const HandshakeExitGuard exit_guard;
  try {
    if (ended_handle_ == nullptr) {
      ended_ = std::make_unique<Mailbox<Job*>>();
      ended_handle_ = poller_->add(ended_->fd(), this, true);
      if (ended_handle_ == nullptr) throw std::system_error(errno, std::generic_category());
    }
    const SignalsBlocked blocked;
    threads_.emplace_back([this, &account = MemoryAccount::current()] { run(account); });
    pthread_setname_np(threads_.back().native_handle(), "kvasir-tls");
  } catch (const std::system_error& error) {
    if (!threads_.empty()) {
      max_threads_ = threads_.size();
    } else if (!std::exchange(logged_failure_, true)) {
      core_.log(LogLevel::kWarning, "Can't create a thread for TLS handshakes, using the main thread: %s",
                error.what());
    }
  }
}

void HandshakePool::run(MemoryAccount& account) {
  const AccountScope scope(account, AccountScope::Thread::kOther);
  // With this policy the thread keeps its share of a CPU, but does not preempt the main thread that wakes it.
  const sched_param no_priority{};
  pthread_setschedparam(pthread_self(), SCHED_BATCH, &no_priority);
  std::vector<Job*> ended;
  while (true) {
    std::unique_lock lock(mutex_);
    wake_.wait(lock, [this] { return stopping_ || !queue_.empty(); });
    if (stopping_) return;
    Job* const job = queue_.front();
    queue_.pop_front();
    job->queued = false;
    lock.unlock();
    job->result = HandshakeExitGuard::step(*job->transport);
    ended.push_back(job);
    ended_->post(&ended);
  }
}

}  // namespace kvasir
