// Cluster mode as the control plane (src/cluster) commands it: cluster(what, ...).
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <functional>
#include <unordered_map>

#include "addon_values.h"
#include "door.h"
#include "server_object.h"

namespace kvasir {

namespace {

std::unordered_map<int, int> pairs(const Napi::Value& list) {
  const std::vector<int> flat = integers(list.As<Napi::Array>());
  std::unordered_map<int, int> out;
  for (size_t i = 0; i + 1 < flat.size(); i += 2) out[flat[i]] = flat[i + 1];
  return out;
}

// ("map", ClusterMapState): see state/cluster_map.h. endpoints: four a node.
Napi::Value map(const Door& d) {
  const Napi::Object o = d.info[1].As<Napi::Object>();
  ClusterMap::State state;
  const Napi::Array endpoints = o.Get("endpoints").As<Napi::Array>();
  const auto text = [&](uint32_t i) { return endpoints.Get(i).ToString().Utf8Value(); };
  for (uint32_t i = 0; i + 3 < endpoints.Length(); i += 4) {
    state.nodes.push_back({text(i), text(i + 1), text(i + 2), text(i + 3)});
  }
  const Napi::Int16Array owners = o.Get("owners").As<Napi::Int16Array>();
  if (owners.ElementLength() != kSlotCount) throw Napi::Error::New(d.env(), "cluster: owners of all slots");
  state.owners.assign(owners.Data(), owners.Data() + kSlotCount);
  state.migrating = pairs(o.Get("migrating"));
  state.importing = pairs(o.Get("importing"));
  state.myself = o.Get("myself").ToNumber().Int32Value();
  state.primary = o.Get("primary").ToNumber().Int32Value();
  state.up = o.Get("up").ToBoolean().Value();
  d.engine.cluster_changed(std::move(state));
  return d.undefined();
}

// ("keys", slot) in all databases
Napi::Value keys(const Door& d) {
  const int slot = d.info[1].ToNumber().Int32Value();
  return Napi::Number::New(d.env(), static_cast<double>(d.engine.core.keyspace.keys_in_slot(slot)));
}

// ("with-keys", ranges): their slots that hold keys, in any database. A range is two numbers, its first and
// last slot.
Napi::Value with_keys(const Door& d) {
  Napi::Array found = Napi::Array::New(d.env());
  uint32_t n = 0;
  const auto ends = integers(d.info[1].As<Napi::Array>());
  for (size_t i = 0; i + 1 < ends.size(); i += 2) {
    for (int slot = ends[i]; slot <= ends[i + 1]; slot++) {
      if (d.engine.core.keyspace.keys_in_slot(slot) > 0) found.Set(n++, Napi::Number::New(d.env(), slot));
    }
  }
  return found;
}

// ("asker", client): over what it speaks with us, and so which addresses are of use to it. A program asks for
// who called it.
Napi::Value asker(const Door& d) {
  const auto& clients = d.engine.core.clients;
  const auto it = clients.find(static_cast<uint64_t>(d.info[1].ToNumber().Int64Value()));
  const Client* client = it == clients.end() ? d.engine.scripts.caller() : it->second;
  Napi::Object o = Napi::Object::New(d.env());
  o.Set("tls", Napi::Boolean::New(d.env(), client != nullptr && client->over_tls()));
  o.Set("ipv6", Napi::Boolean::New(d.env(), client != nullptr && client->over_ipv6()));
  return o;
}

// ("has-keys")
Napi::Value has_keys(const Door& d) {
  Keyspace& ks = d.engine.core.keyspace;
  bool any = false;
  for (int i = 0; i < ks.databases(); i++) any |= ks.db(i).size() > 0;
  return Napi::Boolean::New(d.env(), any);
}

// ("sweep", slots): their keys are deleted between turns.
Napi::Value sweep(const Door& d) {
  for (const int slot : integers(d.info[1].As<Napi::Array>())) d.engine.sweeper.sweep(slot);
  return d.undefined();
}

// ("publish", channel, message, sharded): to our own clients.
Napi::Value publish(const Door& d) {
  const bool sharded = d.info[3].ToBoolean().Value();
  const auto channel = d.info[1].As<Napi::Buffer<char>>(), message = d.info[2].As<Napi::Buffer<char>>();
  d.engine.core.pubsub.publish({channel.Data(), channel.Length()}, {message.Data(), message.Length()},
                               nullptr, sharded);
  return d.undefined();
}

// ("replicate-command"): the running command goes to replicas as it is.
Napi::Value replicate_command(const Door& d) {
  d.engine.core.propagation.force_to_replicas();
  return d.undefined();
}

// ("propagate", arguments): to replicas and the AOF; in a command, as a part of what it does.
Napi::Value propagate(const Door& d) {
  const std::vector<std::string> arguments = strings(d.info[1].As<Napi::Array>());
  const std::vector<Slice> argv(arguments.begin(), arguments.end());
  d.engine.tell_followers(argv);
  return d.undefined();
}

// ("propagate-command"): the running command goes to replicas and the AOF as it is.
Napi::Value propagate_command(const Door& d) {
  d.engine.propagate_running();
  return d.undefined();
}

// ("hide", slots, hidden?): see Database::hide().
Napi::Value hide(const Door& d) {
  Keyspace& ks = d.engine.core.keyspace;
  const bool hidden = d.info[2].ToBoolean().Value();
  const std::vector<int> slots = integers(d.info[1].As<Napi::Array>());
  // What is left of an earlier time must not be taken for what is to come.
  if (hidden) {
    d.engine.sweeper.finish([&](int slot) { return std::ranges::find(slots, slot) != slots.end(); });
  }
  for (const int slot : slots) {
    for (int i = 0; i < ks.databases(); i++) ks.db(i).hide(slot, hidden);
  }
  return d.undefined();
}

// ("finish-sweeps"): what is left to be swept goes at once.
Napi::Value finish_sweeps(const Door& d) {
  d.engine.sweeper.finish([](int /*slot*/) { return true; });
  return d.undefined();
}

// ("loaded"): {imports, open} of the file that was loaded last.
Napi::Value loaded(const Door& d) {
  const ChangingSlots& slots = d.engine.loading.slots();
  Napi::Array imports = Napi::Array::New(d.env(), slots.imports.size());
  for (uint32_t i = 0; i < slots.imports.size(); i++) {
    const SlotImport& import = slots.imports[i];
    Napi::Array ends = Napi::Array::New(d.env(), import.ranges.size() * 2);
    for (uint32_t k = 0; k < import.ranges.size(); k++) {
      ends.Set(2 * k, Napi::Number::New(d.env(), import.ranges[k].first));
      ends.Set(2 * k + 1, Napi::Number::New(d.env(), import.ranges[k].second));
    }
    Napi::Object one = Napi::Object::New(d.env());
    one.Set("name", latin1(d.env(), import.name));
    one.Set("slots", ends);
    imports.Set(i, one);
  }
  Napi::Object o = Napi::Object::New(d.env());
  o.Set("imports", imports);
  o.Set("open", latin1(d.env(), slots.open));
  return o;
}

Client* client_of(const Door& d, size_t argument) {
  const auto& clients = d.engine.core.clients;
  const auto at = clients.find(static_cast<uint64_t>(d.info[argument].ToNumber().Int64Value()));
  return at == clients.end() || at->second->flags.close_asap ? nullptr : at->second;
}

// ("import", client): it brings slots from now on, and is answered no more.
Napi::Value import(const Door& d) {
  if (Client* c = client_of(d, 1)) c->flags.slot_import = c->flags.reply_off = true;
  return d.undefined();
}

// ("export-client", link): the client that the link is from now on; 0: it is gone.
Napi::Value export_client(const Door& d) {
  const uint64_t id = d.reactor.links().convert_to_client(
      d.info[1].ToNumber().Int32Value(), [](Client& c) { c.flags.slot_export = c.flags.reply_off = true; });
  return Napi::Number::New(d.env(), static_cast<double>(id));
}

// ("export", client, slots, mark): '' or the text of errno.
Napi::Value begin_export(const Door& d) {
  Client* const c = client_of(d, 1);
  const int error = c == nullptr ? ECONNRESET
                                 : d.engine.exports.begin(c, integers(d.info[2].As<Napi::Array>()),
                                                          latin1_bytes(d.info[3]));
  return Napi::String::New(d.env(), error == 0 ? "" : strerror(error));
}

// ("export-send", client, bytes)
Napi::Value export_send(const Door& d) {
  if (Client* c = client_of(d, 1)) d.engine.exports.send(c, latin1_bytes(d.info[2]));
  return d.undefined();
}

// ("export-await", client, bytes)
Napi::Value export_await(const Door& d) {
  if (Client* c = client_of(d, 1)) d.engine.exports.await_low(c, d.info[2].ToNumber().Int64Value());
  return d.undefined();
}

// ("export-applied", client, place)
Napi::Value export_applied(const Door& d) {
  const int64_t place = d.info[2].ToNumber().Int64Value();
  if (const Client* c = client_of(d, 1); c != nullptr && place >= 0) {
    d.engine.exports.applied(c, static_cast<uint64_t>(place));
  }
  return d.undefined();
}

// ("export-gate", client)
Napi::Value export_gate(const Door& d) {
  if (Client* c = client_of(d, 1)) {
    d.engine.exports.close_gate(c);
    d.engine.handovers.push_back(c->id);
  }
  return d.undefined();
}

// ("export-end", client)
Napi::Value export_end(const Door& d) {
  const auto id = static_cast<uint64_t>(d.info[1].ToNumber().Int64Value());
  d.engine.exports.end(id);
  std::erase(d.engine.handovers, id);
  return d.undefined();
}

// ("export-rest", client)
Napi::Value export_rest(const Door& d) {
  const Client* const c = client_of(d, 1);
  return Napi::Number::New(d.env(), c == nullptr ? 0 : static_cast<double>(d.engine.exports.remaining(*c)));
}

// ("close-client", client): at the end of the turn.
Napi::Value close_client(const Door& d) {
  if (Client* c = client_of(d, 1)) d.engine.core.hooks->close(*c);
  return d.undefined();
}

// ("select-zero", client): as if it had sent SELECT 0.
Napi::Value select_zero(const Door& d) {
  if (Client* c = client_of(d, 1)) c->db = 0;
  return d.undefined();
}

// ("bytes-received", client)
Napi::Value bytes_received(const Door& d) {
  const Client* const c = client_of(d, 1);
  return Napi::Number::New(d.env(), c == nullptr ? 0 : static_cast<double>(c->net_in));
}

const std::unordered_map<std::string, std::function<Napi::Value(const Door&)>>& calls() {
  static const std::unordered_map<std::string, std::function<Napi::Value(const Door&)>> table{
      {"map", map},
      {"keys", keys},
      {"with-keys", with_keys},
      {"has-keys", has_keys},
      {"asker", asker},
      {"sweep", sweep},
      {"publish", publish},
      {"replicate-command", replicate_command},
      {"propagate", propagate},
      {"propagate-command", propagate_command},
      {"hide", hide},
      {"finish-sweeps", finish_sweeps},
      {"loaded", loaded},
      {"import", import},
      {"export-client", export_client},
      {"export", begin_export},
      {"export-send", export_send},
      {"export-await", export_await},
      {"export-applied", export_applied},
      {"export-gate", export_gate},
      {"export-end", export_end},
      {"export-rest", export_rest},
      {"close-client", close_client},
      {"select-zero", select_zero},
      {"bytes-received", bytes_received},
  };
  return table;
}

}  // namespace

Napi::Value ServerObject::cluster(const Napi::CallbackInfo& info) {
  const std::string what = info[0].ToString().Utf8Value();
  const Door door{engine(info), reactor(info), info};
  if (what == "lock") {
    // ("lock", path): '' and the file is ours until the server stops; "busy"; or the text of errno.
    return Napi::String::New(info.Env(), cluster_lock_.take(latin1_bytes(info[1])));
  }
  const auto it = calls().find(what);
  if (it == calls().end()) throw Napi::Error::New(info.Env(), "cluster: no such call");
  const Napi::Value answer = it->second(door);
  poller_->wake();
  return answer;
}

}  // namespace kvasir
