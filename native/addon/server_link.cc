// Connections that the control plane opens: link(what, ...). See native/core/net/outbound_link.h; what
// becomes of one is told as the control event "link".
#include <functional>
#include <unordered_map>

#include "addon_values.h"
#include "door.h"
#include "net/payload_sinks.h"
#include "server_object.h"

namespace kvasir {

namespace {

struct LinkDoor : Door {
  [[nodiscard]] int id() const { return info[1].ToNumber().Int32Value(); }
  // Of argument 1; nullptr: it is closed.
  [[nodiscard]] OutboundLink* link() const { return reactor.links().find(id()); }
};

// ("open", {addresses, port, source, mptcp, keepalive, tls}): its number, or why it cannot be.
Napi::Value open(const LinkDoor& d) {
  const Napi::Object o = d.info[1].As<Napi::Object>();
  OutboundLink::Target target;
  const Napi::Array addresses = o.Get("addresses").As<Napi::Array>();
  for (uint32_t i = 0; i < addresses.Length(); i++) {
    target.addresses.push_back(addresses.Get(i).ToString().Utf8Value());
  }
  target.port = o.Get("port").ToNumber().Int32Value();
  target.source = o.Get("source").ToString().Utf8Value();
  target.mptcp = o.Get("mptcp").ToBoolean().Value();
  target.keepalive_s = o.Get("keepalive").ToNumber().Int64Value();
  if (o.Get("tls").ToBoolean().Value()) target.secure = d.reactor.connections().transports();
  int id = 0;
  const std::string error = d.reactor.links().open(std::move(target), &id);
  if (!error.empty()) return Napi::String::New(d.env(), error);
  return Napi::Number::New(d.env(), id);
}

Napi::Value close(const LinkDoor& d) {
  d.reactor.links().close(d.id());
  return d.undefined();
}

Napi::Value write(const LinkDoor& d) {
  if (OutboundLink* link = d.link()) link->write(latin1_bytes(d.info[2]));
  return d.undefined();
}

Napi::Value read_line(const LinkDoor& d) {
  if (OutboundLink* link = d.link()) link->read_line();
  return d.undefined();
}

// A frame as (length, mark) that begin at an argument.
PayloadFrame frame(const Napi::CallbackInfo& info, size_t at) {
  return {static_cast<uint64_t>(info[at].ToNumber().Int64Value()), latin1_bytes(info[at + 1])};
}

// ("receive-file", link, fd, length, mark): takes the descriptor.
Napi::Value receive_file(const LinkDoor& d) {
  auto sink = std::make_unique<FileSink>(d.info[2].ToNumber().Int32Value());
  if (OutboundLink* link = d.link()) link->receive(frame(d.info, 3), std::move(sink));
  return d.undefined();
}

// ("receive-load", link, {empty, emptyLazily, aside, serving}, length, mark): "loaded" tells how it ended.
Napi::Value receive_load(const LinkDoor& d) {
  OutboundLink* link = d.link();
  if (link == nullptr || d.engine.loading.active()) return Napi::Boolean::New(d.env(), false);
  const Napi::Object o = d.info[2].As<Napi::Object>();
  const auto flag = [&](const char* name) { return o.Get(name).ToBoolean().Value(); };
  Loading::Pushed how;
  how.options.empty_first = flag("empty");
  how.options.empty_lazily = flag("emptyLazily");
  // Valkey leaves the checksum out only where it sends a mark.
  how.options.skip_checksum = link->over_tls() && !latin1_bytes(d.info[4]).empty();
  how.options.drop_expired = false;
  how.options.from_file = false;
  how.options.from_primary = true;
  how.aside = flag("aside");
  how.serving = flag("serving");
  how.total = static_cast<uint64_t>(d.info[3].ToNumber().Int64Value());
  d.engine.loading.begin_pushed(how);
  link->receive(frame(d.info, 3), std::make_unique<LoaderSink>(&d.engine.loading));
  return Napi::Boolean::New(d.env(), true);
}

Napi::Value cancel_load(const LinkDoor& d) {
  d.engine.loading.cancel();
  return d.undefined();
}

Napi::Value take_aside(const LinkDoor& d) {
  d.engine.loading.take_aside();
  return d.undefined();
}

Napi::Value drop_aside(const LinkDoor& d) {
  d.engine.loading.drop_aside();
  return d.undefined();
}

// ("obey", link, db): the client that it is now; 0: it is gone.
Napi::Value obey(const LinkDoor& d) {
  const uint64_t client = d.reactor.links().convert_to_primary(d.id(), d.info[2].ToNumber().Int32Value());
  return Napi::Number::New(d.env(), static_cast<double>(client));
}

Napi::Value progress(const LinkDoor& d) {
  const OutboundLink* link = d.link();
  if (link == nullptr) return d.undefined();
  Fields f(d.env());
  f("received", link->received())("buffered", link->buffered())("idle", seconds_since(link->last_read_s()));
  return f.object();
}

// ("empty", lazily)
Napi::Value empty(const LinkDoor& d) {
  d.engine.core.keyspace.flush(-1, d.info[1].ToBoolean().Value());
  d.engine.core.libraries.clear();
  return d.undefined();
}

// The client that our primary is; undefined: it is not connected.
Napi::Value primary(const LinkDoor& d) {
  const Client* c = d.engine.core.replication.primary;
  if (c == nullptr) return d.undefined();
  Fields f(d.env());
  f("id", c->id)("idle", seconds_since(c->last_interaction_s))("ahead", d.engine.ahead_of_primary());
  return f.object();
}

Napi::Value acknowledge(const LinkDoor& d) {
  d.engine.acknowledge();
  return d.undefined();
}

// ("buffer", link, bytes): what arrives is kept here, up to so much.
Napi::Value buffer(const LinkDoor& d) {
  if (OutboundLink* link = d.link()) link->buffer(static_cast<uint64_t>(d.info[2].ToNumber().Int64Value()));
  return d.undefined();
}

const std::unordered_map<std::string, std::function<Napi::Value(const LinkDoor&)>>& calls() {
  static const std::unordered_map<std::string, std::function<Napi::Value(const LinkDoor&)>> table{
      {"open", open},
      {"close", close},
      {"write", write},
      {"line", read_line},
      {"receive-file", receive_file},
      {"receive-load", receive_load},
      {"cancel-load", cancel_load},
      {"take-aside", take_aside},
      {"drop-aside", drop_aside},
      {"obey", obey},
      {"progress", progress},
      {"empty", empty},
      {"buffer", buffer},
      {"primary", primary},
      {"acknowledge", acknowledge},
  };
  return table;
}

}  // namespace

Napi::Value ServerObject::link(const Napi::CallbackInfo& info) {
  const auto it = calls().find(info[0].ToString().Utf8Value());
  if (it == calls().end()) throw Napi::Error::New(info.Env(), "link: no such call");
  const Napi::Value answer = it->second({engine(info), reactor(info), info});
  poller_->wake();
  return answer;
}

}  // namespace kvasir
