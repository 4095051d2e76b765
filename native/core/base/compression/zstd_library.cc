#include "base/compression/zstd_library.h"

#include <dlfcn.h>

#include <type_traits>

#include "base/sanitizers.h"

namespace kvasir::libzstd {

namespace {

constexpr unsigned kMinVersion = 10404;

struct Library {
  Library() {
#ifndef RTLD_DEEPBIND
    problem = "this C library cannot keep libzstd apart from Node's own copy. Use a system with glibc";
#elif defined(KVASIR_ASAN) || defined(KVASIR_TSAN)
    // The sanitizers refuse RTLD_DEEPBIND, so they need a Node without Zstandard.
    open(RTLD_NOW);
#else
    // Otherwise the library would call some of the Zstandard functions that Node exports.
    open(RTLD_NOW | RTLD_DEEPBIND);
#endif
  }

  void open(int flags) {
    void* const handle = dlopen("libzstd.so.1", flags);
    bool is_complete = handle != nullptr;
    const auto bind = [&](auto& function, const char* name) {
      if (is_complete)
        function = reinterpret_cast<std::remove_reference_t<decltype(function)>>(dlsym(handle, name));
      is_complete = function != nullptr;
    };
    bind(functions.version, "ZSTD_versionNumber");
    bind(functions.is_error, "ZSTD_isError");
    bind(functions.create_cctx, "ZSTD_createCCtx");
    bind(functions.free_cctx, "ZSTD_freeCCtx");
    bind(functions.set_parameter, "ZSTD_CCtx_setParameter");
    bind(functions.ref_cdict, "ZSTD_CCtx_refCDict");
    bind(functions.compress, "ZSTD_compress2");
    bind(functions.compress_bound, "ZSTD_compressBound");
    bind(functions.create_dctx, "ZSTD_createDCtx");
    bind(functions.free_dctx, "ZSTD_freeDCtx");
    bind(functions.decompress, "ZSTD_decompress_usingDDict");
    bind(functions.create_cdict, "ZSTD_createCDict");
    bind(functions.free_cdict, "ZSTD_freeCDict");
    bind(functions.sizeof_cdict, "ZSTD_sizeof_CDict");
    bind(functions.create_ddict, "ZSTD_createDDict");
    bind(functions.free_ddict, "ZSTD_freeDDict");
    bind(functions.sizeof_ddict, "ZSTD_sizeof_DDict");
    bind(functions.finalize_dictionary, "ZDICT_finalizeDictionary");
    if (!is_complete || functions.version() < kMinVersion)
      problem =
          "libzstd.so.1, version 1.4.4 or newer, was not found. Install the package libzstd1 or libzstd";
  }

  Functions functions{};
  std::string problem;
};

// Never destroyed: other threads may free dictionaries while the process exits.
const Library& library() {
  static const auto* const instance = new Library;
  return *instance;
}

}  // namespace

const std::string& problem() { return library().problem; }
const Functions& api() { return library().functions; }

}  // namespace kvasir::libzstd
