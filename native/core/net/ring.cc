#include "net/ring.h"

#include <poll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <bitset>
#include <cerrno>
#include <cstring>
#include <utility>
#include <vector>

namespace kvasir {

namespace io_uring {

// The kernel's interface, which it keeps as it is; headers of older systems lack parts of it.
// Source: include/uapi/linux/io_uring.h.
struct Submission {
  uint8_t opcode, flags;
  uint16_t io_priority;
  int32_t fd;
  uint64_t offset, address;
  uint32_t length, operation_flags;
  uint64_t user_data;
  uint16_t buffer_group, personality;
  int32_t other_fd;
  uint64_t rest[2];
};
struct Completion {
  uint64_t user_data;
  int32_t result;
  uint32_t flags;
};
struct SubmissionOffsets {
  uint32_t head, tail, ring_mask, ring_entries, flags, dropped, array, reserved;
  uint64_t user_address;
};
struct CompletionOffsets {
  uint32_t head, tail, ring_mask, ring_entries, overflow, entries, flags, reserved;
  uint64_t user_address;
};
struct Parameters {
  uint32_t submissions, completions, flags, cpu, idle, features, workers, reserved[3];
  SubmissionOffsets sq;
  CompletionOffsets cq;
};
struct Buffer {
  uint64_t address;
  uint32_t length;
  uint16_t id;
  uint16_t tail;  // of the whole ring of buffers, in the first one's place
};
struct BufferRing {
  uint64_t address;
  uint32_t entries;
  uint16_t group, flags;
  uint64_t reserved[3];
};
struct RingIndex {
  uint32_t index, reserved;
  uint64_t fd;
};
struct WaitArgument {
  uint64_t signal_mask;
  uint32_t signal_mask_size, least_us;
  uint64_t timeout;
};
struct Timeout {
  int64_t seconds, nanoseconds;
};
static_assert(sizeof(Submission) == 64 && sizeof(Completion) == 16 && sizeof(Parameters) == 120);
static_assert(sizeof(Buffer) == 16 && sizeof(BufferRing) == 40 && sizeof(WaitArgument) == 24);

constexpr uint8_t kPoll = 6, kSendMessage = 9, kCancel = 14, kSend = 26, kReceive = 27;
constexpr uint8_t kSelectBuffer = 1U << 5, kQuietSuccess = 1U << 6;  // of a submission
constexpr uint16_t kMultishot = 1U << 1;                             // of a submission to receive
constexpr uint32_t kHasBuffer = 1U << 0, kGoesOn = 1U << 1;          // of a completion
constexpr uint32_t kCompletionsGiven = 1U << 3, kSingleIssuer = 1U << 12, kDeferTaskrun = 1U << 13,
                   kNoArray = 1U << 16;
constexpr uint32_t kGetEvents = 1U << 0, kExtended = 1U << 3, kByIndex = 1U << 4;
constexpr uint32_t kRegisterRings = 20, kForgetRings = 21, kRegisterBuffers = 22;
constexpr off_t kRingOffset = 0, kEntriesOffset = 0x10000000;
constexpr long kSetup = 425, kEnter = 426, kRegister = 427;  // system calls; on all architectures

constexpr uint32_t kMost = 256;             // operations of a batch
constexpr uint32_t kPartsOfAll = 4 * 1024;  // that all of them send
constexpr uint32_t kCompletions = 1024;
constexpr uint32_t kFirstBuffers = 64, kMostBuffers = 4096;

// What the lowest bits of user_data tell.
enum Kind : uint8_t { kCall, kQuietCall, kLasting, kInternal };

struct Mapping {
  void* at = MAP_FAILED;
  size_t size = 0;
  // fd -1: of memory that is there when it is touched.
  bool map(int fd, size_t n, off_t offset) {
    size = n;
    const int flags = fd < 0 ? MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE : MAP_SHARED | MAP_POPULATE;
    at = mmap(nullptr, n, PROT_READ | PROT_WRITE, flags, fd, offset);
    return at != MAP_FAILED;
  }
  ~Mapping() {
    if (at != MAP_FAILED) munmap(at, size);
  }
  template <class T>
  [[nodiscard]] T* find(size_t offset) const {
    return reinterpret_cast<T*>(static_cast<char*>(at) + offset);
  }
};

// Where streams receive. The kernel takes them in the order in which they were given, so as few as will do go
// round: what they cover stays in cache.
class Buffers {
 public:
  bool open(int ring) {
    if (!entries_.map(-1, kMostBuffers * sizeof(Buffer), 0)) return false;
    if (!memory_.map(-1, size_t{kMostBuffers} * Ring::kBuffer, 0)) return false;
    BufferRing r{};
    r.address = reinterpret_cast<uintptr_t>(entries_.at);
    r.entries = kMostBuffers;
    if (syscall(kRegister, ring, kRegisterBuffers, &r, 1) != 0) return false;
    grow(kFirstBuffers);
    return true;
  }
  [[nodiscard]] char* at(uint16_t id) const { return memory_.find<char>(size_t{id} * Ring::kBuffer); }
  [[nodiscard]] size_t size() const { return memory_.size; }
  void lend() { peak_ = std::max(peak_, ++lent_); }
  void give_back(uint16_t id) {
    lent_--;
    if (surplus_ == 0) {
      add(id);
      publish();
      return;
    }
    surplus_--;
    round_--;
    spare_.push_back(id);
    in_use_.reset(id);
    release_page(id);
  }
  void grow(uint32_t n) {
    surplus_ = 0;
    for (; n > 0 && round_ < kMostBuffers; n--) {
      if (spare_.empty()) spare_.push_back(made_++);
      in_use_.set(spare_.back());
      add(spare_.back());
      spare_.pop_back();
      round_++;
    }
    publish();
  }
  // There were too few: for all who say so at the same time it is one lack, and memory that is touched for
  // the first time makes a receive twice as expensive.
  void note_lack() { lacking_ = true; }
  void end_lack() {
    if (std::exchange(lacking_, false)) grow(round_);
  }
  void trim() {
    const uint32_t keep = std::max(kFirstBuffers, 2 * peak_);
    surplus_ = round_ > keep ? round_ - keep : 0;
    peak_ = lent_;
  }

