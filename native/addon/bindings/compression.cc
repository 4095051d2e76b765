// Implements src/native/compression.ts.
#include "base/compression/compressed_string.h"
#include "base/strings/info_text.h"
#include "generated.h"

namespace kvasir::js {

std::string CompressionBinding::start(bool dictionaries, bool forced) {
  std::string problem = check_compression(dictionaries);
  if (problem.empty())
    core.compression = std::make_unique<ValueCompression>(
        &core.keyspace, dictionaries, forced,
        ValueCompression::Limits{core.settings.maxmemory, core.settings.system_memory});
  return problem;
}

std::string CompressionBinding::info() {
  const MemoryAccount::Compression& counts = MemoryAccount::current().compression;
  InfoText text;
  text.field("compressed_strings", counts.strings.load());
  text.field("compressed_plain_bytes", counts.plain_bytes.load());
  text.field("compressed_stored_bytes", counts.stored_bytes.load());
  text.field("compression_dictionary_bytes", counts.dictionary_bytes.load());
  text.field("compression_expansions", counts.expansions);
  return text.take();
}

}  // namespace kvasir::js
