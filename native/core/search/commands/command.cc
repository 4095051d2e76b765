#include "search/commands/command.h"

#include "commands/handlers.h"
#include "commands/memory_room.h"
#include "search/commands/abandonment.h"

namespace kvasir {

void register_search_commands(HandlerMap& map) {
  search::register_aggregate_commands(map);
  search::register_definition_commands(map);
  search::register_hybrid_command(map);
  search::register_info_command(map);
  search::register_query_commands(map);
  search::register_shard_commands(map);
}

namespace search {

namespace {

// A command spends at most this long on catching up before it leaves that to the background.
constexpr uint64_t kCatchUpUs = 500;
// Converts command-slice-threshold to steps of Work.
constexpr uint64_t kStepsPerElement = 16;
// How often a sliced query looks whether its client has gone.
constexpr uint64_t kClientCheckUs = 10'000;

// Fails if the index lacks memory that eviction is not going to free.
void require_indexing_room(const Call& call, const LiveIndex& index) {
  if (!index.refused_key()) return;
  const bool evicts = !call.execution.out_of_memory && call.core.search->is_over_maxmemory();
  if (evicts && may_wait(call)) return;
  fail("OOM The index is incomplete: 'maxmemory' leaves no room to index the key '" +
       excerpt(*index.refused_key()) + "'");
}

// When a query first ran, as a mono_us() time. Its timeout includes the time that it has waited since.
struct QueryStart {
  uint64_t us;
};

size_t room_for_copies(uint64_t maxmemory) {
  return maxmemory == 0 ? kMaxQueryMemory
                        : std::clamp<size_t>(maxmemory / 4, kMinCopiedBytes, kMaxQueryMemory);
}

// The words of valkey-search, by which its clients recognize a missing index.
std::string not_found_text(const Call& call, Slice name) {
  return "Index with name '" + excerpt(name) + "' not found in database " + std::to_string(call.client.db);
}

// Redis starts this error with the name. A name that a client could take for an error code follows a real
// one.
std::string missing_index_error(const Call& call, Slice name) {
  const std::string text = excerpt(name);
  const bool may_be_code =
      std::ranges::any_of(text, is_blank) || text.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ") > 1;
  return (may_be_code ? "ERR " : "") + text + ": no such index. " + not_found_text(call, name);
}

void run_in_slices(const Call& call, LiveIndex& index, uint64_t deadline_us, const QueryBody& body) {
  const KeyView view(&call.ks(), index);
  view.snapshot()->open(room_for_copies(call.core.settings.maxmemory),
                        [&index, &catalog = *call.core.search] { catalog.schedule(index); });
  auto job = [view, body, deadline_us, &core = call.core, client_id = call.client.id,
              began_us = began_us_of(call)](Reply& reply) {
    Work::limit_memory(core.settings.maxmemory, spare_memory(core));
    uint64_t checked_us = began_us;
    const auto supervise = [&] {
      if (reply.muted) fail(kAbandonedError);
      if (const uint64_t now_us = mono_us(); now_us - checked_us >= kClientCheckUs) {
        checked_us = now_us;
        if (is_abandoned(core, client_id, now_us - began_us)) fail(kAbandonedError);
      }
      view.snapshot()->supervise();
    };
    try {
      Work work(Work::kUnlimited, deadline_us, supervise);
      body(view, work, reply);
    } catch (const Error& error) {
      reply.error(error.reply);
    }
    view.snapshot()->close();
  };
  call.core.executor->start_query(call, {view.snapshot(), std::move(job)});
}

void wait_for_index(const Call& call, LiveIndex& index, uint64_t deadline_us, Catalog::Wait purpose) {
  if (mono_us() >= deadline_us) fail(kTimeoutError);
  keep_start(call);
  call.core.search->wait(call.client, index, deadline_us, purpose);
}

// For a query that cannot wait. It fails for lack of memory, because the alternative is to run the queries
// that pin the index to their end, while no other client is served.
bool complete_overlay(const Call& call, LiveIndex& index) {
  if (index.catch_up_overlay(UINT64_MAX)) return true;
  if (call.ks().hold().target != nullptr) call.ks().hold().holder->complete_command();
  if (index.catch_up_overlay(UINT64_MAX)) return true;
  if (index.pinned() && index.can_use_overlay())
    fail("OOM The index is incomplete: 'maxmemory' leaves no room to index the writes during a long query");
  return false;
}

void require_prefixes(const Call& call, std::span<const std::string> prefixes, uint8_t access) {
  const Client& client = call.client;
  if (call.is_replay() ||
      may_access_prefixes(call.core, client.user, call.command, call.argv, client.db, prefixes, access)) {
    return;
  }
  const AclContext context = client.flags.fake          ? AclContext::kScript
                             : call.execution.depth > 0 ? AclContext::kMulti
                                                        : AclContext::kToplevel;
  acl_denied(call.core, call.execution.client, call.command, call.argv, {Denied::kKey, 1}, context);
  fail("NOPERM User does not have the required permissions to query the index");
}

}  // namespace

void run_guarded(Call& call, Handler handler) {
  if (call.ks().observers.muted())
    return call.reply().error("ERR Search is not supported while a script is debugged");
  Work::limit_memory(call.core.settings.maxmemory, spare_memory(call.core));
  try {
    handler(call);
  } catch (const Error& error) {
    call.reply().error(worded_for_client(call, error.reply));
  }
}

void require_access(const Call& call, const Schema& schema, uint8_t access) {
  require_prefixes(call, schema.prefixes, access);
}

void require_access_to_all_keys(const Call& call, uint8_t access) {
  const std::string all[] = {""};
  require_prefixes(call, all, access);
}

bool is_valkey_library(const Call& call) {
  return is_glide(call) || call.client.lib_name.starts_with("valkey") ||
         call.client.lib_name.starts_with("iovalkey");
}

std::string worded_for_client(const Call& call, const std::string& error) {
  if (!is_valkey_library(call)) return error;
  if (error == kUnknownIndexToDrop)
    return std::string(kUnknownIndex) + ". " + not_found_text(call, call.arg(1));
  return error == kNoFieldsError ? "Index schema must have at least one attribute" : error;
}

LiveIndex& open_index(const Call& call, int at, const char* missing) {
  LiveIndex* const index = call.core.search->find(call.client.db, call.arg(at));
  if (index == nullptr) fail(missing != nullptr ? missing : missing_index_error(call, call.arg(at)));
  require_access(call, index->schema());
  return *index;
}

uint64_t began_us_of(const Call& call) {
  const auto* const start = call.client.resumable.find<QueryStart>();
  return start != nullptr ? start->us : mono_us();
}

void keep_start(const Call& call) { call.client.resumable.keep(QueryStart{began_us_of(call)}); }

uint64_t deadline_of(const Call& call, size_t timeout_ms) {
  return timeout_ms == 0 ? Work::kUnlimited : began_us_of(call) + timeout_ms * 1000;
}

bool catch_up_briefly(const Call& call, LiveIndex& index) {
  const bool is_current = index.catch_up(mono_us() + kCatchUpUs);
  call.core.search->schedule(index);
  return is_current;
}

bool may_wait(const Call& call) {
  const auto& flags = call.client.flags;
  return !call.is_replay() && call.execution.depth == 0 && call.may_block() && !flags.fake &&
         !flags.close_asap;
}

bool make_current(const Call& call, LiveIndex& index, uint64_t deadline_us, Catalog::Wait purpose) {
  Catalog& catalog = *call.core.search;
  if (index.is_current()) return true;
  const bool is_current = may_wait(call) ? index.catch_up(mono_us() + kCatchUpUs) : catalog.complete(index);
  catalog.schedule(index);
  if (is_current) return true;
  require_indexing_room(call, index);
  wait_for_index(call, index, deadline_us, purpose);
  return false;
}

bool prepare_for_query(const Call& call, LiveIndex& index, uint64_t deadline_us) {
  if (index.can_use_overlay() && !index.is_current()) {
    if (may_wait(call) ? index.catch_up_overlay(mono_us() + kCatchUpUs) : complete_overlay(call, index))
      return true;
    if (may_wait(call) && index.pinned()) {
      wait_for_index(call, index, deadline_us, Catalog::Wait::kToQuery);
      return false;
    }
  }
  return make_current(call, index, deadline_us, Catalog::Wait::kToQuery);
}

bool accept_consistency_option(Arguments& args) {
  return args.accept("ALLSHARDS") || args.accept("SOMESHARDS") || args.accept("CONSISTENT") ||
         args.accept("INCONSISTENT");
}

bool SharedOptions::accept(Arguments& args) {
  args.refuse({"EXPANDER", "PAYLOAD"});
  if (args.accept("DIALECT")) {
    query.dialect = args.integer(1, 4);
    has_dialect = true;
  } else if (args.accept("PARAMS")) {
    for (Arguments list = args.list(kMaxListed); !list.done();) {
      if (list.left() == 1) fail("Parameters must be specified in PARAM VALUE pairs");
      const Slice name = list.next();
      if (!query.parameters.emplace(name.view(), list.next()).second)
        fail("Duplicate parameter `" + excerpt(name) + "`");
    }
  } else if (args.accept("TIMEOUT")) {
    timeout_ms = args.integer(0, INT32_MAX);
  } else if (args.accept("VERBATIM")) {
    query.verbatim = true;
  } else if (args.accept("NOSTOPWORDS")) {
    query.keep_stop_words = true;
  } else if (args.accept("SLOP")) {
    query.proximity.slop = args.accept("-1") ? Proximity::kAnySlop : args.integer(0, INT32_MAX);
  } else if (args.accept("INORDER")) {
    query.proximity.in_order = true;
  } else if (args.accept("LANGUAGE")) {
    require_english(args.next());
  } else if (args.accept("SCORER")) {
    query.scorer = Scorer::parse(args.next());
  } else if (args.accept("FORMAT")) {
    if (!args.accept("STRING")) fail_unsupported("FORMAT " + excerpt(args.next()));
  } else {
    // The total is always exact.
    return args.accept("WITHCOUNT") || args.accept("WITHOUTCOUNT") || accept_consistency_option(args);
  }
  return true;
}

Query SharedOptions::parse(Slice text, LiveIndex& index) const {
  const auto parse_with = [&](const QueryOptions& options) {
    Query parsed = parse_query(text, index.schema(), options);
    index.used_dialect[options.dialect - 1] = true;
    return parsed;
  };
  try {
    return parse_with(query);
  } catch (const Error&) {
    if (has_dialect || query.dialect != 1 || query.parameters.empty()) throw;
  }
  // Clients of valkey-search, which has only dialect 2, send vector queries without naming it.
  QueryOptions second = query;
  second.dialect = 2;
  return parse_with(second);
}

bool run_query(const Call& call, LiveIndex& index, size_t timeout_ms, const QueryBody& body) {
  const uint64_t deadline_us = deadline_of(call, timeout_ms);
  if (!prepare_for_query(call, index, deadline_us)) return false;
  Slicing how = Slicing::kWhole;
  if (const auto threshold = static_cast<uint64_t>(call.core.settings.slice_threshold);
      threshold > 0 && may_wait(call)) {
    try {
      Work work(std::min<uint64_t>(threshold, INT32_MAX) * kStepsPerElement, deadline_us);
      body(KeyView(&call.ks(), index), work, call.reply());
      return true;
    } catch (const OverBudget&) {
      if (mono_us() >= deadline_us) fail(kTimeoutError);
      keep_start(call);
      how = call.core.executor->request_query(call, index.name, deadline_us);
    }
  }
  if (how == Slicing::kSliced && !index.admits_reader()) {
    call.core.search->wait(call.client, index, deadline_us, Catalog::Wait::kToPin);
    return false;
  }
  if (how == Slicing::kSliced) {
    run_in_slices(call, index, deadline_us, body);
  } else if (how == Slicing::kWhole) {
    Work work(Work::kUnlimited, deadline_us);
    body(KeyView(&call.ks(), index), work, call.reply());
  }
  return how != Slicing::kQueued;
}

void run_without_waiting(const Call& call, LiveIndex& index, const QueryBody& body) {
  if (!catch_up_briefly(call, index)) index.catch_up_overlay(mono_us() + kCatchUpUs);
  Work work;
  body(KeyView(&call.ks(), index), work, call.reply());
}

void write_name(Reply& reply, Slice name) {
  const bool plain =
      std::none_of(name.begin(), name.end(), [](char c) { return c == '\r' || c == '\n' || c == '\0'; });
  plain ? reply.status(name) : reply.bulk(name);
}

void write_pairs(Reply& reply, std::span<const Value> pairs) {
  YieldPoints points;
  reply.map(std::ssize(pairs) / 2);
  for (const Value& value : pairs) {
    value.write(reply);
    points.pass();
  }
  points.check();
}

void begin_resp3_results(Reply& reply, size_t rows) {
  reply.map(5);
  reply.status("attributes");
  reply.array(0);
  reply.status("format");
  reply.status("STRING");
  reply.status("results");
  reply.array(static_cast<int64_t>(rows));
}

void end_resp3_results(Reply& reply, size_t total) {
  reply.status("total_results");
  reply.integer(static_cast<int64_t>(total));
  reply.status("warning");
  reply.array(0);
}

}  // namespace search
}  // namespace kvasir
