#include "base/compression/zstd_library.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <linux/memfd.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <type_traits>

#include "base/sanitizers.h"

namespace kvasir::libzstd {

namespace {

constexpr unsigned kMinVersion = 10404;

constexpr const char* kLibraryName = "libzstd.so.1";
constexpr const char* kVersionFunction = "ZSTD_versionNumber";

#if defined(RTLD_DEEPBIND) && !defined(KVASIR_ASAN) && !defined(KVASIR_TSAN)
// If another addon has loaded the library, RTLD_DEEPBIND comes too late: the library already calls some of
// the Zstandard functions that Node exports. Returns its path in that case, otherwise nullptr.
const char* path_of_entangled_library() {
  void* const loaded = dlopen(kLibraryName, RTLD_LAZY | RTLD_NOLOAD);
  void* const own = loaded == nullptr ? nullptr : dlsym(loaded, kVersionFunction);
  const void* const global = dlsym(RTLD_DEFAULT, kVersionFunction);
  Dl_info info{};
  return own != nullptr && global != nullptr && global != own && dladdr(own, &info) != 0 ? info.dli_fname
                                                                                         : nullptr;
}

// The loader takes a copy of the file for another library. Returns nullptr on failure.
void* open_copy_of(const char* path, int flags) {
  const int from = ::open(path, O_RDONLY | O_CLOEXEC);
  if (from < 0) return nullptr;
  const auto copy = static_cast<int>(syscall(SYS_memfd_create, kLibraryName, MFD_CLOEXEC));
  char block[16384];
  ssize_t n = -1;
  while (copy >= 0 && (n = ::read(from, block, sizeof block)) > 0) {
    if (::write(copy, block, static_cast<size_t>(n)) != n) break;
  }
  ::close(from);
  void* const handle = n == 0 ? dlopen(("/proc/self/fd/" + std::to_string(copy)).c_str(), flags) : nullptr;
  // On success the descriptor stays open, because the loader knows the library by that path.
  if (handle == nullptr && copy >= 0) ::close(copy);
  return handle;
}
#endif

struct Library {
  Library() {
#ifndef RTLD_DEEPBIND
    problem = "this C library cannot keep libzstd apart from Node's own copy. Use a system with glibc";
#elif defined(KVASIR_ASAN) || defined(KVASIR_TSAN)
    // The sanitizers refuse RTLD_DEEPBIND, so the library gets a namespace of its own.
    bind_functions(dlmopen(LM_ID_NEWLM, kLibraryName, RTLD_NOW));
#else
    // Otherwise the library would call some of the Zstandard functions that Node exports.
    constexpr int kFlags = RTLD_NOW | RTLD_DEEPBIND;
    const char* const entangled = path_of_entangled_library();
    void* const handle =
        entangled == nullptr ? dlopen(kLibraryName, kFlags) : open_copy_of(entangled, kFlags);
    if (handle == nullptr && entangled != nullptr) {
      problem =
          "another addon has loaded libzstd.so.1, and a private copy of it could not be made. Start the "
          "server before that addon is loaded";
      return;
    }
    bind_functions(handle);
#endif
  }

  void bind_functions(void* handle) {
    bool is_complete = handle != nullptr;
    const auto bind = [&](auto& function, const char* name) {
      if (is_complete)
        function = reinterpret_cast<std::remove_reference_t<decltype(function)>>(dlsym(handle, name));
      is_complete = function != nullptr;
    };
    bind(functions.version, kVersionFunction);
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