 private:
  // The kernel discards whole pages, and a page may hold several buffers. All of them must be unused.
  void release_page(uint16_t id) {
    static const size_t per_page = std::max<size_t>(1, sysconf(_SC_PAGESIZE) / Ring::kBuffer);
    const size_t first = id - id % per_page;
    for (size_t i = first; i < first + per_page; i++) {
      if (in_use_[i]) return;
    }
    madvise(at(first), per_page * Ring::kBuffer, MADV_DONTNEED);
  }
  void add(uint16_t id) {
    // Not the whole entry: the first one holds the tail.
    Buffer& b = *entries_.find<Buffer>((tail_++ & (kMostBuffers - 1)) * sizeof(Buffer));
    b.address = reinterpret_cast<uintptr_t>(at(id));
    b.length = Ring::kBuffer;
    b.id = id;
  }
  void publish() {
    std::atomic_ref<uint16_t>(entries_.find<Buffer>(0)->tail).store(tail_, std::memory_order_release);
  }
  Mapping entries_, memory_;
  uint16_t tail_ = 0;
  uint16_t made_ = 0;
  std::vector<uint16_t> spare_;
  std::bitset<kMostBuffers> in_use_;  // with the kernel or lent
  uint32_t round_ = 0;                // that go round
  uint32_t surplus_ = 0;              // thereof, those that need not
  uint32_t lent_ = 0, peak_ = 0;
  bool lacking_ = false;
};

}  // namespace io_uring

using namespace io_uring;

struct Ring::State {
  int fd = -1;
  int entered = -1;  // what enters it: its index among this thread's rings, which is found faster, or fd
  uint32_t by_index = 0;
  Mapping rings, entries;
  uint32_t *sq_tail = nullptr, *cq_head = nullptr, *cq_tail = nullptr;
  uint32_t sq_mask = 0, cq_mask = 0;
  Submission* submissions = nullptr;
  const Completion* completions = nullptr;
  Buffers buffers;
  bool streams = false;
  uint32_t queued = 0;   // operations that the kernel has not seen
  uint32_t calls = 0;    // without a result so far
  uint32_t lasting = 0;  // results of the others that the last reap() found
  uint32_t parts_used = 0;
  msghdr messages[kMost];
  iovec parts[kPartsOfAll];

  ~State() {
    if (by_index != 0) {
      // It would outlive its descriptor.
      RingIndex index{static_cast<uint32_t>(entered), 0, 0};
      syscall(kRegister, fd, kForgetRings, &index, 1);
    }
    if (fd >= 0) ::close(fd);
  }

