// The path of a script's commands, from src/scripting into engine/scripting/scripts.h and back.
//
// A script's calls are as frequent as clients' commands, so this path is plain N-API: one function, one
// string per argument, and a reply that is a JavaScript value as src/native/scripts.ts describes it.
#include <algorithm>

#include "addon_values.h"
#include "program_values.h"
#include "server_object.h"

namespace kvasir {

namespace {

constexpr size_t kFewArguments = 8;
// The size limit of one command in a script: the default of client-query-buffer-limit.
constexpr size_t kMaxCommandBytes = 1 << 30;
// Smaller replies are converted without checking the heap.
constexpr size_t kLargeReply = 256 << 10;
// JavaScript heap overhead per argument, excluding its bytes. kBytesPerHandlerArgument, for TypeScript
// handlers, also covers the argument's share of the reply.
constexpr size_t kBytesPerArgument = 40, kBytesPerHandlerArgument = 400;
// Copies of its arguments that a TypeScript handler may hold: joined, split, case-converted and quoted in a
// reply.
constexpr size_t kHandlerCopies = 4;
// TypeScript handlers may split an argument into words at separators (count_separators). Each word takes
// kBytesPerWord of heap, and V8 aborts if an array exceeds kMaxWords elements.
constexpr size_t kBytesPerWord = 24, kMaxWords = 1 << 26;

size_t count_separators(std::span<const Slice> argv) {
  size_t count = 0;
  for (const Slice& argument : argv) {
    count += std::count_if(argument.data, argument.end(), [](char c) {
      return c == ' ' || c == ',' || c == '{' || c == '\\' || (c >= '\t' && c <= '\r');
    });
  }
  return count;
}

// Returns the reply of a script's command, or an error in its place if the script cannot hold it.
Slice checked_reply(Slice reply, bool text, ScriptSupervisor& supervisor) {
  if (reply.size < kLargeReply) return reply;
  const std::optional<size_t> bytes = program_reply_size(reply, text);
  if (!bytes)
    return Slice(
        "-ERR the reply is too large for a script: the limits are 536870888 bytes per string and 67108864 "
        "elements per array\r\n");
  return supervisor.has_room_for(*bytes) ? reply : Slice(Scripts::kNoRoomForReply);
}

}  // namespace

void ServerObject::name_commands() {
  for (const auto& command : engine_->core.table.all()) {
    if (command->parent != nullptr) continue;
    program_words_.push_back(command->name);
    std::string& capital = program_words_.emplace_back(command->name);
    for (char& c : capital) c = 'a' <= c && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  }
}

// Adds a command argument that is encoded as a number (CommandArgument in src/native/scripts.ts). False: the
// value is not a valid one.
bool ServerObject::add_by_number(napi_env env, napi_value value, bool is_name) {
  int32_t n = 0;
  if (napi_get_value_int32(env, value, &n) != napi_ok) return false;
  if (n < 0) {
    // Refers to an argument of the call, counted after FCALL, the function name and numkeys.
    const std::span<const Slice> called_by = engine_->scripts.called_by();
    const size_t at = 2 + static_cast<size_t>(-static_cast<int64_t>(n));
    if (at >= called_by.size()) return false;
    program_strings_.refer_to(called_by[at]);
  } else if (is_name) {
    if (static_cast<size_t>(n) >= program_words_.size()) return false;
    program_strings_.refer_to(program_words_[static_cast<size_t>(n)]);
  } else {
    program_strings_.add_digits(n);
  }
  return true;
}

// Returned by script_caller(): runs a command for the running script.
template <bool kText>
napi_value ServerObject::call_from_script(napi_env env, napi_callback_info info) try {
  napi_value few[kFewArguments];
  size_t argc = kFewArguments;
  void* data = nullptr;
  check_status(env, napi_get_cb_info(env, info, &argc, few, nullptr, &data));
  auto& self = *static_cast<ServerObject*>(data);
  if (self.engine_ == nullptr || !self.engine_->scripts.running()) {
    throw Napi::Error::New(env, "no script is running");
  }
  ScriptSupervisor& supervisor = *self.supervisor_;
  const ScriptWatchdog::ServerCall server_call(&supervisor.watchdog);
  if (!supervisor.watchdog.may_call_server() || !supervisor.admit_command()) return nullptr;
  std::vector<napi_value> many;
  napi_value* args = few;
  if (argc > kFewArguments) {
    many.resize(argc);
    args = many.data();
    check_status(env, napi_get_cb_info(env, info, &argc, args, nullptr, nullptr));
  }
  ProgramStrings& strings = self.program_strings_;
  strings.clear();
  for (size_t i = 0; i < argc; i++) {
    if (strings.copied_bytes() > kMaxCommandBytes) {
      return program_reply(env, Slice("-ERR the arguments of the command exceed 1 GB\r\n"), kText,
                           *self.reply_constants_);
    }
    if (kText && self.add_by_number(env, args[i], i == 0)) continue;
    if (strings.add(env, args[i], kText)) continue;
    throw Napi::TypeError::New(env, "command arguments must be strings");
  }
  const Slice reply = self.engine_->scripts.call(strings.all());
  return program_reply(env, checked_reply(reply, kText, supervisor), kText, *self.reply_constants_);
} catch (const Napi::Error& error) {
  error.ThrowAsJavaScriptException();
  return nullptr;
}

// Returns call_from_script() as a JavaScript function. It must not be called after this object is gone.
Napi::Value ServerObject::script_caller(bool text) {
  const Napi::Env env = Env();
  if (reply_constants_ == nullptr) reply_constants_ = std::make_unique<ReplyConstants>(env);
  engine_->scripts.has_room = [this](size_t bytes) { return supervisor_->has_room_for(bytes); };
  napi_value f;
  check_status(env, napi_create_function(env, "call", NAPI_AUTO_LENGTH,
                                         text ? call_from_script<true> : call_from_script<false>, this, &f));
  return {env, f};
}

bool ServerObject::check_argument_size(Call& call) {
  size_t bytes = 0;
  for (const Slice& argument : call.argv) bytes += argument.size;
  const bool is_handler = call.command.program == Program::kNone;
  const auto needed = [&](size_t words) {
    return is_handler
               ? bytes * kHandlerCopies + words * kBytesPerWord + call.argv.size() * kBytesPerHandlerArgument
               : bytes + call.argv.size() * kBytesPerArgument;
  };
  // Short arguments are not scanned: they fit even if every byte is a separator.
  if (needed(bytes) < ScriptSupervisor::kUncheckedBytes || call.is_replay()) return true;
  const size_t words = is_handler ? count_separators(call.argv) : 0;
  if (needed(words) < ScriptSupervisor::kUncheckedBytes) return true;
  if (words <= kMaxWords && supervisor_->has_room_for(needed(words))) return true;
  call.reply().error("ERR not enough memory for the arguments in the JavaScript heap");
  return false;
}

// Runs the script that the running command has called, and replies with its result.
void ServerObject::enter_program(Call& call, const ProgramCall& program) {
  enter_js();
  const Napi::Env env = Env();
  const Napi::HandleScope inner(env);
  // For EVAL (number -1), the source and the key count are passed before the keys.
  const int first = program.number < 0 ? 1 : 3;
  napi_value args[6];
  check_status(env, napi_create_int32(env, program.number, &args[0]));
  check_status(env, napi_create_int64(env, static_cast<int64_t>(call.client.id), &args[1]));
  check_status(env, napi_create_int32(env, call.client.reply.resp, &args[2]));
  check_status(env, napi_create_uint32(env, program.keys, &args[3]));
  check_status(env, napi_create_int32(env, call.argc() - first, &args[4]));
  args[5] = join_arguments(call, first, program.text);
  if (args[5] == nullptr) return;
  if (program.text) supervisor_->take_baseline(call.argv);
  const std::optional<napi_value> returned = supervisor_->watchdog.watch(on_program_.Value(), args);
  const napi_value result = returned ? *returned : static_cast<napi_value>(on_terminated_.Call({}));
  program_strings_.clear();
  if (result == nullptr) throw Napi::Error::New(env);
  int64_t n = 0;
  if (napi_get_value_int64(env, result, &n) == napi_ok) return call.reply().integer(n);
  const bool is_encoded = !returned || ends_[0] != 0;
  if (!program_strings_.add(env, result, program.text && !is_encoded))
    throw Napi::TypeError::New(env, "the result is not a byte string");
  const Slice bytes = program_strings_.all()[0];
  if (!is_encoded) {
    call.reply().bulk(bytes);
  } else if (bytes[0] != '!') {
    write_reply(call.reply(), bytes);
  } else {
    // An error from one of the script's commands, already counted in errorstats.
    call.command.failed++;
    call.reply().raw({"-", 1});
    call.reply().raw({bytes.data + 1, bytes.size - 1});
  }
  program_strings_.clear();
}

}  // namespace kvasir
