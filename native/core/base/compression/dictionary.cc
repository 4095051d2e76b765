#include "base/compression/dictionary.h"

#include <span>
#include <vector>

#include "base/compression/compressed_string.h"
#include "base/math/rng.h"
#include "base/memory/memory_account.h"

namespace kvasir {

namespace {

constexpr size_t kMaxSampleBytes = 8 * 1024;
constexpr size_t kMinSampledBytes = 192 * 1024, kMaxSampledBytes = 768 * 1024;
// Bounds the time for decompressing values that are long or equal.
constexpr size_t kMaxOfferedBytes = size_t{4} << 20;
constexpr size_t kDictionaryHeaderRoom = 4096;
constexpr size_t kMinDictionaryGainPercent = 10;

void count_dictionary_bytes(size_t bytes, int sign) {
  MemoryAccount& account = MemoryAccount::current();
  account.large_bytes += sign * static_cast<int64_t>(bytes);
  account.compression.dictionary_bytes += sign * static_cast<int64_t>(bytes);
}

std::string join_samples(std::span<const Slice> samples) {
  std::string joined;
  for (const Slice sample : samples) joined += sample.view();
  return joined;
}

size_t total_frame_bytes(std::span<const Slice> samples, const DictionaryEncoder* encoder) {
  size_t sum = 0;
  for (const Slice sample : samples) sum += compress_to_frame(sample, encoder).size;
  return sum;
}

}  // namespace

Dictionary::Dictionary(Slice bytes) : decoder_(libzstd::api().create_ddict(bytes.data, bytes.size)) {
  if (decoder_ == nullptr) abort_out_of_memory(bytes.size);
  count_dictionary_bytes(libzstd::api().sizeof_ddict(decoder_), 1);
}

Dictionary::~Dictionary() {
  count_dictionary_bytes(libzstd::api().sizeof_ddict(decoder_), -1);
  libzstd::api().free_ddict(decoder_);
}

void Dictionary::release() {
  if (--references_ == 0) delete this;
}

DictionaryEncoder::DictionaryEncoder(Slice bytes)
    : encoder_(libzstd::api().create_cdict(bytes.data, bytes.size, kLevel)),
      dictionary_(new Dictionary(bytes)) {
  if (encoder_ == nullptr) abort_out_of_memory(bytes.size);
  count_dictionary_bytes(libzstd::api().sizeof_cdict(encoder_), 1);
  MemoryAccount::current().compression.current_dictionary_bytes += static_cast<int64_t>(this->bytes());
}

DictionaryEncoder::~DictionaryEncoder() {
  MemoryAccount::current().compression.current_dictionary_bytes -= static_cast<int64_t>(bytes());
  count_dictionary_bytes(libzstd::api().sizeof_cdict(encoder_), -1);
  libzstd::api().free_cdict(encoder_);
  dictionary_->release();
}

size_t DictionaryEncoder::bytes() const {
  return libzstd::api().sizeof_cdict(encoder_) + libzstd::api().sizeof_ddict(dictionary_->decoder());
}

void DictionarySamples::add(Slice value) {
  const size_t size = std::min(value.size, kMaxSampleBytes);
  if (!is_full() && samples_.emplace(value.data, size).second) bytes_ += size;
  offered_bytes_ += value.size;
}

bool DictionarySamples::is_full() const {
  return bytes_ >= kMaxSampledBytes || offered_bytes_ >= kMaxOfferedBytes;
}

// Four sixths are the content, one gives the entropy tables, and one is the test. Tables that were made from
// the content itself would expect longer matches than other values have.
std::unique_ptr<DictionaryEncoder> DictionarySamples::make_better_than(
    const DictionaryEncoder* current) const {
  if (bytes_ < kMinSampledBytes) return nullptr;
  std::vector<Slice> shuffled(samples_.begin(), samples_.end());
  Rng rng;
  for (size_t i = shuffled.size(); i > 1; i--) std::swap(shuffled[i - 1], shuffled[rng.below(i)]);
  const std::span<const Slice> all(shuffled);
  const size_t sixth = all.size() / 6;
  const std::span<const Slice> test = all.first(sixth), training = all.subspan(sixth, sixth);
  const std::string content = join_samples(all.subspan(2 * sixth));
  std::vector<size_t> sizes;
  for (const Slice sample : training) sizes.push_back(sample.size);
  std::string bytes(content.size() + kDictionaryHeaderRoom, '\0');
  const size_t size = libzstd::api().finalize_dictionary(
      bytes.data(), bytes.size(), content.data(), content.size(), join_samples(training).data(), sizes.data(),
      static_cast<unsigned>(sixth), {DictionaryEncoder::kLevel, 0, 0});
  if (libzstd::api().is_error(size) != 0) return nullptr;
  auto made = std::make_unique<DictionaryEncoder>(Slice(bytes.data(), size));
  if (100 * total_frame_bytes(test, made.get()) >
      (100 - kMinDictionaryGainPercent) * total_frame_bytes(test, current))
    return nullptr;
  return made;
}

std::unique_ptr<DictionaryEncoder> DictionarySamples::make_any() const {
  // Raw content must not begin with the magic number of a dictionary with tables.
  return std::make_unique<DictionaryEncoder>(
      "raw content" + join_samples(std::vector<Slice>(samples_.begin(), samples_.end())));
}

}  // namespace kvasir
