// Defines KVASIR_ASAN under AddressSanitizer and KVASIR_TSAN under ThreadSanitizer, with either compiler.
#pragma once

#if defined(__has_feature)
#define KVASIR_HAS_FEATURE(name) __has_feature(name)
#else
#define KVASIR_HAS_FEATURE(name) 0
#endif

#if defined(__SANITIZE_ADDRESS__) || KVASIR_HAS_FEATURE(address_sanitizer)
#define KVASIR_ASAN 1
#endif
#if defined(__SANITIZE_THREAD__) || KVASIR_HAS_FEATURE(thread_sanitizer)
#define KVASIR_TSAN 1
#endif
