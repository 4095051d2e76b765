// Runs a client's command on one server, or for a whole cluster. See docs/internals/search.md.
//
// In a cluster the handler checks the command against this node's definitions, and calls src/search, which
// talks to the shards. The handler then runs again with the answer.
#pragma once

#include "search/commands/command.h"
#include "search/commands/query_command.h"

namespace kvasir::search {

// Whether the command concerns all shards. A replayed one, or one in a whole database, concerns only this
// node.
inline bool is_distributed(const Call& call) {
  return call.ks().clustered() && !call.is_replay() && !call.ks().whole.contains(call.client.db);
}

void run_query_command(Call& call, QueryCommandParser parse);
template <QueryCommandParser F>
void query_command(Call& call) {
  run_query_command(call, F);
}

// False: the client now waits until this node has the cluster's definitions, and the handler must return.
bool has_cluster_definitions(Call& call);

// Changes the definitions on all shards. `words` is the command that each of them runs. If
// `deletes_documents`, the documents of the index words[1] are deleted first. `authorize` throws Error.
void change_cluster_definitions(Call& call, std::span<const Slice> words, bool deletes_documents,
                                const std::function<void()>& authorize);

}  // namespace kvasir::search
