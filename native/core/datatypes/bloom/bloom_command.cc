#include "datatypes/bloom/bloom_command.h"

namespace kvasir::bloom {

bool wrong_arity(const Call& call) {
  return fail(call, "ERR wrong number of arguments for '" + call.command.fullname + "' command");
}

bool check_status(const Call& call, Status status) {
  switch (status) {
    case Status::kOk:
      return true;
    case Status::kFull:
      return fail(call, "ERR non scaling filter is full");
    case Status::kTooLarge:
      return fail(call, "ERR operation exceeds bloom object memory limit");
    case Status::kTooManyFilters:
      return fail(call, "ERR bloom object reached max number of filters");
    case Status::kErrorRateUnderflow:
      return fail(call, "ERR false positive degrades to 0 on scale out");
    case Status::kOutOfMemory:
      return fail(call, "ERR Insufficient memory to create filter");
    case Status::kCorrupt:
      break;
  }
  return fail(call, "ERR bloom object decoding failed");
}

bool check_filter(const Call& call, const Entry* entry) {
  if (entry == nullptr || is_filter(*entry)) return true;
  call.wrong_type();
  return false;
}

const Chain* require_filter(const Call& call) {
  const Entry* entry = call.ks().lookup_read(call.db(), call.key(1));
  if (entry == nullptr) fail(call, kNotFound);
  return entry != nullptr && check_filter(call, entry) ? &Chain::of(entry->collection()) : nullptr;
}

}  // namespace kvasir::bloom
