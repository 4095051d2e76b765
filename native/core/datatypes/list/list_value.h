// Helpers shared by the list commands.
#pragma once

#include "commands/found_value.h"
#include "resp/reply_batch.h"
#include "types/list/list.h"

namespace kvasir {

inline const EncodingLimits& encoding_limits(const Call& call) { return call.core.settings.encodings; }

inline const char* push_event(ListEnd end) { return end == ListEnd::kHead ? "lpush" : "rpush"; }
inline const char* pop_event(ListEnd end) { return end == ListEnd::kHead ? "lpop" : "rpop"; }
inline const char* pop_name(ListEnd end) { return end == ListEnd::kHead ? "LPOP" : "RPOP"; }

// LEFT or RIGHT. False: an error was replied.
inline bool parse_end(const Call& call, int arg, ListEnd* end) {
  if (equals_nocase(call.arg(arg), "LEFT")) {
    *end = ListEnd::kHead;
  } else if (equals_nocase(call.arg(arg), "RIGHT")) {
    *end = ListEnd::kTail;
  } else {
    call.syntax_error();
    return false;
  }
  return true;
}

// `Writer` is Reply or ReplyBatch.
template <class Writer>
[[gnu::always_inline]] inline void write_item(Writer& reply, const ListItem& item) {
  if (item.is_int) {
    reply.bulk_integer(item.number);
  } else if (item.buffer != nullptr) {
    reply.bulk(item.buffer, item.text);
  } else {
    reply.bulk(item.text);
  }
}
inline void reply_item(const Call& call, const ListItem& item) { write_item(call.reply(), item); }

// Replies with an array of `count` elements from `start` towards an end. Precondition: they exist.
void reply_items(Reply& reply, CollectionView list, size_t start, size_t count, ListEnd towards);

// Lets a list from which elements were removed return to the compact encoding.
inline void shrink_list(const Call& call, Collection& c) {
  if (list_size(c) > 0) list_shrunk(c, encoding_limits(call));
}

}  // namespace kvasir
