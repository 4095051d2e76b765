// A command as the data plane sees it: compiled at start from the TypeScript table (src/commands), which is
// the only place where commands are declared.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/math/histogram.h"
#include "base/strings/slice.h"
#include "types/replica_features.h"

namespace kvasir {

struct Call;
using Handler = void (*)(Call&);

// Bits of Command::flags; src/commands/registry.ts exports the same numbers.
enum CommandFlag : uint64_t {
  kCmdWrite = 1ULL << 0,
  kCmdReadonly = 1ULL << 1,
  kCmdDenyoom = 1ULL << 2,
  kCmdModule = 1ULL << 3,
  kCmdAdmin = 1ULL << 4,
  kCmdPubsub = 1ULL << 5,
  kCmdNoscript = 1ULL << 6,
  kCmdBlocking = 1ULL << 8,
  kCmdLoading = 1ULL << 9,
  kCmdStale = 1ULL << 10,
  kCmdSkipMonitor = 1ULL << 11,
  kCmdSkipCommandlog = 1ULL << 12,
  kCmdAsking = 1ULL << 13,
  kCmdFast = 1ULL << 14,
  kCmdNoAuth = 1ULL << 15,
  kCmdMayReplicate = 1ULL << 16,
  kCmdSentinel = 1ULL << 17,
  kCmdOnlySentinel = 1ULL << 18,
  kCmdNoMandatoryKeys = 1ULL << 19,
  kCmdProtected = 1ULL << 20,
  kCmdModuleGetkeys = 1ULL << 21,
  kCmdModuleNoCluster = 1ULL << 22,
  kCmdNoAsyncLoading = 1ULL << 23,
  kCmdNoMulti = 1ULL << 24,
  kCmdMovableKeys = 1ULL << 25,
  kCmdAllowBusy = 1ULL << 26,
  kCmdModuleGetchannels = 1ULL << 27,
  kCmdTouchesArbitraryKeys = 1ULL << 28,
  kCmdAllDbs = 1ULL << 29,
};

// Bits of Command::traits, which src/commands/traits.ts describes.
enum class Trait : uint32_t {
  kRunsTransaction = 1 << 0,
  kSetsAsking = 1 << 1,
  kChecksHealth = 1 << 2,
  kMovesKeys = 1 << 3,
  kNamesLibrary = 1 << 4,
  kShutsDown = 1 << 5,
  kNeedsSettledData = 1 << 6,
  kConsumesData = 1 << 7,
  kExposesData = 1 << 8,
  kMonitoring = 1 << 9,
  kInspectsKey = 1 << 10,
  kKeepsCaching = 1 << 11,
  kSkipsQueue = 1 << 12,
  kServesSubscriber = 1 << 13,
  kPublishes = 1 << 14,
  kTakesChannels = 1 << 15,
  kTakesPatterns = 1 << 16,
  kReadsOnlyKeys = 1 << 17,
  kOpensReplication = 1 << 18,
  kLoadsStrings = 1 << 19,
  kMovesElements = 1 << 20,
  kReadsDatabase = 1 << 21,
  kReadsAllDatabases = 1 << 22,
  kRefusedOnDatabasePort = 1 << 23,
  kAllowedOnDatabasePort = 1 << 24,
  kUsesIndexes = 1 << 25,
};

// Whether a command runs a script (engine/scripting/scripts.h) and, if so, whether its first argument is
// source code, a SHA-1 digest or a function name.
enum class Program : uint8_t { kNone, kSource, kDigest, kFunction };

// How to find keys that the key specs do not fully describe (key_access.h). The values match GET_KEYS_NAMES
// in src/commands/spec.ts.
enum class KeyRule : uint8_t {
  kSpecs,
  kSet,
  kBitfield,
  kSort,
  kSortRo,
  kMigrate,
  kGeoradius,
  kXread,
  kCountAt1,
  kCountAt2,
  kStoreAndCountAt2,
  kDelex,
  kExec,
};

// Which arguments are database numbers. The values match DB_ARGS_NAMES in src/commands/spec.ts.
enum class DbArgs : uint8_t { kNone, kSelect, kSwapdb, kMove, kCopy };

struct alignas(64) Command {
  // The fields that every request reads come first, on one cache line.
  Handler handler = nullptr;
  uint64_t flags = 0;
  int id = 0;  // index in the table; the same number in TypeScript
  int arity = 0;
  // Legacy key positions (0: none). key_specs has the full description.
  int first_key = 0, last_key = 0, key_step = 0;
  // If the first key is a collection: the index of the first argument that names an element, or 0 if none
  // does. -1 for other commands.
  int element = -1;
  // KeyFlag bits (key_access.h) if the command always has exactly one key, at first_key; otherwise 0.
  uint32_t lone_key_flags = 0;
  ReplicaFeatures replica_needs = 0;  // to repeat its writes
  uint32_t traits = 0;
  KeyRule key_rule = KeyRule::kSpecs;
  Program program = Program::kNone;
  DbArgs db_args = DbArgs::kNone;
  bool is_container = false;
  // It has a native handler that reads or writes keys, and changes no mode of its client or of the server.
  bool only_accesses_keys = false;

