#include "datatypes/json/json_format.h"

namespace kvasir::json {

bool parse_reply_format(const Call& call, Slice name, Slice text_name, ReplyFormat* out) {
  *out = name == Slice("EXPAND")    ? ReplyFormat::kExpand
         : name == Slice("EXPAND1") ? ReplyFormat::kExpandScalars
                                    : ReplyFormat::kText;
  return *out != ReplyFormat::kText || name == text_name || fail(call, "ERR wrong reply format");
}

void reply_text(const Call& call, const Writer& out) {
  if (!out.overflowed()) return call.reply().bulk(out.text());
  if (!call.reply().muted) call.reply().error(kReplyTooLarge);
}

namespace {

// Not inlined, so that the writer's buffer does not enlarge the stack frames of the recursion.
[[gnu::noinline]] void reply_value_as_text(const Call& call, Value v, const Layout& layout,
                                           size_t max_bytes) {
  Writer out(layout, max_bytes, &call.reply());
  out.value(v);
  reply_text(call, out);
}

}  // namespace

void reply_formatted(const Call& call, Value v, ReplyFormat format, const Layout& layout, size_t max_bytes) {
  Reply& reply = call.reply();
  const bool is_textual = v.is_container() || v.kind() == Kind::kString;
  if (format == ReplyFormat::kText || (format == ReplyFormat::kExpandScalars && is_textual))
    return reply_value_as_text(call, v, layout, max_bytes);
  switch (v.kind()) {
    case Kind::kNull:
      return reply.null();
    case Kind::kBoolean:
      return reply.boolean(v.boolean());
    case Kind::kInteger:
      return reply.integer(v.integer());
    case Kind::kNumber:
      return reply.real(v.real());
    case Kind::kString:
      return reply.bulk(v.text());
    case Kind::kArray:
    case Kind::kObject:
      break;
  }
  const auto count = static_cast<int64_t>(v.count());
  v.is_object() ? reply.map(count) : reply.array(count);
  for (Children c(v); c.next();) {
    if (c.name) reply.bulk(c.name.text());
    reply_formatted(call, c.value, format);
  }
}

}  // namespace kvasir::json
