#include "state/clients/acl.h"

#include <algorithm>
#include <climits>
#include <set>

#include "base/math/numbers.h"
#include "base/strings/glob.h"
#include "state/clients/client_info.h"
#include "state/core.h"
#include "state/events.h"
#include "state/messaging/sentinel_channels.h"
#include "state/requests/key_access.h"

namespace kvasir {

AclPattern::AclPattern(std::string text) : text_(std::move(text)) {
  const size_t special = text_.find_first_of("*?[\\");
  kind_ = special == std::string::npos                                        ? Kind::kExact
          : special > 0 && special + 1 == text_.size() && text_.back() == '*' ? Kind::kPrefix
                                                                              : Kind::kGlob;
  const size_t n = text_.size() - 1;
  if (kind_ != Kind::kPrefix || n > 8) return;
  memcpy(&head_, text_.data(), n);
  head_mask_ = ~0ULL >> (64 - 8 * n);
}

bool AclPattern::matches_by_text(Slice s) const {
  if (kind_ == Kind::kExact) return s == Slice(text_);
  if (kind_ == Kind::kGlob) return glob_match(text_, s, false);
  // Most patterns that do not match differ in the first byte.
  const size_t n = text_.size() - 1;
  return s.size >= n && s.data[0] == text_[0] && memcmp(s.data, text_.data(), n) == 0;
}

namespace {

// Commands in these categories access the selected database even if they name no keys. The bits stand for the
// categories keyspace, read and write; see ACL_CATEGORY in src/commands/spec.ts.
constexpr uint64_t kTouchesData = 0b111;

// A pattern subscription needs an identical pattern in the ACL, since globs cannot be tested for inclusion.
bool may_subscribe(const std::vector<AclPattern>& allowed, Slice name, bool pattern) {
  return std::any_of(allowed.begin(), allowed.end(), [&](const AclPattern& p) {
    return pattern ? Slice(p.text()) == name : p.matches(name);
  });
}

// If all permissions come from roles or parentheses, the root selector has every database but no command.
bool has_commands(const Selector& s) {
  return s.all_commands || !s.first_arguments.empty() ||
         std::ranges::any_of(s.commands, [](uint64_t bits) { return bits != 0; });
}

// Checks one request against each selector in turn.
class Check {
 public:
  Check(const Core& core, const Command& command, std::span<const Slice> argv, int db)
      : core_(core), command_(command), argv_(argv), db_(db) {}

  AclVerdict check_selector(const Selector& s) {
    AclVerdict verdict;
    if (!s.all_databases) verdict = check_databases(s);
    if (verdict.allowed() && !s.all_commands && !may_call(s)) return {Denied::kCommand, 0};
    if (verdict.allowed() && !s.all_keys) verdict = check_keys(s);
    if (verdict.allowed() && !s.all_channels) verdict = check_channels(s);
    return verdict;
  }

 private:
  [[nodiscard]] int argc() const { return static_cast<int>(argv_.size()); }
  [[nodiscard]] Slice arg(int i) const { return argv_[static_cast<size_t>(i)]; }

  [[nodiscard]] bool may_call(const Selector& s) const {
    if (s.has_bit(command_) || (command_.flags & kCmdNoAuth) != 0) return true;
    if (s.first_arguments.empty() || argc() < 2) return false;
    const auto it = s.first_arguments.find(command_.id);
    return it != s.first_arguments.end() &&
           std::any_of(it->second.begin(), it->second.end(),
                       [&](const std::string& allowed) { return equals_nocase(arg(1), allowed); });
  }

  [[nodiscard]] static bool contains(const Selector& s, int db) {
    return std::find(s.databases.begin(), s.databases.end(), db) != s.databases.end();
  }

  // The database number in argument i; -1 if it is invalid, in which case the command will fail.
  [[nodiscard]] int database_at(int i) const {
    int64_t n = 0;
    const bool valid = i < argc() && parse_i64(arg(i), &n) && n >= 0 && n < core_.keyspace.databases();
    return valid ? static_cast<int>(n) : -1;
  }

  // Positions of the request's database arguments; none if they are malformed.
  [[nodiscard]] std::vector<int> database_args() const {
    std::vector<int> at;
    switch (command_.db_args) {
      case DbArgs::kNone:
        return {};
      case DbArgs::kSelect:
        at = {1};
        break;
      case DbArgs::kSwapdb:
        at = {1, 2};
        break;
      case DbArgs::kMove:
        at = {2};
        break;
      case DbArgs::kCopy:
        for (int i = 3; i < argc(); i++) {
          if (equals_nocase(arg(i), "replace")) continue;
          if (!equals_nocase(arg(i), "db") || i + 1 >= argc()) return {};
          at.push_back(++i);
        }
    }
    const bool sound = std::all_of(at.begin(), at.end(), [&](int i) { return database_at(i) >= 0; });
    return sound ? at : std::vector<int>();
  }

