// Helpers shared by the set commands: finding their keys and replying with members.
#pragma once

#include "commands/found_value.h"
#include "types/set/set.h"

namespace kvasir {

using FoundSet = FoundValue;
inline FoundSet read_set(const Call& call, int key_arg) {
  return expect_type(call, call.ks().lookup_read(call.db(), call.key(key_arg)), Type::kSet);
}

inline void reply_member(Reply& reply, const SetItem& item) {
  item.is_int ? reply.bulk_integer(item.number) : reply.bulk(item.text);
}
inline void reply_member(const Call& call, const SetItem& item) { reply_member(call.reply(), item); }

// Replies with all members, as a set or as an array.
void reply_members(Reply& reply, CollectionView c, bool as_set);

}  // namespace kvasir
