// Ends the process with a message, instead of SIGILL, if the CPU lacks instructions that the addon was
// compiled for. The check has to run before the initializers of static objects, which may use them, so it
// cannot throw an error to JavaScript.
#if defined(__x86_64__) && defined(__SSE4_2__)

#include <cpuid.h>
#include <unistd.h>

namespace {

[[gnu::constructor(101), gnu::target("arch=x86-64")]] void require_x86_64_v2() {
  constexpr unsigned kRequired = bit_SSE3 | bit_SSSE3 | bit_SSE4_1 | bit_SSE4_2 | bit_POPCNT | bit_CMPXCHG16B;
  unsigned eax = 0, ebx = 0, ecx = 0, edx = 0;
  __cpuid(1, eax, ebx, ecx, edx);
  if ((ecx & kRequired) == kRequired) return;
  static constexpr char kMessage[] =
      "Kvasir needs a CPU with SSE4.2 and POPCNT (x86-64-v2), which this one lacks. In a virtual machine, "
      "choose the CPU model \"host\" or a newer one. Otherwise compile the addon with the CMake option "
      "-DKVASIR_X64_BASELINE=-march=x86-64.\n";
  [[maybe_unused]] const ssize_t written = write(STDERR_FILENO, kMessage, sizeof kMessage - 1);
  _exit(1);
}

}  // namespace

#endif
