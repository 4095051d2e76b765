// Serializes values as the commands that recreate them, for an AOF base in command form (aof-use-rdb-preamble
// no).
//
//   string  SET                     list  RPUSH      set  SADD      sorted set  ZADD
//   hash    HSETEX key PXAT ms FIELDS 1 field value for each field with a deadline, then HMSET
//   stream  the groups, XADD for each entry (or XADD MAXLEN 0 for none), XSETID
//   path hash  PHSET                vector set  VLOAD for each element
//   key with a deadline: PEXPIREAT at the end
//
// A pending entry can outlive its message, but XCLAIM FORCE needs the message. So each group is built first,
// on the empty stream: XGROUP CREATE, a placeholder XADD and an XCLAIM per pending entry in id order, XTRIM
// and XSETID 0-0 to drop the placeholders, and XGROUP CREATECONSUMER for consumers with nothing pending.
//
// A command has at most 64 elements, so that no single command stalls loading.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "keyspace/entry.h"
#include "persist/files/chunk.h"
#include "persist/rdb/load_types.h"

namespace kvasir {

// Writes commands as RESP arrays.
class AofCommands {
 public:
  static constexpr size_t kItemsPerCommand = 64;

  // A longer string becomes SET and APPENDs, so that the reader's limits on one command do not apply to it.
  static constexpr size_t kStringPieceBytes = size_t{16} << 20;

  explicit AofCommands(std::string* out) : out_(out) {}
  // Writes into a chunk, which refers to long strings ("pins" them) instead of copying them.
  explicit AofCommands(Chunk* out) : out_(&out->bytes), chunk_(out) {}

  // Exactly `argc` arguments, including the command name, must follow.
  void begin(size_t argc) { line('*', argc); }
  void arg(Slice s) {
    line('$', s.size);
    out_->append(s.data, s.size).append("\r\n", 2);
  }
  // `s` lies inside `buffer`, which may be nullptr.
  void arg(Slice s, const StrBuf* buffer);
  void arg(int64_t v);
  void arg(uint64_t v);
  // Uses the format of sorted set scores: all significant digits.
  void arg(double v);
  void command(std::initializer_list<Slice> argv) {
    begin(argv.size());
    for (const Slice word : argv) arg(word);
  }
  // Appends the output of another AofCommands.
  void written(Slice commands) { out_->append(commands.data, commands.size); }

 private:
  void line(char type, uint64_t n);
  std::string* out_;
  Chunk* chunk_ = nullptr;
  // The most recently pinned buffer. All pieces of one string share its pin.
  const StrBuf* pinned_ = nullptr;
};

// A command of the form "name key item...".
struct AofAddCommand {
  const char* name;
  size_t args_per_item;
};

// Splits a known number of items into commands of at most kItemsPerCommand.
class AofBatches {
 public:
  AofBatches(AofCommands* out, AofAddCommand command, Slice key, size_t items)
      : out_(*out), command_(command), key_(key), left_(items) {}
  // Call before writing the arguments of each item.
  void item() {
    if (in_command_ == 0) {
      in_command_ = std::min(left_, AofCommands::kItemsPerCommand);
      out_.begin(2 + in_command_ * command_.args_per_item);
      out_.arg(Slice(command_.name));
      out_.arg(key_);
    }
    in_command_--;
    left_--;
  }

 private:
  AofCommands& out_;
  AofAddCommand command_;
  Slice key_;
  size_t left_;
  size_t in_command_ = 0;
};

// Writes a timestamp annotation (Unix time) for the commands that follow.
void aof_write_time(std::string* out, int64_t second);
void aof_write_select(AofCommands& out, int db);
// Writes FUNCTION LOAD for a function library.
void aof_write_library(AofCommands& out, Slice source);
void aof_write_slot_import(AofCommands& out, const SlotImport& import);
void aof_write_entry(AofCommands& out, const Entry& e);

// Writes nothing for a key without a deadline.
void aof_write_deadline(AofCommands& out, const Entry& e);

}  // namespace kvasir
