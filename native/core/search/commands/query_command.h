// A parsed command that reads an index. One server answers it at once. In a cluster each shard computes a
// part, and the node that received the command merges them.
#pragma once

#include <memory>

#include "search/query/key_view.h"
#include "search/query/part.h"
#include "search/query/scope.h"

namespace kvasir {
struct Call;
}

namespace kvasir::search {

// Each method may be abandoned, by an exception from Work, and called again. So it must not spend work once
// it has begun to reply.
class QueryCommand {
 public:
  virtual ~QueryCommand() = default;

  virtual void answer(const KeyView& view, Work& work, Reply& reply) const = 0;
  // Without a scope, the part covers all documents.
  virtual void write_part(const KeyView& view, const Scope* scope, Work& work, PartWriter& out) const = 0;
  virtual void merge(Parts parts, Work& work, Reply& reply) const = 0;

  size_t timeout_ms = 0;  // 0: none
  // False: the command does not wait until the index is current, and is not counted as a use of it.
  bool is_search = true;
  // In a cluster too, it concerns only this node.
  bool is_local = false;
};

// Parses the call's arguments, of which the first names `index`. Throws Error.
using QueryCommandParser = std::shared_ptr<const QueryCommand> (*)(const Call& call, LiveIndex& index);

std::shared_ptr<const QueryCommand> parse_aggregate(const Call& call, LiveIndex& index);
std::shared_ptr<const QueryCommand> parse_hybrid(const Call& call, LiveIndex& index);
std::shared_ptr<const QueryCommand> parse_info(const Call& call, LiveIndex& index);
std::shared_ptr<const QueryCommand> parse_search(const Call& call, LiveIndex& index);
std::shared_ptr<const QueryCommand> parse_tag_values(const Call& call, LiveIndex& index);

}  // namespace kvasir::search
