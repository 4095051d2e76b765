// Helpers shared by the TS commands. A function that returns false or nullptr has replied with an error.
#pragma once

#include "commands/found_value.h"
#include "commands/module_dialect.h"
#include "datatypes/time_series/descriptor.h"

namespace kvasir::ts {

inline bool fail(const Call& call, const char* reason) {
  call.reply().errorf("ERR TSDB: %s", reason);
  return false;
}

// Redis gives some errors no ERR.
inline bool fail_bare(const Call& call, const char* reason) {
  call.reply().errorf("TSDB: %s", reason);
  return false;
}

inline bool fail_arity(const Call& call) {
  call.reply().error("ERR wrong number of arguments for '" + call.command.fullname + "' command");
  return false;
}

// Does not reply.
inline const Series* series_in(const Entry* e) {
  return e != nullptr && e->type() == kSeries ? &as_series(e->collection()) : nullptr;
}

inline const Series* require(const Call& call, const Entry* e) {
  if (e == nullptr) {
    fail(call, "the key does not exist");
  } else if (e->type() != kSeries) {
    call.reply().error("ERR WRONGTYPE Operation against a key holding the wrong kind of value");
  }
  return series_in(e);
}

inline bool is_restricted(const Call& call) {
  return call.client.user != nullptr && call.client.user->restricted && !call.is_replay();
}

// For a key that the request does not name. `flags` are KeyFlag bits. Does not reply.
inline bool may_use(const Call& call, Slice key, uint32_t flags) {
  return !is_restricted(call) ||
         may_access_key(call.core, call.client.user, call.command, call.argv, call.client.db, key, flags);
}

// Adds the refusal of such a key to ACL LOG, and returns the message. Does not reply.
inline std::string log_denied_key(const Call& call, Slice key) {
  const Slice argv[] = {call.arg(0), key};
  const AclContext context = call.client.flags.fake     ? AclContext::kScript
                             : call.execution.depth > 0 ? AclContext::kMulti
                                                        : AclContext::kToplevel;
  return acl_denied(call.core, call.execution.client, call.command, argv, {Denied::kKey, 1}, context);
}

// As may_use(), for the other key of a rule.
inline bool check_linked_key(const Call& call, Slice key, uint32_t flags) {
  if (may_use(call, key, flags)) return true;
  call.reply().error("NOPERM " + log_denied_key(call, key));
  return false;
}

// Lets a command be written as a chain of steps that return false after an error.
template <bool (*kRun)(const Call&)>
void handler(Call& call) {
  kRun(call);
}

inline bool reply_ok(const Call& call) {
  call.reply().ok();
  return true;
}

// Creates the missing key for its first sample, with the options from argument `from` on and with
// ts-compaction-policy.
bool create_for_sample(const Call& call, KeyWriter& key, int from);

}  // namespace kvasir::ts
