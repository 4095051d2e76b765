// The path of an application's calls, from src/embedded into net/direct/direct_clients.h and back. It is
// declared in src/native/direct.ts.
#include <array>

#include "addon_values.h"
#include "direct_values.h"
#include "server_object.h"
#include "state/events.h"

namespace kvasir {

namespace {

constexpr size_t kFewWords = 8, kFewPieces = 4;

// The size of a RESP line with this number.
size_t length_line_size(size_t n) {
  size_t size = 4;
  for (; n >= 10; n /= 10) size++;
  return size;
}

// A `Refusal`.
const char* refusal_of(const DirectClients::Outcome& outcome) {
  using Kind = DirectClients::Outcome::Kind;
  switch (outcome.kind) {
    case Kind::kHalted:
      return "ended";
    case Kind::kDelayed:
      return kDelayNames[static_cast<size_t>(outcome.delay)];
    case Kind::kUncommitted:
      return "uncommitted";
    case Kind::kUnsupported:
      return "unsupported";
    case Kind::kClosed:
      return "closed";
    case Kind::kReplied:
      break;
  }
  return nullptr;
}

}  // namespace

// An error is thrown only after the request has ended. The work at its end may call JavaScript, which a
// pending exception would prevent.
struct ServerObject::Answer {
  napi_value value;
  bool is_error;
};

// The state of a function from make_caller().
struct ServerObject::Caller {
  ServerObject& server;
  ReplyConverter converter;
  ReplyConverter::Bulk bulk;
  Napi::FunctionReference refusal;
  ByteQueue bytes;
  std::vector<Slice> words;

  Answer refuse(napi_env env, const char* reason) const {
    return {refusal.Call({latin1(env, Slice(reason))}), true};
  }

  // The request is valid until the next one.
  Request copy_request(napi_env env, std::span<const napi_value> args) {
    bytes.consume(bytes.size());
    words.resize(args.size());
    Request request{.argv = words.data(), .argc = static_cast<uint32_t>(args.size())};
    request.wire_bytes = length_line_size(args.size());
    for (size_t i = 0; i < args.size(); i++) {
      const size_t before = bytes.size();
      append_bytes(env, args[i], &bytes);
      words[i].size = bytes.size() - before;
      request.wire_bytes += length_line_size(words[i].size) + words[i].size + 2;
    }
    bytes.reserve(0);
    const char* at = bytes.bytes().data;
    for (Slice& word : words) word.data = std::exchange(at, at + word.size);
    return request;
  }

