// Redis replicates some writes as its client sent them, although their result depends on the clock or the
// parameters of the server that runs them. Valkey and Kvasir never do, but pass them on as replicas.
#pragma once

#include <algorithm>

#include "state/core.h"

namespace kvasir {

inline bool has_word_from(std::span<const Slice> argv, size_t from, Slice word) {
  return from < argv.size() &&
         std::ranges::any_of(argv.subspan(from), [&](Slice one) { return equals_nocase(one, word); });
}

// Redis before 7.0 sends these.
inline bool has_relative_ttl(std::string_view name, std::span<const Slice> argv) {
  if (name == "set") return has_word_from(argv, 3, "ex") || has_word_from(argv, 3, "px");
  if (name == "restore" || name == "restore-asking")
    return argv.size() > 2 && argv[2] != "0" && !has_word_from(argv, 4, "absttl");
  return name == "expire" || name == "pexpire" || name == "setex" || name == "psetex";
}

inline bool lacks_sample_time(std::string_view name, std::span<const Slice> argv) {
  return has_word_from(argv, 2, "*") ||
         ((name == "ts.incrby" || name == "ts.decrby") && !has_word_from(argv, 3, "timestamp"));
}

// Whether a command of the primary may have another result at another time, or with other parameters.
inline bool depends_on_receiver(const Core& core, const Command& command, std::span<const Slice> argv) {
  constexpr ReplicaFeatures kCreatedWithDefaults = kFeatureBloom | kFeatureSketches | kFeatureTimeSeries;
  if ((command.replica_needs & kCreatedWithDefaults) == 0)
    return command.program != Program::kNone || has_relative_ttl(command.fullname, argv);
  return core.dialects.of_primary == ModuleDialect::kRedis ||
         ((command.replica_needs & kFeatureTimeSeries) != 0 && lacks_sample_time(command.fullname, argv));
}

}  // namespace kvasir
