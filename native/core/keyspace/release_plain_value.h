#pragma once

#include "base/memory/memory_account.h"
#include "keyspace/database.h"

namespace kvasir {

// Gives up the plain bytes of a string that is about to become cold or compressed. Returns the key's entry,
// which replaces `e` if the bytes were embedded. The caller must store the new form in it.
//
// A buffer that unsent replies still hold counts as their copy from now on (engine/memory/client_limits.h).
[[nodiscard]] inline Entry* release_plain_value(SlotDict& dict, Entry* e) {
  if (e->embedded()) {
    Entry* const shell = Entry::make_buffer(e->key(), nullptr, e->expire_ms());
    dict.substitute(*e, shell);
    Entry::free_shell(e);
    return shell;
  }
  DCHECK(e->has_resident_buffer());
  StrBuf* const buffer = e->buffer();
  if (buffer->refs() > 1) {
    buffer->set_role(StrBuf::Role::kLeftToReplies);
    MemoryAccount::current().reply_copy_bytes += buffer->size();
  }
  buffer->release();
  return e;
}

}  // namespace kvasir
