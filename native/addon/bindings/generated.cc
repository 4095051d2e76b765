// Generated from src/native by `npm run bindings`. Do not edit.
// clang-format off
#include "generated.h"

#include "convert.h"
#include "state/events.h"

namespace kvasir::js {

template <>
Napi::Value to_js(Napi::Env env, const RdbLoadResult& value) {
  switch (value) {
    case RdbLoadResult::kOk: return latin1(env, "ok");
    case RdbLoadResult::kIncompatible: return latin1(env, "incompatible");
    case RdbLoadResult::kFailed: return latin1(env, "failed");
    case RdbLoadResult::kUnreadable: return latin1(env, "unreadable");
    case RdbLoadResult::kExit: return latin1(env, "exit");
  }
  throw Napi::TypeError::New(env, "invalid LoadResult");
}

template <>
Napi::Value to_js(Napi::Env env, const LoadedEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "loaded");
  set_property(object, "result", value.result);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const SavedEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "saved");
  set_property(object, "save", value.save);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const SaveFailedEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "save-failed");
  set_property(object, "save", value.save);
  set_property(object, "operation", value.operation);
  set_property(object, "error", value.error);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const FlushallEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "flushall");
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const AclDeniedEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "acl-denied");
  set_property(object, "reason", value.reason);
  set_property(object, "context", value.context);
  set_property(object, "username", value.username);
  set_property(object, "object", value.object);
  set_property(object, "clientInfo", value.client_info);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const AofFailedEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "aof-failed");
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const PanicEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "panic");
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const LinkStatus& value) {
  switch (value) {
    case LinkStatus::kConnected: return latin1(env, "connected");
    case LinkStatus::kLine: return latin1(env, "line");
    case LinkStatus::kReceived: return latin1(env, "received");
    case LinkStatus::kUnwritable: return latin1(env, "unwritable");
    case LinkStatus::kFull: return latin1(env, "full");
    case LinkStatus::kFailed: return latin1(env, "failed");
  }
  throw Napi::TypeError::New(env, "invalid LinkStatus");
}

template <>
Napi::Value to_js(Napi::Env env, const LinkEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "link");
  set_property(object, "link", value.link);
  set_property(object, "status", value.status);
  set_property(object, "text", value.text);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const ReplicaSyncAckEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "replica-sync-ack");
  set_property(object, "client", value.client);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const ReplicaAckEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "replica-ack");
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const ReplicaFileSentEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "replica-file-sent");
  set_property(object, "client", value.client);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const ReplicaGoneEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "replica-gone");
  set_property(object, "client", value.client);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const DatasetReadEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "dataset-read");
  set_property(object, "replicas", value.replicas);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const PrimaryGoneEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "primary-gone");
  set_property(object, "db", value.db);
  set_property(object, "broken", value.broken);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const PublishEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "publish");
  set_property(object, "channel", value.channel);
  set_property(object, "message", value.message);
  set_property(object, "sharded", value.sharded);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const ExportSnapshotDoneEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "export-snapshot-done");
  set_property(object, "client", value.client);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const ExportDrainedEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "export-drained");
  set_property(object, "client", value.client);
  set_property(object, "remaining", value.remaining);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const ImportRefusedEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "import-refused");
  set_property(object, "client", value.client);
  set_property(object, "command", value.command);
  set_property(object, "error", value.error);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const SlotClientClosingEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "slot-client-closing");
  set_property(object, "client", value.client);
  set_property(object, "reason", value.reason);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const SlotClientGoneEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "slot-client-gone");
  set_property(object, "client", value.client);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const SlotsSweptEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "slots-swept");
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const FlushedEvent& value) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("type", "flushed");
  set_property(object, "slot", value.slot);
  return object;
}

template <>
CompiledKeyPattern from_js(const Napi::Value& value) {
  return {
    get_property<std::string>(value, "pattern"),
    get_property<int64_t>(value, "access"),
  };
}

template <>
CompiledSelector from_js(const Napi::Value& value) {
  return {
    get_property<bool>(value, "allCommands"),
    get_property<bool>(value, "allKeys"),
    get_property<bool>(value, "allChannels"),
    get_property<bool>(value, "allDatabases"),
    get_property<Napi::Uint8Array>(value, "commands"),
    get_property<std::vector<std::tuple<int, std::vector<std::string>>>>(value, "firstArguments"),
    get_property<std::vector<CompiledKeyPattern>>(value, "keys"),
    get_property<std::vector<std::string>>(value, "channels"),
    get_property<std::vector<int>>(value, "databases"),
  };
}

template <>
CompiledUser from_js(const Napi::Value& value) {
  return {
    get_property<std::string>(value, "name"),
    get_property<bool>(value, "enabled"),
    get_property<bool>(value, "nopass"),
    get_property<std::vector<std::string>>(value, "passwords"),
    get_property<std::vector<CompiledSelector>>(value, "selectors"),
  };
}

template <>
Napi::Value to_js(Napi::Env env, const AofWriterState& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "size", value.size);
  set_property(object, "waiting", value.waiting);
  set_property(object, "pendingSyncs", value.pending_syncs);
  set_property(object, "delayedSyncs", value.delayed_syncs);
  set_property(object, "error", value.error);
  set_property(object, "offset", value.offset);
  set_property(object, "synced", value.synced);
  set_property(object, "nested", value.nested);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const AofLoader::Status& value) {
  switch (value) {
    case AofLoader::Status::kMore: return latin1(env, "more");
    case AofLoader::Status::kDone: return latin1(env, "done");
    case AofLoader::Status::kTorn: return latin1(env, "torn");
    case AofLoader::Status::kBadFormat: return latin1(env, "bad-format");
    case AofLoader::Status::kReadError: return latin1(env, "read-error");
    case AofLoader::Status::kBadCommand: return latin1(env, "bad-command");
  }
  throw Napi::TypeError::New(env, "invalid AofLoadStatus");
}

template <>
Napi::Value to_js(Napi::Env env, const AofLoadStep& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "status", value.status);
  set_property(object, "offset", value.offset);
  set_property(object, "validUpTo", value.valid_up_to);
  set_property(object, "inTransaction", value.in_transaction);
  set_property(object, "error", value.error);
  return object;
}

template <>
ClusterMapState from_js(const Napi::Value& value) {
  return {
    get_property<int64_t>(value, "myself"),
    get_property<int64_t>(value, "primary"),
    get_property<bool>(value, "up"),
    get_property<Napi::Int16Array>(value, "owners"),
    get_property<std::vector<int>>(value, "migrating"),
    get_property<std::vector<int>>(value, "importing"),
    get_property<std::vector<Utf8>>(value, "endpoints"),
  };
}

template <>
Napi::Value to_js(Napi::Env env, const ClientTransport& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "tls", value.tls);
  set_property(object, "ipv6", value.ipv6);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const SlotImportRecord& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "name", value.name);
  set_property(object, "slots", value.slots);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const LoadedSlots& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "imports", value.imports);
  set_property(object, "open", value.open);
  return object;
}

