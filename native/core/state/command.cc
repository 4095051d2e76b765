#include "state/command.h"

#include "base/check.h"
#include "state/command_keys.h"
#include "state/key_access.h"

namespace kvasir {

namespace {
uint32_t lone_key_flags(const Command& c) {
  if (c.key_specs.size() != KeySpecView::kInts || c.first_key == 0 || c.last_key != c.first_key) return 0;
  const auto flags = static_cast<uint32_t>(c.key_specs[0]);
  return (flags & (kKeyNone | kKeyIncomplete | kKeyVariable)) == 0 ? flags : 0;
}
}  // namespace

CommandTable::CommandTable() : index_(1024, nullptr), mask_(1023) {}

void CommandTable::insert(Command* c) {
  size_t i = name_hash({c->name.data(), c->name.size()}) & mask_;
  while (index_[i] != nullptr) i = (i + 1) & mask_;
  index_[i] = c;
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
