#include "base/stack_trace.h"

#include <cstdio>

#if defined(__GLIBC__)
#include <execinfo.h>
#else
#include <dlfcn.h>
#include <unwind.h>
#endif

namespace kvasir {

constexpr int kMaxStackFrames = 100;

#if defined(__GLIBC__)

void prepare_stack_trace() {
  void* frame[1];
  backtrace(frame, 1);
}

void write_stack_trace(int fd) {
  void* frames[kMaxStackFrames];
  backtrace_symbols_fd(frames, backtrace(frames, kMaxStackFrames), fd);
}

#else

// The unwinder is linked in.
void prepare_stack_trace() {}

void write_stack_trace(int fd) {
  struct Trace {
    int fd, frames;
  } state{fd, 0};
  const auto write_frame = [](_Unwind_Context* context, void* argument) {
    auto& trace = *static_cast<Trace*>(argument);
    char* const address = reinterpret_cast<char*>(_Unwind_GetIP(context));
    Dl_info info{};
    if (dladdr(address, &info) != 0) {
      dprintf(trace.fd, "%s(+%#tx)", info.dli_fname, address - static_cast<char*>(info.dli_fbase));
    }
    dprintf(trace.fd, "[%p]\n", static_cast<void*>(address));
    return ++trace.frames < kMaxStackFrames ? _URC_NO_REASON : _URC_END_OF_STACK;
  };
  _Unwind_Backtrace(write_frame, &state);
}

#endif

}  // namespace kvasir
