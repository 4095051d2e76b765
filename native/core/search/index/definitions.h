// The definitions of a database's indexes, as the nodes of a cluster compare and exchange them. See
// docs/internals/search.md.
#pragma once

#include <string>

#include "search/index/catalog.h"

namespace kvasir::search {

// Hexadecimal digits that stand for the index's name, definition and aliases.
std::string digest_of(const LiveIndex& index);

// Catalog::counter() and then a digest of all indexes, each as 16 hexadecimal digits. So versions compare as
// strings, and equal ones mean equal definitions.
std::string version_of(const Catalog& catalog, int db);
// Throws Error.
uint64_t counter_in(Slice version);

std::string encode_definitions(const Catalog& catalog, int db);

struct IndexDefinition {
  std::vector<std::vector<Slice>> commands;  // FT.CREATE, then each FT.ALTER
  std::vector<Slice> aliases;
};
// By name. The slices refer to the encoded bytes.
using Definitions = std::map<std::string_view, IndexDefinition>;

// Throws Error unless install_definitions() would succeed.
Definitions decode_definitions(Slice bytes);
// An index is kept, with its contents, if it has the same definition or lacks only some FT.ALTER.
void install_definitions(Catalog& catalog, int db, const Definitions& definitions);

}  // namespace kvasir::search
