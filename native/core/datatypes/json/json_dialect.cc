#include "datatypes/json/json_dialect.h"

#include "commands/json_marks.h"
#include "types/json/utf8.h"

namespace kvasir::json {

namespace {

constexpr uint32_t kNotifyModule = 1 << 13;

// rename-command may have given the command a name without room for the mark.
Slice markable_name(const Call& call) {
  return can_be_marked(call.arg(0)) ? call.arg(0) : Slice(call.command.fullname);
}

ReplicaKind other_dialect(Syntax syntax) {
  return is_redis(syntax) ? ReplicaKind::kValkey : ReplicaKind::kRedis;
}

// Redis refuses a path or a value that is not UTF-8 or has a byte order mark.
bool has_text_arguments(const Call& call) {
  const int key_step = call.command.single_key() ? call.argc() : call.command.key_step;
  for (int i = 2; i < call.argc(); i++) {
    if ((i - 1) % key_step == 0) continue;
    if (!is_utf8(call.arg(i)) || call.arg(i).view().starts_with("\xef\xbb\xbf")) return false;
  }
  return true;
}

}  // namespace

Syntax replayed_syntax(const Call& call) {
  if (const std::optional<Syntax> mark = mark_of(call.arg(0))) return *mark;
  const ModuleDialects& dialects = call.core.dialects;
  switch (call.execution.origin) {
    case Origin::kPrimary:
      return syntax_of_source(dialects.of_primary);
    case Origin::kFile:
      return syntax_of_source(dialects.of_file.value_or(dialects.chosen));
    case Origin::kSlotImport:
      return Syntax::kPlainValkey;
    case Origin::kClient:
      break;
  }
  return syntax_of_source(dialects.chosen);
}

bool compares_dialects(const Call& call) {
  return call.propagating() && call.core.replication.has_served(other_dialect(syntax_of(call)));
}

void declare(const Call& call, KeyWriter& key, const char* event, size_t edits, Portability portability,
             std::span<const Slice> argv) {
  const Syntax syntax = syntax_of(call);
  const bool redis = syntax == Syntax::kRedis;
  key.changed(redis ? kNotifyModule : uint32_t{kNotifyGeneric}, event, edits > 0 ? 1 : 0);
  // A path of JSON.MSET that matches nothing here may match on a replica that reads it differently.
  const bool misread = portability.extends_valkey || portability.differs_in_other_dialect;
  if (edits == 0 && (call.command.single_key() || !misread)) return;
  // A replica can get a write that was not compared by a partial sync, after a promotion.
  const ReplicaFeatures own_rules = redis ? kFeatureRedis : kFeatureValkey;
  if (portability.differs_in_other_dialect || !compares_dialects(call)) note_needs(call, own_rules);
  if (portability.extends_valkey) note_inapplicable(call, ReplicaKind::kValkey);
  if (!call.propagating()) return;
  // JSON.MSET declares each of its keys.
  const bool is_last_key = call.command.single_key() || key.name().data == call.arg(call.argc() - 3).data;
  if (!redis && is_last_key && compares_dialects(call) && !has_text_arguments(call))
    note_needs(call, own_rules);
  if (call.propagation().rewritten()) return;
  const bool marks = redis || portability.extends_valkey || mark_of(call.arg(0)) ||
                     (call.core.dialects.marks_every_write && can_be_marked(call.arg(0)));
  if (!marks && argv.empty()) return;
  // Only Kvasir finds a renamed command by its declared name.
  if (marks && !can_be_marked(call.arg(0))) note_needs(call, kFeatureRedis | kFeatureValkey);
  if (argv.empty()) argv = call.argv;
  std::vector<Slice> logged(argv.begin(), argv.end());
  const std::string name = marks ? marked(markable_name(call), syntax) : call.arg(0).str();
  logged[0] = name;
  call.propagation().rewrite(logged);
}

}  // namespace kvasir::json
