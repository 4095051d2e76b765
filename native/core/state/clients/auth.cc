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

void set_user(const Core& core, Client& c, User* user, bool authenticated) {
  c.user = user;
  c.flags.authenticated = authenticated;
  if (!authenticated) return;
  c.flags.ever_authenticated = true;
  if (!core.settings.acl_select_database) return;
  const auto allowed = allowed_databases(*user);
  const bool has_one =
      allowed.has_value() && allowed->size() == 1 && allowed->front() < core.keyspace.databases();
  c.db = has_one ? allowed->front() : c.chosen_db;
}

}  // namespace

bool authenticate(Core& core, Client& c, Slice name, Slice password) {
  User* user = core.users.find(name);
  if (user == nullptr || !user->enabled || !(user->nopass || password_matches(*user, password))) {
    acl_auth_denied(core, c, name, c.argv[0]);
    return false;
  }
  set_user(core, c, user, true);
  return true;
}

void authenticate_by_certificate(Core& core, Client& c, std::span<const std::string> names) {
  for (const std::string& name : names) {
    User* user = core.users.find(name);
    if (user == nullptr || !user->enabled) continue;
    // The login between nodes (NODE_USER in src/acl/acl.ts) has all rights, and always needs its password.
    if (name == "@node" && !user->passwords.empty()) continue;
    return set_user(core, c, user, true);
  }
  acl_certificate_denied(core, c, names.empty() ? Slice("") : Slice(names.front()));
}

void set_default_user(Core& core, Client& c) {
  User& user = core.users.standard();
  set_user(core, c, &user, user.open());
}

}  // namespace kvasir
