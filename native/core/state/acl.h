// What users may do, as src/acl has compiled it, and the check of a request against it.
//
// A request is allowed if one selector of the user allows all of it: the command, its databases, its keys and
// its channels. A user who may do everything is not restricted, which is all that the engine asks then.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/hash.h"
#include "base/sha256.h"
#include "base/slice.h"
#include "state/command.h"
#include "state/key_access.h"

namespace kvasir {

class Core;
struct Client;

// A glob of a rule; most are a text or the beginning of one, which is told once.
class AclPattern {
 public:
  explicit AclPattern(std::string text);
  [[nodiscard]] bool matches(Slice s) const {
    // Most patterns are short beginnings: of keys like "user:1234" one word says it.
    if (head_mask_ != 0 && s.size >= 8) return ((hash_detail::load64(s.data) ^ head_) & head_mask_) == 0;
    return matches_by_text(s);
  }
  [[nodiscard]] const std::string& text() const { return text_; }

 private:
  enum class Kind : uint8_t { kExact, kPrefix, kGlob };
  [[nodiscard]] bool matches_by_text(Slice s) const;
  // Of a beginning of at most 8 bytes: it, and which bits of a word it takes. Mask 0: of anything else.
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
  // All of a command, whatever its arguments are.
  [[nodiscard]] bool has_bit(const Command& command) const {
    const auto id = static_cast<size_t>(command.id);
    return (commands[id / 64] >> (id % 64) & 1) != 0;
  }
  // flags: what the command does with the key, of KeyFlag.
  [[nodiscard]] bool may_access(Slice key, uint32_t flags) const {
    const uint32_t needed =
        ((flags & kKeyAccess) != 0 ? KeyPermission::kRead : 0U) |
        ((flags & (kKeyInsert | kKeyDelete | kKeyUpdate)) != 0 ? KeyPermission::kWrite : 0U);
    for (const KeyPermission& p : keys) {
      if ((p.access & needed) == needed && p.pattern.matches(key)) return true;
    }
    return false;
  }
  // True for most requests by far: their one key is allowed, and there is nothing else to look at.
  [[nodiscard]] bool plainly_allows(const Command& command, std::span<const Slice> argv) const {
    const auto at = static_cast<size_t>(command.first_key);
    return command.lone_key_flags != 0 && at < argv.size() && all_databases &&
           (all_commands || has_bit(command)) && (all_keys || may_access(argv[at], command.lone_key_flags)) &&
           command.channel_args == ChannelArgs::kNone && command.db_args == DbArgs::kNone;
  }
};

struct User {
  std::string name;
  bool enabled = true;
  bool nopass = true;  // any password is right
  std::vector<Sha256::Digest> passwords;
  std::vector<Selector> selectors;
  bool restricted = false;  // no selector allows everything

  // Whether clients are this user at once.
  [[nodiscard]] bool open() const { return enabled && nopass; }
};

class Users {
 public:
  Users();
  // nullptr: there is none of that name.
  [[nodiscard]] User* find(Slice name) const;
  // The user of new connections, who always exists.
  [[nodiscard]] User& standard() const { return *standard_; }
  // Makes a user what is given, whether one of that name exists or not. Subscribers are closed that could not
  // subscribe any more.
  void set(Core& core, User user);
  // Closes the clients that are this user. False: there is none of that name. Not for the standard user.
  bool remove(Core& core, Slice name);

 private:
  std::map<std::string, std::unique_ptr<User>, std::less<>> by_name_;
  User* standard_;
};

// What a user lacks, the more a selector allowed before the later it stands here.
enum class Denied : uint8_t { kNothing, kDatabase, kCommand, kKey, kAuth, kChannel, kCertificate };

struct AclVerdict {
  Denied denied = Denied::kNothing;
  int arg = 0;  // the argument that it is about; 0: the command itself
  [[nodiscard]] bool allowed() const { return denied == Denied::kNothing; }
};

// What check_acl() asks of users with rules when the first of these does not allow it at once.
AclVerdict check_selectors(const Core& core, const User& user, const Command& command,
                           std::span<const Slice> argv, int db);

// Whether a user may run a command in a database. A null user may run everything. With a wrong number of
// arguments, which only server.acl_check_cmd() lets through, the verdict is about the command's name alone.
inline AclVerdict check_acl(const Core& core, const User* user, const Command& command,
                            std::span<const Slice> argv, int db) {
  if (user == nullptr || !user->restricted || user->selectors.front().plainly_allows(command, argv))
    return {};
  return check_selectors(core, *user, command, argv, db);
}

// Whether one selector allows the request and reading every key there is, as SORT ... BY does.
bool may_read_all_keys(const Core& core, const User* user, const Command& command,
                       std::span<const Slice> argv, int db);

// Where a request was refused, for ACL LOG.
enum class AclContext : uint8_t { kToplevel, kMulti, kScript };

// Counts and logs that a client was refused something. Returns why, without a code word.
std::string acl_denied(Core& core, const Client& c, const Command& command, std::span<const Slice> argv,
                       AclVerdict verdict, AclContext context);
// The same of a wrong password for a user of that name.
void acl_auth_denied(Core& core, const Client& c, Slice user, Slice command);

// The same of a certificate for whose name there is no user.
void acl_certificate_denied(Core& core, const Client& c, Slice name);

// For ACL DRYRUN: names what is lacking.
std::string acl_explanation(const User& user, const Command& command, std::span<const Slice> argv,
                            AclVerdict verdict);

}  // namespace kvasir
