// Replication as the control plane (src/replication) commands it: replication(what, ...).
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <functional>
#include <limits>
#include <unordered_map>

#include "addon_values.h"
#include "base/file_size.h"
#include "door.h"
#include "server_object.h"

namespace kvasir {

namespace {

const std::pair<ReplicaStage, const char*> kStages[] = {{ReplicaStage::kNone, "none"},
                                                        {ReplicaStage::kWaitSave, "wait-save"},
                                                        {ReplicaStage::kSaving, "saving"},
                                                        {ReplicaStage::kSending, "sending"},
                                                        {ReplicaStage::kOnline, "online"},
                                                        {ReplicaStage::kTransmitted, "transmitted"},
                                                        {ReplicaStage::kLoadsApart, "loads-apart"}};

const char* stage_name(ReplicaStage stage) {
  for (const auto& [s, name] : kStages) {
    if (s == stage) return name;
  }
  return "none";
}

int64_t integer(const Napi::Value& v) { return v.ToNumber().Int64Value(); }

// The database that the stream is in. A replica passes on what its primary sends, and with it the database
// that this is for; -1: a SELECT comes next.
int stream_db(const Engine& e) {
  const Client* primary = e.core.replication.primary;
  return primary != nullptr ? primary->db : e.stream.database();
}

Napi::Object link_object(Napi::Env env, const Client& c) {
  const ReplicaLink none;
  const ReplicaLink& link = c.replica == nullptr ? none : *c.replica;
  Fields f(env);
  f("id", c.id)("port", link.listening_port)("version", link.version)("rdbClientId", link.rdb_client_id)(
      "ackOffset", link.ack_offset)("ackAge", seconds_since(link.ack_s))("behind", link.behind())(
      "initialOffset", link.initial_offset)("stuckFor",
                                            link.stuck_since_s == 0 ? 0 : seconds_since(link.stuck_since_s));
  Napi::Object o = f.object();
  o.Set("stage", Napi::String::New(env, stage_name(link.stage)));
  o.Set("nodeId", latin1(env, link.node_id));
  o.Set("address", latin1(env, link.address.empty() ? Slice(c.peer_ip()) : Slice(link.address)));
  const auto flag = [&](const char* name, bool v) { o.Set(name, Napi::Boolean::New(env, v)); };
  flag("eof", link.capa_eof);
  flag("psync2", link.capa_psync2);
  flag("dualChannel", link.capa_dual_channel);
  flag("skipChecksum", link.skip_checksum);
  flag("rdbOnly", link.rdb_only);
  flag("rdbChannel", link.rdb_channel);
  flag("withoutData", link.without_data);
  flag("withoutFunctions", link.without_functions);
  flag("oldProtocol", link.old_protocol);
  flag("pendingOutput", !c.out.empty());
  return o;
}

struct ReplicationDoor : Door {
  [[nodiscard]] Replication& repl() const { return engine.core.replication; }
  // The client that argument 1 names, or nullptr.
  [[nodiscard]] Connection* client() const {
    return reactor.connections().find(static_cast<uint64_t>(integer(info[1])));
  }
};

// The history and what is kept of it.
Napi::Value state(const ReplicationDoor& d) {
  const Replication& r = d.repl();
  Fields f(d.env());
  f("offset", r.offset())("firstOffset", r.recording() ? r.first_offset() : 0)("length", r.length())(
      "held", d.engine.stream.held_bytes())("streamDb", stream_db(d.engine));
  Napi::Object o = f.object();
  o.Set("recording", Napi::Boolean::New(d.env(), r.recording()));
  return o;
}

Napi::Value replicas(const ReplicationDoor& d) {
  Napi::Array list = Napi::Array::New(d.env());
  for (const Client* c : d.repl().replicas()) list.Set(list.Length(), link_object(d.env(), *c));
  return list;
}

// ("link", client): what a client said with REPLCONF; undefined: it is gone.
Napi::Value link(const ReplicationDoor& d) {
  const Connection* c = d.client();
  return c == nullptr ? d.undefined() : Napi::Value(link_object(d.env(), *c));
}

Napi::Value record_from(const ReplicationDoor& d) {
  d.repl().record_from(integer(d.info[1]));
  return d.undefined();
}

Napi::Value stop_recording(const ReplicationDoor& d) {
  d.repl().stop_recording();
  return d.undefined();
}

Napi::Value shift(const ReplicationDoor& d) {
  d.repl().shift(integer(d.info[1]));
  return d.undefined();
}

Napi::Value set_offset(const ReplicationDoor& d) {
  d.repl().set_offset(integer(d.info[1]));
  return d.undefined();
}

// ("attach", client, old): it is a replica from now on; old: it came with SYNC.
Napi::Value attach(const ReplicationDoor& d) {
  Connection* c = d.client();
  if (c == nullptr) return d.undefined();
  if (c->replica == nullptr) c->replica = std::make_unique<ReplicaLink>();
  c->flags.replica = true;
  c->reply.muted = false;
  c->replica->old_protocol = d.info[2].ToBoolean().Value();
  c->replica->stage = ReplicaStage::kWaitSave;
  c->replica->ack_s = d.engine.core.mono_s;
  d.repl().add(c);
  return d.undefined();
}

// ("stage", client, name, held)
Napi::Value set_stage(const ReplicationDoor& d) {
  Connection* c = d.client();
  if (c == nullptr || c->replica == nullptr) return d.undefined();
  const std::string wanted = d.info[2].ToString().Utf8Value();
  ReplicaLink& link = *c->replica;
  for (const auto& [stage, name] : kStages) {
    if (wanted == name) link.stage = stage;
  }
  link.held = d.info[3].ToBoolean().Value();
  link.stuck_since_s = 0;
  if (link.stage == ReplicaStage::kOnline) link.ack_s = d.engine.core.mono_s;
  if (link.streams()) d.reactor.writer().queue_flush(*c);
  return d.undefined();
}

// ("stream", client, offset): it stands behind so many bytes of the history. How many follow; -1: they are
// not kept.
Napi::Value stream_from(const ReplicationDoor& d) {
  Connection* c = d.client();
  const int64_t offset = integer(d.info[2]);
  if (c == nullptr) return Napi::Number::New(d.env(), -1);
  if (c->replica == nullptr) c->replica = std::make_unique<ReplicaLink>();
  auto reader = d.repl().reader_from(offset);
  // What its second connection got the data set with is kept for it.
  const Connection* other = d.reactor.connections().find(c->replica->rdb_client_id);
  const auto place = d.repl().places.find(c->replica->rdb_client_id);
  const ReplicationLog::Reader* kept = nullptr;
  if (other != nullptr && other->replica->initial_offset == offset) kept = other->replica->reader.get();
  if (place != d.repl().places.end() && place->second.offset == offset) kept = place->second.reader.get();
  if (reader == nullptr && kept != nullptr) {
    reader = std::make_unique<ReplicationLog::Reader>(*kept, kept->offset());
  }
  if (reader == nullptr) return Napi::Number::New(d.env(), -1);
  c->replica->reader = std::move(reader);
  c->replica->initial_offset = offset;
  return Napi::Number::New(d.env(), static_cast<double>(c->replica->behind()));
}

// ("release", client): what is kept of the stream for a client that a data set goes to, or for one that is
// gone, is wanted no more.
Napi::Value release(const ReplicationDoor& d) {
  const Connection* c = d.client();
  if (c != nullptr && c->replica != nullptr && c->replica->rdb_channel) c->replica->reader.reset();
  d.repl().places.erase(static_cast<uint64_t>(integer(d.info[1])));
  return d.undefined();
}

// ("place", client): how many bytes are kept for it; -1: there is none.
Napi::Value place_of(const ReplicationDoor& d) {
  const auto it = d.repl().places.find(static_cast<uint64_t>(integer(d.info[1])));
  const bool found = it != d.repl().places.end();
  return Napi::Number::New(d.env(), found ? static_cast<double>(it->second.reader->pending()) : -1);
}

// ("stream-like", client, other): it stands where the other does, which waits for the same save.
Napi::Value stream_like(const ReplicationDoor& d) {
  Connection* c = d.client();
  const Connection* other = d.reactor.connections().find(static_cast<uint64_t>(integer(d.info[2])));
  if (c == nullptr || other == nullptr || other->replica->reader == nullptr) return d.undefined();
  const ReplicationLog::Reader& reader = *other->replica->reader;
  c->replica->reader = std::make_unique<ReplicationLog::Reader>(reader, reader.offset());
  c->replica->initial_offset = other->replica->initial_offset;
  return d.undefined();
}

// ("send", client, bytes): besides the stream.
Napi::Value send(const ReplicationDoor& d) {
  Connection* c = d.client();
  if (c == nullptr) return d.undefined();
  c->out.add_copy(latin1_bytes(d.info[2]));
  d.reactor.writer().queue_flush(*c);
  return d.undefined();
}

// ("send-file", client, path): with its length before it. undefined, or why it cannot be.
Napi::Value send_file(const ReplicationDoor& d) {
  Connection* c = d.client();
  if (c == nullptr || c->replica == nullptr) return d.undefined();
  ReplicaLink& link = *c->replica;
  link.file = ::open(latin1_bytes(d.info[2]).c_str(), O_RDONLY | O_CLOEXEC);
  const std::optional<uint64_t> size = link.file < 0 ? std::nullopt : regular_file_size(link.file);
  if (!size) return Napi::String::New(d.env(), strerror(errno));
  link.file_at = 0;
  link.file_size = *size;
  link.stage = ReplicaStage::kSending;
  c->out.add_copy("$" + std::to_string(link.file_size) + "\r\n");
  d.reactor.writer().queue_flush(*c);
  return d.undefined();
}

Napi::Value close(const ReplicationDoor& d) {
  if (Connection* c = d.client()) d.reactor.connections().close(*c);
  return d.undefined();
}

// ("close-after-reply", client): once it has got what was sent to it.
Napi::Value close_after_reply(const ReplicationDoor& d) {
  Connection* c = d.client();
  if (c == nullptr) return d.undefined();
  c->flags.close_after_reply = true;
  d.reactor.writer().queue_flush(*c);
  return d.undefined();
}

Napi::Value close_pipe(const ReplicationDoor& d) {
  d.reactor.replica_feed().close_dataset_pipe();
  return d.undefined();
}

Napi::Value ping(const ReplicationDoor& d) {
  d.engine.ping_replicas();
  return d.undefined();
}

// ("good", count): how many replicas are good enough for min-replicas-to-write.
Napi::Value good(const ReplicationDoor& d) {
  d.engine.core.good_replicas = integer(d.info[1]);
  return d.undefined();
}

// The stream names its database again: a replica joins that knows of none.
Napi::Value forget_db(const ReplicationDoor& d) {
  d.engine.stream.forget_db();
  return d.undefined();
}

// ("role", replica?, address): of another server.
Napi::Value role(const ReplicationDoor& d) {
  Core& core = d.engine.core;
  core.replica = core.keyspace.is_replica = d.info[1].ToBoolean().Value();
  core.primary_address = latin1_bytes(d.info[2].ToString());
  if (core.replica) {
    d.engine.sweeper.forget();
  } else {
    core.primary_alive = false;
  }
  return d.undefined();
}

PauseReason pause_reason(const Napi::Value& v) {
  const std::string why = v.ToString().Utf8Value();
  return why == "shutdown" ? PauseReason::kShutdown
         : why == "client" ? PauseReason::kClient
                           : PauseReason::kFailover;
}

// ("pause", "failover" or "shutdown"): writes, until it is ended; "client": everything, as CLIENT PAUSE.
Napi::Value pause(const ReplicationDoor& d) {
  Core& core = d.engine.core;
  const PauseReason reason = pause_reason(d.info[1]);
  core.pauses.pause(reason, std::numeric_limits<int64_t>::max(),
                    reason == PauseReason::kClient ? PauseScope::kAll : PauseScope::kWrites);
  core.update_pauses();
  return d.undefined();
}

Napi::Value unpause(const ReplicationDoor& d) {
  d.engine.core.pauses.end(pause_reason(d.info[1]));
  d.engine.core.update_pauses();
  d.reactor.poller().wake();
  return d.undefined();
}

Napi::Value turn_away_blocked(const ReplicationDoor& d) {
  d.engine.turn_away_blocked();
  return d.undefined();
}

// ("append", arguments): a command for replicas.
Napi::Value append(const ReplicationDoor& d) {
  const std::vector<std::string> arguments = strings(d.info[1].As<Napi::Array>());
  const std::vector<Slice> argv(arguments.begin(), arguments.end());
  d.engine.tell_replicas(argv);
  d.reactor.poller().wake();
  return d.undefined();
}

// ("tell-acks", all?): the event replica-acked comes with every acknowledgement.
Napi::Value tell_acks(const ReplicationDoor& d) {
  d.repl().tells_acks = d.info[1].ToBoolean().Value();
  return d.undefined();
}

// ("ask"): replicas are to tell their offsets.
Napi::Value ask(const ReplicationDoor& d) {
  d.repl().wants_acks = true;
  d.reactor.poller().wake();
  return d.undefined();
}

const std::unordered_map<std::string, std::function<Napi::Value(const ReplicationDoor&)>>& calls() {
  static const std::unordered_map<std::string, std::function<Napi::Value(const ReplicationDoor&)>> table{
      {"state", state},
      {"replicas", replicas},
      {"link", link},
      {"record-from", record_from},
      {"stop-recording", stop_recording},
      {"set-offset", set_offset},
      {"shift", shift},
      {"attach", attach},
      {"stage", set_stage},
      {"stream", stream_from},
      {"place", place_of},
      {"release", release},
      {"stream-like", stream_like},
      {"send", send},
      {"send-file", send_file},
      {"close", close},
      {"close-after-reply", close_after_reply},
      {"close-pipe", close_pipe},
      {"ping", ping},
      {"good", good},
      {"forget-db", forget_db},
      {"role", role},
      {"pause", pause},
      {"unpause", unpause},
      {"turn-away-blocked", turn_away_blocked},
      {"ask", ask},
      {"tell-acks", tell_acks},
      {"append", append},
  };
  return table;
}

}  // namespace

Napi::Value ServerObject::replication(const Napi::CallbackInfo& info) {
  const auto it = calls().find(info[0].ToString().Utf8Value());
  if (it == calls().end()) throw Napi::Error::New(info.Env(), "replication: no such call");
  return it->second({engine(info), reactor(info), info});
}

// beginSync(clients, options as in beginSave): as beginSave, into the connections of these replicas.
Napi::Value ServerObject::begin_sync(const Napi::CallbackInfo& info) {
  const Napi::Array ids = info[0].As<Napi::Array>();
  std::vector<uint64_t> clients;
  clients.reserve(ids.Length());
  for (uint32_t i = 0; i < ids.Length(); i++) clients.push_back(static_cast<uint64_t>(integer(ids.Get(i))));
  const int fd = reactor(info).replica_feed().open_dataset_pipe(std::move(clients));
  if (fd < 0) return save_failure(info.Env(), "pipe", errno);
  BackgroundSaves::Options options = save_options(engine(info), info[1].As<Napi::Object>());
  options.file.to_pipe = true;
  int id = 0;
  const int number = engine(info).saves.begin(fd, options, &id);
  if (number != 0) {
    reactor(info).replica_feed().close_dataset_pipe();
    return save_failure(info.Env(), "walk", number);
  }
  poller_->wake();
  return Napi::Number::New(info.Env(), id);
}

}  // namespace kvasir
