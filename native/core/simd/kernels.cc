#include "simd/kernels.h"

#include <array>

#include "simd/sets.h"

#ifdef KVASIR_X86
#include <cpuid.h>
#endif

namespace kvasir::simd {

namespace {

#ifdef KVASIR_X86
struct X86Features {
  bool sse42 = false, avx2 = false, avx512bw = false, avx512 = false;
};

// Uses CPUID because the musl toolchain lacks the run-time support for __builtin_cpu_supports().
X86Features detect_x86_features() {
  const auto has = [](unsigned value, unsigned bits) { return (value & bits) == bits; };
  X86Features cpu;
  unsigned a = 0, b = 0, c = 0, d = 0;
  __get_cpuid(1, &a, &b, &c, &d);
  cpu.sse42 = has(c, bit_SSE4_2 | bit_POPCNT);
  if (!cpu.sse42 || !has(c, bit_OSXSAVE | bit_AVX | bit_F16C) || __get_cpuid_count(7, 0, &a, &b, &c, &d) == 0)
    return cpu;
  // XCR0 lists the registers that the operating system saves.
  constexpr unsigned kYmmState = 0x06, kZmmState = 0xe6;
  unsigned xcr0 = 0;
  asm volatile("xgetbv" : "=a"(xcr0), "=d"(d) : "c"(0));
  cpu.avx2 = has(xcr0, kYmmState) && has(b, bit_AVX2);
  cpu.avx512bw = cpu.avx2 && has(xcr0, kZmmState) && has(b, bit_AVX512F | bit_AVX512BW | bit_AVX512VL);
  cpu.avx512 = cpu.avx512bw && has(c, bit_AVX512VBMI | bit_AVX512VPOPCNTDQ | bit_GFNI);
  return cpu;
}
#endif

struct Sets {
  std::array<const Kernels*, 5> set{};
  size_t size = 0;

  Sets() {
    add(&kPortable);
#ifdef KVASIR_X86
    const X86Features cpu = detect_x86_features();
    if (cpu.sse42) add(&kSse42);
    if (cpu.avx2) add(&kAvx2);
    if (cpu.avx512bw) add(&kAvx512Bw);
    if (cpu.avx512) add(&kAvx512);
#endif
#ifdef KVASIR_ARM64
    add(&kNeon);  // part of the architecture's base
#endif
  }
  void add(const Kernels* k) { set[size++] = k; }
};

const Sets& sets() {
  static const Sets found;
  return found;
}

const Kernels* fastest() {
  const Sets& s = sets();
  return s.set[s.size - 1];
}

}  // namespace

namespace detail {
const Kernels* active = fastest();
}

std::span<const Kernels* const> available() { return {sets().set.data(), sets().size}; }

bool select(Slice name) {
  if (equals_nocase(name, "auto")) {
    detail::active = fastest();
    return true;
  }
  for (const Kernels* k : available()) {
    if (!equals_nocase(name, k->name)) continue;
    detail::active = k;
    return true;
  }
  return false;
}

}  // namespace kvasir::simd
