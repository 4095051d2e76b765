# Cross-compiles for musl (Alpine) with zig 0.15, which brings musl and a static libc++. Test programs are static, so they run on any Linux.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR x86_64)
set(CMAKE_CXX_COMPILER zig c++ -target x86_64-linux-musl)
# Without -O, zig would build a debug libc++ for CMake's compiler checks. -g0 overrides its default of debug information.
set(CMAKE_CXX_FLAGS_INIT "-O1 -g0 -fPIC")
# zig restores the function std::unexpected of C++14, whose name C++23 gives to a class.
add_compile_options(-U_LIBCPP_ENABLE_CXX17_REMOVED_UNEXPECTED_FUNCTIONS)
# evex512 enables no instruction by itself; it allows 512-bit vectors in functions that target AVX-512.
set(KVASIR_X64_BASELINE -mcpu=x86_64_v2+evex512 CACHE STRING "")
# CMake's LTO support needs llvm-ar.
set(KVASIR_LTO OFF CACHE BOOL "")