  // Whether the request sends, receives or lists messages. Ending a subscription does not, and neither does
  // following Sentinel's channels, which are the same in all databases.
  [[nodiscard]] bool uses_channels() const {
    if ((command_.flags & kCmdPubsub) == 0) return false;
    if (!command_.has(Trait::kServesSubscriber)) return true;
    return command_.names_channels() && !std::ranges::all_of(argv_.subspan(1), [](Slice name) {
             return is_sentinel_channel(name.view());
           });
  }

  [[nodiscard]] AclVerdict check_databases(const Selector& s) const {
    if ((command_.flags & kCmdAllDbs) != 0 || command_.has(Trait::kReadsAllDatabases)) {
      for (int i = 0; i < core_.keyspace.databases(); i++) {
        if (!contains(s, i)) return {Denied::kDatabase, 0};
      }
    }
    if (command_.db_args != DbArgs::kNone) {
      for (const int i : database_args()) {
        if (!contains(s, database_at(i))) return {Denied::kDatabase, i};
      }
      if (command_.db_args == DbArgs::kSelect || command_.db_args == DbArgs::kSwapdb) return {};
    }
    // The argc() test is for EXEC, which has keys only if it is given conditions.
    const bool touches = (command_.acl_categories & kTouchesData) != 0 ||
                         command_.has(Trait::kReadsDatabase) || (has_keys(command_) && argc() > 1) ||
                         (core_.keyspace.whole.any() && uses_channels());
    if (touches && !contains(s, db_)) return {Denied::kDatabase, 0};
    return {};
  }

  const std::vector<KeyAccess>& keys() {
    if (!found_) find_keys(command_, argv_, &keys_);
    found_ = true;
    return keys_;
  }

  AclVerdict check_keys(const Selector& s) {
    const int at = command_.first_key;
    if (command_.lone_key_flags != 0 && at < argc()) {
      if (s.may_access(arg(at), command_.lone_key_flags)) return {};
      return {Denied::kKey, at};
    }
    if (!has_keys(command_)) return {};
    for (const KeyAccess& key : keys()) {
      if (!s.may_access(arg(key.at), key.flags)) return {Denied::kKey, key.at};
    }
    return {};
  }

  [[nodiscard]] AclVerdict check_channels(const Selector& s) const {
    if (!command_.names_channels()) return {};
    const bool patterns = command_.has(Trait::kTakesPatterns);
    const int end = command_.has(Trait::kPublishes) ? 2 : argc();
    for (int i = 1; i < end; i++) {
      if (!may_subscribe(s.channels, arg(i), patterns)) return {Denied::kChannel, i};
    }
    return {};
  }