  Answer convert(napi_env env, const Output& reply) {
    std::array<iovec, kFewPieces> few;
    std::vector<iovec> many(reply.ranges() > kFewPieces ? reply.ranges() : 0);
    iovec* const pieces = many.empty() ? few.data() : many.data();
    const auto count = static_cast<size_t>(reply.peek(pieces, static_cast<int>(reply.ranges())));
    if (count == 0) return refuse(env, "closed");
    const napi_value value = converter.convert({pieces, count}, bulk);
    return {value, *static_cast<const char*>(pieces->iov_base) == '-'};
  }
};

DirectClients& ServerObject::direct() {
  if (!reactor_) throw Napi::Error::New(Env(), "the server is closed");
  if (direct_ == nullptr) direct_ = std::make_unique<DirectClients>(reactor_.get());
  return *direct_;
}

Napi::Value ServerObject::open_pipe(const Napi::CallbackInfo& info) {
  DirectClients& clients = direct();
  const AccountScope account(*account_);
  const std::shared_ptr<Pipe> pipe = clients.open_pipe();
  on_pipe_news_ = Napi::Persistent(info[1].As<Napi::Function>());
  const auto is_open = [this, pipe] { return direct_ != nullptr && direct_->is_open(*pipe); };
  Napi::Object end = Napi::Object::New(Env());
  const auto define = [&](const char* name, auto body) {
    Napi::Function function = Napi::Function::New(Env(), std::move(body), name);
    // Keeps this object alive for as long as the function can be called.
    function.Set("server", info.This());
    end.Set(name, function);
  };
  define("isOpen",
         [is_open](const Napi::CallbackInfo& call) { return Napi::Boolean::New(call.Env(), is_open()); });
  define("write", [this, pipe, is_open](const Napi::CallbackInfo& call) {
    if (!is_open()) return Napi::Boolean::New(call.Env(), false);
    append_bytes(call.Env(), call[0], &pipe->requests);
    direct_->on_piped_requests();
    return Napi::Boolean::New(call.Env(), true);
  });
  end.Set("next", make_reply_taker(info[0].As<Napi::Object>(), {pipe, &pipe->replies}));
  return end;
}

void ServerObject::report_pipe_news() {
  enter_js();
  napi_value receiver = Env().Undefined();
  // It fails only if JavaScript cannot run at all.
  if (napi_call_function(Env(), receiver, on_pipe_news_.Value(), 0, nullptr, nullptr) != napi_ok)
    Env().GetAndClearPendingException();
}

Napi::Value ServerObject::close_direct_clients(const Napi::CallbackInfo& info) {
  if (direct_ != nullptr) {
    const AccountScope account(*account_);
    direct_->close();
  }
  return info.Env().Undefined();
}

Napi::Value ServerObject::make_caller(const Napi::CallbackInfo& info) {
  const Napi::Env env = Env();
  const auto bulk =
      info[1].As<Napi::Boolean>().Value() ? ReplyConverter::Bulk::kBuffer : ReplyConverter::Bulk::kText;
  auto caller = std::make_unique<Caller>(Caller{*this,
                                                ReplyConverter(info[0].As<Napi::Object>()),
                                                bulk,
                                                Napi::Persistent(info[2].As<Napi::Function>()),
                                                {},
                                                {}});
  napi_value value = nullptr;
  check_status(env,
               napi_create_function(env, "call", NAPI_AUTO_LENGTH, call_synchronously, caller.get(), &value));
  Napi::Function function(env, value);
  function.AddFinalizer([](Napi::Env, Caller* unused) { delete unused; }, caller.release());
  function.Set("server", info.This());
  return function;
}

napi_value ServerObject::call_synchronously(napi_env env, napi_callback_info info) try {
  napi_value few[kFewWords];
  size_t argc = kFewWords;
  void* data = nullptr;
  check_status(env, napi_get_cb_info(env, info, &argc, few, nullptr, &data));
  if (argc == 0) throw Napi::TypeError::New(env, "a command was expected");
  std::vector<napi_value> many(argc > kFewWords ? argc : 0);
  if (!many.empty()) check_status(env, napi_get_cb_info(env, info, &argc, many.data(), nullptr, nullptr));
  auto& caller = *static_cast<Caller*>(data);
  const Answer answer = caller.server.run_synchronously(caller, {many.empty() ? few : many.data(), argc});
  if (!answer.is_error) return answer.value;
  check_status(env, napi_throw(env, answer.value));
  return nullptr;
} catch (const Napi::Error& error) {
  error.ThrowAsJavaScriptException();
  return nullptr;
}

ServerObject::Answer ServerObject::run_synchronously(Caller& caller, std::span<const napi_value> args) {
  const napi_env env = Env();
  const ServerAtWork at_work;
  if (at_work.is_nested()) return caller.refuse(env, "nested");
  if (!reactor_) return caller.refuse(env, "ended");
  if (poller_->is_frozen()) return caller.refuse(env, "frozen");
  const Request request = caller.copy_request(env, args);
  const Settings& settings = engine_->core.settings;
  if (request.wire_bytes > static_cast<uint64_t>(std::min(settings.proto_max_bulk_len,
                                                          settings.client_query_buffer_limit))) [[unlikely]] {
    const size_t longest = std::ranges::max(caller.words, {}, &Slice::size).size;
    const bool is_too_long = longest > static_cast<size_t>(settings.proto_max_bulk_len);
    if (is_too_long || request.wire_bytes > static_cast<uint64_t>(settings.client_query_buffer_limit)) {
      caller.bytes = {};
      return {caller.converter.error(is_too_long ? parse_error_reply(ParseError::kBulkLength, 0)
                                                 : "ERR the request exceeds client-query-buffer-limit"),
              true};
    }
  }
  const AccountScope account(*account_);
  if (kept_.reports_turns) [[unlikely]]
    emit(TurnEvent{});
  const DirectClients::Turn turn = direct().run(request);
  const DirectClients::Outcome& outcome = turn.outcome();
  caller.bytes.consume(caller.bytes.size());
  if (const char* const reason = refusal_of(outcome)) return caller.refuse(env, reason);
  return caller.convert(env, *outcome.reply);
}

}  // namespace kvasir