template <>
NativeCommand from_js(const Napi::Value& value) {
  return {
    get_property<int>(value, "id"),
    get_property<Utf8>(value, "name"),
    get_property<std::string>(value, "fullName"),
    get_property<int64_t>(value, "parentId"),
    get_property<int64_t>(value, "arity"),
    get_property<int64_t>(value, "flags"),
    get_property<int64_t>(value, "categories"),
    get_property<std::string>(value, "symbol"),
    get_property<int64_t>(value, "firstKey"),
    get_property<int64_t>(value, "lastKey"),
    get_property<int64_t>(value, "keyStep"),
    get_property<int64_t>(value, "element"),
    get_property<std::vector<int64_t>>(value, "keySpecs"),
    get_property<int64_t>(value, "keyRule"),
    get_property<int64_t>(value, "dbArgs"),
  };
}

template <>
CrashKind from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "segfault") return CrashKind::kSegfault;
  if (name == "panic") return CrashKind::kPanic;
  if (name == "assert") return CrashKind::kAssert;
  if (name == "oom") return CrashKind::kOom;
  throw Napi::TypeError::New(value.Env(), "invalid CrashKind: " + name);
}

template <>
LinkTarget from_js(const Napi::Value& value) {
  return {
    get_property<std::vector<std::string>>(value, "addresses"),
    get_property<int64_t>(value, "port"),
    get_property<std::string>(value, "source"),
    get_property<bool>(value, "mptcp"),
    get_property<int64_t>(value, "keepalive"),
    get_property<bool>(value, "tls"),
  };
}

template <>
PushedLoadOptions from_js(const Napi::Value& value) {
  return {
    get_property<bool>(value, "empty"),
    get_property<bool>(value, "emptyLazily"),
    get_property<bool>(value, "aside"),
    get_property<bool>(value, "serving"),
  };
}

template <>
Napi::Value to_js(Napi::Env env, const LinkProgress& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "received", value.received);
  set_property(object, "buffered", value.buffered);
  set_property(object, "idle", value.idle);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const PrimaryClient& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "id", value.id);
  set_property(object, "idle", value.idle);
  set_property(object, "ahead", value.ahead);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const NativeMemory& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "used", value.used);
  set_property(object, "peak", value.peak);
  set_property(object, "startup", value.startup);
  set_property(object, "sampledUsed", value.sampled_used);
  set_property(object, "sampledRss", value.sampled_rss);
  set_property(object, "active", value.active);
  set_property(object, "resident", value.resident);
  set_property(object, "tables", value.tables);
  set_property(object, "tablesRehashing", value.tables_rehashing);
  set_property(object, "rehashing", value.rehashing);
  set_property(object, "entryHeader", value.entry_header);
  set_property(object, "databases", value.databases);
  return object;
}

template <>
VersionCheck from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "strict") return VersionCheck::kStrict;
  if (name == "relaxed") return VersionCheck::kRelaxed;
  throw Napi::TypeError::New(value.Env(), "invalid VersionCheck: " + name);
}

template <>
FsyncPolicy from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "always") return FsyncPolicy::kAlways;
  if (name == "everysec") return FsyncPolicy::kEverysec;
  if (name == "no") return FsyncPolicy::kNo;
  throw Napi::TypeError::New(value.Env(), "invalid FsyncPolicy: " + name);
}

template <>
CommandAccess from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "yes") return CommandAccess::kYes;
  if (name == "no") return CommandAccess::kNo;
  if (name == "local") return CommandAccess::kLocal;
  throw Napi::TypeError::New(value.Env(), "invalid CommandAccess: " + name);
}

template <>
PropagationErrorBehavior from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "ignore") return PropagationErrorBehavior::kIgnore;
  if (name == "panic") return PropagationErrorBehavior::kPanic;
  if (name == "panic-on-replicas") return PropagationErrorBehavior::kPanicOnReplicas;
  throw Napi::TypeError::New(value.Env(), "invalid PropagationErrorBehavior: " + name);
}

template <>
LogThreshold from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "debug") return LogThreshold::kDebug;
  if (name == "verbose") return LogThreshold::kVerbose;
  if (name == "notice") return LogThreshold::kNotice;
  if (name == "warning") return LogThreshold::kWarning;
  if (name == "nothing") return LogThreshold::kNothing;
  throw Napi::TypeError::New(value.Env(), "invalid LogThreshold: " + name);
}

template <>
Napi::Value to_js(Napi::Env env, const SaveFailure& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "operation", value.operation);
  set_property(object, "error", value.error);
  return object;
}

template <>
SignalLine from_js(const Napi::Value& value) {
  return {
    get_property<std::string>(value, "logfile"),
    get_property<std::string>(value, "before"),
    get_property<std::string>(value, "after"),
  };
}

template <>
SlotImportRecord from_js(const Napi::Value& value) {
  return {
    get_property<std::string>(value, "name"),
    get_property<std::vector<int>>(value, "slots"),
  };
}

template <>
SaveFileOptions from_js(const Napi::Value& value) {
  return {
    get_property<bool>(value, "aofBase"),
    get_property<bool>(value, "keepCache"),
    get_property<bool>(value, "incrementalFsync"),
    get_property<std::optional<std::string>>(value, "installAs"),
    get_property<std::optional<std::vector<int>>>(value, "cpus"),
    get_property<bool>(value, "commands"),
    get_property<std::optional<SignalLine>>(value, "interrupt"),
    get_property<std::optional<int64_t>>(value, "version"),
    get_property<std::optional<bool>>(value, "skipChecksum"),
    get_property<std::optional<bool>>(value, "withoutData"),
    get_property<std::optional<bool>>(value, "withoutFunctions"),
    get_property<std::optional<std::string>>(value, "replicationId"),
    get_property<std::optional<int64_t>>(value, "replicationOffset"),
    get_property<std::optional<int>>(value, "streamDb"),
    get_property<std::optional<std::vector<SlotImportRecord>>>(value, "slotImports"),
    get_property<std::optional<std::string>>(value, "openSlots"),
  };
}

template <>
Napi::Value to_js(Napi::Env env, const SaveProgress& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "keys", value.keys);
  set_property(object, "delivered", value.delivered);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const OpenFailure& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "error", value.error);
  return object;
}

template <>
LoadOptions from_js(const Napi::Value& value) {
  return {
    get_property<bool>(value, "empty"),
    get_property<bool>(value, "emptyLazily"),
    get_property<bool>(value, "merge"),
    get_property<bool>(value, "aofBase"),
    get_property<bool>(value, "propagate"),
    get_property<bool>(value, "fromPrimary"),
    get_property<bool>(value, "now"),
  };
}