  const Core& core_;
  const Command& command_;
  std::span<const Slice> argv_;
  int db_;
  bool found_ = false;
  std::vector<KeyAccess> keys_;
};

const char* reason_name(Denied denied) {
  switch (denied) {
    case Denied::kDatabase:
      return "database";
    case Denied::kKey:
      return "key";
    case Denied::kAuth:
      return "auth";
    case Denied::kChannel:
      return "channel";
    case Denied::kCertificate:
      return "tls-cert";
    default:
      return "command";
  }
}

const char* context_name(AclContext context) {
  switch (context) {
    case AclContext::kMulti:
      return "multi";
    case AclContext::kScript:
      return "lua";
    default:
      return "toplevel";
  }
}

// Sends an ACL LOG entry to the control plane, which keeps the log.
void log_denied(Core& core, const Client& c, Denied reason, AclContext context, Slice user, Slice object) {
  // Any client can fill the log, so the size of an entry is limited.
  constexpr size_t kMaxLoggedBytes = 64 << 10;
  user.size = std::min(user.size, kMaxLoggedBytes);
  object.size = std::min(object.size, kMaxLoggedBytes);
  core.hooks->emit(
      AclDeniedEvent{reason_name(reason), context_name(context), user, object, client_info(core, c, false)});
}

std::string lacks_command(const User& user, const Command& command) {
  return "User " + user.name + " has no permissions to run the '" + command.fullname + "' command";
}

// Closes the clients for which ends(client) is true. The running client gets its reply first.
template <class F>
void disconnect_clients(Core& core, F ends) {
  std::vector<Client*> ended;
  for (const auto& [id, c] : core.clients) {
    if (ends(*c)) ended.push_back(c);
  }
  // A client that was closed during its own EXEC is no longer listed, but the transaction runs to its end.
  Client* const running = core.executing();
  if (running != nullptr && running->flags.close_asap && ends(*running)) ended.push_back(running);
  for (Client* c : ended) {
    if (c == running) {
      c->flags.close_after_reply = true;
    } else {
      core.hooks->close(*c);
    }
  }
}

// Whether the change removes any of the user's channel permissions.
bool revokes_channels(const User& before, const User& now, std::vector<AclPattern>* left) {
  for (const Selector& s : now.selectors) {
    if (s.all_channels) return false;
    left->insert(left->end(), s.channels.begin(), s.channels.end());
  }
  return std::any_of(before.selectors.begin(), before.selectors.end(), [&](const Selector& s) {
    return s.all_channels || std::any_of(s.channels.begin(), s.channels.end(), [&](const AclPattern& p) {
             return !may_subscribe(*left, p.text(), true);
           });
  });
}

bool has_denied_subscription(const Client& c, const std::vector<AclPattern>& allowed) {
  if (c.subscriptions == nullptr) return false;
  const auto without_right = [&](TopicKind kind) {
    const auto& topics = c.subscriptions->of(kind);
    return std::any_of(topics.begin(), topics.end(), [&](const auto& topic) {
      return !may_subscribe(allowed, topic.first->name, kind == TopicKind::kPattern);
    });
  };
  return without_right(TopicKind::kPattern) || without_right(TopicKind::kChannel) ||
         without_right(TopicKind::kShardChannel);
}

bool has_subscription_in_denied_database(const Client& c, const User& user) {
  if (c.subscriptions == nullptr || may_use_database(&user, c.db)) return false;
  return std::ranges::any_of(c.subscriptions->topics, [](const auto& topics) {
    return std::ranges::any_of(topics,
                               [](const auto& topic) { return !is_sentinel_channel(topic.first->name); });
  });
}

}  // namespace

AclVerdict check_selectors(const Core& core, const User& user, const Command& command,
                           std::span<const Slice> argv, int db) {
  if (!command.accepts(argv.size())) {
    const auto has_command = [&](const Selector& s) { return s.all_commands || s.has_bit(command); };
    return std::ranges::any_of(user.selectors, has_command) ? AclVerdict{} : AclVerdict{Denied::kCommand, 0};
  }
  Check check(core, command, argv, db);
  // Reports the denial of the selector that came closest to allowing the request.
  AclVerdict worst{Denied::kDatabase, 0};
  for (const Selector& s : user.selectors) {
    const AclVerdict verdict = check.check_selector(s);
    if (verdict.allowed()) return verdict;
    if (verdict.denied > worst.denied || (verdict.denied == worst.denied && verdict.arg > worst.arg)) {
      worst = verdict;
    }
  }
  return worst;
}

bool may_read_all_keys(const Core& core, const User* user, const Command& command,
                       std::span<const Slice> argv, int db) {
  if (user == nullptr || !user->restricted) return true;
  Check check(core, command, argv, db);
  return std::any_of(user->selectors.begin(), user->selectors.end(), [&](const Selector& s) {
    const bool all = s.all_keys || std::any_of(s.keys.begin(), s.keys.end(), [](const KeyPermission& p) {
                       return (p.access & KeyPermission::kRead) != 0 && p.pattern.text() == "*";
                     });
    return all && check.check_selector(s).allowed();
  });
}

bool may_access_prefixes(const Core& core, const User* user, const Command& command,
                         std::span<const Slice> argv, int db, std::span<const std::string> prefixes,
                         uint8_t access) {
  if (user == nullptr || !user->restricted) return true;
  const auto covers = [&](const KeyPermission& p, const std::string& prefix) {
    // A pattern that ends with a star matches whatever starts with something that it matches. The star must
    // not be escaped, or inside a class. A bracket after a dash may end a range instead of its class.
    const std::string& text = p.pattern.text();
    const size_t bracket = text.find_last_of("[]");
    const bool open_ended =
        text.ends_with('*') && !text.ends_with("\\*") &&
        (bracket == std::string::npos || (text[bracket] == ']' && text.find('\\') == std::string::npos &&
                                          (bracket == 0 || text[bracket - 1] != '-')));
    return (p.access & access) == access && (text == "*" || (open_ended && p.pattern.matches(prefix)));
  };
  Check check(core, command, argv, db);
  return std::ranges::any_of(user->selectors, [&](const Selector& s) {
    const auto is_covered = [&](const std::string& prefix) {
      return std::ranges::any_of(s.keys, [&](const KeyPermission& p) { return covers(p, prefix); });
    };
    return (s.all_keys || std::ranges::all_of(prefixes, is_covered)) && check.check_selector(s).allowed();
  });
}

bool may_access_key(const Core& core, const User* user, const Command& command, std::span<const Slice> argv,
                    int db, Slice key, uint32_t flags) {
  if (user == nullptr || !user->restricted) return true;
  Check check(core, command, argv, db);
  return std::ranges::any_of(user->selectors, [&](const Selector& s) {
    return (s.all_keys || s.may_access(key, flags)) && check.check_selector(s).allowed();
  });
}

std::optional<std::vector<int>> allowed_databases(const User& user) {
  if (!user.restricted) return std::nullopt;
  std::set<int> allowed;
  for (const Selector& s : user.selectors) {
    if (!has_commands(s)) continue;
    if (s.all_databases) return std::nullopt;
    allowed.insert(s.databases.begin(), s.databases.end());
  }
  return std::vector<int>(allowed.begin(), allowed.end());
}

bool may_use_database(const User* user, int db) {
  return user == nullptr || !user->restricted ||
         std::ranges::any_of(user->selectors, [db](const Selector& s) {
           return (s.all_databases || std::ranges::contains(s.databases, db)) && has_commands(s);
         });
}

std::string acl_denied(Core& core, const Client& c, const Command& command, std::span<const Slice> argv,
                       AclVerdict verdict, AclContext context) {
  core.counters.acl_denied[static_cast<size_t>(verdict.denied)]++;
  const Slice object = verdict.arg == 0 ? Slice(command.fullname) : argv[static_cast<size_t>(verdict.arg)];
  log_denied(core, c, verdict.denied, context, c.user->name, object);
  switch (verdict.denied) {
    case Denied::kDatabase:
      return "No permissions to access database";
    case Denied::kKey:
      return "No permissions to access a key";
    case Denied::kChannel:
      return "No permissions to access a channel";
    default:
      return lacks_command(*c.user, command);
  }
}

void acl_auth_denied(Core& core, const Client& c, Slice user, Slice command) {
  core.counters.acl_denied[static_cast<size_t>(Denied::kAuth)]++;
  const AclContext context = c.flags.no_blocking ? AclContext::kMulti : AclContext::kToplevel;
  log_denied(core, c, Denied::kAuth, context, user, command);
}

void acl_port_denied(Core& core, const Client& c, Slice user) {
  core.counters.acl_denied[static_cast<size_t>(Denied::kDatabase)]++;
  log_denied(core, c, Denied::kDatabase, AclContext::kToplevel, user, std::to_string(c.db));
}

void acl_certificate_denied(Core& core, const Client& c, Slice name) {
  core.counters.acl_denied[static_cast<size_t>(Denied::kCertificate)]++;
  log_denied(core, c, Denied::kCertificate, AclContext::kToplevel, name, "");
}

std::string acl_explanation(const User& user, const Command& command, std::span<const Slice> argv,
                            AclVerdict verdict) {
  if (verdict.denied == Denied::kCommand) return lacks_command(user, command);
  const std::string object = argv[static_cast<size_t>(verdict.arg)].str();
  const std::string begin = "User " + user.name + " has no permissions to access ";
  if (verdict.denied == Denied::kDatabase) return begin + "database " + object;
  return begin + "the '" + object + "' " + reason_name(verdict.denied);
}

// ------------------------------------------------------------------ users

Users::Users() {
  auto standard = std::make_unique<User>();
  standard->name = "default";
  Selector& all = standard->selectors.emplace_back();
  all.all_commands = all.all_keys = all.all_channels = all.all_databases = true;
  standard_ = standard.get();
  by_name_.emplace(standard->name, std::move(standard));
}

User* Users::find(Slice name) const {
  const auto it = by_name_.find(name.view());
  return it == by_name_.end() ? nullptr : it->second.get();
}

void Users::set(Core& core, User user) {
  user.restricted = std::none_of(user.selectors.begin(), user.selectors.end(),
                                 [](const Selector& s) { return s.unrestricted(); });
  std::unique_ptr<User>& at = by_name_[user.name];
  if (at == nullptr) {
    at = std::make_unique<User>(std::move(user));
  } else {
    if (std::vector<AclPattern> left; revokes_channels(*at, user, &left)) {
      disconnect_clients(
          core, [&](const Client& c) { return c.user == at.get() && has_denied_subscription(c, left); });
    }
    if (core.keyspace.whole.any() && allowed_databases(*at) != allowed_databases(user)) {
      disconnect_clients(core, [&](const Client& c) {
        return c.user == at.get() && has_subscription_in_denied_database(c, user);
      });
    }
    *at = std::move(user);
  }
  core.settings.auth_required = !standard_->open();
}

bool Users::remove(Core& core, Slice name) {
  const auto it = by_name_.find(name.view());
  if (it == by_name_.end()) return false;
  disconnect_clients(core, [&](Client& c) {
    if (c.user != it->second.get()) return false;
    // The client falls back to the default user.
    c.user = standard_;
    c.flags.authenticated = false;
    return true;
  });
  by_name_.erase(it);
  return true;
}

}  // namespace kvasir
