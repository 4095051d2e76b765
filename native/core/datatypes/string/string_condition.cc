#include "datatypes/string/string_condition.h"

#include <array>

#include "base/hashing/xxh3.h"
#include "datatypes/string/descriptor.h"
#include "datatypes/string/string_value.h"
#include "keyspace/plain_string.h"

namespace kvasir {

namespace {

constexpr size_t kDigestChars = 16;

std::array<char, kDigestChars> string_digest(const Entry& e) {
  uint64_t hash = xxh3::hash(PlainString(e).bytes());
  std::array<char, kDigestChars> hex;
  for (size_t i = kDigestChars; i-- > 0; hash >>= 4) hex[i] = "0123456789abcdef"[hash & 15];
  return hex;
}

void string_digest_command(Call& call) {
  const Entry* e = call.ks().lookup_read(call.db(), call.key(1));
  if (e == nullptr) return call.reply().null();
  if (e->type() != Type::kString) return call.wrong_type();
  call.reply().bulk({string_digest(*e).data(), kDigestChars});
}

void delifeq_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  const Entry* e = key.entry();
  if (e != nullptr && e->type() != Type::kString) return call.wrong_type();
  const bool equal = e != nullptr && PlainString(*e).bytes() == call.arg(2);
  if (equal) delete_key(call, key);
  call.reply().integer(equal ? 1 : 0);
}

// DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]
void delex_command(Call& call) {
  Reply& reply = call.reply();
  const bool conditional = call.argc() == 4;
  if (!conditional && call.argc() != 2)
    return reply.error("ERR wrong number of arguments for 'delex' command");
  KeyWriter key = write_key(call, 1);
  const Entry* e = key.entry();
  if (e == nullptr) return reply.integer(0);
  bool holds = true;
  if (conditional) {
    if (e->type() != Type::kString) return call.wrong_type();
    const SetOptions options{.flags = find_set_option(call.arg(2)), .compare_arg = 3};
    if (!options.has(kOptAnyComparison))
      return reply.error("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    if (!compare_string(call, e, options, &holds)) return;
  }
  if (holds) delete_key(call, key, !conditional && call.core.settings.lazyfree_lazy_user_del);
  reply.integer(holds ? 1 : 0);
}

}  // namespace

bool compare_string(const Call& call, const Entry* e, const SetOptions& options, bool* holds) {
  const Slice wanted = call.arg(options.compare_arg);
  bool equal;
  if (e == nullptr) {
    equal = false;
  } else if (e->type() != Type::kString) {
    call.wrong_type();
    return false;
  } else if (options.has(kOptIfeq | kOptIfne)) {
    equal = PlainString(*e).bytes() == wanted;
  } else if (wanted.size == kDigestChars) {
    equal = equals_nocase({string_digest(*e).data(), kDigestChars}, wanted);
  } else {
    call.reply().error("ERR must be exactly 16 hexadecimal characters");
    return false;
  }
  *holds = equal == options.has(kOptIfeq | kOptIfdeq);
  return true;
}

void register_string_condition_commands(HandlerMap& map) {
  map["delex"] = delex_command;
  map["delifeq"] = delifeq_command;
  map["digest"] = string_digest_command;
}

}  // namespace kvasir