template <>
Napi::Value to_js(Napi::Env env, const LoadFigures& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "active", value.active);
  set_property(object, "startTime", value.start_time);
  set_property(object, "totalBytes", value.total_bytes);
  set_property(object, "loadedBytes", value.loaded_bytes);
  set_property(object, "usedMemory", value.used_memory);
  set_property(object, "keysLoaded", value.keys_loaded);
  set_property(object, "keysExpired", value.keys_expired);
  set_property(object, "aside", value.aside);
  set_property(object, "replicationId", value.replication_id);
  set_property(object, "replicationOffset", value.replication_offset);
  set_property(object, "streamDb", value.stream_db);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const ListenResult& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "port", value.port);
  set_property(object, "error", value.error);
  set_property(object, "errorNumber", value.error_number);
  set_property(object, "familyMissing", value.family_missing);
  set_property(object, "addressMissing", value.address_missing);
  return object;
}

template <>
ListenerKind from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "tcp") return ListenerKind::kTcp;
  if (name == "tls") return ListenerKind::kTls;
  if (name == "unix") return ListenerKind::kUnix;
  throw Napi::TypeError::New(value.Env(), "invalid ListenerKind: " + name);
}

template <>
Napi::Value to_js(Napi::Env env, const HistoryFigures& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "recording", value.recording);
  set_property(object, "offset", value.offset);
  set_property(object, "firstOffset", value.first_offset);
  set_property(object, "length", value.length);
  set_property(object, "held", value.held);
  set_property(object, "streamDb", value.stream_db);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const ReplicaStage& value) {
  switch (value) {
    case ReplicaStage::kNone: return latin1(env, "none");
    case ReplicaStage::kWaitSave: return latin1(env, "wait-save");
    case ReplicaStage::kSaving: return latin1(env, "saving");
    case ReplicaStage::kSending: return latin1(env, "sending");
    case ReplicaStage::kOnline: return latin1(env, "online");
    case ReplicaStage::kTransmitted: return latin1(env, "transmitted");
    case ReplicaStage::kLoadsApart: return latin1(env, "loads-apart");
  }
  throw Napi::TypeError::New(env, "invalid ReplicaStage");
}

template <>
Napi::Value to_js(Napi::Env env, const ReplicaFigures& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "id", value.id);
  set_property(object, "stage", value.stage);
  set_property(object, "port", value.port);
  set_property(object, "address", value.address);
  set_property(object, "nodeId", value.node_id);
  set_property(object, "version", value.version);
  set_property(object, "rdbClientId", value.rdb_client_id);
  set_property(object, "ackOffset", value.ack_offset);
  set_property(object, "ackAge", value.ack_age);
  set_property(object, "stuckFor", value.stuck_for);
  set_property(object, "behind", value.behind);
  set_property(object, "initialOffset", value.initial_offset);
  set_property(object, "eof", value.eof);
  set_property(object, "psync2", value.psync2);
  set_property(object, "dualChannel", value.dual_channel);
  set_property(object, "skipChecksum", value.skip_checksum);
  set_property(object, "rdbOnly", value.rdb_only);
  set_property(object, "rdbChannel", value.rdb_channel);
  set_property(object, "withoutData", value.without_data);
  set_property(object, "withoutFunctions", value.without_functions);
  set_property(object, "oldProtocol", value.old_protocol);
  set_property(object, "pendingOutput", value.pending_output);
  return object;
}

template <>
ReplicaStage from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "none") return ReplicaStage::kNone;
  if (name == "wait-save") return ReplicaStage::kWaitSave;
  if (name == "saving") return ReplicaStage::kSaving;
  if (name == "sending") return ReplicaStage::kSending;
  if (name == "online") return ReplicaStage::kOnline;
  if (name == "transmitted") return ReplicaStage::kTransmitted;
  if (name == "loads-apart") return ReplicaStage::kLoadsApart;
  throw Napi::TypeError::New(value.Env(), "invalid ReplicaStage: " + name);
}

template <>
PauseReason from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "failover") return PauseReason::kFailover;
  if (name == "shutdown") return PauseReason::kShutdown;
  if (name == "client") return PauseReason::kClient;
  throw Napi::TypeError::New(value.Env(), "invalid PauseReason: " + name);
}

template <>
ProgramKind from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "script") return ProgramKind::kScript;
  if (name == "function") return ProgramKind::kFunction;
  throw Napi::TypeError::New(value.Env(), "invalid ProgramKind: " + name);
}