  // INFO commandstats, latencystats
  alignas(64) uint64_t calls = 0;
  uint64_t nsec = 0, rejected = 0, failed = 0;
  LatencyHistogram histogram;

  // I/O threads read these, so they do not share a cache line with the statistics.
  alignas(64) std::string name;  // lower case, without the container
  std::string fullname;          // "container|sub" or the name
  uint64_t acl_categories = 0;
  std::vector<int32_t> key_specs;  // encoding: see src/commands/registry.ts
  Command* parent = nullptr;
  std::unordered_map<std::string, Command*> subcommands;  // by lower-case name

  // A write, or a script that is not called as read-only.
  [[nodiscard]] bool may_write() const {
    return (flags & kCmdWrite) != 0 || (program != Program::kNone && (flags & kCmdReadonly) == 0);
  }
  [[nodiscard]] bool has(Trait trait) const { return (traits & static_cast<uint32_t>(trait)) != 0; }
  [[nodiscard]] bool names_channels() const {
    return has(Trait::kPublishes) || has(Trait::kTakesChannels) || has(Trait::kTakesPatterns);
  }
  // Whether it takes this many arguments, its name included.
  [[nodiscard]] bool accepts(size_t argc) const {
    return arity > 0 ? argc == static_cast<size_t>(arity) : argc >= static_cast<size_t>(-arity);
  }
  // Whether the declaration allows only_accesses_keys.
  [[nodiscard]] bool declares_only_keys() const;
  // The command always has exactly one key.
  [[nodiscard]] bool single_key() const {
    return first_key > 0 && last_key == first_key && (flags & kCmdMovableKeys) == 0;
  }
};

class CommandTable {
 public:
  CommandTable();
  // Adds a command (top level first, subcommands after their container). Returns it.
  Command* add(std::unique_ptr<Command> c);
  // Case-insensitive; nullptr if unknown.
  [[nodiscard]] Command* find(Slice name) const;
  // As find(), by the name that a command has without rename-command. Slow.
  [[nodiscard]] Command* find_declared(Slice name) const;
  // Returns the container's subcommand with this name (argv[1]), or nullptr if it is unknown.
  static Command* find_sub(const Command* container, Slice name);
  [[nodiscard]] const std::vector<std::unique_ptr<Command>>& all() const { return all_; }

 private:
  void insert(Command* c);
  std::vector<std::unique_ptr<Command>> all_;
  // Open addressing. Most names have at most eight bytes, and are compared as one word.
  struct Indexed {
    uint64_t last_bytes = 0;
    Command* command = nullptr;
  };
  std::vector<Indexed> index_;
};

}  // namespace kvasir
