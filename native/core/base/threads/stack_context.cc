#include "base/threads/stack_context.h"

#include <algorithm>
#include <cstdint>

namespace kvasir {

#if defined(__GLIBC__)

void StackContext::prepare(char* stack, size_t bytes, void (*entry)(void*), void* argument) {
  entry_ = entry;
  argument_ = argument;
  getcontext(&context_);
  context_.uc_stack.ss_sp = stack;
  context_.uc_stack.ss_size = bytes;
  context_.uc_link = nullptr;
  const auto self = reinterpret_cast<uintptr_t>(this);
  // makecontext() passes only ints.
  makecontext(&context_, reinterpret_cast<void (*)()>(start), 2, static_cast<unsigned>(self >> 32),
              static_cast<unsigned>(self));
}

void StackContext::start(unsigned high, unsigned low) {
  const auto* self = reinterpret_cast<StackContext*>(static_cast<uintptr_t>(high) << 32 | low);
  self->entry_(self->argument_);
}

#else

// The return address of a new stack's frame: calls the frame's first word with the second as its argument.
extern "C" void kvasir_start_stack();

#if defined(__x86_64__)
constexpr size_t kFrameWords = 7, kReturnAddressWord = 6;
asm(R"(
  .pushsection .text
  .globl kvasir_switch_stack, kvasir_start_stack
  .hidden kvasir_switch_stack, kvasir_start_stack
  .p2align 4
kvasir_switch_stack:
  push %rbp
  push %rbx
  push %r15
  push %r14
  push %r13
  push %r12
  mov %rsp, (%rdi)
  mov %rsi, %rsp
  pop %r12
  pop %r13
  pop %r14
  pop %r15
  pop %rbx
  pop %rbp
  ret
kvasir_start_stack:
  .cfi_startproc
  .cfi_undefined rip
  mov %r13, %rdi
  call *%r12
  ud2
  .cfi_endproc
  .popsection
)");
#elif defined(__aarch64__)
constexpr size_t kFrameWords = 20, kReturnAddressWord = 11;
asm(R"(
  .pushsection .text
  .globl kvasir_switch_stack, kvasir_start_stack
  .hidden kvasir_switch_stack, kvasir_start_stack
  .p2align 4
kvasir_switch_stack:
  sub sp, sp, #160
  stp x19, x20, [sp, #0]
  stp x21, x22, [sp, #16]
  stp x23, x24, [sp, #32]
  stp x25, x26, [sp, #48]
  stp x27, x28, [sp, #64]
  stp x29, x30, [sp, #80]
  stp d8, d9, [sp, #96]
  stp d10, d11, [sp, #112]
  stp d12, d13, [sp, #128]
  stp d14, d15, [sp, #144]
  mov x2, sp
  str x2, [x0]
  mov sp, x1
  ldp x19, x20, [sp, #0]
  ldp x21, x22, [sp, #16]
  ldp x23, x24, [sp, #32]
  ldp x25, x26, [sp, #48]
  ldp x27, x28, [sp, #64]
  ldp x29, x30, [sp, #80]
  ldp d8, d9, [sp, #96]
  ldp d10, d11, [sp, #112]
  ldp d12, d13, [sp, #128]
  ldp d14, d15, [sp, #144]
  add sp, sp, #160
  ret
kvasir_start_stack:
  .cfi_startproc
  .cfi_undefined x30
  mov x0, x20
  blr x19
  brk #0
  .cfi_endproc
  .popsection
)");
#else
#error "Without glibc, Kvasir supports only x86-64 and arm64."
#endif

void StackContext::prepare(char* stack, size_t bytes, void (*entry)(void*), void* argument) {
  void** const frame = reinterpret_cast<void**>(stack + bytes) - kFrameWords;
  std::fill_n(frame, kFrameWords, nullptr);
  frame[0] = reinterpret_cast<void*>(entry);
  frame[1] = argument;
  frame[kReturnAddressWord] = reinterpret_cast<void*>(kvasir_start_stack);
  stack_pointer_ = frame;
}

#endif

}  // namespace kvasir
