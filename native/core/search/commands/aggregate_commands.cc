// FT.AGGREGATE and FT.CURSOR.
#include "keyspace/memory.h"
#include "search/aggregate/aggregation.h"
#include "search/commands/coordinator.h"

namespace kvasir::search {

namespace {

constexpr size_t kDefaultPageRows = 1000, kDefaultMaxIdleMs = 300'000;

struct AggregateRequest {
  Query query;
  Aggregation aggregation;
  size_t timeout_ms = 0;
  std::optional<Cursor> cursor;
};

Cursor parse_cursor(Arguments& args) {
  Cursor cursor;
  cursor.page_rows = kDefaultPageRows;
  size_t max_idle_ms = kDefaultMaxIdleMs;
  for (;;) {
    if (args.accept("COUNT")) {
      cursor.page_rows = args.integer(1, INT64_MAX);
    } else if (args.accept("MAXIDLE")) {
      max_idle_ms = args.integer(1, INT32_MAX);
    } else {
      break;
    }
  }
  cursor.max_idle_us = max_idle_ms * 1000;
  return cursor;
}

// The steps refer to the query's distances, and the query to parameters that may follow the steps. So the
// first pass only skips the steps.
void skip_step(Arguments& args) {
  if (args.accept("LOAD")) {
    if (!args.accept("*")) args.list(kMaxColumns);
  } else if (args.accept("SORTBY") || args.accept("GROUPBY")) {
    args.list(kMaxColumns);
  } else if (args.accept("REDUCE")) {
    args.next();
    args.list(kMaxColumns);
  } else if (args.accept("LIMIT")) {
    args.next();
    args.next();
  } else if (args.accept("APPLY") || args.accept("FILTER") || args.accept("AS") || args.accept("MAX")) {
    args.next();
  } else {
    args.fail_unknown();
  }
}

AggregateRequest parse_aggregate_request(const Call& call, LiveIndex& index) {
  AggregateRequest request;
  SharedOptions shared;
  bool with_scores = false;
  const std::span<const Slice> words = call.argv.subspan(3);
  std::vector<Slice> steps;
  for (Arguments args(words); !args.done();) {
    const std::span<const Slice> rest = words.last(args.left());
    if (args.accept("ADDSCORES")) {
      with_scores = true;
    } else if (args.accept("WITHCURSOR")) {
      request.cursor = parse_cursor(args);
    } else if (!shared.accept(args)) {
      skip_step(args);
      steps.insert(steps.end(), rest.begin(), rest.end() - static_cast<std::ptrdiff_t>(args.left()));
    }
  }
  request.timeout_ms = shared.timeout_ms;
  request.query = shared.parse(call.arg(2), index);
  AggregationParser parser(index.schema(), request.query, with_scores);
  if (call.ks().clustered()) parser.keep_filters_in_place();
  for (Arguments args(steps); !args.done();) {
    if (!parser.accept_step(args)) args.fail_unknown();
  }
  request.aggregation = parser.finish(request.cursor.has_value());
  return request;
}

void write_rows(Reply& reply, const Table& table, size_t first, size_t count) {
  if (reply.resp == 2) {
    reply.array(1 + static_cast<int64_t>(count));
    reply.integer(static_cast<int64_t>(table.total));
  } else {
    begin_resp3_results(reply, count);
  }
  for (const std::span<const Value> row : std::span(table.rows).subspan(first, count)) {
    if (reply.resp == 2) {
      write_pairs(reply, row);
      continue;
    }
    reply.map(2);
    reply.status("extra_attributes");
    write_pairs(reply, row);
    reply.status("values");
    reply.array(0);
  }
  if (reply.resp == 3) end_resp3_results(reply, table.total);
}

// The rows of one reply of a cursor.
struct Page {
  std::shared_ptr<const Table> table;
  size_t first, count;
  int64_t next_cursor;  // 0: this is the last page

