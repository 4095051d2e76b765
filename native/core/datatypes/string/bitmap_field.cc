// BITFIELD and BITFIELD_RO: integers of any width inside a string.
//
// The arguments are read twice, first to check them all and then to run them, so that nothing has to be
// remembered in between.
#include <algorithm>

#include "base/math/numbers.h"
#include "commands/memory_room.h"
#include "datatypes/string/bitmap.h"
#include "datatypes/string/descriptor.h"
#include "datatypes/string/string_value.h"
#include "types/bitmap/bitmap.h"

namespace kvasir {

namespace {

using bitmap::FieldType;
using bitmap::Overflow;

enum class FieldAction : uint8_t { kGet, kSet, kIncrement };

struct FieldOperation {
  FieldAction action;
  FieldType type;
  uint64_t offset;
  int64_t operand;  // the value to set, or the increment
  Overflow overflow;
};

bool parse_field_type(const Call& call, int arg, FieldType* type) {
  const Slice s = call.arg(arg);
  int64_t width;
  const bool is_signed = !s.empty() && s[0] == 'i';
  if ((!is_signed && (s.empty() || s[0] != 'u')) || !parse_i64({s.data + 1, s.size - 1}, &width) ||
      width < 1 || width > (is_signed ? 64 : 63)) {
    call.reply().error(
        "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.");
    return false;
  }
  *type = {static_cast<unsigned>(width), is_signed};
  return true;
}

// Walks over the subcommands.
class FieldOperations {
 public:
  explicit FieldOperations(const Call& call) : call_(call) {}

  // False at the end, or after an error, which was replied.
  bool next(FieldOperation* op) {
    for (; arg_ < call_.argc(); arg_ += 2) {
      const Slice name = call_.arg(arg_);
      const int after = call_.argc() - arg_ - 1;
      if (equals_nocase(name, "GET") && after >= 2) return read(FieldAction::kGet, op);
      if (equals_nocase(name, "SET") && after >= 3) return read(FieldAction::kSet, op);
      if (equals_nocase(name, "INCRBY") && after >= 3) return read(FieldAction::kIncrement, op);
      if (!equals_nocase(name, "OVERFLOW") || after < 1) {
        call_.syntax_error();
        return fail();
      }
      const Slice policy = call_.arg(arg_ + 1);
      if (equals_nocase(policy, "WRAP")) {
        overflow_ = Overflow::kWrap;
      } else if (equals_nocase(policy, "SAT")) {
        overflow_ = Overflow::kSaturate;
      } else if (equals_nocase(policy, "FAIL")) {
        overflow_ = Overflow::kFail;
      } else {
        call_.reply().error("ERR Invalid OVERFLOW type specified");
        return fail();
      }
    }
    return false;
  }
  [[nodiscard]] bool failed() const { return failed_; }

 private:
  bool fail() {
    failed_ = true;
    return false;
  }
  bool read(FieldAction action, FieldOperation* op) {
    op->action = action;
    op->overflow = overflow_;
    op->operand = 0;
    if (!parse_field_type(call_, arg_ + 1, &op->type)) return fail();
    if (!parse_bit_offset(call_, arg_ + 2, op->type.width, &op->offset)) return fail();
    const bool get = action == FieldAction::kGet;
    if (!get && !parse_i64(call_.arg(arg_ + 3), &op->operand)) {
      call_.not_an_integer();
      return fail();
    }
    arg_ += get ? 3 : 4;
    return true;
  }

  const Call& call_;
  int arg_ = 2;
  Overflow overflow_ = Overflow::kWrap;
  bool failed_ = false;
};

// Runs SET or INCRBY and replies. Returns whether it counts as a change. If the string grew, a write counts
// even when it leaves the field's value unchanged.
bool write_field(const Call& call, const FieldOperation& op, const WritableBits& bits) {
  const FieldType t = op.type;
  const int64_t old = bitmap::read_as(t, bitmap::field(bits.bytes, op.offset, t.width));
  const bool increment = op.action == FieldAction::kIncrement;
  int64_t value;
  if (!bitmap::fit(t, increment ? old : op.operand, increment ? op.operand : 0, op.overflow, &value)) {
    call.reply().null();
    return false;
  }
  call.reply().integer(increment ? value : old);
  bits.set_field(op.offset, t.width, static_cast<uint64_t>(value));
  return bits.grown || value != old;
}

// Runs the `count` subcommands and replies. Returns the number of changes.
uint64_t run_field_operations(const Call& call, int64_t count, const WritableBits& bits) {
  call.reply().array(count);
  uint64_t changes = 0;
  FieldOperation op;
  for (FieldOperations run(call); run.next(&op);) {
    if (op.action == FieldAction::kGet) {
      call.reply().integer(bitmap::read_as(op.type, bitmap::field(bits.bytes, op.offset, op.type.width)));
    } else if (write_field(call, op, bits)) {
      changes++;
    }
  }
  return changes;
}

void bitfield_generic(Call& call, bool read_only) {
  int64_t count = 0;
  uint64_t last_written = 0;
  bool writes = false;
  FieldOperation op;
  FieldOperations check(call);
  for (; check.next(&op); count++) {
    if (op.action == FieldAction::kGet) continue;
    writes = true;
    last_written = std::max(last_written, op.offset + op.type.width - 1);
  }
  if (check.failed()) return;

  const KeyRef k = call.key(1);
  if (!writes) {
    const FoundValue found = expect_type(call, call.ks().lookup_read(call.db(), k), Type::kString);
    if (found.wrong) return;
    WritableBits bits;
    if (!found) return static_cast<void>(run_field_operations(call, count, bits));
    const PlainString string = read_bitmap(call, *found.entry);
    bits.bytes = string.bytes();
    run_field_operations(call, count, bits);
    return;
  }
  if (read_only) return call.reply().error("ERR BITFIELD_RO only supports the GET subcommand");
  if (!check_database_limit(call, last_written / 8)) return;

  KeyWriter key = write_key(call, k);
  if (!check_type(call, key, Type::kString)) return;
  if (!check_padding_room(call, key, (last_written >> 3) + 1)) return;
  const WritableBits bits = prepare_bits(key, last_written);
  uint64_t changes = run_field_operations(call, count, bits);
  if (changes == 0 && bits.grown) {
    // Every write overflowed, but the string grew. Valkey would not count this BITFIELD as a change, so the
    // growth is propagated as a SETBIT.
    changes = 1;
    if (call.propagating()) call.propagation().rewrite({"SETBIT", k.key, std::to_string(last_written), "0"});
  }
  key.changed(kNotifyString, "setbit", changes);
}

void bitfield_command(Call& call) { bitfield_generic(call, false); }
void bitfield_ro_command(Call& call) { bitfield_generic(call, true); }

}  // namespace

void register_bit_field_commands(HandlerMap& map) {
  map["bitfield"] = bitfield_command;
  map["bitfield_ro"] = bitfield_ro_command;
}

}  // namespace kvasir
