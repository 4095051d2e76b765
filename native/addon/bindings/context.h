// The base classes of bindings, and the tables through which JavaScript reaches their methods.
#pragma once

#include <napi.h>

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <type_traits>
#include <variant>
#include <vector>

#include "../bus_host.h"
#include "../emergency_log.h"
#include "../tls_contexts.h"
#include "base/system/file_lock.h"
#include "base/system/reserved_port.h"
#include "engine/engine.h"
#include "engine/persistence/aof_loader.h"
#include "engine/scripting/rehearsal.h"
#include "net/reactor.h"
#include "net/sockets/peer_account.h"
#include "persist/aof/aof_lock.h"
#include "persist/rdb/rdb_check.h"

// Makes it a compile error if a result omits a field that TypeScript declares, or if a switch misses a value
// of an enum.
#pragma GCC diagnostic error "-Wmissing-field-initializers"
#pragma GCC diagnostic error "-Wswitch"

namespace kvasir {
class ServerObject;
}

namespace kvasir::js {

// A number in a result. It converts from any arithmetic type, also inside braces.
struct Number {
  template <class T>
    requires std::is_arithmetic_v<T>
  Number(T number) : value(static_cast<double>(number)) {}
  double value;
};

struct Utf8 {
  std::string text;
};

// The per-server state that bindings keep between calls.
struct BindingState {
  TlsContexts tls;
  std::unique_ptr<BusHost> bus;           // in a cluster or a group
  std::unique_ptr<AofLoader> aof_loader;  // while a file is being loaded
  int64_t aof_loaded_offset = -1;
  AofWriter::Position aof_sync_goal;
  std::unique_ptr<Rehearsal> dry_run;  // while a debugged script's changes are to be undone
  FileLock cluster_lock;
  AofLock aof_lock;
  AofLock rdb_lock;
  ReservedPort reserved_port;
  EmergencyLog emergency_log;
  bool reports_turns = false;
  size_t reported_peak = 0;   // of used_memory with the bus's output, which the core does not see
  size_t startup_memory = 0;  // used_memory() of the empty server
};

// Valid for one call into a running server.
struct BindingContext {
  Napi::Env env;
  ServerObject& server;
  Engine& engine;
  Core& core;
  Reactor& reactor;
  BindingState& kept;
};

// For functions that need no server.
struct ModuleContext {
  Napi::Env env;
};

template <class Context>
struct Method {
  const char* name;
  Napi::Value (*invoke)(const Context& context, const Napi::CallbackInfo& info);
};

template <class Context>
using MethodTable = std::span<const Method<Context>>;

struct ServerBinding {
  const char* name;
  MethodTable<BindingContext> methods;
  bool wakes_loop;  // if true, each call of a method schedules a turn of the event loop
};

// The body of a Setter (src/native/types.ts).
template <class Variable, class Value>
void assign(Variable& variable, const Value& value) {
  static_assert(std::is_same_v<Variable, bool> == std::is_same_v<Value, bool> &&
                    std::is_arithmetic_v<Variable> == std::is_arithmetic_v<Value>,
                "the Setter has the wrong type");
  variable = value;
}

// Defined in generated.cc.
std::vector<ServerBinding> server_bindings();
std::vector<MethodTable<ModuleContext>> module_bindings();
Napi::Value event_to_js(Napi::Env env, const Event& event);

}  // namespace kvasir::js
