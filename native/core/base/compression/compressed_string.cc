#include "base/compression/compressed_string.h"

#include <vector>

#include "base/compression/dictionary.h"
#include "base/memory/memory_account.h"

namespace kvasir {

namespace {

constexpr int kLevelWithoutDictionary = 1;

// The servers of a thread share them.
struct ZstdContexts {
  static ZstdContexts& of_thread() {
    static thread_local ZstdContexts contexts;
    return contexts;
  }

  ZstdContexts() {
    CHECK(compressor != nullptr && decompressor != nullptr);
    zstd.set_parameter(compressor, libzstd::kLevel, kLevelWithoutDictionary);
    // The header has both.
    zstd.set_parameter(compressor, libzstd::kWritesContentSize, 0);
    zstd.set_parameter(compressor, libzstd::kWritesDictionaryId, 0);
  }
  ~ZstdContexts() {
    zstd.free_cctx(compressor);
    zstd.free_dctx(decompressor);
  }
  ZstdContexts(const ZstdContexts&) = delete;
  ZstdContexts& operator=(const ZstdContexts&) = delete;

  // Returns an empty frame on failure.
  Slice compress(Slice plain, const DictionaryEncoder* encoder) {
    frame.resize(std::max(frame.size(), zstd.compress_bound(plain.size)));
    zstd.ref_cdict(compressor, encoder == nullptr ? nullptr : encoder->encoder());
    const size_t size = zstd.compress(compressor, frame.data(), frame.size(), plain.data, plain.size);
    return {frame.data(), zstd.is_error(size) != 0 ? 0 : size};
  }
  bool decompress(Slice in, const Dictionary* dictionary, char* out, size_t size) const {
    return zstd.decompress(decompressor, out, size, in.data, in.size,
                           dictionary == nullptr ? nullptr : dictionary->decoder()) == size;
  }

  const libzstd::Functions& zstd = libzstd::api();
  libzstd::CCtx* const compressor = zstd.create_cctx();
  libzstd::DCtx* const decompressor = zstd.create_dctx();
  std::vector<char> frame;
};

bool shrinks_and_returns(const std::string& plain, const DictionaryEncoder* encoder, size_t max_size) {
  ZstdContexts& contexts = ZstdContexts::of_thread();
  const Slice frame = contexts.compress(plain, encoder);
  std::string back(plain.size(), '\0');
  return frame.size <= max_size &&
         contexts.decompress(frame, encoder == nullptr ? nullptr : encoder->dictionary(), back.data(),
                             back.size()) &&
         back == plain;
}

}  // namespace

std::string check_compression(bool with_dictionary) {
  if (!libzstd::problem().empty()) return libzstd::problem();
  std::string digits;
  for (int i = 0; i < 400; i++) digits += std::to_string(i * i * i);
  constexpr size_t kMaxDigitsPercent = 75;  // a digit has under four bits
  bool works = shrinks_and_returns(digits, nullptr, digits.size() * kMaxDigitsPercent / 100);
  if (works && with_dictionary) {
    const DictionaryEncoder encoder(digits);
    works = shrinks_and_returns(digits, &encoder, digits.size() / 10);
  }
  return works ? "" : "libzstd.so.1 fails its self-test in this process. Reinstall the library";
}

Slice compress_to_frame(Slice plain, const DictionaryEncoder* encoder) {
  const Slice frame = ZstdContexts::of_thread().compress(plain, encoder);
  // The frame has room for any input.
  if (frame.empty()) abort_out_of_memory(plain.size);
  return frame;
}

CompressedString* CompressedString::create(Slice frame, size_t plain_size, Dictionary* dictionary) {
  auto* const string = static_cast<CompressedString*>(mem_alloc(sizeof(CompressedString) + frame.size));
  string->plain_size_ = static_cast<uint32_t>(plain_size);
  string->frame_size_ = static_cast<uint32_t>(frame.size);
  string->dictionary_ = dictionary;
  memcpy(reinterpret_cast<char*>(string + 1), frame.data, frame.size);
  if (dictionary != nullptr) dictionary->retain();
  string->count(1);
  return string;
}

void CompressedString::destroy(CompressedString* string) {
  string->count(-1);
  if (string->dictionary_ != nullptr) string->dictionary_->release();
  mem_free(string);
}

void CompressedString::count(int sign) const {
  MemoryAccount::Compression& counts = MemoryAccount::current().compression;
  counts.strings += sign;
  counts.plain_bytes += sign * static_cast<int64_t>(plain_size_);
  counts.stored_bytes += sign * static_cast<int64_t>(footprint());
}

StrRef CompressedString::expand() const {
  StrRef plain(StrBuf::create(plain_size_));
  const bool is_intact =
      ZstdContexts::of_thread().decompress(frame(), dictionary_, plain->data(), plain_size_);
  CHECK(is_intact);
  return plain;
}

}  // namespace kvasir
