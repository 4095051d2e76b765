// Translates the indexes in an RDB file of Valkey, which are Protocol Buffers messages, into commands.
#pragma once

#include <string_view>

#include "persist/foreign/redis_index_definitions.h"

namespace kvasir {

struct ValkeySection {
  uint64_t supplements = 0;  // that follow it
  std::optional<ForeignIndex> index;
};

ValkeySection translate_valkey_section(std::string_view message);

}  // namespace kvasir
