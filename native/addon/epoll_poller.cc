#include "epoll_poller.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>
#include <vector>

#include "base/prefetch.h"
#include "net/turn/busy_poll.h"

namespace kvasir {

namespace {

// Events per epoll_wait(). The kernel reports ready descriptors round-robin, so those left out come first in
// the next call.
constexpr int kMaxEvents = 1024;

}  // namespace

struct Watch {
  int fd;
  Pollable* target;  // nullptr: removed
  EpollPoller* poller;
  uint32_t edge;  // EPOLLET or 0
  bool ignored = false;
  bool parked = false;  // ignored until its poller is no longer frozen
  bool reads = true, writes = false;

  [[nodiscard]] epoll_event event(bool read, bool write) {
    epoll_event ev{};
    // EPOLLRDHUP reports a disconnect to a watcher that does not read, and tells an edge-triggered one that
    // EOF directly follows the data.
    ev.events =
        (read ? EPOLLIN : 0U) | (!read || edge != 0 ? EPOLLRDHUP : 0U) | (write ? EPOLLOUT : 0U) | edge;
    ev.data.ptr = this;
    return ev;
  }
};

// The epoll set of one libuv loop, and the handles that tie the set to that loop. Lives as long as a poller
// uses it.
class EpollHub : public std::enable_shared_from_this<EpollHub> {
 public:
  static std::shared_ptr<EpollHub> of(uv_loop_t* loop, bool owns_thread);
  std::shared_ptr<EpollHub> for_auxiliary();
  ~EpollHub();
  EpollHub(uv_loop_t* loop, bool owns_thread);
  EpollHub(const EpollHub&) = delete;
  EpollHub& operator=(const EpollHub&) = delete;

  void join(EpollPoller* p) { pollers_.push_back(p); }
  void leave(EpollPoller* p) {
    std::replace(pollers_.begin(), pollers_.end(), p, static_cast<EpollPoller*>(nullptr));
  }
  Watch* add(EpollPoller* poller, int fd, Pollable* target, bool edge) const;
  void watch(Watch* w, bool read, bool write);
  void remove(Watch* w);
  void ignore(Watch* w);
  void watch_parked(const EpollPoller* poller);
  // Whether a single server owns the thread, and so decides how the thread waits.
  [[nodiscard]] bool alone() const {
    return owns_thread_ && (pollers_.size() == 1 ||
                            (pollers_.size() == 2 && pollers_[1] != nullptr && pollers_[1]->auxiliary_));
  }
  // Dispatches ready events without waiting, ignoring Node's loop. Must not be called during a dispatch.
  void poll() { dispatch(epoll_wait(epoll_, events_, kMaxEvents, 0)); }
  [[nodiscard]] uint64_t now_ms() const { return uv_now(loop_); }

 private:
  // Freed when libuv has closed every handle that was opened.
  struct Handles {
    uv_prepare_t prepare;
    uv_idle_t idle;    // on an owned thread
    uv_poll_t poll;    // on a shared thread
    uv_timer_t timer;  // on a shared thread
    EpollHub* hub;
    std::vector<uv_handle_t*> opened;
    size_t closed_count = 0;
    template <class Handle>
    void adopt(Handle* handle) {
      handle->data = this;
      uv_unref(opened.emplace_back(reinterpret_cast<uv_handle_t*>(handle)));
    }
    static void closed(uv_handle_t* h) {
      auto* self = static_cast<Handles*>(h->data);
      if (++self->closed_count == self->opened.size()) delete self;
    }
  };

  void on_prepare();
  void on_readable();
  // Runs turns until Node's loop has work.
  void run_owned();
  // Runs one turn and tells Node's loop when the next is due.
  void run_shared();
  void set_timer();
  int timeout_ms(int ms);
  int wait(int ms);
  bool dispatch(int n);
  void unpark(Watch* w);
  // `after_js`: JavaScript has run since the last turn.
  void run_turns(bool after_js);

