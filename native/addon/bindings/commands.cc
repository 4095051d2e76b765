// Implements src/native/commands.ts.
#include <unordered_map>

#include "../server_object.h"
#include "commands/handlers.h"
#include "generated.h"

namespace kvasir::js {

namespace {

Program program_of(const std::string& command) {
  if (command == "eval" || command == "eval_ro") return Program::kSource;
  if (command == "evalsha" || command == "evalsha_ro") return Program::kDigest;
  return command == "fcall" || command == "fcall_ro" ? Program::kFunction : Program::kNone;
}

// Runs a command whose handler is in TypeScript. If the handler was asynchronous, the command runs a second
// time once the handler has finished, and only writes the handler's reply.
void run_upcall(Call& call) {
  if (call.client.task == nullptr) return call.core.hooks->upcall(call);
  const std::unique_ptr<Task> task = std::move(call.client.task);
  write_reply(call.reply(), task->answer);
}

std::unique_ptr<Command> to_command(const NativeCommand& declared) {
  auto c = std::make_unique<Command>();
  c->id = declared.id;
  c->name = declared.name.text;
  c->fullname = declared.full_name;
  c->arity = declared.arity;
  c->flags = declared.flags;
  c->traits = static_cast<uint32_t>(declared.traits);
  c->acl_categories = declared.categories;
  c->first_key = declared.first_key;
  c->last_key = declared.last_key;
  c->key_step = declared.key_step;
  c->element = declared.element;
  c->key_specs.assign(declared.key_specs.begin(), declared.key_specs.end());
  c->replica_needs = static_cast<ReplicaFeatures>(declared.replica_needs);
  c->key_rule = static_cast<KeyRule>(declared.key_rule);
  c->db_args = static_cast<DbArgs>(declared.db_args);
  c->program = program_of(c->fullname);
  return c;
}

}  // namespace

std::vector<std::string> CommandsBinding::load(const std::vector<NativeCommand>& commands) {
  HandlerMap handlers = all_handlers();
  std::vector<std::string> problems;
  std::unordered_map<int, Command*> by_id;
  for (const NativeCommand& declared : commands) {
    std::unique_ptr<Command> c = to_command(declared);
    const int parent = declared.parent_id;
    if (parent >= 0) {
      const auto it = by_id.find(parent);
      if (it == by_id.end()) {
        problems.push_back("subcommand '" + c->fullname + "' comes before its container");
        continue;
      }
      c->parent = it->second;
    }
    const std::string& symbol = declared.symbol;
    if (symbol.empty()) {
      c->handler = run_upcall;
    } else {
      const auto it = handlers.find(symbol);
      if (it == handlers.end()) {
        problems.push_back("command '" + c->fullname + "' names the native handler '" + symbol +
                           "', which does not exist");
        continue;
      }
      c->handler = it->second;
      c->only_accesses_keys = c->declares_only_keys();
      handlers.erase(it);
    }
    by_id[declared.id] = core.table.add(std::move(c));
  }
  for (const auto& [symbol, handler] : handlers) {
    problems.push_back("native handler '" + symbol + "' belongs to no command of the table");
  }
  return problems;
}

void CommandsBinding::redact(int argument) {
  if (const Call* call = core.running_call()) call->redact(argument);
}

void CommandsBinding::answer_task(uint64_t client, uint64_t task, const std::string& reply) {
  engine.waits.answer(client, task, reply);
  reactor.poller().wake();
}

}  // namespace kvasir::js
