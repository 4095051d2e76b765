#include "commands/module_dialect.h"

namespace kvasir {

void note_client_library(Client& client, std::span<const Slice> argv) {
  if (!equals_nocase(argv[2], "lib-name")) return;
  const std::string_view library = argv[3].view();
  client.flags.expects_valkey_shapes =
      library.starts_with("Glide") || library.starts_with("ioredis") || library.starts_with("iovalkey");
}

bool is_importer(const Call& call) {
  if (!call.client.flags.import_source || !call.ks().import_mode) return false;
  const User* const user = call.client.user;
  if (user == nullptr || !user->restricted) return true;
  const Slice argv[] = {"config", "set", "import-mode", "yes"};
  const Command* const config = call.core.table.find(argv[0]);
  const Command* const set = config == nullptr ? nullptr : CommandTable::find_sub(config, argv[1]);
  return set != nullptr && check_acl(call.core, user, *set, argv, call.client.db).allowed();
}

}  // namespace kvasir
