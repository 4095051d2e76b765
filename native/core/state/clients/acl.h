// ACL rules as compiled by src/acl, and the check of a request against them.
//
// A request is allowed if one of the user's selectors allows all of it: the command, its databases, its keys
// and its channels. For a user who may do everything, the engine only tests User::restricted.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/hashing/hash.h"
#include "base/hashing/sha256.h"
#include "base/strings/slice.h"
#include "state/requests/command.h"
#include "state/requests/key_access.h"

namespace kvasir {

class Core;
struct Client;

// A glob pattern of an ACL rule. Most are literals or prefixes, which the constructor detects.
class AclPattern {
 public:
  explicit AclPattern(std::string text);
  [[nodiscard]] bool matches(Slice s) const {
    // Fast path for short prefixes such as "user:*": compare one 64-bit word.
    if (head_mask_ != 0 && s.size >= 8) return ((hash_detail::load64(s.data) ^ head_) & head_mask_) == 0;
    return matches_by_text(s);
  }
  [[nodiscard]] const std::string& text() const { return text_; }

 private:
  enum class Kind : uint8_t { kExact, kPrefix, kGlob };
  [[nodiscard]] bool matches_by_text(Slice s) const;
  // A prefix of at most 8 bytes and its bit mask. The mask is 0 for any other pattern.
  uint64_t head_ = 0, head_mask_ = 0;
  std::string text_;
  Kind kind_;
};

struct KeyPermission {
  static constexpr uint8_t kRead = 1, kWrite = 2;
  AclPattern pattern;
  uint8_t access;
};

struct Selector {
  bool all_commands = false, all_keys = false, all_channels = false, all_databases = false;
  std::vector<uint64_t> commands;  // one bit each, by Command::id
  // Commands that are allowed with these first arguments only.
  std::unordered_map<int, std::vector<std::string>> first_arguments;
  std::vector<KeyPermission> keys;
  std::vector<AclPattern> channels;
  std::vector<int> databases;

  [[nodiscard]] bool unrestricted() const {
    return all_commands && all_keys && all_channels && all_databases;
  }
  // Whether the command is allowed with any arguments.
  [[nodiscard]] bool has_bit(const Command& command) const {
    const auto id = static_cast<size_t>(command.id);
    return (commands[id / 64] >> (id % 64) & 1) != 0;
  }
  // flags: KeyFlag bits for how the command uses the key.
  [[nodiscard]] bool may_access(Slice key, uint32_t flags) const {
    const uint32_t needed =
        ((flags & kKeyAccess) != 0 ? KeyPermission::kRead : 0U) |
        ((flags & (kKeyInsert | kKeyDelete | kKeyUpdate)) != 0 ? KeyPermission::kWrite : 0U);
    for (const KeyPermission& p : keys) {
      if ((p.access & needed) == needed && p.pattern.matches(key)) return true;
    }
    return false;
  }
  // The fast path for most requests: a single key that is allowed, and no channels or databases to check.
  [[nodiscard]] bool allows_fast(const Command& command, std::span<const Slice> argv) const {
    const auto at = static_cast<size_t>(command.first_key);
    return command.lone_key_flags != 0 && at < argv.size() && all_databases &&
           (all_commands || has_bit(command)) && (all_keys || may_access(argv[at], command.lone_key_flags)) &&
           !command.names_channels() && command.db_args == DbArgs::kNone;
  }
};

struct User {
  std::string name;
  bool enabled = true;
  bool nopass = true;  // any password is accepted
  std::vector<Sha256::Digest> passwords;
  std::vector<Selector> selectors;
  bool restricted = false;  // no selector allows everything

  // Whether clients are authenticated as this user without AUTH.
  [[nodiscard]] bool open() const { return enabled && nopass; }
};

class Users {
 public:
  Users();
  // Returns nullptr if the user does not exist.
  [[nodiscard]] User* find(Slice name) const;
  // The default user, which new connections get. It always exists.
  [[nodiscard]] User& standard() const { return *standard_; }
  // Creates or replaces a user. Closes the user's clients whose subscriptions are no longer permitted.
  void set(Core& core, User user);
  // Removes a user and closes its clients. Returns false if the user does not exist. Must not be called for
  // the default user.
  bool remove(Core& core, Slice name);

 private:
  std::map<std::string, std::unique_ptr<User>, std::less<>> by_name_;
  User* standard_;
};

// The reason for a denial. When selectors deny for different reasons, the highest value is reported.
enum class Denied : uint8_t { kNothing, kDatabase, kCommand, kKey, kAuth, kChannel, kCertificate };

struct AclVerdict {
  Denied denied = Denied::kNothing;
  int arg = 0;  // index of the denied argument; 0: the command itself
  [[nodiscard]] bool allowed() const { return denied == Denied::kNothing; }
};

// The slow path of check_acl(), for restricted users whose first selector does not pass allows_fast().
AclVerdict check_selectors(const Core& core, const User& user, const Command& command,
                           std::span<const Slice> argv, int db);

// Whether a user may run a command in a database. A null user may run everything. With a wrong number of
// arguments, which only server.acl_check_cmd() lets through, the verdict is about the command's name alone.
inline AclVerdict check_acl(const Core& core, const User* user, const Command& command,
                            std::span<const Slice> argv, int db) {
  if (user == nullptr || !user->restricted || user->selectors.front().allows_fast(command, argv)) return {};
  return check_selectors(core, *user, command, argv, db);
}

// Whether one selector allows both the request and read access to all keys, as SORT ... BY needs.
bool may_read_all_keys(const Core& core, const User* user, const Command& command,
                       std::span<const Slice> argv, int db);

// Whether one selector allows both the request and `access` (KeyPermission bits) to every key that starts
// with one of the prefixes.
bool may_access_prefixes(const Core& core, const User* user, const Command& command,
                         std::span<const Slice> argv, int db, std::span<const std::string> prefixes,
                         uint8_t access);

// Whether one selector allows both the request and the use (KeyFlag bits) of a key that it does not name.
bool may_access_key(const Core& core, const User* user, const Command& command, std::span<const Slice> argv,
                    int db, Slice key, uint32_t flags);

// The databases in which the user may run some command, in ascending order. Empty optional: all of them.
std::optional<std::vector<int>> allowed_databases(const User& user);

// Whether `db` is one of allowed_databases(). A null user may use all.
bool may_use_database(const User* user, int db);

// Where a request was refused, for ACL LOG.
enum class AclContext : uint8_t { kToplevel, kMulti, kScript };

// Counts a denial and adds it to ACL LOG. Returns the error message without its error code.
std::string acl_denied(Core& core, const Client& c, const Command& command, std::span<const Slice> argv,
                       AclVerdict verdict, AclContext context);
// Counts a failed authentication as `user`, and adds it to ACL LOG.
void acl_auth_denied(Core& core, const Client& c, Slice user, Slice command);

// Counts a login as `user`, who may not use the database of the client's port, and adds it to ACL LOG.
void acl_port_denied(Core& core, const Client& c, Slice user);

// Counts a certificate whose name matches no user, and adds it to ACL LOG.
void acl_certificate_denied(Core& core, const Client& c, Slice name);

// For ACL DRYRUN: describes the missing permission.
std::string acl_explanation(const User& user, const Command& command, std::span<const Slice> argv,
                            AclVerdict verdict);

}  // namespace kvasir
