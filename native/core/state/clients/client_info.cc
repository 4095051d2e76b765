#include "state/clients/client_info.h"

#include <concepts>
#include <string_view>
#include <type_traits>

#include "base/math/numbers.h"
#include "base/strings/copy.h"

namespace kvasir {

std::string client_flags(const Client& c) {
  std::string f;
  if (c.flags.monitor) f += 'O';
  if (c.flags.replica && !c.flags.monitor) f += 'S';
  if (c.flags.primary) f += 'M';
  if (c.flags.pubsub) f += 'P';
  if (c.transaction != nullptr) f += 'x';
  if (c.blocked != Blocked::kNo) f += 'b';
  if (c.tracking != nullptr) {
    f += 't';
    if (c.tracking->broken_redirect) f += 'R';
    if (c.tracking->options.bcast) f += 'B';
  }
  if (c.watching != nullptr && c.watching->changed) f += 'd';
  if (c.flags.close_after_reply) f += 'c';
  if (c.flags.close_asap) f += 'A';
  if (c.flags.unix_socket) f += 'U';
  if (c.flags.readonly) f += 'r';
  if (c.flags.no_evict) f += 'e';
  if (c.flags.no_touch) f += 'T';
  if (c.flags.import_source) f += 'I';
  if (c.flags.slot_import) f += 'i';
  if (c.flags.slot_export) f += 'E';
  if (f.empty()) f += 'N';
  return f;
}

namespace {

class Line {
 public:
  [[gnu::always_inline]] Line& operator()(std::string_view field, Slice value) {
    copy_short(begin_field(field, value.size), value.data, value.size);
    size_ += value.size;
    return *this;
  }
  template <std::integral T>
  [[gnu::always_inline]] Line& operator()(std::string_view field, T value) {
    char* const to = begin_field(field, kInt64Chars);
    *to = '0';
    size_ += value == 0            ? 1
             : std::is_signed_v<T> ? format_i64(to, static_cast<int64_t>(value))
                                   : format_u64(to, static_cast<uint64_t>(value));
    return *this;
  }
  std::string take() {
    text_.resize(size_);
    return std::move(text_);
  }

 private:
  static constexpr size_t kUsualBytes = 512;

  // Writes the name, and returns room for a value of `bytes`.
  [[gnu::always_inline]] char* begin_field(std::string_view field, size_t bytes) {
    if (const size_t needed = size_ + field.size() + 2 + bytes; needed > text_.size()) [[unlikely]]
      text_.resize(needed + kUsualBytes);
    char* to = text_.data() + size_;
    if (size_ > 0) *to++ = ' ';
    copy_short(to, field.data(), field.size());
    to += field.size();
    *to++ = '=';
    size_ = static_cast<size_t>(to - text_.data());
    return to;
  }

  std::string text_;
  size_t size_ = 0;
};

// A client attribute is shown only up to its first NUL.
Slice shown(const std::string& s) { return {s.c_str(), strlen(s.c_str())}; }

}  // namespace

std::string client_info(const Core& core, const Client& c, bool hide_user_data) {
  const size_t buffered = c.out.bytes();
  const size_t list_bytes = c.limited_output();
  Line line;
  line("id", c.id)("addr", c.peer_address())("laddr", c.local_address())("fd", c.descriptor());
  line("name", hide_user_data ? Slice("*redacted*") : shown(c.name));
  line("age", core.mono_s - c.created_ms / 1000)("idle", core.mono_s - c.last_interaction_s)("flags",
                                                                                             client_flags(c));
  line("capa", c.flags.capa_redirect ? "r" : "")("db", c.db);
  const Subscriptions none;
  const Subscriptions& subscribed = c.subscriptions == nullptr ? none : *c.subscriptions;
  line("sub", subscribed.of(TopicKind::kChannel).size())("psub", subscribed.of(TopicKind::kPattern).size())(
      "ssub", subscribed.of(TopicKind::kShardChannel).size());
  line("multi", c.transaction != nullptr    ? static_cast<int64_t>(c.transaction->queue.size())
                : c.flags.used_transactions ? 0
                                            : -1);
  line("watch", c.watching == nullptr ? size_t{0} : c.watching->keys.size());
  line("qbuf", c.query_size())("qbuf-free", c.query_free())("argv-mem", c.argv_memory())(
      "multi-mem", c.transaction_memory());
  // There is no reply buffer per client (src/observability/not-applicable.ts).
  line("rbs", 0)("rbp", 0)("obl", list_bytes == 0 ? buffered : 0);
  const size_t log_blocks = c.unsent_log() == 0 ? 0 : c.replica->reader->pending_blocks();
  line("oll", (list_bytes == 0 ? 0 : c.out.ranges()) + log_blocks);
  line("omem", list_bytes + c.unsent_log())("tot-mem", c.memory() + c.unsent_log());
  line("events", c.wants_write() ? "rw" : "r");
  line("cmd", c.last_command != nullptr ? Slice(c.last_command->fullname) : Slice("NULL"));
  line("user", hide_user_data      ? Slice("*redacted*")
               : c.user != nullptr ? Slice(c.user->name)
                                   : Slice("(superuser)"));
  line("redir", c.tracking == nullptr ? int64_t{-1} : static_cast<int64_t>(c.tracking->options.redirect))(
      "resp", static_cast<int>(c.reply.resp))("lib-name", shown(c.lib_name));
  line("lib-ver", shown(c.lib_ver))("tot-net-in", c.net_in)("tot-net-out", c.net_out)("tot-cmds", c.commands);
  return line.take();
}

std::string client_identity(const Client& c, bool hide_user_data) {
  Line line;
  line("id", c.id)("addr", c.peer_address())("laddr", c.local_address())("fd", c.descriptor());
  line("name", hide_user_data ? Slice("*redacted*") : shown(c.name));
  line("user", hide_user_data      ? Slice("*redacted*")
               : c.user != nullptr ? Slice(c.user->name)
                                   : Slice("(superuser)"));
  line("lib-name", shown(c.lib_name))("lib-ver", shown(c.lib_ver));
  return line.take();
}

}  // namespace kvasir
