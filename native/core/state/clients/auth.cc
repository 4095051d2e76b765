#include "state/clients/auth.h"

#include "base/hashing/sha256.h"
#include "state/core.h"

namespace kvasir {

namespace {

// Constant time: timing reveals neither the password nor which of the user's passwords matched.
bool password_matches(const User& user, Slice password) {
  const auto given = Sha256::of(password);
  bool known = false;
  for (const auto& digest : user.passwords) {
    unsigned different = 0;
    for (size_t i = 0; i < given.size(); i++) different |= static_cast<unsigned>(given[i] ^ digest[i]);
    known |= different == 0;
  }
  return known;
}

// The client's database once it has logged in as `user`.
int database_after_login(const Core& core, const Client& c, const User& user) {
  if (!core.settings.acl_select_database || c.flags.on_database_port) return c.db;
  const auto allowed = allowed_databases(user);
  const bool has_one =
      allowed.has_value() && allowed->size() == 1 && allowed->front() < core.keyspace.databases();
  return has_one ? allowed->front() : c.chosen_db;
}

bool is_admitted_by_port(const Client& c, const User& user) {
  return !c.flags.on_database_port || may_use_database(&user, c.db);
}

void set_user(const Core& core, Client& c, User* user, bool authenticated) {
  c.user = user;
  c.flags.authenticated = authenticated;
  if (!authenticated) return;
  c.flags.ever_authenticated = true;
  c.db = database_after_login(core, c, *user);
}

}  // namespace

const char* authenticate(Core& core, Client& c, Slice name, Slice password) {
  User* user = core.users.find(name);
  if (user == nullptr || !user->enabled || !(user->nopass || password_matches(*user, password))) {
    acl_auth_denied(core, c, name, c.argv[0]);
    return "WRONGPASS invalid username-password pair or user is disabled.";
  }
  if (!is_admitted_by_port(c, *user)) {
    acl_port_denied(core, c, name);
    return "NOPERM No permissions to access the database of this port";
  }
  if (!core.pubsub.may_enter(c, database_after_login(core, c, *user))) return PubSub::kOtherChannelsError;
  set_user(core, c, user, true);
  return nullptr;
}

void authenticate_by_certificate(Core& core, Client& c, std::span<const std::string> names) {
  for (const std::string& name : names) {
    User* user = core.users.find(name);
    if (user == nullptr || !user->enabled) continue;
    // The login between nodes (NODE_USER in src/acl/acl.ts) has all rights, and always needs its password.
    if (name == "@node" && !user->passwords.empty()) continue;
    if (!is_admitted_by_port(c, *user)) return acl_port_denied(core, c, name);
    return set_user(core, c, user, true);
  }
  acl_certificate_denied(core, c, names.empty() ? Slice("") : Slice(names.front()));
}

void set_default_user(Core& core, Client& c) {
  User& user = core.users.standard();
  set_user(core, c, &user, user.open() && is_admitted_by_port(c, user));
}

void enter_database_port(Core& core, Client& c, int db) {
  c.flags.on_database_port = true;
  c.flags.ever_authenticated = false;
  c.db = c.chosen_db = db;
  set_default_user(core, c);
}

}  // namespace kvasir