template <>
Napi::Value to_js(Napi::Env env, const ScriptState& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "written", value.written);
  set_property(object, "fromPrimary", value.from_primary);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const PausedClients& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "reason", value.reason);
  set_property(object, "actions", value.actions);
  set_property(object, "timeoutMs", value.timeout_ms);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const NativeStats& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "connected_clients", value.connected_clients);
  set_property(object, "blocked_clients", value.blocked_clients);
  set_property(object, "client_recent_max_input_buffer", value.client_recent_max_input_buffer);
  set_property(object, "client_recent_max_output_buffer", value.client_recent_max_output_buffer);
  set_property(object, "instantaneous_ops_per_sec", value.instantaneous_ops_per_sec);
  set_property(object, "instantaneous_input_bytes", value.instantaneous_input_bytes);
  set_property(object, "instantaneous_output_bytes", value.instantaneous_output_bytes);
  set_property(object, "instantaneous_eventloop_cycles_per_sec", value.instantaneous_eventloop_cycles_per_sec);
  set_property(object, "instantaneous_eventloop_duration_usec", value.instantaneous_eventloop_duration_usec);
  set_property(object, "reply_buffer_shrinks", value.reply_buffer_shrinks);
  set_property(object, "reply_buffer_expands", value.reply_buffer_expands);
  set_property(object, "total_connections_received", value.total_connections_received);
  set_property(object, "rejected_connections", value.rejected_connections);
  set_property(object, "total_commands_processed", value.total_commands_processed);
  set_property(object, "total_net_input_bytes", value.total_net_input_bytes);
  set_property(object, "total_net_output_bytes", value.total_net_output_bytes);
  set_property(object, "total_net_repl_input_bytes", value.total_net_repl_input_bytes);
  set_property(object, "total_net_repl_output_bytes", value.total_net_repl_output_bytes);
  set_property(object, "total_net_cluster_slot_import_bytes", value.total_net_cluster_slot_import_bytes);
  set_property(object, "total_net_cluster_slot_export_bytes", value.total_net_cluster_slot_export_bytes);
  set_property(object, "total_error_replies", value.total_error_replies);
  set_property(object, "unexpected_error_replies", value.unexpected_error_replies);
  set_property(object, "client_query_buffer_limit_disconnections", value.client_query_buffer_limit_disconnections);
  set_property(object, "client_output_buffer_limit_disconnections", value.client_output_buffer_limit_disconnections);
  set_property(object, "evicted_clients", value.evicted_clients);
  set_property(object, "total_reads_processed", value.total_reads_processed);
  set_property(object, "total_writes_processed", value.total_writes_processed);
  set_property(object, "acl_access_denied_auth", value.acl_access_denied_auth);
  set_property(object, "acl_access_denied_cmd", value.acl_access_denied_cmd);
  set_property(object, "acl_access_denied_key", value.acl_access_denied_key);
  set_property(object, "acl_access_denied_channel", value.acl_access_denied_channel);
  set_property(object, "acl_access_denied_db", value.acl_access_denied_db);
  set_property(object, "acl_access_denied_tls_cert", value.acl_access_denied_tls_cert);
  set_property(object, "eventloop_cycles", value.eventloop_cycles);
  set_property(object, "eventloop_duration_sum", value.eventloop_duration_sum);
  set_property(object, "eventloop_duration_cmd_sum", value.eventloop_duration_cmd_sum);
  set_property(object, "eventloop_duration_aof_sum", value.eventloop_duration_aof_sum);
  set_property(object, "eventloop_duration_cron_sum", value.eventloop_duration_cron_sum);
  set_property(object, "eventloop_duration_max", value.eventloop_duration_max);
  set_property(object, "eventloop_cmd_per_cycle_max", value.eventloop_cmd_per_cycle_max);
  set_property(object, "used_active_time_us", value.used_active_time_us);
  set_property(object, "prefetch_batches", value.prefetch_batches);
  set_property(object, "prefetch_entries", value.prefetch_entries);
  set_property(object, "keyspace_hits", value.keyspace_hits);
  set_property(object, "keyspace_misses", value.keyspace_misses);
  set_property(object, "expired_keys", value.expired_keys);
  set_property(object, "expired_fields", value.expired_fields);
  set_property(object, "hashes_stale_perc", value.hashes_stale_perc);
  set_property(object, "evicted_keys", value.evicted_keys);
  set_property(object, "eviction_exceeded_microseconds", value.eviction_exceeded_microseconds);
  set_property(object, "eviction_present_exceeded_microseconds", value.eviction_present_exceeded_microseconds);
  set_property(object, "mem_not_counted_for_evict", value.mem_not_counted_for_evict);
  set_property(object, "expired_stale_perc", value.expired_stale_perc);
  set_property(object, "expired_time_cap_reached_count", value.expired_time_cap_reached_count);
  set_property(object, "expire_cycle_cpu_microseconds", value.expire_cycle_cpu_microseconds);
  set_property(object, "lazyfree_pending_objects", value.lazyfree_pending_objects);
  set_property(object, "lazyfreed_objects", value.lazyfreed_objects);
  set_property(object, "replica_keys_with_expiry", value.replica_keys_with_expiry);
  set_property(object, "dirty", value.dirty);
  set_property(object, "next_client_id", value.next_client_id);
  set_property(object, "server_time_usec", value.server_time_usec);
  set_property(object, "pubsub_channels", value.pubsub_channels);
  set_property(object, "pubsub_patterns", value.pubsub_patterns);
  set_property(object, "pubsubshard_channels", value.pubsubshard_channels);
  set_property(object, "tracking_total_keys", value.tracking_total_keys);
  set_property(object, "tracking_total_items", value.tracking_total_items);
  set_property(object, "tracking_total_prefixes", value.tracking_total_prefixes);
  set_property(object, "watching_clients", value.watching_clients);
  set_property(object, "total_watched_keys", value.total_watched_keys);
  set_property(object, "clients_in_timeout_table", value.clients_in_timeout_table);
  set_property(object, "total_blocking_keys", value.total_blocking_keys);
  set_property(object, "total_blocking_keys_on_nokey", value.total_blocking_keys_on_nokey);
  set_property(object, "mem_snapshots", value.mem_snapshots);
  set_property(object, "mem_snapshots_peak", value.mem_snapshots_peak);
  set_property(object, "snapshot_spilled_bytes", value.snapshot_spilled_bytes);
  set_property(object, "lru_clock", value.lru_clock);
  set_property(object, "migrate_cached_sockets", value.migrate_cached_sockets);
  set_property(object, "io_threads_active", value.io_threads_active);
  set_property(object, "io_threaded_reads_processed", value.io_threaded_reads_processed);
  set_property(object, "io_threaded_writes_processed", value.io_threaded_writes_processed);
  set_property(object, "errors", value.errors);
  set_property(object, "io_threads_active_us", value.io_threads_active_us);
  set_property(object, "paused", value.paused);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const ClientStats& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "mem_clients_normal", value.mem_clients_normal);
  set_property(object, "mem_clients_slaves", value.mem_clients_slaves);
  set_property(object, "mem_cluster_slot_import", value.mem_cluster_slot_import);
  set_property(object, "mem_cluster_slot_export", value.mem_cluster_slot_export);
  set_property(object, "tracking_clients", value.tracking_clients);
  set_property(object, "pubsub_clients", value.pubsub_clients);
  return object;
}

template <>
TlsIdentity from_js(const Napi::Value& value) {
  return {
    get_property<std::string>(value, "certificate"),
    get_property<std::string>(value, "key"),
    get_property<std::string>(value, "password"),
  };
}

template <>
TlsOptions from_js(const Napi::Value& value) {
  return {
    get_property<TlsIdentity>(value, "server"),
    get_property<TlsIdentity>(value, "client"),
    get_property<std::string>(value, "caFile"),
    get_property<std::string>(value, "caDirectory"),
    get_property<std::string>(value, "dhParameters"),
    get_property<std::string>(value, "protocols"),
    get_property<std::string>(value, "ciphers"),
    get_property<std::string>(value, "ciphersuites"),
    get_property<bool>(value, "preferServerCiphers"),
    get_property<bool>(value, "sessionCaching"),
    get_property<int64_t>(value, "sessionCacheSize"),
    get_property<int64_t>(value, "sessionCacheTimeout"),
  };
}

template <>
TlsAuthClients from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "yes") return TlsAuthClients::kYes;
  if (name == "no") return TlsAuthClients::kNo;
  if (name == "optional") return TlsAuthClients::kOptional;
  throw Napi::TypeError::New(value.Env(), "invalid TlsAuthClients: " + name);
}

template <>
TlsAuthClientsUser from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "CN") return TlsAuthClientsUser::kCn;
  if (name == "URI") return TlsAuthClientsUser::kUri;
  if (name == "off") return TlsAuthClientsUser::kOff;
  throw Napi::TypeError::New(value.Env(), "invalid TlsAuthClientsUser: " + name);
}

template <>
Napi::Value to_js(Napi::Env env, const RdbCheck::Verdict& value) {
  switch (value) {
    case RdbCheck::Verdict::kSound: return latin1(env, "sound");
    case RdbCheck::Verdict::kBad: return latin1(env, "bad");
    case RdbCheck::Verdict::kBroken: return latin1(env, "broken");
  }
  throw Napi::TypeError::New(env, "invalid RdbVerdict");
}

