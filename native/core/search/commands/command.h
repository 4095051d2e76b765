// What the FT.* handlers share. A handler may throw Error until it starts to reply.
#pragma once

#include <functional>

#include "search/index/catalog.h"
#include "search/query/key_view.h"
#include "search/query/query.h"
#include "state/core.h"
#include "types/type_registry.h"

namespace kvasir::search {

// Whether the client has named one of Valkey's own libraries. Their users expect valkey-search.
bool is_valkey_library(const Call& call);
// Gives those clients valkey-search's words where no one text serves Redis's clients too.
std::string worded_for_client(const Call& call, const std::string& error);

void run_guarded(Call& call, Handler handler);
// The Handler for a function that throws Error.
template <Handler F>
void guarded(Call& call) {
  run_guarded(call, F);
}

// Fails with NOPERM unless the client may access all keys that the schema covers. `access` has the bits of
// KeyPermission.
void require_access(const Call& call, const Schema& schema, uint8_t access = KeyPermission::kRead);
void require_access_to_all_keys(const Call& call, uint8_t access);
// The index that argument `at` names, which the client may read. `missing` replaces the usual error.
LiveIndex& open_index(const Call& call, int at = 1, const char* missing = nullptr);

// The same call with other arguments. What its handler adds to propagation() is dropped.
inline Call with_arguments(const Call& call, std::span<const Slice> argv) {
  return {call.core, call.execution, call.client, call.command, argv, nullptr, {}};
}

// The mono_us() time at which the command first ran. A command that is about to wait calls keep_start().
uint64_t began_us_of(const Call& call);
void keep_start(const Call& call);
// The mono_us() time at which the command times out. `timeout_ms` is 0 for never.
uint64_t deadline_of(const Call& call, size_t timeout_ms);
// Works on the index for a moment, and returns whether it is current.
bool catch_up_briefly(const Call& call, LiveIndex& index);
// Whether the command may end without a reply and run again later.
bool may_wait(const Call& call);
// Makes the index current. False: that takes a while, and the client now waits; the handler must return.
bool make_current(const Call& call, LiveIndex& index, uint64_t deadline_us = Work::kUnlimited,
                  Catalog::Wait purpose = Catalog::Wait::kToRead);
// Like make_current(), but a current overlay will do.
bool prepare_for_query(const Call& call, LiveIndex& index, uint64_t deadline_us);

// Whether the client is Valkey GLIDE. It expects valkey-search's replies, which are arrays in RESP3 too.
inline bool is_glide(const Call& call) { return call.client.lib_name.starts_with("Glide"); }
// Consumes an option by which valkey-search allows or forbids a partial answer. Ours are always whole.
bool accept_consistency_option(Arguments& args);

// The options that FT.SEARCH, FT.AGGREGATE and FT.HYBRID share.
struct SharedOptions {
  QueryOptions query;
  size_t timeout_ms = 0;  // 0: none
  bool has_dialect = false;

  // False: the next argument is none of them.
  bool accept(Arguments& args);
  Query parse(Slice text, LiveIndex& index) const;
};

// Computes an answer and writes the reply. It owns what it uses, apart from its arguments. It may be
// abandoned, by an exception from Work, and started again, so it must not spend work once it has begun to
// reply.
using QueryBody = std::function<void(const KeyView& view, Work& work, Reply& reply)>;
// Runs the body on the current documents: now if it turns out to be short, and otherwise in slices. False:
// the client waits, and its command will run again.
bool run_query(const Call& call, LiveIndex& index, size_t timeout_ms, const QueryBody& body);
// Runs the body now and in one piece, on an index that may not be current.
void run_without_waiting(const Call& call, LiveIndex& index, const QueryBody& body);

// Writes a simple string, as Redis does for names, unless the bytes need a bulk string.
void write_name(Reply& reply, Slice name);
// Writes names and values as a map.
void write_pairs(Reply& reply, std::span<const Value> pairs);
// The RESP3 form of results: the first goes before the rows, and the second after them.
void begin_resp3_results(Reply& reply, size_t rows);
void end_resp3_results(Reply& reply, size_t total);

// The handler that changes only this node's definitions. Fails unless `argv` is such a command.
Handler definition_handler(std::span<const Slice> argv);

// For a write command without keys: the indexes that it alters or drops. Nothing if it may change any key.
std::optional<std::vector<const LiveIndex*>> indexes_changed_by(const Catalog& catalog, Slice name,
                                                                std::span<const Slice> argv);

void register_aggregate_commands(HandlerMap& map);
void register_definition_commands(HandlerMap& map);
void register_hybrid_command(HandlerMap& map);
void register_info_command(HandlerMap& map);
void register_query_commands(HandlerMap& map);
void register_shard_commands(HandlerMap& map);

}  // namespace kvasir::search
