#include "state/messaging/monitors.h"

#include <algorithm>
#include <cstdio>

#include "base/system/clock.h"
#include "state/core.h"

namespace kvasir {

namespace {

void append_quoted(std::string* out, Slice s) {
  out->push_back('"');
  for (const char c : s) {
    switch (c) {
      case '\\':
      case '"':
        out->push_back('\\');
        out->push_back(c);
        break;
      case '\n':
        out->append("\\n");
        break;
      case '\r':
        out->append("\\r");
        break;
      case '\t':
        out->append("\\t");
        break;
      case '\a':
        out->append("\\a");
        break;
      case '\b':
        out->append("\\b");
        break;
      default:
        if (c >= ' ' && c <= '~') {
          out->push_back(c);
        } else {
          static constexpr char kHex[] = "0123456789abcdef";
          const auto byte = static_cast<unsigned char>(c);
          const char escaped[] = {'\\', 'x', kHex[byte >> 4], kHex[byte & 15]};
          out->append(escaped, sizeof escaped);
        }
    }
  }
  out->push_back('"');
}

}  // namespace

void Monitors::add(Client* c) {
  c->flags.monitor = true;
  clients_.push_back(c);
  observers_->set(CallObservers::kMonitors, true);
}

void Monitors::remove(Client* c) {
  if (!c->flags.monitor) return;
  c->flags.monitor = false;
  std::erase(clients_, c);
  observers_->set(CallObservers::kMonitors, any());
}

void Monitors::feed(const Client& c, std::span<const Slice> argv, uint64_t redacted) {
  const auto receives = [&c](const Client* m) {
    return !m->flags.reply_off && !m->flags.reply_skip && Pushes::receives(*m) &&
           may_use_database(m->user, c.db);
  };
  if (std::ranges::none_of(clients_, receives)) return;
  const int64_t now_us = wall_us();
  char start[64];
  snprintf(start, sizeof start, "+%lld.%06lld [%d ", static_cast<long long>(now_us / 1000000),
           static_cast<long long>(now_us % 1000000), c.db);
  line_ = start;
  if (c.flags.fake) {
    line_ += "lua";
  } else if (c.flags.unix_socket) {
    line_ += "unix:" + c.local_ip();
  } else {
    line_ += c.peer_address();
  }
  line_ += ']';
  for (size_t i = 0; i < argv.size(); i++) {
    line_ += ' ';
    const bool hidden = (redacted >> std::min<size_t>(i, 63) & 1) != 0;
    append_quoted(&line_, hidden ? Slice("(redacted)") : argv[i]);
  }
  line_ += "\r\n";
  PushBody rest(Slice(line_.data() + 1, line_.size() - 1), nullptr);
  const PushFrame frame = pushes_->frame(*clients_.front(), {line_.data(), 1}, rest);
  for (Client* m : clients_) {
    if (receives(m)) pushes_->send_now(*m, frame);
  }
  // Frees the buffer after a huge command.
  if (line_.capacity() > 64 * 1024) line_ = std::string();
}

}  // namespace kvasir