template <>
Napi::Value to_js(Napi::Env env, const RdbProfile& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "keys", value.keys);
  set_property(object, "expires", value.expires);
  set_property(object, "expired", value.expired);
  set_property(object, "keyBytes", value.key_bytes);
  set_property(object, "elements", value.elements);
  set_property(object, "elementBytes", value.element_bytes);
  set_property(object, "mostElements", value.most_elements);
  set_property(object, "longestElement", value.longest_element);
  set_property(object, "elementsP99", value.elements_p99);
  set_property(object, "elementsP90", value.elements_p90);
  set_property(object, "elementsP50", value.elements_p50);
  set_property(object, "sizeP99", value.size_p99);
  set_property(object, "sizeP90", value.size_p90);
  set_property(object, "sizeP50", value.size_p50);
  return object;
}

template <>
Napi::Value to_js(Napi::Env env, const RdbFindings& value) {
  Napi::Object object = Napi::Object::New(env);
  set_property(object, "verdict", value.verdict);
  set_property(object, "text", value.text);
  set_property(object, "offset", value.offset);
  set_property(object, "strangeVersion", value.strange_version);
  set_property(object, "keys", value.keys);
  set_property(object, "expires", value.expires);
  set_property(object, "expired", value.expired);
  set_property(object, "functions", value.functions);
  set_property(object, "scripts", value.scripts);
  set_property(object, "profiles", value.profiles);
  return object;
}

template <>
ThreadKind from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "main") return ThreadKind::kMain;
  if (name == "background") return ThreadKind::kBackground;
  throw Napi::TypeError::New(value.Env(), "invalid ThreadKind: " + name);
}

constexpr Method<BindingContext> kAclBinding[] = {
  {"setUser", invoke_method<&AclBinding::set_user>},
  {"removeUser", invoke_method<&AclBinding::remove_user>},
};

constexpr Method<BindingContext> kAofBinding[] = {
  {"open", invoke_method<&AofBinding::open>},
  {"flush", invoke_method<&AofBinding::flush>},
  {"sync", invoke_method<&AofBinding::sync>},
  {"stop", invoke_method<&AofBinding::stop>},
  {"discard", invoke_method<&AofBinding::discard>},
  {"clearErrors", invoke_method<&AofBinding::clear_errors>},
  {"clearKeyspace", invoke_method<&AofBinding::clear_keyspace>},
  {"setSaving", invoke_method<&AofBinding::set_saving>},
  {"setFlushSleepUs", invoke_method<&AofBinding::set_flush_sleep_us>},
  {"setLoading", invoke_method<&AofBinding::set_loading>},
  {"state", invoke_method<&AofBinding::state>},
  {"beginLoad", invoke_method<&AofBinding::begin_load>},
  {"continueLoad", invoke_method<&AofBinding::continue_load>},
};

constexpr Method<BindingContext> kClusterBinding[] = {
  {"setMap", invoke_method<&ClusterBinding::set_map>},
  {"countKeys", invoke_method<&ClusterBinding::count_keys>},
  {"slotsWithKeys", invoke_method<&ClusterBinding::slots_with_keys>},
  {"hasKeys", invoke_method<&ClusterBinding::has_keys>},
  {"transportOf", invoke_method<&ClusterBinding::transport_of>},
  {"sweep", invoke_method<&ClusterBinding::sweep>},
  {"finishSweeps", invoke_method<&ClusterBinding::finish_sweeps>},
  {"setHidden", invoke_method<&ClusterBinding::set_hidden>},
  {"loadedSlots", invoke_method<&ClusterBinding::loaded_slots>},
  {"publish", invoke_method<&ClusterBinding::publish>},
  {"replicateCommand", invoke_method<&ClusterBinding::replicate_command>},
  {"propagateCommand", invoke_method<&ClusterBinding::propagate_command>},
  {"propagate", invoke_method<&ClusterBinding::propagate>},
  {"lockFile", invoke_method<&ClusterBinding::lock_file>},
};

constexpr Method<BindingContext> kCommandlogBinding[] = {
  {"get", invoke_method<&CommandlogBinding::get>},
  {"length", invoke_method<&CommandlogBinding::length>},
  {"reset", invoke_method<&CommandlogBinding::reset>},
  {"trim", invoke_method<&CommandlogBinding::trim>},
};

constexpr Method<BindingContext> kCommandsBinding[] = {
  {"load", invoke_method<&CommandsBinding::load>},
  {"redact", invoke_method<&CommandsBinding::redact>},
  {"answerTask", invoke_method<&CommandsBinding::answer_task>},
};

constexpr Method<BindingContext> kDebugBinding[] = {
  {"digest", invoke_method<&DebugBinding::digest>},
  {"digestValue", invoke_method<&DebugBinding::digest_value>},
  {"object", invoke_method<&DebugBinding::object>},
  {"populate", invoke_method<&DebugBinding::populate>},
  {"tableStats", invoke_method<&DebugBinding::table_stats>},
  {"valueTableStats", invoke_method<&DebugBinding::value_table_stats>},
  {"simdKernels", invoke_method<&DebugBinding::simd_kernels>},
  {"sleep", invoke_method<&DebugBinding::sleep>},
  {"fuzzGlob", invoke_method<&DebugBinding::fuzz_glob>},
  {"crash", invoke_method<&DebugBinding::crash>},
  {"setDictResizing", invoke_method<&DebugBinding::set_dict_resizing>},
  {"setForceTlsWriteError", invoke_method<&DebugBinding::set_force_tls_write_error>},
  {"setActiveExpire", invoke_method<&DebugBinding::set_active_expire>},
  {"setPauseCron", invoke_method<&DebugBinding::set_pause_cron>},
  {"setReplyBufferResizing", invoke_method<&DebugBinding::set_reply_buffer_resizing>},
  {"setSkipChecksumValidation", invoke_method<&DebugBinding::set_skip_checksum_validation>},
  {"setListPackedThreshold", invoke_method<&DebugBinding::set_list_packed_threshold>},
  {"setEnforceReplyList", invoke_method<&DebugBinding::set_enforce_reply_list>},
  {"setReplyPeakResetMs", invoke_method<&DebugBinding::set_reply_peak_reset_ms>},
};

constexpr Method<BindingContext> kDebuggerBinding[] = {
  {"read", invoke_method<&DebuggerBinding::read>},
  {"write", invoke_method<&DebuggerBinding::write>},
  {"setEnabled", invoke_method<&DebuggerBinding::set_enabled>},
  {"closeAfterReply", invoke_method<&DebuggerBinding::close_after_reply>},
  {"beginRehearsal", invoke_method<&DebuggerBinding::begin_rehearsal>},
  {"undoRehearsal", invoke_method<&DebuggerBinding::undo_rehearsal>},
};

