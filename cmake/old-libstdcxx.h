// Included before everything else in prebuilt binaries, so that they load with the libstdc++ of GCC 8 and the
// glibc of its time.
//
// GCC 11 and later call std::__throw_bad_array_new_length (GLIBCXX_3.4.29) wherever an array or a vector may be
// too large. An inline definition of our own takes the place of the library's.
//
// Their std::shared_ptr asks __libc_single_threaded (GLIBC_2.32) whether it may count without atomic operations. One
// of our own, in this binary only, says no.
#pragma once

#if __has_include(<sys/single_threaded.h>)
#include <sys/single_threaded.h>
extern "C" {
__attribute__((weak, visibility("hidden"))) char __libc_single_threaded = 0;
}
#endif

namespace std {
[[noreturn]] inline void __throw_bad_array_new_length();
}  // namespace std

#include <new>

namespace std {
[[noreturn]] inline void __throw_bad_array_new_length() {
#if defined(__cpp_exceptions)
  throw bad_array_new_length();
#else
  __builtin_abort();
#endif
}
}  // namespace std

// GCC 13 and later keep a rare path of std::string::replace in the library (GLIBCXX_3.4.31), and GCC 14 and later end a
// noexcept function that throws with __cxa_call_terminate (CXXABI_1.3.15). This binary gets its own of both.
#if _GLIBCXX_RELEASE >= 14
#include <cxxabi.h>

#include <exception>
#include <string>

template void std::string::_M_replace_cold(char*, size_t, const char*, size_t, size_t);

extern "C" __attribute__((weak, used)) void __cxa_call_terminate(void* exception) noexcept {
  if (exception != nullptr) abi::__cxa_begin_catch(exception);
  std::terminate();
}
#endif
