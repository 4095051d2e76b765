#include "search/index/saved_indexes.h"

#include <set>

#include "persist/aof/aof_object.h"
#include "persist/rdb/search_record.h"
#include "search/index/live_index.h"
#include "state/core.h"

namespace kvasir::search {

namespace {

constexpr std::string_view kGraphField = "kvasir-search-graph";
constexpr std::string_view kInnerProductGraphField = "kvasir-search-ip-graph";
static_assert(kDefinitionField.starts_with(kSearchFieldPrefix) &&
              kGraphField.starts_with(kSearchFieldPrefix));

// Kvasir 0.3 saved inner-product graphs as kGraphField. Their links miss most neighbors, so they are not
// loaded.
std::string_view graph_field_of(const Field& field) {
  return field.vector.metric == vec::Metric::kInnerProduct ? kInnerProductGraphField : kGraphField;
}

// Calls visit(int db, const CommandWords&).
template <class F>
void for_each_definition(const Catalog& catalog, const F& visit) {
  for (const auto& index : catalog.all()) {
    for (const CommandWords& words : index->definition) visit(index->db, words);
    for (const std::string& alias : index->aliases) visit(index->db, {"FT.ALIASADD", alias, index->name});
  }
  for (const auto& [db, counter] : catalog.counters())
    visit(db, {"FT._SHARDWRITE", "COUNTER", std::to_string(counter)});
}

class GraphSource {
 public:
  explicit GraphSource(const Catalog& catalog) {
    for (const auto& index : catalog.all()) {
      for (size_t field = 0; field < index->schema().fields.size(); field++) {
        if (index->schema().fields[field].vector.hnsw) left_.push_back({index, index->db, field});
      }
    }
  }

  [[nodiscard]] bool empty() const { return left_.empty(); }

  bool operator()(RdbField* out) {
    for (; !left_.empty(); left_.pop_back()) {
      Graph& graph = left_.back();
      const std::shared_ptr<const LiveIndex> index = graph.index.lock();
      if (index == nullptr || graph.next == kNoId) continue;
      if (graph.next == 0) graph.loaded = index->saved_graph(graph.field);
      *out = {std::string(graph_field_of(index->schema().fields[graph.field])), ""};
      put_number(static_cast<uint64_t>(graph.db), &out->value);
      put_string(index->name, &out->value);
      put_number(graph.field, &out->value);
      if (graph.loaded == nullptr) {
        graph.next = save_graph_piece(index->index(), graph.field, graph.next, &out->value);
      } else {
        out->value += (*graph.loaded)[graph.next++];
        if (graph.next == graph.loaded->size()) graph.next = kNoId;
      }
      return true;
    }
    return false;
  }

 private:
  struct Graph {
    std::weak_ptr<const LiveIndex> index;
    int db;  // when the snapshot began
    size_t field;
    Id next = 0;  // a node, or a position in `loaded`
    // A graph that has not been restored yet is saved as it was loaded.
    std::shared_ptr<const GraphPieces> loaded = nullptr;
  };
  std::vector<Graph> left_;
};

class IndexLoader {
 public:
  explicit IndexLoader(Core& core) : core_(core), catalog_(*core.search) {}

  void load_definition(RecordReader in) {
    const uint64_t db = in.number();
    std::vector<Slice> argv;
    while (!in.done()) argv.push_back(in.string());
    if (!in.valid() || argv.size() < 3)
      return core_.log(LogLevel::kWarning, "Skipped a damaged search index definition");
    const bool is_alias = argv[0] == "FT.ALIASADD";
    const Slice name = argv[is_alias ? 2 : 1];
    try {
      if (db >= static_cast<uint64_t>(core_.keyspace.databases())) fail("The server has too few databases");
      LiveIndex* const index = catalog_.find(static_cast<int>(db), name);
      if (argv[0] == "FT._SHARDWRITE") {
        const size_t counter = Arguments(std::span(argv).subspan(2)).integer(0, INT64_MAX);
        if (core_.keyspace.clustered()) catalog_.set_counter(static_cast<int>(db), counter);
      } else if (argv[0] == "FT.CREATE") {
        // DEBUG RELOAD NOFLUSH loads into a keyspace that has indexes.
        if (index != nullptr) catalog_.drop(*index);
        created_.emplace(db, catalog_.create(static_cast<int>(db), argv).name);
      } else if (index != nullptr && is_alias) {
        catalog_.set_alias(*index, argv[1]);
      } else if (index != nullptr) {
        if (argv[0] != "FT.ALTER") fail("Unknown command " + excerpt(argv[0]));
        catalog_.alter(*index, argv);
      }
    } catch (const Error& error) {
      core_.log(LogLevel::kWarning, "Search index '%s' of database %llu was not recreated: %s",
                excerpt(name).c_str(), static_cast<unsigned long long>(db), error.reply.c_str());
    }
  }

  void load_graph_piece(std::string_view saved_as, RecordReader in) {
    const uint64_t db = in.number();
    const Slice name = in.string();
    const uint64_t field = in.number();
    if (!in.valid() || !created_.contains({db, name.str()})) return;
    const Catalog::Indexes& indexes = catalog_.indexes(static_cast<int>(db));
    const auto it = indexes.find(name.view());
    if (it == indexes.end()) return;
    const std::vector<Field>& fields = it->second->schema().fields;
    if (field < fields.size() && graph_field_of(fields[field]) == saved_as)
      it->second->add_saved_graph(field, in.rest().str());
  }

 private:
  Core& core_;
  Catalog& catalog_;
  std::set<std::pair<uint64_t, std::string>> created_;
};

}  // namespace

std::vector<RdbField> definition_fields(const Catalog& catalog) {
  std::vector<RdbField> fields;
  for_each_definition(catalog, [&](int db, const CommandWords& words) {
    RdbField& field = fields.emplace_back(RdbField{std::string(kDefinitionField), ""});
    put_number(static_cast<uint64_t>(db), &field.value);
    for (const std::string& word : words) put_string(word, &field.value);
  });
  return fields;
}

std::string definition_commands(const Catalog& catalog, int only) {
  std::string commands;
  AofCommands out(&commands);
  for_each_definition(catalog, [&](int db, const CommandWords& words) {
    if (only >= 0 && db != only) return;
    aof_write_select(out, db);
    out.begin(words.size());
    for (const std::string& word : words) out.arg(Slice(word));
  });
  return commands;
}

RdbFieldSource graph_fields(const Catalog& catalog) {
  GraphSource source(catalog);
  return source.empty() ? RdbFieldSource() : RdbFieldSource(std::move(source));
}

void adopt_loaded_indexes(Core& core, std::vector<RdbField> fields) {
  // A load does not report its keys to observers.
  for (const auto& index : core.search->all()) core.search->rescan(*index);
  IndexLoader loader(core);
  for (RdbField& field : fields) {
    const std::string value = std::move(field.value);
    if (field.name == kDefinitionField) loader.load_definition(RecordReader(value));
    if (field.name == kGraphField || field.name == kInnerProductGraphField)
      loader.load_graph_piece(field.name, RecordReader(value));
  }
}

}  // namespace kvasir::search
