// Replies that hold JSON values: as text, or in the RESP3 forms of Redis's FORMAT option.
#pragma once

#include "datatypes/json/json_query.h"
#include "types/json/writer.h"

namespace kvasir::json {

enum class ReplyFormat : uint8_t {
  kText,
  kExpandScalars,  // EXPAND1: strings and containers stay JSON text
  kExpand,
};

// Reads the value of FORMAT. `text_name` is the command's word for kText.
bool parse_reply_format(const Call& call, Slice name, Slice text_name, ReplyFormat* out);
inline bool fail_format_in_resp2(const Call& call) {
  return fail(call, "ERR FORMAT argument is not supported on RESP2");
}

void reply_text(const Call& call, const Writer& out);
void reply_formatted(const Call& call, Value v, ReplyFormat format, const Layout& layout = {},
                     size_t max_bytes = SIZE_MAX);

}  // namespace kvasir::json