  void write(Reply& reply) const {
    reply.array(2);
    write_rows(reply, *table, first, count);
    reply.integer(next_cursor);
  }
};

size_t rows_of_next_page(const Cursor& cursor) {
  return std::min(cursor.page_rows, cursor.table->rows.size() - cursor.next_row);
}

// Deletes the cursor with its last page.
Page take_page(Cursors& cursors, Cursors::iterator it) {
  Cursor& cursor = it->second;
  Page page{cursor.table, cursor.next_row, rows_of_next_page(cursor), it->first};
  cursor.next_row += page.count;
  cursor.expires_us = mono_us() + cursor.max_idle_us;
  if (cursor.next_row == cursor.table->rows.size()) {
    page.next_cursor = 0;
    cursors.erase(it);
  }
  return page;
}

// Cursors count in used_memory, so what they hold beyond the free memory evicts keys or refuses writes. A
// cache is always full, and gives them a small share. `held` is allocated already. Its part `newest` may
// still be exempt, as the working memory of this query.
size_t room_for_cursors(const Core& core, size_t held, size_t newest) {
  constexpr size_t kShareOfFullServer = 16;
  const auto maxmemory = static_cast<size_t>(core.settings.maxmemory);
  if (maxmemory == 0) return Work::room();
  const size_t ceiling = maxmemory + (std::max(core.executor->memory_not_counted(), newest) - newest) + held;
  const size_t unused = ceiling - std::min(ceiling, used_memory());
  return std::min(Work::room(), std::max({unused, maxmemory / kShareOfFullServer, kMinQueryMemory}));
}

Page open_cursor(Core& core, Cursor cursor) {
  Cursors& cursors = core.search->cursors;
  const auto same_index = [&](const auto& other) { return other.second.index == cursor.index; };
  if (cursor.table->rows.size() > cursor.page_rows) {
    if (static_cast<size_t>(std::ranges::count_if(cursors, same_index)) >= kMaxCursors)
      fail("Too many cursors allocated for index");
    size_t held = cursor.table->arena.bytes();
    for (const auto& [id, other] : cursors) held += other.table->arena.bytes();
    if (const size_t room = room_for_cursors(core, held, cursor.table->arena.bytes()); held > room)
      fail("Open cursors would hold more than " + std::to_string(room >> 20) + " MB of memory");
  }
  int64_t id = 0;
  while (id == 0 || cursors.contains(id)) id = static_cast<int64_t>(core.rng.below(INT32_MAX));
  return take_page(cursors, cursors.emplace(id, std::move(cursor)).first);
}

std::string user_name(const Call& call) { return call.client.user == nullptr ? "" : call.client.user->name; }

class AggregateCommand final : public QueryCommand {
 public:
  AggregateCommand(Core& core, AggregateRequest request) : core_(core), request_(std::move(request)) {
    timeout_ms = request_.timeout_ms;
  }

  void answer(const KeyView& view, Work& work, Reply& reply) const override {
    write(reply, aggregate(request_.aggregation, request_.query, view, work));
  }
  void write_part(const KeyView& view, const Scope* scope, Work& work, PartWriter& out) const override {
    aggregate_part(request_.aggregation, request_.query, view, scope, work, out);
  }
  void merge(Parts parts, Work& work, Reply& reply) const override {
    write(reply, merge_aggregation(request_.aggregation, request_.query, parts, work));
  }

 private:
  void write(Reply& reply, const std::shared_ptr<const Table>& table) const {
    std::optional<Cursor> cursor = request_.cursor;
    if (!cursor) return write_rows(reply, *table, 0, table->rows.size());
    cursor->table = table;
    open_cursor(core_, std::move(*cursor)).write(reply);
  }

  Core& core_;
  const AggregateRequest request_;
};

void cursor_command(Call& call) {
  const bool deleting = equals_nocase(call.arg(1), "DEL");
  if (!deleting && !equals_nocase(call.arg(1), "READ")) fail("Unknown subcommand");
  const LiveIndex& index = open_index(call, 2);
  int64_t id = 0;
  if (!parse_i64(call.arg(3), &id)) fail("Bad cursor ID");
  Arguments args(call.argv.subspan(4));
  const size_t page_rows = !deleting && args.accept("COUNT") ? args.integer(1, INT64_MAX) : 0;
  if (!args.done()) args.fail_unknown();
  Cursors& cursors = call.core.search->cursors;
  const auto it = cursors.find(id);
  if (it == cursors.end() || it->second.index != &index || it->second.user != user_name(call))
    fail(deleting ? "Cursor does not exist" : "Cursor not found, id: " + std::to_string(id));
  if (deleting) {
    cursors.erase(it);
    return call.reply().ok();
  }
  if (page_rows > 0) it->second.page_rows = page_rows;
  const auto threshold = static_cast<size_t>(call.core.settings.slice_threshold);
  const bool is_long = threshold > 0 && rows_of_next_page(it->second) >= threshold;
  const Slicing how =
      is_long ? call.core.executor->request_query(call, index.name, Work::kUnlimited) : Slicing::kWhole;
  if (how == Slicing::kQueued) return;
  const Page page = take_page(cursors, it);
  if (how == Slicing::kWhole) return page.write(call.reply());
  call.core.executor->start_query(call, {nullptr, [page](Reply& reply) { page.write(reply); }});
}

}  // namespace

std::shared_ptr<const QueryCommand> parse_aggregate(const Call& call, LiveIndex& index) {
  AggregateRequest request = parse_aggregate_request(call, index);
  if (std::optional<Cursor>& cursor = request.cursor) {
    cursor->index = &index;
    cursor->user = user_name(call);
  }
  return std::make_shared<AggregateCommand>(call.core, std::move(request));
}

void register_aggregate_commands(HandlerMap& map) {
  map["ft.aggregate"] = guarded<query_command<parse_aggregate>>;
  map["ft.cursor"] = guarded<cursor_command>;
}

}  // namespace kvasir::search
