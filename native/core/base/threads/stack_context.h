// Switches between the stacks of one thread: with ucontext on glibc, and in assembly on musl, which lacks it.
#pragma once

#include <ucontext.h>

#include <cstddef>

namespace kvasir {

#if !defined(__GLIBC__)
// Pushes the callee-saved registers, stores the stack pointer in *save, and pops the frame at `load`.
extern "C" void kvasir_switch_stack(void** save, void* load);
#endif

class StackContext {
 public:
  // The next switch to this context calls entry(argument) on the given stack, which must be aligned to 16
  // bytes. `entry` must not return.
  void prepare(char* stack, size_t bytes, void (*entry)(void*), void* argument);
  // Saves the running context here and continues `next`.
  // Always inlined: ThreadSanitizer must not see a call between its own switch and this one.
  [[gnu::always_inline]] void switch_to(StackContext& next) {
#if defined(__GLIBC__)
    swapcontext(&context_, &next.context_);
#else
    kvasir_switch_stack(&stack_pointer_, next.stack_pointer_);
#endif
  }

 private:
#if defined(__GLIBC__)
  static void start(unsigned high, unsigned low);
  ucontext_t context_{};
  void (*entry_)(void*) = nullptr;
  void* argument_ = nullptr;
#else
  void* stack_pointer_ = nullptr;
#endif
};

}  // namespace kvasir
