// Implements src/native/commandlog.ts.
#include "generated.h"

namespace kvasir::js {

std::vector<std::tuple<Number, Number, Number, std::vector<std::string>, std::string, std::string>>
CommandlogBinding::get(int type, int64_t count) {
  std::vector<std::tuple<Number, Number, Number, std::vector<std::string>, std::string, std::string>> rows;
  for (const CommandLog::Item& item : engine.commandlog.items(static_cast<CommandLogType>(type))) {
    if (std::ssize(rows) == count) break;
    rows.emplace_back(item.id, item.time_s, item.value, item.argv, item.peer, item.client_name);
  }
  return rows;
}

Number CommandlogBinding::length(int type) {
  return engine.commandlog.items(static_cast<CommandLogType>(type)).size();
}

void CommandlogBinding::reset(int type) { engine.commandlog.reset(static_cast<CommandLogType>(type)); }

void CommandlogBinding::trim(int type, uint64_t max_length) {
  engine.commandlog.trim(static_cast<CommandLogType>(type), max_length);
}

}  // namespace kvasir::js
