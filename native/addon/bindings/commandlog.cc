// Implements src/native/commandlog.ts.
#include <algorithm>

#include "generated.h"

namespace kvasir::js {

namespace {

bool is_shown_to_caller(const Core& core, const CommandLog::Item& item) {
  const Client* const caller = core.executing();
  return caller == nullptr || may_use_database(caller->user, item.db);
}

}  // namespace

std::vector<std::tuple<Number, Number, Number, std::vector<std::string>, std::string, std::string>>
CommandlogBinding::get(int type, int64_t count) {
  std::vector<std::tuple<Number, Number, Number, std::vector<std::string>, std::string, std::string>> rows;
  for (const CommandLog::Item& item : engine.commandlog.items(static_cast<CommandLogType>(type))) {
    if (std::ssize(rows) == count) break;
    if (is_shown_to_caller(core, item))
      rows.emplace_back(item.id, item.time_s, item.value, item.argv, item.peer, item.client_name);
  }
  return rows;
}

Number CommandlogBinding::length(int type) {
  return std::ranges::count_if(engine.commandlog.items(static_cast<CommandLogType>(type)),
                               [&](const CommandLog::Item& item) { return is_shown_to_caller(core, item); });
}

void CommandlogBinding::reset(int type) { engine.commandlog.reset(static_cast<CommandLogType>(type)); }

void CommandlogBinding::trim(int type, uint64_t max_length) {
  engine.commandlog.trim(static_cast<CommandLogType>(type), max_length);
}

}  // namespace kvasir::js
