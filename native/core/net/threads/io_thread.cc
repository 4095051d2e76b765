#include "net/threads/io_thread.h"

#include <pthread.h>
#include <sys/epoll.h>

#include <string>

#include "base/threads/signals_blocked.h"
#include "net/turn/busy_poll.h"

namespace kvasir {

namespace {

constexpr int kEventsPerWait = 256;
// Reports are posted in batches, so that the main thread starts on them while other sockets are read. Smaller
// batches would wake it too often.
constexpr size_t kReportsPerBatch = 32;

bool watch_input(int epoll, int fd, IoChannel* channel) {
  epoll_event event{};
  event.events = EPOLLIN | EPOLLRDHUP | EPOLLET;
  event.data.ptr = channel;
  return epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

}  // namespace

IoThread::IoThread(size_t number, const IoSettings* settings, Mailbox<IoReport>* reports,
                   IoThreadCounters* counters)
    : settings_(*settings), reports_(*reports), counters_(*counters), epoll_(epoll_create1(EPOLL_CLOEXEC)) {
  if (epoll_.fd() < 0 || !watch_input(epoll_.fd(), tasks_.fd(), nullptr)) {
    throw std::system_error(errno, std::generic_category());
  }
  const SignalsBlocked blocked;
  thread_ = std::thread([this, &account = MemoryAccount::current()] { run(account); });
  pthread_setname_np(thread_.native_handle(), ("io_thd_" + std::to_string(number)).c_str());
}

IoThread::~IoThread() {
  stopping_.store(true);
  tasks_.wake();
  thread_.join();
}

bool IoThread::add(IoChannel* channel, int fd) {
  if (!watch_input(epoll_.fd(), fd, channel)) return false;
  channels_++;
  return true;
}

void IoThread::remove(std::shared_ptr<IoChannel> channel, int fd) {
  epoll_ctl(epoll_.fd(), EPOLL_CTL_DEL, fd, nullptr);
  channels_--;
  queued_.push_back({Task::Kind::kRelease, nullptr, std::move(channel)});
}

void IoThread::run(MemoryAccount& account) {
  const AccountScope scope(account, AccountScope::Thread::kOther);
  BusyPoll busy_poll;
  epoll_event events[kEventsPerWait];
  std::vector<Task> tasks;
  IoReports reports;
  std::vector<IoChannel*> pipelines;
  const auto read = [&](IoChannel& channel) {
    if (channel.read(settings_, &reports)) pipelines.push_back(&channel);
    if (reports.size() >= kReportsPerBatch) reports_.post(&reports);
  };
  while (!stopping_.load()) {
    const int n = busy_poll.wait(-1, static_cast<uint32_t>(settings_.busy_poll_us.load()),
                                 [&](int ms) { return epoll_wait(epoll_.fd(), events, kEventsPerWait, ms); });
    const uint64_t began = mono_us();
    tasks_.take(&tasks);
    for (const Task& task : tasks) {
      if (task.kind == Task::Kind::kSend) task.channel->allow_send();
    }
    // Reads come first, so that the main thread executes while the replies are sent.
    for (int i = 0; i < n; i++) {
      auto* const channel = static_cast<IoChannel*>(events[i].data.ptr);
      if (channel == nullptr) continue;
      channel->on_readable((events[i].events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0);
      read(*channel);
    }
    for (const Task& task : tasks) {
      if (task.kind != Task::Kind::kRead) continue;
      task.channel->allow_read();
      read(*task.channel);
    }
    reports_.post(&reports);
    for (const Task& task : tasks) {
      if (task.kind == Task::Kind::kSend) task.channel->send(&reports);
    }
    reports_.post(&reports);
    for (IoChannel* const channel : pipelines) channel->look_ahead(settings_);
    pipelines.clear();
    tasks.clear();
    counters_.active_us.fetch_add(mono_us() - began, std::memory_order_relaxed);
  }
}

}  // namespace kvasir
