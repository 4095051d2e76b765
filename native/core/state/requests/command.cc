#include "state/requests/command.h"

#include "base/check.h"
#include "base/hashing/hash.h"
#include "state/requests/command_keys.h"
#include "state/requests/key_access.h"

namespace kvasir {

namespace {
uint32_t lone_key_flags(const Command& c) {
  if (c.key_specs.size() != KeySpecView::kInts || c.first_key == 0 || c.last_key != c.first_key) return 0;
  const auto flags = static_cast<uint32_t>(c.key_specs[0]);
  return (flags & (kKeyNone | kKeyIncomplete | kKeyVariable)) == 0 ? flags : 0;
}

constexpr unsigned kCommandIndexBits = 10;
constexpr size_t kCommandIndexSize = size_t{1} << kCommandIndexBits;

// Up to eight bytes.
uint64_t last_bytes_of(Slice name) {
  return name.size < 8 ? hash_detail::load_tail(name.data, name.size) : hash_detail::load64(name.end() - 8);
}

size_t command_index_of(uint64_t last_bytes) {
  // Case folding by masking bit 5 is wrong for non-letters, which is fine for a hash.
  return (last_bytes & 0xdfdfdfdfdfdfdfdfU) * 0x9e3779b97f4a7c15U >> (64 - kCommandIndexBits);
}
}  // namespace

bool Command::declares_only_keys() const {
  constexpr uint64_t kDataFlags =
      kCmdWrite | kCmdReadonly | kCmdDenyoom | kCmdFast | kCmdModule | kCmdMayReplicate;
  constexpr uint32_t kDataTraits =
      static_cast<uint32_t>(Trait::kConsumesData) | static_cast<uint32_t>(Trait::kExposesData) |
      static_cast<uint32_t>(Trait::kInspectsKey) | static_cast<uint32_t>(Trait::kReadsOnlyKeys) |
      static_cast<uint32_t>(Trait::kLoadsStrings) | static_cast<uint32_t>(Trait::kMovesElements);
  return first_key > 0 && (flags & (kCmdWrite | kCmdReadonly)) != 0 && (flags & ~kDataFlags) == 0 &&
         (traits & ~kDataTraits) == 0 && db_args == DbArgs::kNone;
}

CommandTable::CommandTable() : index_(kCommandIndexSize) {}

void CommandTable::insert(Command* c) {
  const uint64_t last_bytes = last_bytes_of(c->name);
  size_t i = command_index_of(last_bytes);
  while (index_[i].command != nullptr) i = (i + 1) % kCommandIndexSize;
  index_[i] = {last_bytes, c};
}

[[gnu::flatten]] Command* CommandTable::find(Slice name) const {
  const uint64_t last_bytes = last_bytes_of(name);
  for (size_t i = command_index_of(last_bytes);; i = (i + 1) % kCommandIndexSize) {
    Command* const c = index_[i].command;
    if (c == nullptr) return nullptr;
    if (c->name.size() == name.size && same_word_nocase(index_[i].last_bytes, last_bytes) &&
        (name.size <= 8 || equals_nocase(c->name, name)))
      return c;
  }
}

Command* CommandTable::find_declared(Slice name) const {
  for (const auto& command : all_) {
    if (command->parent == nullptr && equals_nocase(name, command->fullname)) return command.get();
  }
  return nullptr;
}

Command* CommandTable::add(std::unique_ptr<Command> c) {
  Command* p = c.get();
  p->lone_key_flags = lone_key_flags(*p);
  for (size_t s = 0; s < p->key_specs.size(); s += KeySpecView::kInts) {
    CHECK(KeySpecView{&p->key_specs[s]}.begin() != KeySpecView::kKeyword || has_option_keys(*p));
  }
  all_.push_back(std::move(c));
  if (p->parent != nullptr) {
    p->parent->is_container = true;
    p->parent->subcommands.emplace(p->name, p);
  } else {
    insert(p);
  }
  return p;
}

Command* CommandTable::find_sub(const Command* container, Slice name) {
  // As in Valkey, a subcommand name ends at a NUL, while a command name does not.
  const void* nul = name.size == 0 ? nullptr : memchr(name.data, 0, name.size);
  if (nul != nullptr) name.size = static_cast<size_t>(static_cast<const char*>(nul) - name.data);
  std::string lower(name.data, name.size);
  for (char& ch : lower) ch = ascii_lower(ch);
  const auto it = container->subcommands.find(lower);
  return it == container->subcommands.end() ? nullptr : it->second;
}

}  // namespace kvasir
