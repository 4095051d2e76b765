// The descriptors of cuckoo filters, count-min sketches, top-k lists and t-digests.
#pragma once

#include "types/sketch/count_min.h"
#include "types/sketch/cuckoo_filter.h"
#include "types/sketch/t_digest.h"
#include "types/sketch/top_k.h"
#include "types/type_registry.h"

namespace kvasir::sketch {

void register_cuckoo_read_commands(HandlerMap& map);
void register_cuckoo_write_commands(HandlerMap& map);
void register_count_min_commands(HandlerMap& map);
void register_top_k_commands(HandlerMap& map);
void register_t_digest_read_commands(HandlerMap& map);
void register_t_digest_write_commands(HandlerMap& map);

inline constexpr RegisterCommands kCuckooCommands[] = {register_cuckoo_read_commands,
                                                       register_cuckoo_write_commands};
inline constexpr RegisterCommands kCountMinCommands[] = {register_count_min_commands};
inline constexpr RegisterCommands kTopKCommands[] = {register_top_k_commands};
inline constexpr RegisterCommands kTDigestCommands[] = {register_t_digest_read_commands,
                                                        register_t_digest_write_commands};

extern const TypeCodec kCuckooCodec, kCountMinCodec, kTopKCodec, kTDigestCodec;

template <class S>
constexpr TypeDescriptor describe(const char* name, const TypeCodec* codec,
                                  std::span<const RegisterCommands> commands) {
  return {
      .id = S::kType,
      .name = name,
      .ops = &kOpsOf<S>,
      .codec = codec,
      .commands = commands,
      .replica_needs = kFeatureSketches,
      .copy_needs = kFeatureValkey,
  };
}

inline constexpr TypeDescriptor kCuckooType =
    describe<CuckooFilter>("MBbloomCF", &kCuckooCodec, kCuckooCommands);
inline constexpr TypeDescriptor kCountMinType =
    describe<CountMin>("CMSk-TYPE", &kCountMinCodec, kCountMinCommands);
inline constexpr TypeDescriptor kTopKType = describe<TopK>("TopK-TYPE", &kTopKCodec, kTopKCommands);
inline constexpr TypeDescriptor kTDigestType =
    describe<TDigest>("TDIS-TYPE", &kTDigestCodec, kTDigestCommands);

}  // namespace kvasir::sketch