constexpr Method<BindingContext> kLatencyBinding[] = {
  {"all", invoke_method<&LatencyBinding::all>},
  {"reset", invoke_method<&LatencyBinding::reset>},
  {"add", invoke_method<&LatencyBinding::add>},
};

constexpr Method<BindingContext> kLinksBinding[] = {
  {"open", invoke_method<&LinksBinding::open>},
  {"close", invoke_method<&LinksBinding::close>},
  {"write", invoke_method<&LinksBinding::write>},
  {"readLine", invoke_method<&LinksBinding::read_line>},
  {"buffer", invoke_method<&LinksBinding::buffer>},
  {"receiveFile", invoke_method<&LinksBinding::receive_file>},
  {"receiveAndLoad", invoke_method<&LinksBinding::receive_and_load>},
  {"cancelLoad", invoke_method<&LinksBinding::cancel_load>},
  {"swapInLoaded", invoke_method<&LinksBinding::swap_in_loaded>},
  {"discardLoaded", invoke_method<&LinksBinding::discard_loaded>},
  {"clearDataset", invoke_method<&LinksBinding::clear_dataset>},
  {"progress", invoke_method<&LinksBinding::progress>},
  {"convertToPrimary", invoke_method<&LinksBinding::convert_to_primary>},
  {"primary", invoke_method<&LinksBinding::primary>},
  {"acknowledge", invoke_method<&LinksBinding::acknowledge>},
};

constexpr Method<BindingContext> kMemoryBinding[] = {
  {"usage", invoke_method<&MemoryBinding::usage>},
  {"purge", invoke_method<&MemoryBinding::purge>},
};

constexpr Method<BindingContext> kMigrationBinding[] = {
  {"beginImport", invoke_method<&MigrationBinding::begin_import>},
  {"convertLink", invoke_method<&MigrationBinding::convert_link>},
  {"beginExport", invoke_method<&MigrationBinding::begin_export>},
  {"send", invoke_method<&MigrationBinding::send>},
  {"awaitDrain", invoke_method<&MigrationBinding::await_drain>},
  {"setApplied", invoke_method<&MigrationBinding::set_applied>},
  {"closeGate", invoke_method<&MigrationBinding::close_gate>},
  {"endExport", invoke_method<&MigrationBinding::end_export>},
  {"remainingBytes", invoke_method<&MigrationBinding::remaining_bytes>},
  {"receivedBytes", invoke_method<&MigrationBinding::received_bytes>},
  {"close", invoke_method<&MigrationBinding::close>},
  {"selectFirstDatabase", invoke_method<&MigrationBinding::select_first_database>},
};

constexpr Method<BindingContext> kParametersBinding[] = {
  {"maxclients", invoke_method<&ParametersBinding::maxclients>},
  {"proto-max-bulk-len", invoke_method<&ParametersBinding::proto_max_bulk_len>},
  {"client-query-buffer-limit", invoke_method<&ParametersBinding::client_query_buffer_limit>},
  {"hash-max-listpack-entries", invoke_method<&ParametersBinding::hash_max_listpack_entries>},
  {"hash-max-listpack-value", invoke_method<&ParametersBinding::hash_max_listpack_value>},
  {"list-max-listpack-size", invoke_method<&ParametersBinding::list_max_listpack_size>},
  {"list-compress-depth", invoke_method<&ParametersBinding::list_compress_depth>},
  {"set-max-intset-entries", invoke_method<&ParametersBinding::set_max_intset_entries>},
  {"set-max-listpack-entries", invoke_method<&ParametersBinding::set_max_listpack_entries>},
  {"set-max-listpack-value", invoke_method<&ParametersBinding::set_max_listpack_value>},
  {"zset-max-listpack-entries", invoke_method<&ParametersBinding::zset_max_listpack_entries>},
  {"zset-max-listpack-value", invoke_method<&ParametersBinding::zset_max_listpack_value>},
  {"stream-node-max-bytes", invoke_method<&ParametersBinding::stream_node_max_bytes>},
  {"stream-node-max-entries", invoke_method<&ParametersBinding::stream_node_max_entries>},
  {"hll-sparse-max-bytes", invoke_method<&ParametersBinding::hll_sparse_max_bytes>},
  {"rdbcompression", invoke_method<&ParametersBinding::rdbcompression>},
  {"rdbchecksum", invoke_method<&ParametersBinding::rdbchecksum>},
  {"rdb-key-save-delay", invoke_method<&ParametersBinding::rdb_key_save_delay>},
  {"timeout", invoke_method<&ParametersBinding::timeout>},
  {"tcp-keepalive", invoke_method<&ParametersBinding::tcp_keepalive>},
  {"io-threads", invoke_method<&ParametersBinding::io_threads>},
  {"io-threads-always-active", invoke_method<&ParametersBinding::io_threads_always_active>},
  {"io-uring", invoke_method<&ParametersBinding::io_uring>},
  {"prefetch-batch-max-size", invoke_method<&ParametersBinding::prefetch_batch_max_size>},
  {"min-string-size-avoid-copy-reply", invoke_method<&ParametersBinding::min_string_size_avoid_copy_reply>},
  {"max-new-connections-per-cycle", invoke_method<&ParametersBinding::max_new_connections_per_cycle>},
  {"max-new-tls-connections-per-cycle", invoke_method<&ParametersBinding::max_new_tls_connections_per_cycle>},
  {"active-expire-effort", invoke_method<&ParametersBinding::active_expire_effort>},
  {"client-default-resp", invoke_method<&ParametersBinding::client_default_resp>},
  {"min-replicas-to-write", invoke_method<&ParametersBinding::min_replicas_to_write>},
  {"min-replicas-max-lag", invoke_method<&ParametersBinding::min_replicas_max_lag>},
  {"tls-cluster", invoke_method<&ParametersBinding::tls_cluster>},
  {"protected-mode", invoke_method<&ParametersBinding::protected_mode>},
  {"latency-tracking", invoke_method<&ParametersBinding::latency_tracking>},
  {"activerehashing", invoke_method<&ParametersBinding::activerehashing>},
  {"commandlog-execution-slower-than", invoke_method<&ParametersBinding::commandlog_execution_slower_than>},
  {"commandlog-request-larger-than", invoke_method<&ParametersBinding::commandlog_request_larger_than>},
  {"commandlog-reply-larger-than", invoke_method<&ParametersBinding::commandlog_reply_larger_than>},
  {"commandlog-slow-execution-max-len", invoke_method<&ParametersBinding::commandlog_slow_execution_max_len>},
  {"commandlog-large-request-max-len", invoke_method<&ParametersBinding::commandlog_large_request_max_len>},
  {"commandlog-large-reply-max-len", invoke_method<&ParametersBinding::commandlog_large_reply_max_len>},
  {"hide-user-data-from-log", invoke_method<&ParametersBinding::hide_user_data_from_log>},
  {"lazyfree-lazy-user-del", invoke_method<&ParametersBinding::lazyfree_lazy_user_del>},
  {"lazyfree-lazy-user-flush", invoke_method<&ParametersBinding::lazyfree_lazy_user_flush>},
  {"maxmemory-clients", invoke_method<&ParametersBinding::maxmemory_clients>},
  {"maxmemory-samples", invoke_method<&ParametersBinding::maxmemory_samples>},
  {"maxmemory-eviction-tenacity", invoke_method<&ParametersBinding::maxmemory_eviction_tenacity>},
  {"lazyfree-lazy-eviction", invoke_method<&ParametersBinding::lazyfree_lazy_eviction>},
  {"cluster-allow-reads-when-down", invoke_method<&ParametersBinding::cluster_allow_reads_when_down>},
  {"cluster-allow-pubsubshard-when-down", invoke_method<&ParametersBinding::cluster_allow_pubsubshard_when_down>},
  {"replica-serve-stale-data", invoke_method<&ParametersBinding::replica_serve_stale_data>},
  {"replica-ignore-disk-write-errors", invoke_method<&ParametersBinding::replica_ignore_disk_write_errors>},
  {"dual-channel-replication-enabled", invoke_method<&ParametersBinding::dual_channel_replication_enabled>},
  {"repl-diskless-sync", invoke_method<&ParametersBinding::repl_diskless_sync>},
  {"appendonly", invoke_method<&ParametersBinding::appendonly>},
  {"replica-ignore-maxmemory", invoke_method<&ParametersBinding::replica_ignore_maxmemory>},
  {"extended-redis-compatibility", invoke_method<&ParametersBinding::extended_redis_compatibility>},
  {"availability-zone", invoke_method<&ParametersBinding::availability_zone>},
  {"key-load-delay", invoke_method<&ParametersBinding::key_load_delay>},
  {"loading-process-events-interval-bytes", invoke_method<&ParametersBinding::loading_process_events_interval_bytes>},
  {"notify-keyspace-events", invoke_method<&ParametersBinding::notify_keyspace_events>},
  {"tracking-table-max-keys", invoke_method<&ParametersBinding::tracking_table_max_keys>},
  {"no-appendfsync-on-rewrite", invoke_method<&ParametersBinding::no_appendfsync_on_rewrite>},
  {"aof-timestamp-enabled", invoke_method<&ParametersBinding::aof_timestamp_enabled>},
  {"lazyfree-lazy-expire", invoke_method<&ParametersBinding::lazyfree_lazy_expire>},
  {"lazyfree-lazy-server-del", invoke_method<&ParametersBinding::lazyfree_lazy_server_del>},
  {"lfu-log-factor", invoke_method<&ParametersBinding::lfu_log_factor>},
  {"lfu-decay-time", invoke_method<&ParametersBinding::lfu_decay_time>},
  {"repl-backlog-size", invoke_method<&ParametersBinding::repl_backlog_size>},
  {"replica-read-only", invoke_method<&ParametersBinding::replica_read_only>},
  {"snapshot-memory-limit", invoke_method<&ParametersBinding::snapshot_memory_limit>},
  {"rdb-version-check", invoke_method<&ParametersBinding::rdb_version_check>},
  {"appendfsync", invoke_method<&ParametersBinding::appendfsync>},
  {"latency-monitor-threshold", invoke_method<&ParametersBinding::latency_monitor_threshold>},
  {"enable-debug-command", invoke_method<&ParametersBinding::enable_debug_command>},
  {"enable-module-command", invoke_method<&ParametersBinding::enable_module_command>},
  {"maxmemory", invoke_method<&ParametersBinding::maxmemory>},
  {"maxmemory-policy", invoke_method<&ParametersBinding::maxmemory_policy>},
  {"cluster-slot-stats-enabled", invoke_method<&ParametersBinding::cluster_slot_stats_enabled>},
  {"propagation-error-behavior", invoke_method<&ParametersBinding::propagation_error_behavior>},
  {"loglevel", invoke_method<&ParametersBinding::loglevel>},
  {"import-mode", invoke_method<&ParametersBinding::import_mode>},
};