  uv_loop_t* loop_;
  int epoll_;
  Handles* handles_;
  bool owns_thread_;
  bool readable_ = false;  // Node's loop has reported events in our set
  bool runs_in_poll_phase_ = false;
  std::weak_ptr<EpollHub> auxiliary_;
  BusyPoll busy_poll_;
  std::vector<EpollPoller*> pollers_;  // nullptr for one that has been destroyed
  std::vector<Watch*> removed_;        // freed once no pending event can refer to them
  std::vector<Watch*> parked_;
  epoll_event events_[kMaxEvents];
};

std::shared_ptr<EpollHub> EpollHub::of(uv_loop_t* loop, bool owns_thread) {
  // Node has one loop per thread.
  static thread_local std::weak_ptr<EpollHub> current;
  std::shared_ptr<EpollHub> hub = current.lock();
  if (!hub || hub->loop_ != loop) {
    hub = std::make_shared<EpollHub>(loop, owns_thread);
    current = hub;
  }
  return hub;
}

std::shared_ptr<EpollHub> EpollHub::for_auxiliary() {
  if (owns_thread_) return shared_from_this();
  std::shared_ptr<EpollHub> hub = auxiliary_.lock();
  if (!hub) {
    hub = std::make_shared<EpollHub>(loop_, false);
    hub->runs_in_poll_phase_ = true;
    uv_prepare_stop(&hub->handles_->prepare);
    auxiliary_ = hub;
  }
  return hub;
}

EpollHub::EpollHub(uv_loop_t* loop, bool owns_thread)
    : loop_(loop), epoll_(epoll_create1(EPOLL_CLOEXEC)), handles_(new Handles), owns_thread_(owns_thread) {
  handles_->hub = this;
  uv_prepare_init(loop, &handles_->prepare);
  handles_->adopt(&handles_->prepare);
  uv_prepare_start(&handles_->prepare,
                   [](uv_prepare_t* h) { static_cast<Handles*>(h->data)->hub->on_prepare(); });
  if (owns_thread) {
    epoll_event ev{};
    ev.events = EPOLLIN;
    ev.data.ptr = nullptr;
    epoll_ctl(epoll_, EPOLL_CTL_ADD, uv_backend_fd(loop), &ev);
    uv_idle_init(loop, &handles_->idle);
    handles_->adopt(&handles_->idle);
    return;
  }
  uv_timer_init(loop, &handles_->timer);
  handles_->adopt(&handles_->timer);
  // Without an epoll set (out of descriptors), add() fails and the server does not start.
  if (epoll_ < 0 || uv_poll_init(loop, &handles_->poll, epoll_) != 0) return;
  handles_->adopt(&handles_->poll);
  uv_poll_start(&handles_->poll, UV_READABLE, [](uv_poll_t* h, int /*status*/, int /*events*/) {
    static_cast<Handles*>(h->data)->hub->on_readable();
  });
}

EpollHub::~EpollHub() {
  for (Watch* w : removed_) delete w;
  for (uv_handle_t* handle : handles_->opened) uv_close(handle, Handles::closed);
  close(epoll_);
}

Watch* EpollHub::add(EpollPoller* poller, int fd, Pollable* target, bool edge) const {
  auto* w = new Watch{fd, target, poller, edge ? static_cast<uint32_t>(EPOLLET) : 0U};
  epoll_event ev = w->event(true, false);
  if (epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &ev) != 0) {
    delete w;
    return nullptr;
  }
  return w;
}

void EpollHub::watch(Watch* w, bool read, bool write) {
  unpark(w);
  w->reads = read;
  w->writes = write;
  epoll_event ev = w->event(read, write);
  epoll_ctl(epoll_, std::exchange(w->ignored, false) ? EPOLL_CTL_ADD : EPOLL_CTL_MOD, w->fd, &ev);
}

void EpollHub::unpark(Watch* w) {
  if (std::exchange(w->parked, false)) std::erase(parked_, w);
}

// Adding a descriptor to the set reports its present state, so no edge is lost.
void EpollHub::watch_parked(const EpollPoller* poller) {
  for (Watch* w : std::vector(parked_)) {
    if (w->poller == poller) watch(w, w->reads, w->writes);
  }
}

void EpollHub::ignore(Watch* w) {
  unpark(w);
  if (!std::exchange(w->ignored, true)) epoll_ctl(epoll_, EPOLL_CTL_DEL, w->fd, nullptr);
}

void EpollHub::remove(Watch* w) {
  ignore(w);
  w->target = nullptr;
  removed_.push_back(w);
}

// Shortens a wait of `ms` to the earliest deadline of a poller. -1: no limit.
int EpollHub::timeout_ms(int ms) {
  const uint64_t now = now_ms();
  for (const EpollPoller* p : pollers_) {
    if (p == nullptr || p->frozen_) continue;
    if (p->waking_) return 0;
    if (p->due_ms_ == 0) continue;
    const int left = p->due_ms_ <= now ? 0 : static_cast<int>(std::min<uint64_t>(p->due_ms_ - now, 1U << 30));
    if (ms < 0 || left < ms) ms = left;
  }
  return ms;
}

// Waits for events, perhaps after busy polling. The timeout and the result are those of epoll_wait().
int EpollHub::wait(int ms) {
  const uint32_t limit_us = alone() && pollers_[0] != nullptr ? pollers_[0]->busy_poll_us_ : 0;
  const int n = busy_poll_.wait(
      ms, limit_us, [this](int timeout) { return epoll_wait(epoll_, events_, kMaxEvents, timeout); });
  if (n > 0) busy_poll_.note_client(events_[0].data.ptr);
  return n;
}

