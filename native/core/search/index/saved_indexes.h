// Indexes in RDB files and in the base of an AOF.
//
// Only definitions are saved, as the commands that make them. The loaded keys are then indexed in the
// background, while queries wait. In an RDB file these are AUX fields, which other servers ignore:
//
//   kvasir-search-definition   before the keys: the database, and the words of one command
//   kvasir-search-graph        after the keys: the database, the index's name, the position of a
//                              vector field, and a piece of its graph (search/index/saved_graph.h)
//   kvasir-search-ip-graph     the same for a field with the inner-product metric
//
// Numbers and strings are those of persist/rdb/search_record.h.
#pragma once

#include <string>
#include <vector>

#include "persist/rdb/rdb_file.h"
#include "search/index/catalog.h"

namespace kvasir::search {

std::vector<RdbField> definition_fields(const Catalog& catalog);
// The same as commands in RESP, for one database or for -1 all. They leave any database selected.
std::string definition_commands(const Catalog& catalog, int only = -1);
// Reads the graphs of the present indexes later, piece by piece. Empty if there are none.
RdbFieldSource graph_fields(const Catalog& catalog);

// Must follow every load into the keyspace, even a failed one. Creates the indexes of the fields, and logs
// each that it cannot create.
void adopt_loaded_indexes(Core& core, std::vector<RdbField> fields);

}  // namespace kvasir::search
