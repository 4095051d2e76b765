// XNACK, which returns pending entries to their group, so that any consumer can claim them at once.
#include "commands/integer_args.h"
#include "datatypes/stream/descriptor.h"
#include "datatypes/stream/stream_args.h"

namespace kvasir {

namespace {

struct ReleaseArguments {
  bool undoes_delivery = false, force = false;
  int64_t deliveries = -1;  // the new count, if not negative
  int first_id = 0;
  int64_t ids = 0;
};

bool parse_release_option(const Call& call, int* arg, ReleaseArguments* a) {
  const Slice word = call.arg(*arg);
  const bool more = *arg + 1 < call.argc();
  if (equals_nocase(word, "force")) {
    a->force = true;
    return true;
  }
  if (more && equals_nocase(word, "retrycount")) {
    if (!parse_number(call, ++*arg, &a->deliveries)) return false;
    return a->deliveries >= 0 || refuse_arguments(call, "ERR Invalid RETRYCOUNT value, must be >= 0");
  }
  if (!more || !equals_nocase(word, "ids")) {
    call.reply().errorf("ERR Unrecognized XNACK option '%.128s'", word.str().c_str());
    return false;
  }
  if (!parse_in_range(call, ++*arg, 1, INT32_MAX, &a->ids, "ERR numids must be a positive integer"))
    return false;
  a->first_id = *arg + 1;
  if (a->ids > call.argc() - a->first_id)
    return refuse_arguments(call, "ERR number of IDs doesn't match numids");
  *arg += static_cast<int>(a->ids);
  return true;
}

// False: an error was replied.
bool parse_release(const Call& call, ReleaseArguments* a) {
  const Slice mode = call.arg(3);
  if (equals_nocase(mode, "silent")) {
    a->undoes_delivery = true;
  } else if (equals_nocase(mode, "fatal")) {
    a->deliveries = INT64_MAX;
  } else if (!equals_nocase(mode, "fail")) {
    return refuse_arguments(call, "ERR mode must be SILENT, FAIL, or FATAL");
  }
  for (int i = 4; i < call.argc(); i++) {
    if (!parse_release_option(call, &i, a)) return false;
  }
  return a->ids > 0 || refuse_arguments(call, "ERR syntax error, expected IDS keyword");
}

// XNACK key group SILENT|FAIL|FATAL IDS numids id ... [RETRYCOUNT n] [FORCE]
void xnack_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  ReleaseArguments a;
  if (find_group(call, view_stream(call, key)) == nullptr || !parse_release(call, &a)) return;
  StreamIds ids(static_cast<size_t>(a.ids));
  if (!parse_stream_ids(call, a.first_id, &ids)) return;
  Stream* s = edit_stream(key);
  StreamGroup* g = s->group(call.arg(2));
  uint64_t released = 0;
  for (const StreamId& id : ids) {
    if (!g->pending().find(id) && !(a.force && s->contains(id))) continue;
    PendingEntry& entry = g->release(id);
    if (a.deliveries >= 0) {
      entry.deliveries = static_cast<uint64_t>(a.deliveries);
    } else if (a.undoes_delivery && entry.deliveries > 0) {
      entry.deliveries--;
    }
    released++;
  }
  key.changed_without_event(released);
  if (released > 0 && g->has_delivery_order()) key.wake_blocked();
  call.reply().integer(static_cast<int64_t>(released));
}

}  // namespace

void register_stream_release_commands(HandlerMap& map) { map["xnack"] = xnack_command; }

}  // namespace kvasir
