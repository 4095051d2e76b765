#include "engine/database_ports.h"

#include <charconv>
#include <vector>

#include "base/math/numbers.h"
#include "engine/cluster/group.h"
#include "engine/waits.h"

namespace kvasir {

namespace {

// A malformed number is left to the command's handler.
bool is_other_database(const Client& c, Slice number) {
  int64_t db = 0;
  return parse_i64(number, &db) && db != c.db;
}

bool names_other_database(const Client& c, const Pending& p) {
  const std::span<const Slice> argv = p.args();
  switch (p.command->db_args) {
    case DbArgs::kNone:
      return false;
    case DbArgs::kSelect:
      return is_other_database(c, argv[1]);
    case DbArgs::kSwapdb:
      return true;
    case DbArgs::kMove:
      return is_other_database(c, argv[2]);
    case DbArgs::kCopy:
      for (size_t i = 3; i + 1 < argv.size(); i++) {
        if (equals_nocase(argv[i], "db") && is_other_database(c, argv[i + 1])) return true;
      }
  }
  return false;
}

}  // namespace

bool serves_database(const Core& core, int db) {
  if (core.keyspace.clustered()) return core.cluster.serves_whole_database(db);
  return !is_in_group(core) || leads_group(core);
}

void confine_request(const Core& core, Client& c, Pending* p) {
  if (p->command == nullptr) return;
  Request& request = p->request;
  if (p->command->db_args == DbArgs::kSelect && request.argc == 2 && request.argv[1] == Slice("0")) {
    char* const digits = c.db_digits.data();
    const char* const end = std::to_chars(digits, digits + c.db_digits.size(), c.db).ptr;
    request.argv[1] = {digits, static_cast<size_t>(end - digits)};
    request.alike = false;
  } else if ((p->command->flags & kCmdAllDbs) != 0 && p->command->fullname == "flushall") {
    // rename-command may have removed FLUSHDB. The request is then an unknown command.
    Command* const flushdb = core.table.find_declared("flushdb");
    p->command = flushdb == nullptr || flushdb->name.empty() ? nullptr : flushdb;
    request.argv[0] = p->command == nullptr ? Slice("flushdb") : Slice(p->command->name);
    request.alike = false;
  }
}

std::string database_port_refusal(const Client& c, const Pending& p) {
  const Command& command = *p.command;
  if (command.only_accesses_keys) return {};
  const Command& container = command.parent == nullptr ? command : *command.parent;
  if (container.fullname == "cluster" || command.fullname == "clusterscan" || command.has(Trait::kSetsAsking))
    return "ERR This instance has cluster support disabled";
  if (names_other_database(c, p)) return "ERR This port serves only database " + std::to_string(c.db);
  const bool is_administrative =
      (command.flags & kCmdAdmin) != 0 && !command.has(Trait::kAllowedOnDatabasePort);
  if (is_administrative || command.has(Trait::kRefusedOnDatabasePort) ||
      container.has(Trait::kRefusedOnDatabasePort)) {
    return "ERR The '" + command.fullname +
           "' command concerns the whole server, so it is not allowed on the port of a database";
  }
  return {};
}

void dismiss_clients_of_lost_databases(Core& core, Waits& waits) {
  const Keyspace& keyspace = core.keyspace;
  if (!keyspace.whole.any()) return;
  std::vector<Client*> lost;
  for (const auto& [id, c] : core.clients) {
    const bool needs_owner = c->flags.on_database_port ||
                             (c->flags.pubsub && keyspace.clustered() && keyspace.whole.contains(c->db));
    if (needs_owner && !serves_database(core, c->db)) lost.push_back(c);
  }
  for (Client* const c : lost) waits.dismiss(*c);
}

}  // namespace kvasir
