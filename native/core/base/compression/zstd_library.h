// The system's libzstd, which is opened only when compression is asked for. Its stable interface is declared
// here, so that a build needs no header.
#pragma once

#include <cstddef>
#include <string>

namespace kvasir::libzstd {

struct CCtx;
struct DCtx;
struct CDict;
struct DDict;
struct DictionaryParameters {
  int level;
  unsigned notification_level, id;
};
// Values of ZSTD_cParameter.
inline constexpr int kLevel = 100, kWritesContentSize = 200, kWritesDictionaryId = 202;

// What the library has allocated must be freed by these functions.
struct Functions {
  unsigned (*version)();
  unsigned (*is_error)(size_t result);
  CCtx* (*create_cctx)();
  size_t (*free_cctx)(CCtx*);
  size_t (*set_parameter)(CCtx*, int parameter, int value);
  size_t (*ref_cdict)(CCtx*, const CDict*);
  size_t (*compress)(CCtx*, void* out, size_t room, const void* in, size_t size);
  size_t (*compress_bound)(size_t size);
  DCtx* (*create_dctx)();
  size_t (*free_dctx)(DCtx*);
  size_t (*decompress)(DCtx*, void* out, size_t room, const void* in, size_t size, const DDict*);
  CDict* (*create_cdict)(const void* bytes, size_t size, int level);
  size_t (*free_cdict)(CDict*);
  size_t (*sizeof_cdict)(const CDict*);
  DDict* (*create_ddict)(const void* bytes, size_t size);
  size_t (*free_ddict)(DDict*);
  size_t (*sizeof_ddict)(const DDict*);
  size_t (*finalize_dictionary)(void* out, size_t room, const void* content, size_t content_size,
                                const void* samples, const size_t* sample_sizes, unsigned sample_count,
                                DictionaryParameters);
};

// Opens the library at the first call, on any thread. Returns why it cannot be used, or an empty string.
const std::string& problem();
// Precondition: there is no problem().
const Functions& api();

}  // namespace kvasir::libzstd