// Passes the first `n` events to their targets. Returns true if Node's loop has work.
bool EpollHub::dispatch(int n) {
  bool node = false;
  for (int i = 0; i < n; i++) {
    if (i + 2 < n) prefetch(events_[i + 2].data.ptr);
    auto* w = static_cast<Watch*>(events_[i].data.ptr);
    if (w == nullptr) {
      node = true;
      continue;
    }
    if (w->target == nullptr) continue;
    if (w->poller->frozen_) [[unlikely]] {
      ignore(w);
      parked_.emplace_back(w)->parked = true;
      continue;
    }
    const uint32_t ready = events_[i].events;
    w->poller->waking_ = true;
    const AccountScope scope(w->poller->account_);
    // An error or EOF counts as readable. A read reports it after the data that preceded it.
    w->target->on_ready({.readable = (ready & ~static_cast<uint32_t>(EPOLLOUT)) != 0,
                         .writable = (ready & EPOLLOUT) != 0,
                         .ended = (ready & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0});
  }
  return node;
}

void EpollHub::run_turns(bool after_js) {
  const uint64_t now = now_ms();
  // A turn may destroy its poller, or others.
  for (size_t i = 0; i < pollers_.size(); i++) {
    EpollPoller* p = pollers_[i];
    if (p == nullptr || p->frozen_) continue;
    if (p->due_ms_ != 0 && p->due_ms_ <= now) {
      p->due_ms_ = 0;
      p->waking_ = true;
    }
    if (!p->waking_ && !(after_js && p->called_)) continue;
    p->waking_ = p->called_ = false;
    const AccountScope scope(p->account_);
    const std::function<void()> turn = p->turn_;
    turn();
  }
  pollers_.erase(std::remove(pollers_.begin(), pollers_.end(), nullptr), pollers_.end());
  for (Watch* w : removed_) delete w;
  removed_.clear();
}

void EpollHub::on_prepare() {
  // The last poller may be destroyed during its turn.
  const std::shared_ptr<EpollHub> alive = shared_from_this();
  uv_update_time(loop_);
  if (owns_thread_) {
    run_owned();
  } else {
    run_shared();
  }
}

void EpollHub::on_readable() {
  if (!runs_in_poll_phase_) {
    readable_ = true;
    return;
  }
  const std::shared_ptr<EpollHub> alive = shared_from_this();
  // Their sockets are edge-triggered, so each is reported once.
  for (int n = kMaxEvents; n == kMaxEvents;) {
    n = epoll_wait(epoll_, events_, kMaxEvents, 0);
    dispatch(n);
  }
  run_turns(false);
}

void EpollHub::run_shared() {
  if (std::exchange(readable_, false)) poll();
  run_turns(true);
  // The turns of each set may give the other one work, so both timers are set after all of them.
  if (const std::shared_ptr<EpollHub> auxiliary = auxiliary_.lock()) {
    auxiliary->run_turns(false);
    auxiliary->set_timer();
  }
  set_timer();
}

void EpollHub::set_timer() {
  uv_update_time(loop_);
  const int ms = timeout_ms(-1);
  if (ms >= 0) uv_timer_start(&handles_->timer, [](uv_timer_t*) {}, static_cast<uint64_t>(ms), 0);
}

void EpollHub::run_owned() {
  uv_idle_stop(&handles_->idle);
  // If the thread has only one server, its memory account is selected once here instead of for every event.
  const AccountScope scope(alone() && pollers_[0] != nullptr ? pollers_[0]->account_
                                                             : MemoryAccount::current());
  bool after_js = true;
  while (!pollers_.empty()) {
    const bool due = uv_backend_timeout(loop_) == 0;
    // A bus message takes full effect in an immediate, which must precede the reactor's next turn.
    if (due && !after_js) break;
    const int n = wait(due ? 0 : timeout_ms(uv_backend_timeout(loop_)));
    uv_update_time(loop_);
    const bool node = dispatch(n);
    run_turns(std::exchange(after_js, false));
    if (node || due) break;
  }
  uv_idle_start(&handles_->idle, [](uv_idle_t*) {});
}

EpollPoller::EpollPoller(uv_loop_t* loop, bool owns_thread, std::function<void()> turn)
    : hub_(EpollHub::of(loop, owns_thread)), turn_(std::move(turn)) {
  hub_->join(this);
}

EpollPoller::EpollPoller(const EpollPoller* server, std::function<void()> turn)
    : hub_(server->hub_->for_auxiliary()), turn_(std::move(turn)), auxiliary_(true) {
  hub_->join(this);
}

EpollPoller::~EpollPoller() { hub_->leave(this); }

Poller::Handle EpollPoller::add(int fd, Pollable* target, bool edge) {
  return hub_->add(this, fd, target, edge);
}
void EpollPoller::watch(Handle h, bool read, bool write) { hub_->watch(static_cast<Watch*>(h), read, write); }
void EpollPoller::remove(Handle h) { hub_->remove(static_cast<Watch*>(h)); }
void EpollPoller::ignore(Handle h) { hub_->ignore(static_cast<Watch*>(h)); }
void EpollPoller::set_frozen(bool frozen) {
  frozen_ = frozen;
  if (!frozen) hub_->watch_parked(this);
}
void EpollPoller::poll() { hub_->poll(); }
// uv_now() is cached from the start of the turn, so using it would wake too early.
void EpollPoller::wake_after(uint64_t ms) { due_ms_ = uv_hrtime() / 1000000 + ms; }

}  // namespace kvasir