constexpr Method<BindingContext> kRdbBinding[] = {
  {"saveNow", invoke_method<&RdbBinding::save_now>},
  {"beginSave", invoke_method<&RdbBinding::begin_save>},
  {"beginSync", invoke_method<&RdbBinding::begin_sync>},
  {"cancelSave", invoke_method<&RdbBinding::cancel_save>},
  {"saveProgress", invoke_method<&RdbBinding::save_progress>},
  {"markSaved", invoke_method<&RdbBinding::mark_saved>},
  {"setSavesFailed", invoke_method<&RdbBinding::set_saves_failed>},
  {"load", invoke_method<&RdbBinding::load>},
  {"loading", invoke_method<&RdbBinding::loading>},
};

constexpr Method<BindingContext> kReactorBinding[] = {
  {"listenTcp", invoke_method<&ReactorBinding::listen_tcp>},
  {"listenUnix", invoke_method<&ReactorBinding::listen_unix>},
  {"closeListeners", invoke_method<&ReactorBinding::close_listeners>},
  {"connectLocal", invoke_method<&ReactorBinding::connect_local>},
  {"describeClient", invoke_method<&ReactorBinding::describe_client>},
  {"cron", invoke_method<&ReactorBinding::cron>},
  {"changes", invoke_method<&ReactorBinding::changes>},
  {"halt", invoke_method<&ReactorBinding::halt>},
  {"dropConnections", invoke_method<&ReactorBinding::drop_connections>},
};

constexpr Method<BindingContext> kReplicationBinding[] = {
  {"state", invoke_method<&ReplicationBinding::state>},
  {"replicas", invoke_method<&ReplicationBinding::replicas>},
  {"describe", invoke_method<&ReplicationBinding::describe>},
  {"recordFrom", invoke_method<&ReplicationBinding::record_from>},
  {"stopRecording", invoke_method<&ReplicationBinding::stop_recording>},
  {"setOffset", invoke_method<&ReplicationBinding::set_offset>},
  {"shift", invoke_method<&ReplicationBinding::shift>},
  {"attach", invoke_method<&ReplicationBinding::attach>},
  {"setStage", invoke_method<&ReplicationBinding::set_stage>},
  {"feedFrom", invoke_method<&ReplicationBinding::feed_from>},
  {"feedLike", invoke_method<&ReplicationBinding::feed_like>},
  {"retainedBytes", invoke_method<&ReplicationBinding::retained_bytes>},
  {"release", invoke_method<&ReplicationBinding::release>},
  {"send", invoke_method<&ReplicationBinding::send>},
  {"sendFile", invoke_method<&ReplicationBinding::send_file>},
  {"close", invoke_method<&ReplicationBinding::close>},
  {"closeAfterReply", invoke_method<&ReplicationBinding::close_after_reply>},
  {"closeDatasetPipe", invoke_method<&ReplicationBinding::close_dataset_pipe>},
  {"ping", invoke_method<&ReplicationBinding::ping>},
  {"setGoodReplicas", invoke_method<&ReplicationBinding::set_good_replicas>},
  {"forceSelect", invoke_method<&ReplicationBinding::force_select>},
  {"setRole", invoke_method<&ReplicationBinding::set_role>},
  {"pause", invoke_method<&ReplicationBinding::pause>},
  {"unpause", invoke_method<&ReplicationBinding::unpause>},
  {"rejectBlockedClients", invoke_method<&ReplicationBinding::reject_blocked_clients>},
  {"append", invoke_method<&ReplicationBinding::append>},
  {"requestAcks", invoke_method<&ReplicationBinding::request_acks>},
  {"reportAcks", invoke_method<&ReplicationBinding::report_acks>},
};