  // Empty: it can be used.
  std::string setup() {
    Parameters p{};
    // Linux 6.1 has the first three. What it does not know it refuses, and older ones, which could keep an
    // operation that is not to wait, refuse all.
    constexpr uint32_t flags = kCompletionsGiven | kSingleIssuer | kDeferTaskrun;
    for (const uint32_t more : {kNoArray, 0U}) {
      p = {};
      p.flags = flags | more;
      p.completions = kCompletions;
      fd = static_cast<int>(syscall(kSetup, kMost, &p));
      if (fd >= 0 || errno != EINVAL) break;
    }
    if (fd < 0) return errno == EINVAL ? "the kernel is older than 6.1" : strerror(errno);
    const size_t sq_size = p.sq.array + p.submissions * sizeof(uint32_t);
    const size_t cq_size = p.cq.entries + p.completions * sizeof(Completion);
    if (!rings.map(fd, std::max(sq_size, cq_size), kRingOffset) ||
        !entries.map(fd, p.submissions * sizeof(Submission), kEntriesOffset)) {
      return strerror(errno);
    }
    sq_tail = rings.find<uint32_t>(p.sq.tail);
    cq_head = rings.find<uint32_t>(p.cq.head);
    cq_tail = rings.find<uint32_t>(p.cq.tail);
    sq_mask = *rings.find<uint32_t>(p.sq.ring_mask);
    cq_mask = *rings.find<uint32_t>(p.cq.ring_mask);
    submissions = static_cast<Submission*>(entries.at);
    completions = rings.find<Completion>(p.cq.entries);
    if ((p.flags & kNoArray) == 0) {
      auto* const array = rings.find<uint32_t>(p.sq.array);
      for (uint32_t i = 0; i < p.submissions; i++) array[i] = i;
    }
    RingIndex index{UINT32_MAX, 0, static_cast<uint64_t>(fd)};
    const bool registered = syscall(kRegister, fd, kRegisterRings, &index, 1) == 1;
    entered = registered ? static_cast<int>(index.index) : fd;
    by_index = registered ? kByIndex : 0;
    return "";
  }

  Submission& add(uint64_t tag, Kind kind, int on, uint8_t opcode) {
    Submission& s = submissions[(*sq_tail + queued++) & sq_mask];
    s = {};
    s.opcode = opcode;
    s.fd = on;
    s.user_data = tag << 2 | kind;
    calls += kind == kCall ? 1 : 0;
    return s;
  }

  Submission& add_send(uint64_t tag, Kind kind, int to, const iovec* from, int count) {
    Submission& s = add(tag, kind, to, count == 1 ? kSend : kSendMessage);
    s.operation_flags = MSG_DONTWAIT | MSG_NOSIGNAL;
    if (count == 1) {
      s.address = reinterpret_cast<uintptr_t>(from->iov_base);
      // No call sends more.
      s.length = static_cast<uint32_t>(std::min<size_t>(from->iov_len, INT32_MAX));
      return s;
    }
    msghdr& m = messages[queued - 1];
    m = {};
    m.msg_iov = const_cast<iovec*>(from);
    m.msg_iovlen = static_cast<size_t>(count);
    parts_used += static_cast<uint32_t>(count);
    s.address = reinterpret_cast<uintptr_t>(&m);
    s.length = 1;
    return s;
  }

  // As the system call of that name. us: how long it waits for `wanted` results, not above 0: for ever;
  // looks: it does so, and sees to what goes on.
  long call(uint32_t left, uint32_t wanted, bool looks, int64_t us) const {
    if (!looks) return syscall(kEnter, entered, left, 0, by_index, nullptr, size_t{0});
    if (us <= 0) return syscall(kEnter, entered, left, wanted, kGetEvents | by_index, nullptr, size_t{0});
    const Timeout timeout{us / 1000000, us % 1000000 * 1000};
    const WaitArgument argument{0, 0, 0, reinterpret_cast<uintptr_t>(&timeout)};
    return syscall(kEnter, entered, left, wanted, kGetEvents | kExtended | by_index, &argument,
                   sizeof argument);
  }

  void take(const Completion& c, TakeOne one, const void* to) {
    const auto kind = static_cast<Kind>(c.user_data & 3);
    if (kind == kInternal) return;
    Result r{c.user_data >> 2, c.result, (c.flags & kGoesOn) == 0, nullptr, 0};
    if (kind == kLasting) {
      lasting++;
      if ((c.flags & kHasBuffer) != 0) {
        r.buffer = static_cast<uint16_t>(c.flags >> 16);
        r.data = buffers.at(r.buffer);
        buffers.lend();
      } else if (c.result == -ENOBUFS) {
        buffers.note_lack();
      }
    } else if (kind == kCall) {
      calls--;
    }
    one(to, r);
  }

