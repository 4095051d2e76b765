#include "base/threads/fiber.h"

#include <sys/mman.h>
#include <unistd.h>

#include <utility>

#include "base/check.h"
#include "base/sanitizers.h"

#if defined(KVASIR_ASAN)
#include <sanitizer/asan_interface.h>
#endif
#if defined(KVASIR_TSAN)
#include <sanitizer/tsan_interface.h>
#endif

namespace kvasir {

namespace {

// Saves the fake frames of the current stack in *keep; pass nullptr if the stack will not be used again.
void leave_stack([[maybe_unused]] void** keep, [[maybe_unused]] const void* to,
                 [[maybe_unused]] size_t bytes) {
#if defined(KVASIR_ASAN)
  __sanitizer_start_switch_fiber(keep, to, bytes);
#endif
}

// Call first after a switch. `kept` is what leave_stack() saved for this stack.
void enter_stack([[maybe_unused]] void* kept, [[maybe_unused]] const void** from,
                 [[maybe_unused]] size_t* bytes) {
#if defined(KVASIR_ASAN)
  __sanitizer_finish_switch_fiber(kept, from, bytes);
#endif
}

void tsan_switch([[maybe_unused]] void* to) {
#if defined(KVASIR_TSAN)
  __tsan_switch_to_fiber(to, 0);
#endif
}

}  // namespace

Fiber::Fiber(std::function<void(Fiber&)> body) : body_(std::move(body)) {
  const auto page = static_cast<size_t>(sysconf(_SC_PAGESIZE));
  map_bytes_ = page + kStackBytes;
  void* const p = mmap(nullptr, map_bytes_, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  if (p == MAP_FAILED || mprotect(p, page, PROT_NONE) != 0) abort_out_of_memory(map_bytes_);
  map_ = static_cast<char*>(p);
  own_.prepare(map_ + page, kStackBytes, [](void* self) { static_cast<Fiber*>(self)->run(); }, this);
#if defined(KVASIR_TSAN)
  own_tsan_ = __tsan_create_fiber(0);
#endif
}

Fiber::~Fiber() {
  CHECK(done_ || !started_);
#if defined(KVASIR_TSAN)
  __tsan_destroy_fiber(own_tsan_);
#endif
#if defined(KVASIR_ASAN)
  // run() never returns, so its frame would stay poisoned for the next mapping at this address.
  __asan_unpoison_memory_region(map_, map_bytes_);
#endif
  munmap(map_, map_bytes_);
}

void Fiber::run() {
  enter_stack(nullptr, &caller_stack_, &caller_stack_bytes_);
  body_(*this);
  body_ = nullptr;
  done_ = true;
  running_ = false;
  leave_stack(nullptr, caller_stack_, caller_stack_bytes_);
  tsan_switch(caller_tsan_);
  own_.switch_to(caller_);
}

void Fiber::resume() {
  CHECK(!done_ && !running_);
  started_ = true;
  running_ = true;
#if defined(KVASIR_TSAN)
  caller_tsan_ = __tsan_get_current_fiber();
#endif
  leave_stack(&caller_fake_stack_, map_ + map_bytes_ - kStackBytes, kStackBytes);
  tsan_switch(own_tsan_);
  caller_.switch_to(own_);
  enter_stack(caller_fake_stack_, nullptr, nullptr);
}

void Fiber::yield() {
  CHECK(running_);
  running_ = false;
  leave_stack(&own_fake_stack_, caller_stack_, caller_stack_bytes_);
  tsan_switch(caller_tsan_);
  own_.switch_to(caller_);
  enter_stack(own_fake_stack_, &caller_stack_, &caller_stack_bytes_);
}

}  // namespace kvasir