constexpr Method<BindingContext> kScriptsBinding[] = {
  {"bytesCaller", invoke_method<&ScriptsBinding::bytes_caller>},
  {"textCaller", invoke_method<&ScriptsBinding::text_caller>},
  {"commandNames", invoke_method<&ScriptsBinding::command_names>},
  {"supervise", invoke_method<&ScriptsBinding::supervise>},
  {"watch", invoke_method<&ScriptsBinding::watch>},
  {"growHeap", invoke_method<&ScriptsBinding::grow_heap>},
  {"setRetainedBytes", invoke_method<&ScriptsBinding::set_retained_bytes>},
  {"isReplaying", invoke_method<&ScriptsBinding::is_replaying>},
  {"declare", invoke_method<&ScriptsBinding::declare>},
  {"forget", invoke_method<&ScriptsBinding::forget>},
  {"setResp", invoke_method<&ScriptsBinding::set_resp>},
  {"replicateTo", invoke_method<&ScriptsBinding::replicate_to>},
  {"mayRun", invoke_method<&ScriptsBinding::may_run>},
  {"state", invoke_method<&ScriptsBinding::state>},
  {"calledBy", invoke_method<&ScriptsBinding::called_by>},
  {"serveWhileBusy", invoke_method<&ScriptsBinding::serve_while_busy>},
  {"endBusy", invoke_method<&ScriptsBinding::end_busy>},
  {"libraries", invoke_method<&ScriptsBinding::libraries>},
  {"clearLibraries", invoke_method<&ScriptsBinding::clear_libraries>},
  {"addLibrary", invoke_method<&ScriptsBinding::add_library>},
  {"removeLibrary", invoke_method<&ScriptsBinding::remove_library>},
  {"dump", invoke_method<&ScriptsBinding::dump>},
  {"parseDump", invoke_method<&ScriptsBinding::parse_dump>},
  {"allowAllCommands", invoke_method<&ScriptsBinding::allow_all_commands>},
};

constexpr Method<BindingContext> kSettingsBinding[] = {
  {"setServerVersion", invoke_method<&SettingsBinding::set_server_version>},
  {"setRedisVersion", invoke_method<&SettingsBinding::set_redis_version>},
  {"setSpillDirectory", invoke_method<&SettingsBinding::set_spill_directory>},
  {"setOutputLimits", invoke_method<&SettingsBinding::set_output_limits>},
  {"setCollation", invoke_method<&SettingsBinding::set_collation>},
};

constexpr Method<BindingContext> kStatsBinding[] = {
  {"counters", invoke_method<&StatsBinding::counters>},
  {"reset", invoke_method<&StatsBinding::reset>},
  {"commands", invoke_method<&StatsBinding::commands>},
  {"keyspace", invoke_method<&StatsBinding::keyspace>},
  {"histograms", invoke_method<&StatsBinding::histograms>},
  {"clients", invoke_method<&StatsBinding::clients>},
};

constexpr Method<BindingContext> kTlsBinding[] = {
  {"configure", invoke_method<&TlsBinding::configure>},
  {"setClientAuth", invoke_method<&TlsBinding::set_client_auth>},
};

constexpr Method<ModuleContext> kFilesBinding[] = {
  {"openDescriptor", invoke_method<&FilesBinding::open_descriptor>},
  {"closeDescriptor", invoke_method<&FilesBinding::close_descriptor>},
  {"checkRdb", invoke_method<&FilesBinding::check_rdb>},
};

constexpr Method<ModuleContext> kProcessBinding[] = {
  {"unixDatagramSend", invoke_method<&ProcessBinding::unix_datagram_send>},
  {"setOpenFilesLimit", invoke_method<&ProcessBinding::set_open_files_limit>},
  {"setTitle", invoke_method<&ProcessBinding::set_title>},
  {"installCrashReport", invoke_method<&ProcessBinding::install_crash_report>},
  {"setWatchdog", invoke_method<&ProcessBinding::set_watchdog>},
  {"disableTransparentHugePages", invoke_method<&ProcessBinding::disable_transparent_huge_pages>},
  {"keepLargeObjectsInHeap", invoke_method<&ProcessBinding::keep_large_objects_in_heap>},
  {"deepenStack", invoke_method<&ProcessBinding::deepen_stack>},
  {"setThreadCpus", invoke_method<&ProcessBinding::set_thread_cpus>},
  {"claimHashSeed", invoke_method<&ProcessBinding::claim_hash_seed>},
  {"execute", invoke_method<&ProcessBinding::execute>},
  {"cpuUsage", invoke_method<&ProcessBinding::cpu_usage>},
  {"clockName", invoke_method<&ProcessBinding::clock_name>},
  {"compilerVersion", invoke_method<&ProcessBinding::compiler_version>},
};

std::vector<ServerBinding> server_bindings() {
  return {
    {"acl", kAclBinding, false},
    {"aof", kAofBinding, false},
    {"cluster", kClusterBinding, true},
    {"commandlog", kCommandlogBinding, false},
    {"commands", kCommandsBinding, false},
    {"debug", kDebugBinding, false},
    {"debugger", kDebuggerBinding, false},
    {"latency", kLatencyBinding, false},
    {"links", kLinksBinding, true},
    {"memory", kMemoryBinding, false},
    {"migration", kMigrationBinding, true},
    {"parameters", kParametersBinding, false},
    {"rdb", kRdbBinding, false},
    {"reactor", kReactorBinding, false},
    {"replication", kReplicationBinding, false},
    {"scripts", kScriptsBinding, false},
    {"settings", kSettingsBinding, false},
    {"stats", kStatsBinding, false},
    {"tls", kTlsBinding, false},
  };
}

std::vector<MethodTable<ModuleContext>> module_bindings() {
  return {
    kFilesBinding,
    kProcessBinding,
  };
}

Napi::Value event_to_js(Napi::Env env, const Event& event) { return to_js<EventVariant>(env, event); }

}  // namespace kvasir::js