  void reap(TakeOne one, const void* to) {
    lasting = 0;
    uint32_t head = *cq_head;
    const uint32_t tail = std::atomic_ref<uint32_t>(*cq_tail).load(std::memory_order_acquire);
    for (; head != tail; head++) take(completions[head & cq_mask], one, to);
    std::atomic_ref<uint32_t>(*cq_head).store(head, std::memory_order_release);
    buffers.end_lack();
  }

  // Takes back the last `left` operations, which the kernel has not looked at.
  void take_back(uint32_t left, TakeOne one, const void* to) {
    const uint32_t tail = *sq_tail;
    *sq_tail = tail - left;
    for (uint32_t i = tail - left; i != tail; i++) {
      take({submissions[i & sq_mask].user_data, -ECANCELED, 0}, one, to);
    }
  }
};

Ring::Ring() = default;
Ring::~Ring() = default;

std::string Ring::open() {
  auto state = std::make_unique<State>();
  std::string error = state->setup();
  if (!error.empty()) return error;
  state_ = std::move(state);
  if (!state_->buffers.open(state_->fd)) return error;
  // No manual promises what send_whole() relies on, so it is tried: a send that the socket takes in part has
  // failed, is not continued, and tells how far it came.
  int pair[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) return error;
  iovec* const part = room_for_parts();
  *part = {state_->buffers.at(0), state_->buffers.size()};
  send_whole(0, pair[0], part, 1);
  run([this](const Result& r) {
    state_->streams = r.n > 0 && static_cast<size_t>(r.n) < state_->buffers.size();
  });
  ::close(pair[0]);
  ::close(pair[1]);
  return error;
}

void Ring::close() { state_.reset(); }

bool Ring::streams() const { return state_ != nullptr && state_->streams; }

size_t Ring::room() const {
  return std::min(kMost - state_->queued, (kPartsOfAll - state_->parts_used) / kParts);
}

void Ring::receive(uint64_t tag, int fd, char* p, size_t n) {
  Submission& s = state_->add(tag, kCall, fd, kReceive);
  s.address = reinterpret_cast<uintptr_t>(p);
  s.length = static_cast<uint32_t>(n);
  s.operation_flags = MSG_DONTWAIT;
}

iovec* Ring::room_for_parts() { return state_->parts + state_->parts_used; }

void Ring::send(uint64_t tag, int fd, const iovec* parts, int count) {
  state_->add_send(tag, kCall, fd, parts, count);
}

void Ring::send_whole(uint64_t tag, int fd, const iovec* parts, int count) {
  Submission& s = state_->add_send(tag, kQuietCall, fd, parts, count);
  s.operation_flags |= MSG_WAITALL;
  s.flags = kQuietSuccess;
}

void Ring::stream(uint64_t tag, int fd) {
  Submission& s = state_->add(tag, kLasting, fd, kReceive);
  s.io_priority = kMultishot;
  s.flags = kSelectBuffer;
}

void Ring::give_back(uint16_t buffer) { state_->buffers.give_back(buffer); }

void Ring::watch(uint64_t tag, int fd) { state_->add(tag, kLasting, fd, kPoll).operation_flags = POLLIN; }

void Ring::cancel(uint64_t tag) {
  Submission& s = state_->add(0, kInternal, -1, kCancel);
  s.address = tag << 2 | kLasting;
  s.flags = kQuietSuccess;
}

void Ring::trim() { state_->buffers.trim(); }

void Ring::enter(uint32_t results, int64_t us, TakeOne one, const void* take, bool waits) {
  State& s = *state_;
  uint32_t left = std::exchange(s.queued, 0);
  s.parts_used = 0;
  std::atomic_ref<uint32_t>(*s.sq_tail).store(*s.sq_tail + left, std::memory_order_release);
  // As a rule once: the kernel takes all operations, and the calls are done when it returns.
  while (left > 0 || s.calls > 0 || waits) {
    const long taken = s.call(left, s.calls + (waits ? results : 0), waits || left == 0, waits ? us : -1);
    if (taken > 0) {
      left -= static_cast<uint32_t>(taken);
    } else if (left > 0 && (taken == 0 || errno != EINTR)) {
      // Short of memory, as a rule.
      s.take_back(std::exchange(left, 0), one, take);
    }
    s.reap(one, take);
    // Who takes a part only has not waited.
    waits = waits && left > 0 && s.lasting == 0;
  }
}

}  // namespace kvasir
