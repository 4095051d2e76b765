// Implements src/native/acl.ts.
#include "generated.h"

namespace kvasir::js {

namespace {

Sha256::Digest digest(const std::string& hex) {
  Sha256::Digest out{};
  const auto nibble = [&](size_t i) { return hex[i] <= '9' ? hex[i] - '0' : hex[i] - 'a' + 10; };
  for (size_t i = 0; i < out.size(); i++)
    out[i] = static_cast<uint8_t>(nibble(2 * i) << 4 | nibble(2 * i + 1));
  return out;
}

Selector to_selector(const CompiledSelector& compiled) {
  Selector s;
  s.all_commands = compiled.all_commands;
  s.all_keys = compiled.all_keys;
  s.all_channels = compiled.all_channels;
  s.all_databases = compiled.all_databases;
  s.commands.resize((compiled.commands.ElementLength() + 63) / 64);
  for (size_t i = 0; i < compiled.commands.ElementLength(); i++) {
    if (compiled.commands[i] != 0) s.commands[i / 64] |= 1ULL << (i % 64);
  }
  for (const auto& [command, arguments] : compiled.first_arguments) s.first_arguments[command] = arguments;
  for (const auto& [pattern, access] : compiled.keys)
    s.keys.push_back({AclPattern(pattern), static_cast<uint8_t>(access)});
  for (const std::string& channel : compiled.channels) s.channels.emplace_back(channel);
  s.databases = compiled.databases;
  return s;
}

}  // namespace

void AclBinding::set_user(const CompiledUser& compiled) {
  User user;
  user.name = compiled.name;
  user.enabled = compiled.enabled;
  user.nopass = compiled.nopass;
  for (const std::string& hex : compiled.passwords) user.passwords.push_back(digest(hex));
  for (const CompiledSelector& selector : compiled.selectors) user.selectors.push_back(to_selector(selector));
  core.users.set(core, std::move(user));
}

std::optional<std::string> AclBinding::user_of(uint64_t client) {
  const auto found = core.clients.find(client);
  if (found == core.clients.end()) return std::nullopt;
  const User* const user = found->second->user;
  return user == nullptr ? "(superuser)" : user->name;
}

std::optional<std::vector<int>> AclBinding::caller_databases() {
  const Client* const c = core.executing();
  if (c != nullptr && c->flags.on_database_port) return std::vector<int>{c->db};
  return c == nullptr || c->user == nullptr ? std::nullopt : allowed_databases(*c->user);
}

bool AclBinding::is_caller_on_database_port() {
  const Client* const c = core.executing();
  return c != nullptr && c->flags.on_database_port;
}

void AclBinding::remove_user(const std::string& name) {
  const User& standard = core.users.standard();
  if (name != standard.name) {
    core.users.remove(core, name);
    return;
  }
  // The default user always exists, and only loses the clients that have logged in.
  std::vector<Client*> ended;
  for (const auto& [id, c] : core.clients) {
    if (c->user == &standard && c->flags.authenticated) ended.push_back(c);
  }
  for (Client* c : ended) core.hooks->close(*c);
}

}  // namespace kvasir::js
