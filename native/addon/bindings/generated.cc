// Generated from src/native by `npm run bindings`. Do not edit.
// clang-format off
#include "generated.h"

#include "convert.h"
#include "engine/cluster/group.h"
#include "search/commands/abandonment.h"
#include "search/work.h"
#include "search/limits.h"
#include "engine/cluster/slot_sweeper.h"
#include "state/events.h"

static_assert(std::string_view(kvasir::search::kIndexChangedError) == "The index was changed or replaced while its documents were being deleted");
static_assert(kvasir::search::kMaxGatheredBytes == 268435456);
static_assert(std::string_view(kvasir::kNotServing) == "MASTERDOWN This node of a group does not serve data. See INFO group.");
static_assert(std::string_view(kvasir::search::kAbandonedError) == "The query was cancelled because its connection was closed");
static_assert(std::string_view(kvasir::search::kTimeoutError) == "Timeout limit was reached");
static_assert(std::string_view(kvasir::kSweepCommand) == "fLUSHDB");

namespace kvasir::js {

template <>
Napi::Value to_js(Napi::Env env, const RdbLoadResult& value) {
  switch (value) {
    case RdbLoadResult::kOk: return latin1(env, "ok");
    case RdbLoadResult::kIncompatible: return latin1(env, "incompatible");
    case RdbLoadResult::kFailed: return latin1(env, "failed");
    case RdbLoadResult::kUnsupported: return latin1(env, "unsupported");
    case RdbLoadResult::kUnreadable: return latin1(env, "unreadable");
    case RdbLoadResult::kExit: return latin1(env, "exit");
  }
  throw Napi::TypeError::New(env, "invalid LoadResult");
}

template <>
Napi::Value to_js(Napi::Env env, const LoadedEvent& value) {
  return make_object(env, "("
    "_result,"
  ") => ({"
    "'type': 'loaded',"
    "'result': _result,"
  "})", {
    field_to_js(env, value.result),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const SavedEvent& value) {
  return make_object(env, "("
    "_save,"
  ") => ({"
    "'type': 'saved',"
    "'save': _save,"
  "})", {
    field_to_js(env, value.save),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const SaveFailedEvent& value) {
  return make_object(env, "("
    "_save,"
    "_operation,"
    "_error,"
  ") => ({"
    "'type': 'save-failed',"
    "'save': _save,"
    "'operation': _operation,"
    "'error': _error,"
  "})", {
    field_to_js(env, value.save),
    field_to_js(env, value.operation),
    field_to_js(env, value.error),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const FlushallEvent& value) {
  return make_object(env, "("
  ") => ({"
    "'type': 'flushall',"
  "})", {
  });
}

template <>
Napi::Value to_js(Napi::Env env, const AclDeniedEvent& value) {
  return make_object(env, "("
    "_reason,"
    "_context,"
    "_username,"
    "_object,"
    "_client_info,"
  ") => ({"
    "'type': 'acl-denied',"
    "'reason': _reason,"
    "'context': _context,"
    "'username': _username,"
    "'object': _object,"
    "'clientInfo': _client_info,"
  "})", {
    field_to_js(env, value.reason),
    field_to_js(env, value.context),
    field_to_js(env, value.username),
    field_to_js(env, value.object),
    field_to_js(env, value.client_info),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const JournalEvent& value) {
  return make_object(env, "("
  ") => ({"
    "'type': 'journal',"
  "})", {
  });
}

template <>
Napi::Value to_js(Napi::Env env, const AofFailedEvent& value) {
  return make_object(env, "("
  ") => ({"
    "'type': 'aof-failed',"
  "})", {
  });
}

template <>
Napi::Value to_js(Napi::Env env, const PanicEvent& value) {
  return make_object(env, "("
  ") => ({"
    "'type': 'panic',"
  "})", {
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ScriptBusyEvent& value) {
  return make_object(env, "("
    "_ms,"
  ") => ({"
    "'type': 'script-busy',"
    "'ms': _ms,"
  "})", {
    field_to_js(env, value.ms),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ScriptOutOfMemoryEvent& value) {
  return make_object(env, "("
  ") => ({"
    "'type': 'script-out-of-memory',"
  "})", {
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ScriptShutdownEvent& value) {
  return make_object(env, "("
    "_client,"
  ") => ({"
    "'type': 'script-shutdown',"
    "'client': _client,"
  "})", {
    field_to_js(env, value.client),
  });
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
  return make_object(env, "("
    "_link,"
    "_status,"
    "_text,"
  ") => ({"
    "'type': 'link',"
    "'link': _link,"
    "'status': _status,"
    "'text': _text,"
  "})", {
    field_to_js(env, value.link),
    field_to_js(env, value.status),
    field_to_js(env, value.text),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ReplicaSyncAckEvent& value) {
  return make_object(env, "("
    "_client,"
  ") => ({"
    "'type': 'replica-sync-ack',"
    "'client': _client,"
  "})", {
    field_to_js(env, value.client),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ReplicaAckEvent& value) {
  return make_object(env, "("
  ") => ({"
    "'type': 'replica-ack',"
  "})", {
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ReplicaCopyEvent& value) {
  return make_object(env, "("
  ") => ({"
    "'type': 'replica-copy',"
  "})", {
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ReplicaFileSentEvent& value) {
  return make_object(env, "("
    "_client,"
  ") => ({"
    "'type': 'replica-file-sent',"
    "'client': _client,"
  "})", {
    field_to_js(env, value.client),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ReplicaGoneEvent& value) {
  return make_object(env, "("
    "_client,"
  ") => ({"
    "'type': 'replica-gone',"
    "'client': _client,"
  "})", {
    field_to_js(env, value.client),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const DatasetReadEvent& value) {
  return make_object(env, "("
    "_replicas,"
  ") => ({"
    "'type': 'dataset-read',"
    "'replicas': _replicas,"
  "})", {
    field_to_js(env, value.replicas),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const PrimaryGoneEvent& value) {
  return make_object(env, "("
    "_db,"
    "_broken,"
  ") => ({"
    "'type': 'primary-gone',"
    "'db': _db,"
    "'broken': _broken,"
  "})", {
    field_to_js(env, value.db),
    field_to_js(env, value.broken),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const PublishEvent& value) {
  return make_object(env, "("
    "_channel,"
    "_message,"
    "_sharded,"
  ") => ({"
    "'type': 'publish',"
    "'channel': _channel,"
    "'message': _message,"
    "'sharded': _sharded,"
  "})", {
    field_to_js(env, value.channel),
    field_to_js(env, value.message),
    field_to_js(env, value.sharded),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ExportSnapshotDoneEvent& value) {
  return make_object(env, "("
    "_client,"
  ") => ({"
    "'type': 'export-snapshot-done',"
    "'client': _client,"
  "})", {
    field_to_js(env, value.client),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ExportDrainedEvent& value) {
  return make_object(env, "("
    "_client,"
    "_remaining,"
  ") => ({"
    "'type': 'export-drained',"
    "'client': _client,"
    "'remaining': _remaining,"
  "})", {
    field_to_js(env, value.client),
    field_to_js(env, value.remaining),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ImportRefusedEvent& value) {
  return make_object(env, "("
    "_client,"
    "_command,"
    "_error,"
  ") => ({"
    "'type': 'import-refused',"
    "'client': _client,"
    "'command': _command,"
    "'error': _error,"
  "})", {
    field_to_js(env, value.client),
    field_to_js(env, value.command),
    field_to_js(env, value.error),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const SlotClientClosingEvent& value) {
  return make_object(env, "("
    "_client,"
    "_reason,"
  ") => ({"
    "'type': 'slot-client-closing',"
    "'client': _client,"
    "'reason': _reason,"
  "})", {
    field_to_js(env, value.client),
    field_to_js(env, value.reason),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const SlotClientGoneEvent& value) {
  return make_object(env, "("
    "_client,"
  ") => ({"
    "'type': 'slot-client-gone',"
    "'client': _client,"
  "})", {
    field_to_js(env, value.client),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const SlotsSweptEvent& value) {
  return make_object(env, "("
  ") => ({"
    "'type': 'slots-swept',"
  "})", {
  });
}

template <>
Napi::Value to_js(Napi::Env env, const BatchEndedEvent& value) {
  return make_object(env, "("
  ") => ({"
    "'type': 'batch-ended',"
  "})", {
  });
}

template <>
Napi::Value to_js(Napi::Env env, const TurnEvent& value) {
  return make_object(env, "("
  ") => ({"
    "'type': 'turn',"
  "})", {
  });
}

template <>
Napi::Value to_js(Napi::Env env, const FlushedEvent& value) {
  return make_object(env, "("
    "_slots,"
  ") => ({"
    "'type': 'flushed',"
    "'slots': _slots,"
  "})", {
    field_to_js(env, value.slots),
  });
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
Napi::Value to_js(Napi::Env env, const AofLock::Result& value) {
  switch (value) {
    case AofLock::Result::kAcquired: return latin1(env, "acquired");
    case AofLock::Result::kUnsupported: return latin1(env, "unsupported");
    case AofLock::Result::kHeld: return latin1(env, "held");
    case AofLock::Result::kBusy: return latin1(env, "busy");
    case AofLock::Result::kFailed: return latin1(env, "failed");
  }
  throw Napi::TypeError::New(env, "invalid AofLockOutcome");
}

template <>
Napi::Value to_js(Napi::Env env, const AofLockResult& value) {
  return make_object(env, "("
    "_outcome,"
    "_error,"
  ") => ({"
    "'outcome': _outcome,"
    "'error': _error,"
  "})", {
    field_to_js(env, value.outcome),
    field_to_js(env, value.error),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const AofWriterState& value) {
  return make_object(env, "("
    "_size,"
    "_waiting,"
    "_pending_syncs,"
    "_blocking_sync_us,"
    "_delayed_syncs,"
    "_error,"
    "_needs_rewrite,"
    "_nested,"
  ") => ({"
    "'size': _size,"
    "'waiting': _waiting,"
    "'pendingSyncs': _pending_syncs,"
    "'blockingSyncUs': _blocking_sync_us,"
    "'delayedSyncs': _delayed_syncs,"
    "'error': _error,"
    "'needsRewrite': _needs_rewrite,"
    "'nested': _nested,"
  "})", {
    field_to_js(env, value.size),
    field_to_js(env, value.waiting),
    field_to_js(env, value.pending_syncs),
    field_to_js(env, value.blocking_sync_us),
    field_to_js(env, value.delayed_syncs),
    field_to_js(env, value.error),
    field_to_js(env, value.needs_rewrite),
    field_to_js(env, value.nested),
  });
}

template <>
ModuleDialect from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "valkey") return ModuleDialect::kValkey;
  if (name == "redis") return ModuleDialect::kRedis;
  throw Napi::TypeError::New(value.Env(), "invalid ModuleDialect: " + name);
}

template <>
AofPart from_js(const Napi::Value& value) {
  return {
    get_property<uint64_t>(value, "begin"),
    get_property<std::optional<uint64_t>>(value, "end"),
    get_property<std::optional<bool>>(value, "isExcerpt"),
  };
}

template <>
Napi::Value to_js(Napi::Env env, const AofLoader::Status& value) {
  switch (value) {
    case AofLoader::Status::kMore: return latin1(env, "more");
    case AofLoader::Status::kDone: return latin1(env, "done");
    case AofLoader::Status::kTorn: return latin1(env, "torn");
    case AofLoader::Status::kBadFormat: return latin1(env, "bad-format");
    case AofLoader::Status::kDamaged: return latin1(env, "damaged");
    case AofLoader::Status::kReadError: return latin1(env, "read-error");
    case AofLoader::Status::kBadCommand: return latin1(env, "bad-command");
  }
  throw Napi::TypeError::New(env, "invalid AofLoadStatus");
}

template <>
Napi::Value to_js(Napi::Env env, const AofLoadStep& value) {
  return make_object(env, "("
    "_status,"
    "_offset,"
    "_valid_up_to,"
    "_in_transaction,"
    "_error,"
    "_command_failed,"
    "_writes,"
    "_memory_at_limit,"
    "_selects,"
    "_selects_before_guess,"
  ") => ({"
    "'status': _status,"
    "'offset': _offset,"
    "'validUpTo': _valid_up_to,"
    "'inTransaction': _in_transaction,"
    "'error': _error,"
    "'commandFailed': _command_failed,"
    "'writes': _writes,"
    "'memoryAtLimit': _memory_at_limit,"
    "'selects': _selects,"
    "'selectsBeforeGuess': _selects_before_guess,"
  "})", {
    field_to_js(env, value.status),
    field_to_js(env, value.offset),
    field_to_js(env, value.valid_up_to),
    field_to_js(env, value.in_transaction),
    field_to_js(env, value.error),
    field_to_js(env, value.command_failed),
    field_to_js(env, value.writes),
    field_to_js(env, value.memory_at_limit),
    field_to_js(env, value.selects),
    field_to_js(env, value.selects_before_guess),
  });
}

template <>
ClusterMapState from_js(const Napi::Value& value) {
  return {
    get_property<int64_t>(value, "myself"),
    get_property<int64_t>(value, "primary"),
    get_property<bool>(value, "up"),
    get_property<std::optional<int>>(value, "servedDatabases"),
    get_property<Napi::Int16Array>(value, "owners"),
    get_property<std::vector<int>>(value, "migrating"),
    get_property<std::vector<int>>(value, "importing"),
    get_property<int>(value, "keptNodes"),
    get_property<std::vector<Utf8>>(value, "endpoints"),
  };
}

template <>
Napi::Value to_js(Napi::Env env, const SlotImportRecord& value) {
  return make_object(env, "("
    "_name,"
    "_slots,"
  ") => ({"
    "'name': _name,"
    "'slots': _slots,"
  "})", {
    field_to_js(env, value.name),
    field_to_js(env, value.slots),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const LoadedSlots& value) {
  return make_object(env, "("
    "_imports,"
    "_open,"
  ") => ({"
    "'imports': _imports,"
    "'open': _open,"
  "})", {
    field_to_js(env, value.imports),
    field_to_js(env, value.open),
  });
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
    get_property<int64_t>(value, "replicaNeeds"),
    get_property<int64_t>(value, "traits"),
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
Napi::Value to_js(Napi::Env env, const CommitStats& value) {
  return make_object(env, "("
    "_last_write,"
    "_committed,"
    "_held_clients,"
    "_held_bytes,"
    "_released,"
    "_wait_us,"
    "_recent_wait_us,"
    "_abandoned,"
  ") => ({"
    "'lastWrite': _last_write,"
    "'committed': _committed,"
    "'heldClients': _held_clients,"
    "'heldBytes': _held_bytes,"
    "'released': _released,"
    "'waitUs': _wait_us,"
    "'recentWaitUs': _recent_wait_us,"
    "'abandoned': _abandoned,"
  "})", {
    field_to_js(env, value.last_write),
    field_to_js(env, value.committed),
    field_to_js(env, value.held_clients),
    field_to_js(env, value.held_bytes),
    field_to_js(env, value.released),
    field_to_js(env, value.wait_us),
    field_to_js(env, value.recent_wait_us),
    field_to_js(env, value.abandoned),
  });
}

template <>
SegmentOptions from_js(const Napi::Value& value) {
  return {
    get_property<std::string>(value, "directory"),
    get_property<std::string>(value, "name"),
    get_property<std::string>(value, "id"),
    get_property<std::string>(value, "header"),
    get_property<uint64_t>(value, "owner"),
    get_property<uint64_t>(value, "group"),
    get_property<int>(value, "mode"),
    get_property<int>(value, "streamDb"),
  };
}

template <>
Napi::Value to_js(Napi::Env env, const JournalWriter::Failure& value) {
  switch (value) {
    case JournalWriter::Failure::kNone: return latin1(env, "none");
    case JournalWriter::Failure::kWrite: return latin1(env, "write");
    case JournalWriter::Failure::kSync: return latin1(env, "sync");
    case JournalWriter::Failure::kSlow: return latin1(env, "slow");
    case JournalWriter::Failure::kDeleted: return latin1(env, "deleted");
  }
  throw Napi::TypeError::New(env, "invalid JournalFailure");
}

template <>
Napi::Value to_js(Napi::Env env, const JournalWriterState& value) {
  return make_object(env, "("
    "_is_active,"
    "_failure,"
    "_error,"
    "_size,"
    "_unwritten,"
  ") => ({"
    "'isActive': _is_active,"
    "'failure': _failure,"
    "'error': _error,"
    "'size': _size,"
    "'unwritten': _unwritten,"
  "})", {
    field_to_js(env, value.is_active),
    field_to_js(env, value.failure),
    field_to_js(env, value.error),
    field_to_js(env, value.size),
    field_to_js(env, value.unwritten),
  });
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
  return make_object(env, "("
    "_received,"
    "_buffered,"
    "_idle,"
  ") => ({"
    "'received': _received,"
    "'buffered': _buffered,"
    "'idle': _idle,"
  "})", {
    field_to_js(env, value.received),
    field_to_js(env, value.buffered),
    field_to_js(env, value.idle),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const PrimaryClient& value) {
  return make_object(env, "("
    "_id,"
    "_idle,"
    "_ahead,"
  ") => ({"
    "'id': _id,"
    "'idle': _idle,"
    "'ahead': _ahead,"
  "})", {
    field_to_js(env, value.id),
    field_to_js(env, value.idle),
    field_to_js(env, value.ahead),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const MemoryExcess& value) {
  return make_object(env, "("
    "_ratio,"
    "_bytes,"
  ") => ({"
    "'ratio': _ratio,"
    "'bytes': _bytes,"
  "})", {
    field_to_js(env, value.ratio),
    field_to_js(env, value.bytes),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const MemoryStats& value) {
  return make_object(env, "("
    "_used,"
    "_peak,"
    "_peak_percent,"
    "_startup,"
    "_clients_normal,"
    "_clients_replica,"
    "_slot_imports,"
    "_slot_exports,"
    "_backlog,"
    "_replication_buffers,"
    "_pending_stream,"
    "_aof_buffer,"
    "_cluster_links,"
    "_tables,"
    "_tables_rehashing,"
    "_rehashing,"
    "_overhead,"
    "_dataset,"
    "_dataset_percent,"
    "_keys,"
    "_bytes_per_key,"
    "_rss,"
    "_allocated,"
    "_active,"
    "_resident,"
    "_fragmentation,"
    "_allocator_fragmentation,"
    "_allocator_rss,"
    "_rss_overhead,"
  ") => ({"
    "'used': _used,"
    "'peak': _peak,"
    "'peakPercent': _peak_percent,"
    "'startup': _startup,"
    "'clientsNormal': _clients_normal,"
    "'clientsReplica': _clients_replica,"
    "'slotImports': _slot_imports,"
    "'slotExports': _slot_exports,"
    "'backlog': _backlog,"
    "'replicationBuffers': _replication_buffers,"
    "'pendingStream': _pending_stream,"
    "'aofBuffer': _aof_buffer,"
    "'clusterLinks': _cluster_links,"
    "'tables': _tables,"
    "'tablesRehashing': _tables_rehashing,"
    "'rehashing': _rehashing,"
    "'overhead': _overhead,"
    "'dataset': _dataset,"
    "'datasetPercent': _dataset_percent,"
    "'keys': _keys,"
    "'bytesPerKey': _bytes_per_key,"
    "'rss': _rss,"
    "'allocated': _allocated,"
    "'active': _active,"
    "'resident': _resident,"
    "'fragmentation': _fragmentation,"
    "'allocatorFragmentation': _allocator_fragmentation,"
    "'allocatorRss': _allocator_rss,"
    "'rssOverhead': _rss_overhead,"
  "})", {
    field_to_js(env, value.used),
    field_to_js(env, value.peak),
    field_to_js(env, value.peak_percent),
    field_to_js(env, value.startup),
    field_to_js(env, value.clients_normal),
    field_to_js(env, value.clients_replica),
    field_to_js(env, value.slot_imports),
    field_to_js(env, value.slot_exports),
    field_to_js(env, value.backlog),
    field_to_js(env, value.replication_buffers),
    field_to_js(env, value.pending_stream),
    field_to_js(env, value.aof_buffer),
    field_to_js(env, value.cluster_links),
    field_to_js(env, value.tables),
    field_to_js(env, value.tables_rehashing),
    field_to_js(env, value.rehashing),
    field_to_js(env, value.overhead),
    field_to_js(env, value.dataset),
    field_to_js(env, value.dataset_percent),
    field_to_js(env, value.keys),
    field_to_js(env, value.bytes_per_key),
    field_to_js(env, value.rss),
    field_to_js(env, value.allocated),
    field_to_js(env, value.active),
    field_to_js(env, value.resident),
    field_to_js(env, value.fragmentation),
    field_to_js(env, value.allocator_fragmentation),
    field_to_js(env, value.allocator_rss),
    field_to_js(env, value.rss_overhead),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const DatabaseOverhead& value) {
  return make_object(env, "("
    "_index,"
    "_key_table,"
    "_expire_table,"
  ") => ({"
    "'index': _index,"
    "'keyTable': _key_table,"
    "'expireTable': _expire_table,"
  "})", {
    field_to_js(env, value.index),
    field_to_js(env, value.key_table),
    field_to_js(env, value.expire_table),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const SizeByCompression& value) {
  return make_object(env, "("
    "_no,"
    "_yes,"
    "_dictionary,"
  ") => ({"
    "'no': _no,"
    "'yes': _yes,"
    "'dictionary': _dictionary,"
  "})", {
    field_to_js(env, value.no),
    field_to_js(env, value.yes),
    field_to_js(env, value.dictionary),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const KeysNeed& value) {
  return make_object(env, "("
    "_bytes,"
    "_tierable,"
    "_expiring,"
    "_low,"
    "_high,"
    "_extrapolated,"
  ") => ({"
    "'bytes': _bytes,"
    "'tierable': _tierable,"
    "'expiring': _expiring,"
    "'low': _low,"
    "'high': _high,"
    "'extrapolated': _extrapolated,"
  "})", {
    field_to_js(env, value.bytes),
    field_to_js(env, value.tierable),
    field_to_js(env, value.expiring),
    field_to_js(env, value.low),
    field_to_js(env, value.high),
    field_to_js(env, value.extrapolated),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const MemorySpace& value) {
  return make_object(env, "("
    "_memory,"
    "_tier,"
  ") => ({"
    "'memory': _memory,"
    "'tier': _tier,"
  "})", {
    field_to_js(env, value.memory),
    field_to_js(env, value.tier),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ServerRoom& value) {
  return make_object(env, "("
    "_free,"
    "_evicting,"
    "_flushed,"
    "_unfilled_backlog,"
  ") => ({"
    "'free': _free,"
    "'evicting': _evicting,"
    "'flushed': _flushed,"
    "'unfilledBacklog': _unfilled_backlog,"
  "})", {
    field_to_js(env, value.free),
    field_to_js(env, value.evicting),
    field_to_js(env, value.flushed),
    field_to_js(env, value.unfilled_backlog),
  });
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
  return make_object(env, "("
    "_operation,"
    "_error,"
  ") => ({"
    "'operation': _operation,"
    "'error': _error,"
  "})", {
    field_to_js(env, value.operation),
    field_to_js(env, value.error),
  });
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
HeaderField from_js(const Napi::Value& value) {
  return {
    get_property<std::string>(value, "name"),
    get_property<std::string>(value, "value"),
  };
}

template <>
SaveFileOptions from_js(const Napi::Value& value) {
  return {
    get_property<bool>(value, "aofBase"),
    get_property<bool>(value, "keepCache"),
    get_property<bool>(value, "incrementalFsync"),
    get_property<std::optional<std::vector<int>>>(value, "cpus"),
    get_property<bool>(value, "commands"),
    get_property<std::optional<SignalLine>>(value, "interrupt"),
    get_property<std::optional<int64_t>>(value, "version"),
    get_property<std::optional<bool>>(value, "shortBackLengths"),
    get_property<std::optional<bool>>(value, "skipChecksum"),
    get_property<std::optional<bool>>(value, "withoutData"),
    get_property<std::optional<bool>>(value, "withoutFunctions"),
    get_property<std::optional<std::string>>(value, "replicationId"),
    get_property<std::optional<int64_t>>(value, "replicationOffset"),
    get_property<std::optional<int>>(value, "streamDb"),
    get_property<std::optional<std::vector<SlotImportRecord>>>(value, "slotImports"),
    get_property<std::optional<std::string>>(value, "openSlots"),
    get_property<std::optional<std::vector<HeaderField>>>(value, "header"),
  };
}

template <>
Napi::Value to_js(Napi::Env env, const OpenFailure& value) {
  return make_object(env, "("
    "_error,"
  ") => ({"
    "'error': _error,"
  "})", {
    field_to_js(env, value.error),
  });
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
Napi::Value to_js(Napi::Env env, const LoadStats& value) {
  return make_object(env, "("
    "_active,"
    "_start_time,"
    "_total_bytes,"
    "_loaded_bytes,"
    "_used_memory,"
    "_keys_loaded,"
    "_keys_expired,"
    "_aside,"
    "_replication_id,"
    "_replication_offset,"
    "_stream_db,"
    "_refusal,"
  ") => ({"
    "'active': _active,"
    "'startTime': _start_time,"
    "'totalBytes': _total_bytes,"
    "'loadedBytes': _loaded_bytes,"
    "'usedMemory': _used_memory,"
    "'keysLoaded': _keys_loaded,"
    "'keysExpired': _keys_expired,"
    "'aside': _aside,"
    "'replicationId': _replication_id,"
    "'replicationOffset': _replication_offset,"
    "'streamDb': _stream_db,"
    "'refusal': _refusal,"
  "})", {
    field_to_js(env, value.active),
    field_to_js(env, value.start_time),
    field_to_js(env, value.total_bytes),
    field_to_js(env, value.loaded_bytes),
    field_to_js(env, value.used_memory),
    field_to_js(env, value.keys_loaded),
    field_to_js(env, value.keys_expired),
    field_to_js(env, value.aside),
    field_to_js(env, value.replication_id),
    field_to_js(env, value.replication_offset),
    field_to_js(env, value.stream_db),
    field_to_js(env, value.refusal),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ListenResult& value) {
  return make_object(env, "("
    "_port,"
    "_error,"
    "_error_number,"
    "_family_missing,"
    "_address_missing,"
  ") => ({"
    "'port': _port,"
    "'error': _error,"
    "'errorNumber': _error_number,"
    "'familyMissing': _family_missing,"
    "'addressMissing': _address_missing,"
  "})", {
    field_to_js(env, value.port),
    field_to_js(env, value.error),
    field_to_js(env, value.error_number),
    field_to_js(env, value.family_missing),
    field_to_js(env, value.address_missing),
  });
}

template <>
ListenerKind from_js(const Napi::Value& value) {
  const std::string name = latin1_bytes(value);
  if (name == "tcp") return ListenerKind::kTcp;
  if (name == "tls") return ListenerKind::kTls;
  if (name == "unix") return ListenerKind::kUnix;
  if (name == "failover") return ListenerKind::kFailover;
  if (name == "failover-tls") return ListenerKind::kFailoverTls;
  if (name == "database") return ListenerKind::kDatabase;
  if (name == "database-tls") return ListenerKind::kDatabaseTls;
  throw Napi::TypeError::New(value.Env(), "invalid ListenerKind: " + name);
}

template <>
TcpEnds from_js(const Napi::Value& value) {
  return {
    get_property<std::string>(value, "peerIp"),
    get_property<int>(value, "peerPort"),
    get_property<std::string>(value, "localIp"),
    get_property<int>(value, "localPort"),
  };
}

template <>
PortTarget from_js(const Napi::Value& value) {
  return {
    get_property<std::string>(value, "host"),
    get_property<int>(value, "port"),
    get_property<int>(value, "tlsPort"),
    get_property<bool>(value, "isSelf"),
    get_property<bool>(value, "isUp"),
    get_property<std::vector<std::string>>(value, "addresses"),
  };
}

template <>
PortRoutes from_js(const Napi::Value& value) {
  return {
    get_property<std::vector<PortTarget>>(value, "nodes"),
    get_property<int>(value, "primary"),
    get_property<std::vector<int>>(value, "owners"),
    get_property<std::string>(value, "source"),
    get_property<int64_t>(value, "patienceMs"),
  };
}

template <>
Napi::Value to_js(Napi::Env env, const RoutedClients& value) {
  return make_object(env, "("
    "_relayed,"
    "_waiting,"
  ") => ({"
    "'relayed': _relayed,"
    "'waiting': _waiting,"
  "})", {
    field_to_js(env, value.relayed),
    field_to_js(env, value.waiting),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const ReplicationLogState& value) {
  return make_object(env, "("
    "_recording,"
    "_offset,"
    "_first_offset,"
    "_length,"
    "_held,"
    "_stream_db,"
    "_failed_commands,"
    "_diverged,"
  ") => ({"
    "'recording': _recording,"
    "'offset': _offset,"
    "'firstOffset': _first_offset,"
    "'length': _length,"
    "'held': _held,"
    "'streamDb': _stream_db,"
    "'failedCommands': _failed_commands,"
    "'diverged': _diverged,"
  "})", {
    field_to_js(env, value.recording),
    field_to_js(env, value.offset),
    field_to_js(env, value.first_offset),
    field_to_js(env, value.length),
    field_to_js(env, value.held),
    field_to_js(env, value.stream_db),
    field_to_js(env, value.failed_commands),
    field_to_js(env, value.diverged),
  });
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
    case ReplicaStage::kBgTransfer: return latin1(env, "bg-transfer");
  }
  throw Napi::TypeError::New(env, "invalid ReplicaStage");
}

template <>
Napi::Value to_js(Napi::Env env, const ReplicaInfo& value) {
  return make_object(env, "("
    "_id,"
    "_stage,"
    "_port,"
    "_address,"
    "_node_id,"
    "_version,"
    "_rdb_client_id,"
    "_ack_offset,"
    "_received_offset,"
    "_missed_writes,"
    "_acknowledged,"
    "_durable,"
    "_copy_id,"
    "_ack_age,"
    "_silent_for,"
    "_stuck_for,"
    "_behind,"
    "_initial_offset,"
    "_eof,"
    "_psync2,"
    "_dual_channel,"
    "_skip_checksum,"
    "_rdb_only,"
    "_rdb_channel,"
    "_observer,"
    "_opts_out,"
    "_without_data,"
    "_without_functions,"
    "_old_protocol,"
    "_pending_output,"
  ") => ({"
    "'id': _id,"
    "'stage': _stage,"
    "'port': _port,"
    "'address': _address,"
    "'nodeId': _node_id,"
    "'version': _version,"
    "'rdbClientId': _rdb_client_id,"
    "'ackOffset': _ack_offset,"
    "'receivedOffset': _received_offset,"
    "'missedWrites': _missed_writes,"
    "'acknowledged': _acknowledged,"
    "'durable': _durable,"
    "'copyId': _copy_id,"
    "'ackAge': _ack_age,"
    "'silentFor': _silent_for,"
    "'stuckFor': _stuck_for,"
    "'behind': _behind,"
    "'initialOffset': _initial_offset,"
    "'eof': _eof,"
    "'psync2': _psync2,"
    "'dualChannel': _dual_channel,"
    "'skipChecksum': _skip_checksum,"
    "'rdbOnly': _rdb_only,"
    "'rdbChannel': _rdb_channel,"
    "'observer': _observer,"
    "'optsOut': _opts_out,"
    "'withoutData': _without_data,"
    "'withoutFunctions': _without_functions,"
    "'oldProtocol': _old_protocol,"
    "'pendingOutput': _pending_output,"
  "})", {
    field_to_js(env, value.id),
    field_to_js(env, value.stage),
    field_to_js(env, value.port),
    field_to_js(env, value.address),
    field_to_js(env, value.node_id),
    field_to_js(env, value.version),
    field_to_js(env, value.rdb_client_id),
    field_to_js(env, value.ack_offset),
    field_to_js(env, value.received_offset),
    field_to_js(env, value.missed_writes),
    field_to_js(env, value.acknowledged),
    field_to_js(env, value.durable),
    field_to_js(env, value.copy_id),
    field_to_js(env, value.ack_age),
    field_to_js(env, value.silent_for),
    field_to_js(env, value.stuck_for),
    field_to_js(env, value.behind),
    field_to_js(env, value.initial_offset),
    field_to_js(env, value.eof),
    field_to_js(env, value.psync2),
    field_to_js(env, value.dual_channel),
    field_to_js(env, value.skip_checksum),
    field_to_js(env, value.rdb_only),
    field_to_js(env, value.rdb_channel),
    field_to_js(env, value.observer),
    field_to_js(env, value.opts_out),
    field_to_js(env, value.without_data),
    field_to_js(env, value.without_functions),
    field_to_js(env, value.old_protocol),
    field_to_js(env, value.pending_output),
  });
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
  if (name == "bg-transfer") return ReplicaStage::kBgTransfer;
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
Napi::Value to_js(Napi::Env env, const NativeStats& value) {
  return make_object(env, "("
    "_current_save_keys_processed,"
    "_current_save_keys_total,"
    "_rdb_last_cow_size,"
    "_aof_last_cow_size,"
    "_dirty,"
    "_server_time_usec,"
    "_mem_snapshots,"
    "_mem_snapshots_peak,"
    "_lru_clock,"
    "_io_threads,"
    "_io_threads_active,"
  ") => ({"
    "'current_save_keys_processed': _current_save_keys_processed,"
    "'current_save_keys_total': _current_save_keys_total,"
    "'rdb_last_cow_size': _rdb_last_cow_size,"
    "'aof_last_cow_size': _aof_last_cow_size,"
    "'dirty': _dirty,"
    "'server_time_usec': _server_time_usec,"
    "'mem_snapshots': _mem_snapshots,"
    "'mem_snapshots_peak': _mem_snapshots_peak,"
    "'lru_clock': _lru_clock,"
    "'io_threads': _io_threads,"
    "'io_threads_active': _io_threads_active,"
  "})", {
    field_to_js(env, value.current_save_keys_processed),
    field_to_js(env, value.current_save_keys_total),
    field_to_js(env, value.rdb_last_cow_size),
    field_to_js(env, value.aof_last_cow_size),
    field_to_js(env, value.dirty),
    field_to_js(env, value.server_time_usec),
    field_to_js(env, value.mem_snapshots),
    field_to_js(env, value.mem_snapshots_peak),
    field_to_js(env, value.lru_clock),
    field_to_js(env, value.io_threads),
    field_to_js(env, value.io_threads_active),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const Subscription& value) {
  return make_object(env, "("
    "_client,"
    "_kind,"
    "_name,"
  ") => ({"
    "'client': _client,"
    "'kind': _kind,"
    "'name': _name,"
  "})", {
    field_to_js(env, value.client),
    field_to_js(env, value.kind),
    field_to_js(env, value.name),
  });
}

template <>
Subscription from_js(const Napi::Value& value) {
  return {
    get_property<uint64_t>(value, "client"),
    get_property<int>(value, "kind"),
    get_property<std::string>(value, "name"),
  };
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
    get_property<TlsIdentity>(value, "alternative"),
    get_property<TlsIdentity>(value, "client"),
    get_property<std::string>(value, "caFile"),
    get_property<std::string>(value, "caDirectory"),
    get_property<std::string>(value, "dhParameters"),
    get_property<std::string>(value, "protocols"),
    get_property<std::string>(value, "ciphers"),
    get_property<std::string>(value, "ciphersuites"),
    get_property<std::string>(value, "groups"),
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
LoadRequest from_js(const Napi::Value& value) {
  return {
    get_property<std::vector<std::vector<std::string>>>(value, "commands"),
    get_property<int>(value, "weight"),
  };
}

template <>
LoadThread from_js(const Napi::Value& value) {
  return {
    get_property<std::string>(value, "ip"),
    get_property<int>(value, "port"),
    get_property<std::string>(value, "socket"),
    get_property<std::vector<std::vector<std::string>>>(value, "login"),
    get_property<int>(value, "clients"),
    get_property<int>(value, "pipeline"),
    get_property<double>(value, "rate"),
    get_property<std::vector<LoadRequest>>(value, "mix"),
    get_property<int>(value, "subscribers"),
    get_property<std::vector<std::string>>(value, "subscription"),
    get_property<uint64_t>(value, "keys"),
    get_property<std::string>(value, "tags"),
    get_property<int>(value, "valueSize"),
    get_property<uint64_t>(value, "seed"),
    get_property<double>(value, "warmupSeconds"),
    get_property<double>(value, "seconds"),
    get_property<double>(value, "timeoutSeconds"),
  };
}

template <>
Napi::Value to_js(Napi::Env env, const LoadFailure& value) {
  return make_object(env, "("
    "_thread,"
    "_reason,"
  ") => ({"
    "'thread': _thread,"
    "'reason': _reason,"
  "})", {
    field_to_js(env, value.thread),
    field_to_js(env, value.reason),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const LoadOutcome& value) {
  return make_object(env, "("
    "_failures,"
    "_has_unanswered,"
    "_replies,"
    "_rate,"
    "_p50_us,"
    "_p99_us,"
    "_busy,"
    "_waited,"
  ") => ({"
    "'failures': _failures,"
    "'hasUnanswered': _has_unanswered,"
    "'replies': _replies,"
    "'rate': _rate,"
    "'p50Us': _p50_us,"
    "'p99Us': _p99_us,"
    "'busy': _busy,"
    "'waited': _waited,"
  "})", {
    field_to_js(env, value.failures),
    field_to_js(env, value.has_unanswered),
    field_to_js(env, value.replies),
    field_to_js(env, value.rate),
    field_to_js(env, value.p50_us),
    field_to_js(env, value.p99_us),
    field_to_js(env, value.busy),
    field_to_js(env, value.waited),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const HeaderField& value) {
  return make_object(env, "("
    "_name,"
    "_value,"
  ") => ({"
    "'name': _name,"
    "'value': _value,"
  "})", {
    field_to_js(env, value.name),
    field_to_js(env, value.value),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const SegmentScan::End& value) {
  switch (value) {
    case SegmentScan::End::kMore: return latin1(env, "more");
    case SegmentScan::End::kWhole: return latin1(env, "whole");
    case SegmentScan::End::kTorn: return latin1(env, "torn");
    case SegmentScan::End::kDamaged: return latin1(env, "damaged");
  }
  throw Napi::TypeError::New(env, "invalid SegmentEnd");
}

template <>
Napi::Value to_js(Napi::Env env, const SegmentFindings& value) {
  return make_object(env, "("
    "_status,"
    "_end,"
    "_replication_id,"
    "_replication_offset,"
    "_stream_db,"
  ") => ({"
    "'status': _status,"
    "'end': _end,"
    "'replicationId': _replication_id,"
    "'replicationOffset': _replication_offset,"
    "'streamDb': _stream_db,"
  "})", {
    field_to_js(env, value.status),
    field_to_js(env, value.end),
    field_to_js(env, value.replication_id),
    field_to_js(env, value.replication_offset),
    field_to_js(env, value.stream_db),
  });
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
  return make_object(env, "("
    "_keys,"
    "_expires,"
    "_expired,"
    "_key_bytes,"
    "_elements,"
    "_element_bytes,"
    "_most_elements,"
    "_longest_element,"
    "_elements_p99,"
    "_elements_p90,"
    "_elements_p50,"
    "_size_p99,"
    "_size_p90,"
    "_size_p50,"
  ") => ({"
    "'keys': _keys,"
    "'expires': _expires,"
    "'expired': _expired,"
    "'keyBytes': _key_bytes,"
    "'elements': _elements,"
    "'elementBytes': _element_bytes,"
    "'mostElements': _most_elements,"
    "'longestElement': _longest_element,"
    "'elementsP99': _elements_p99,"
    "'elementsP90': _elements_p90,"
    "'elementsP50': _elements_p50,"
    "'sizeP99': _size_p99,"
    "'sizeP90': _size_p90,"
    "'sizeP50': _size_p50,"
  "})", {
    field_to_js(env, value.keys),
    field_to_js(env, value.expires),
    field_to_js(env, value.expired),
    field_to_js(env, value.key_bytes),
    field_to_js(env, value.elements),
    field_to_js(env, value.element_bytes),
    field_to_js(env, value.most_elements),
    field_to_js(env, value.longest_element),
    field_to_js(env, value.elements_p99),
    field_to_js(env, value.elements_p90),
    field_to_js(env, value.elements_p50),
    field_to_js(env, value.size_p99),
    field_to_js(env, value.size_p90),
    field_to_js(env, value.size_p50),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const RdbFindings& value) {
  return make_object(env, "("
    "_verdict,"
    "_text,"
    "_offset,"
    "_unknown_version,"
    "_keys,"
    "_expires,"
    "_expired,"
    "_functions,"
    "_scripts,"
    "_profiles,"
  ") => ({"
    "'verdict': _verdict,"
    "'text': _text,"
    "'offset': _offset,"
    "'unknownVersion': _unknown_version,"
    "'keys': _keys,"
    "'expires': _expires,"
    "'expired': _expired,"
    "'functions': _functions,"
    "'scripts': _scripts,"
    "'profiles': _profiles,"
  "})", {
    field_to_js(env, value.verdict),
    field_to_js(env, value.text),
    field_to_js(env, value.offset),
    field_to_js(env, value.unknown_version),
    field_to_js(env, value.keys),
    field_to_js(env, value.expires),
    field_to_js(env, value.expired),
    field_to_js(env, value.functions),
    field_to_js(env, value.scripts),
    field_to_js(env, value.profiles),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const RdbRecord::Kind& value) {
  switch (value) {
    case RdbRecord::Kind::kKey: return latin1(env, "key");
    case RdbRecord::Kind::kLibrary: return latin1(env, "library");
    case RdbRecord::Kind::kScript: return latin1(env, "script");
    case RdbRecord::Kind::kStreamDb: return latin1(env, "stream-db");
    case RdbRecord::Kind::kSlotImport: return latin1(env, "slot-import");
    case RdbRecord::Kind::kUnsupportedKey: return latin1(env, "unsupported-key");
    case RdbRecord::Kind::kUnsupportedData: return latin1(env, "unsupported-data");
    case RdbRecord::Kind::kNotice: return latin1(env, "notice");
    case RdbRecord::Kind::kIndex: return latin1(env, "index");
  }
  throw Napi::TypeError::New(env, "invalid RecordKind");
}

template <>
Napi::Value to_js(Napi::Env env, const DataRecord& value) {
  return make_object(env, "("
    "_kind,"
    "_db,"
    "_key,"
    "_deadline,"
    "_data,"
  ") => ({"
    "'kind': _kind,"
    "'db': _db,"
    "'key': _key,"
    "'deadline': _deadline,"
    "'data': _data,"
  "})", {
    field_to_js(env, value.kind),
    field_to_js(env, value.db),
    field_to_js(env, value.key),
    field_to_js(env, value.deadline),
    field_to_js(env, value.data),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const RdbChunk& value) {
  return make_object(env, "("
    "_records,"
    "_done,"
    "_more,"
    "_error,"
    "_surplus,"
  ") => ({"
    "'records': _records,"
    "'done': _done,"
    "'more': _more,"
    "'error': _error,"
    "'surplus': _surplus,"
  "})", {
    field_to_js(env, value.records),
    field_to_js(env, value.done),
    field_to_js(env, value.more),
    field_to_js(env, value.error),
    field_to_js(env, value.surplus),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const PayloadMemory& value) {
  return make_object(env, "("
    "_bytes,"
    "_tierable,"
  ") => ({"
    "'bytes': _bytes,"
    "'tierable': _tierable,"
  "})", {
    field_to_js(env, value.bytes),
    field_to_js(env, value.tierable),
  });
}

template <>
NeedTarget from_js(const Napi::Value& value) {
  return {
    get_property<bool>(value, "isClustered"),
    get_property<int>(value, "firstWholeDatabase"),
    get_property<bool>(value, "sharesNames"),
    get_property<bool>(value, "hasTier"),
    get_property<bool>(value, "mayCompress"),
    get_property<std::vector<int>>(value, "occupied"),
  };
}

template <>
Napi::Value to_js(Napi::Env env, const FunctionOutline& value) {
  return make_object(env, "("
    "_start,"
    "_end,"
    "_end_line,"
    "_tokens,"
    "_has_tail_calls,"
    "_uses,"
    "_assigns,"
  ") => ({"
    "'start': _start,"
    "'end': _end,"
    "'endLine': _end_line,"
    "'tokens': _tokens,"
    "'hasTailCalls': _has_tail_calls,"
    "'uses': _uses,"
    "'assigns': _assigns,"
  "})", {
    field_to_js(env, value.start),
    field_to_js(env, value.end),
    field_to_js(env, value.end_line),
    field_to_js(env, value.tokens),
    field_to_js(env, value.has_tail_calls),
    field_to_js(env, value.uses),
    field_to_js(env, value.assigns),
  });
}

template <>
Napi::Value to_js(Napi::Env env, const PeerAccount& value) {
  switch (value) {
    case PeerAccount::kOwn: return latin1(env, "own");
    case PeerAccount::kOther: return latin1(env, "other");
    case PeerAccount::kUnknown: return latin1(env, "unknown");
  }
  throw Napi::TypeError::New(env, "invalid PeerAccount");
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
  {"userOf", invoke_method<&AclBinding::user_of>},
  {"callerDatabases", invoke_method<&AclBinding::caller_databases>},
  {"isCallerOnDatabasePort", invoke_method<&AclBinding::is_caller_on_database_port>},
};

constexpr Method<BindingContext> kAofBinding[] = {
  {"lock", invoke_method<&AofBinding::lock>},
  {"unlock", invoke_method<&AofBinding::unlock>},
  {"open", invoke_method<&AofBinding::open>},
  {"startIncrement", invoke_method<&AofBinding::start_increment>},
  {"recordOffsets", invoke_method<&AofBinding::record_offsets>},
  {"markLoadable", invoke_method<&AofBinding::mark_loadable>},
  {"flush", invoke_method<&AofBinding::flush>},
  {"startSync", invoke_method<&AofBinding::start_sync>},
  {"hasSynced", invoke_method<&AofBinding::has_synced>},
  {"sync", invoke_method<&AofBinding::sync>},
  {"stop", invoke_method<&AofBinding::stop>},
  {"discard", invoke_method<&AofBinding::discard>},
  {"clearKeyspace", invoke_method<&AofBinding::clear_keyspace>},
  {"setSaving", invoke_method<&AofBinding::set_saving>},
  {"setFlushSleepUs", invoke_method<&AofBinding::set_flush_sleep_us>},
  {"setLoading", invoke_method<&AofBinding::set_loading>},
  {"extendLoading", invoke_method<&AofBinding::extend_loading>},
  {"state", invoke_method<&AofBinding::state>},
  {"assumeDialect", invoke_method<&AofBinding::assume_dialect>},
  {"digestDocuments", invoke_method<&AofBinding::digest_documents>},
  {"beginStandaloneReplay", invoke_method<&AofBinding::begin_standalone_replay>},
  {"endStandaloneReplay", invoke_method<&AofBinding::end_standalone_replay>},
  {"beginLoad", invoke_method<&AofBinding::begin_load>},
  {"continueLoad", invoke_method<&AofBinding::continue_load>},
  {"loadedOffset", invoke_method<&AofBinding::loaded_offset>},
};

constexpr Method<BindingContext> kBusBinding[] = {
  {"open", invoke_method<&BusBinding::open>},
  {"listen", invoke_method<&BusBinding::listen>},
  {"connect", invoke_method<&BusBinding::connect>},
  {"prepare", invoke_method<&BusBinding::prepare>},
  {"refusesAccount", invoke_method<&BusBinding::refuses_account>},
  {"secure", invoke_method<&BusBinding::secure>},
  {"limitUnsent", invoke_method<&BusBinding::limit_unsent>},
  {"isPathBroken", invoke_method<&BusBinding::is_path_broken>},
  {"write", invoke_method<&BusBinding::write>},
  {"close", invoke_method<&BusBinding::close>},
  {"publish", invoke_method<&BusBinding::publish>},
};

constexpr Method<BindingContext> kClusterBinding[] = {
  {"setMap", invoke_method<&ClusterBinding::set_map>},
  {"clockMs", invoke_method<&ClusterBinding::clock_ms>},
  {"setWriteLease", invoke_method<&ClusterBinding::set_write_lease>},
  {"countKeys", invoke_method<&ClusterBinding::count_keys>},
  {"slotsWithKeys", invoke_method<&ClusterBinding::slots_with_keys>},
  {"hasKeys", invoke_method<&ClusterBinding::has_keys>},
  {"sweep", invoke_method<&ClusterBinding::sweep>},
  {"finishSweeps", invoke_method<&ClusterBinding::finish_sweeps>},
  {"setHidden", invoke_method<&ClusterBinding::set_hidden>},
  {"acceptImport", invoke_method<&ClusterBinding::accept_import>},
  {"loadedSlots", invoke_method<&ClusterBinding::loaded_slots>},
  {"replicateCommand", invoke_method<&ClusterBinding::replicate_command>},
  {"propagateCommand", invoke_method<&ClusterBinding::propagate_command>},
  {"propagate", invoke_method<&ClusterBinding::propagate>},
  {"indexDigest", invoke_method<&ClusterBinding::index_digest>},
  {"indexVersion", invoke_method<&ClusterBinding::index_version>},
  {"indexDefinitions", invoke_method<&ClusterBinding::index_definitions>},
  {"isQueryAbandoned", invoke_method<&ClusterBinding::is_query_abandoned>},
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
  {"recount", invoke_method<&DebugBinding::recount>},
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
  {"setSkipChecksumValidation", invoke_method<&DebugBinding::set_skip_checksum_validation>},
  {"setListPackedThreshold", invoke_method<&DebugBinding::set_list_packed_threshold>},
  {"setEnforceReplyList", invoke_method<&DebugBinding::set_enforce_reply_list>},
};

constexpr Method<BindingContext> kDebuggerBinding[] = {
  {"read", invoke_method<&DebuggerBinding::read>},
  {"write", invoke_method<&DebuggerBinding::write>},
  {"setEnabled", invoke_method<&DebuggerBinding::set_enabled>},
  {"closeAfterReply", invoke_method<&DebuggerBinding::close_after_reply>},
  {"beginDryRun", invoke_method<&DebuggerBinding::begin_dry_run>},
  {"rollBackDryRun", invoke_method<&DebuggerBinding::roll_back_dry_run>},
};

constexpr Method<BindingContext> kDurableBinding[] = {
  {"stats", invoke_method<&DurableBinding::stats>},
  {"setEnabled", invoke_method<&DurableBinding::set_enabled>},
  {"suspend", invoke_method<&DurableBinding::suspend>},
  {"require", invoke_method<&DurableBinding::require>},
  {"abandonReplies", invoke_method<&DurableBinding::abandon_replies>},
  {"setLease", invoke_method<&DurableBinding::set_lease>},
  {"setCopyId", invoke_method<&DurableBinding::set_copy_id>},
  {"setPrimaryAnnounces", invoke_method<&DurableBinding::set_primary_announces>},
  {"setMaxHoldMs", invoke_method<&DurableBinding::set_max_hold_ms>},
  {"setAlarmMs", invoke_method<&DurableBinding::set_alarm_ms>},
};

constexpr Method<BindingContext> kTierBinding[] = {
  {"open", invoke_method<&TierBinding::open>},
  {"info", invoke_method<&TierBinding::info>},
  {"canProbeCache", invoke_method<&TierBinding::can_probe_cache>},
};

constexpr Method<BindingContext> kCompressionBinding[] = {
  {"start", invoke_method<&CompressionBinding::start>},
  {"info", invoke_method<&CompressionBinding::info>},
};

constexpr Method<BindingContext> kInfoBinding[] = {
  {"clients", invoke_method<&InfoBinding::clients>},
  {"memory", invoke_method<&InfoBinding::memory>},
  {"stats", invoke_method<&InfoBinding::stats>},
  {"cpu", invoke_method<&InfoBinding::cpu>},
  {"commands", invoke_method<&InfoBinding::commands>},
  {"errors", invoke_method<&InfoBinding::errors>},
  {"latencies", invoke_method<&InfoBinding::latencies>},
  {"hotKeys", invoke_method<&InfoBinding::hot_keys>},
  {"search", invoke_method<&InfoBinding::search>},
  {"hasSearchIndexes", invoke_method<&InfoBinding::has_search_indexes>},
  {"keyspace", invoke_method<&InfoBinding::keyspace>},
  {"databases", invoke_method<&InfoBinding::databases>},
  {"debug", invoke_method<&InfoBinding::debug>},
};

constexpr Method<BindingContext> kJournalBinding[] = {
  {"beginSegment", invoke_method<&JournalBinding::begin_segment>},
  {"endSegment", invoke_method<&JournalBinding::end_segment>},
  {"stop", invoke_method<&JournalBinding::stop>},
  {"sync", invoke_method<&JournalBinding::sync>},
  {"setDeferred", invoke_method<&JournalBinding::set_deferred>},
  {"markLive", invoke_method<&JournalBinding::mark_live>},
  {"setReportAt", invoke_method<&JournalBinding::set_report_at>},
  {"setReplicationId", invoke_method<&JournalBinding::set_replication_id>},
  {"setOffsetLimit", invoke_method<&JournalBinding::set_offset_limit>},
  {"setHasLocalLog", invoke_method<&JournalBinding::set_has_local_log>},
  {"state", invoke_method<&JournalBinding::state>},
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
  {"loadedLibraries", invoke_method<&LinksBinding::loaded_libraries>},
  {"discardLoaded", invoke_method<&LinksBinding::discard_loaded>},
  {"clearDataset", invoke_method<&LinksBinding::clear_dataset>},
  {"progress", invoke_method<&LinksBinding::progress>},
  {"convertToPrimary", invoke_method<&LinksBinding::convert_to_primary>},
  {"primary", invoke_method<&LinksBinding::primary>},
  {"acknowledge", invoke_method<&LinksBinding::acknowledge>},
};

constexpr Method<BindingContext> kMemoryBinding[] = {
  {"stats", invoke_method<&MemoryBinding::stats>},
  {"databases", invoke_method<&MemoryBinding::databases>},
  {"purge", invoke_method<&MemoryBinding::purge>},
};

constexpr Method<BindingContext> kMigrationBinding[] = {
  {"beginImport", invoke_method<&MigrationBinding::begin_import>},
  {"admitImport", invoke_method<&MigrationBinding::admit_import>},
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

constexpr Method<BindingContext> kRoomBinding[] = {
  {"needOfSlots", invoke_method<&RoomBinding::need_of_slots>},
  {"chargeOfSlots", invoke_method<&RoomBinding::charge_of_slots>},
  {"measure", invoke_method<&RoomBinding::measure>},
  {"forSlots", invoke_method<&RoomBinding::for_slots>},
};

constexpr Method<BindingContext> kParametersBinding[] = {
  {"module-dialect", invoke_method<&ParametersBinding::module_dialect>},
  {"replica-features", invoke_method<&ParametersBinding::replica_features>},
  {"aof-use-rdb-preamble", invoke_method<&ParametersBinding::aof_use_rdb_preamble>},
  {"bf.bloom-capacity", invoke_method<&ParametersBinding::bf_bloom_capacity>},
  {"bf.bloom-expansion", invoke_method<&ParametersBinding::bf_bloom_expansion>},
  {"bf.bloom-fp-rate", invoke_method<&ParametersBinding::bf_bloom_fp_rate>},
  {"bf.bloom-tightening-ratio", invoke_method<&ParametersBinding::bf_bloom_tightening_ratio>},
  {"bf.bloom-use-random-seed", invoke_method<&ParametersBinding::bf_bloom_use_random_seed>},
  {"bf.bloom-memory-usage-limit", invoke_method<&ParametersBinding::bf_bloom_memory_usage_limit>},
  {"ts-duplicate-policy", invoke_method<&ParametersBinding::ts_duplicate_policy>},
  {"ts-encoding", invoke_method<&ParametersBinding::ts_encoding>},
  {"activedefrag", invoke_method<&ParametersBinding::activedefrag>},
  {"io-threads", invoke_method<&ParametersBinding::io_threads>},
  {"cluster-allow-reads-when-down", invoke_method<&ParametersBinding::cluster_allow_reads_when_down>},
  {"replica-ignore-disk-write-errors", invoke_method<&ParametersBinding::replica_ignore_disk_write_errors>},
  {"notify-keyspace-events", invoke_method<&ParametersBinding::notify_keyspace_events>},
  {"aof-timestamp-enabled", invoke_method<&ParametersBinding::aof_timestamp_enabled>},
  {"snapshot-memory-limit", invoke_method<&ParametersBinding::snapshot_memory_limit>},
  {"rdbcompression", invoke_method<&ParametersBinding::rdbcompression>},
  {"rdb-version-check", invoke_method<&ParametersBinding::rdb_version_check>},
  {"appendfsync", invoke_method<&ParametersBinding::appendfsync>},
  {"latency-monitor-threshold", invoke_method<&ParametersBinding::latency_monitor_threshold>},
  {"enable-debug-command", invoke_method<&ParametersBinding::enable_debug_command>},
  {"enable-module-command", invoke_method<&ParametersBinding::enable_module_command>},
  {"maxmemory", invoke_method<&ParametersBinding::maxmemory>},
  {"maxmemory-policy", invoke_method<&ParametersBinding::maxmemory_policy>},
  {"noeviction-databases", invoke_method<&ParametersBinding::noeviction_databases>},
  {"cluster-slot-stats-enabled", invoke_method<&ParametersBinding::cluster_slot_stats_enabled>},
  {"propagation-error-behavior", invoke_method<&ParametersBinding::propagation_error_behavior>},
  {"loglevel", invoke_method<&ParametersBinding::loglevel>},
  {"import-mode", invoke_method<&ParametersBinding::import_mode>},
  {"tcp-keepalive", invoke_method<&ParametersBinding::tcp_keepalive>},
  {"timeout", invoke_method<&ParametersBinding::timeout>},
  {"maxclients", invoke_method<&ParametersBinding::maxclients>},
  {"maxclients-reserved", invoke_method<&ParametersBinding::maxclients_reserved>},
  {"max-new-connections-per-cycle", invoke_method<&ParametersBinding::max_new_connections_per_cycle>},
  {"client-query-buffer-limit", invoke_method<&ParametersBinding::client_query_buffer_limit>},
  {"proto-max-bulk-len", invoke_method<&ParametersBinding::proto_max_bulk_len>},
  {"command-slice-threshold", invoke_method<&ParametersBinding::command_slice_threshold>},
  {"busy-poll-us", invoke_method<&ParametersBinding::busy_poll_us>},
  {"prefetch-batch-max-size", invoke_method<&ParametersBinding::prefetch_batch_max_size>},
  {"min-string-size-avoid-copy-reply", invoke_method<&ParametersBinding::min_string_size_avoid_copy_reply>},
  {"min-string-size-avoid-copy-reply-threaded", invoke_method<&ParametersBinding::min_string_size_avoid_copy_reply_threaded>},
  {"min-io-threads-avoid-copy-reply", invoke_method<&ParametersBinding::min_io_threads_avoid_copy_reply>},
  {"tracking-table-max-keys", invoke_method<&ParametersBinding::tracking_table_max_keys>},
  {"protected-mode", invoke_method<&ParametersBinding::protected_mode>},
  {"acl-select-database", invoke_method<&ParametersBinding::acl_select_database>},
  {"hide-user-data-from-log", invoke_method<&ParametersBinding::hide_user_data_from_log>},
  {"tls-cluster", invoke_method<&ParametersBinding::tls_cluster>},
  {"max-new-tls-connections-per-cycle", invoke_method<&ParametersBinding::max_new_tls_connections_per_cycle>},
  {"first-whole-database", invoke_method<&ParametersBinding::first_whole_database>},
  {"availability-zone", invoke_method<&ParametersBinding::availability_zone>},
  {"extended-redis-compatibility", invoke_method<&ParametersBinding::extended_redis_compatibility>},
  {"rdbchecksum", invoke_method<&ParametersBinding::rdbchecksum>},
  {"no-appendfsync-on-rewrite", invoke_method<&ParametersBinding::no_appendfsync_on_rewrite>},
  {"repl-backlog-size", invoke_method<&ParametersBinding::repl_backlog_size>},
  {"repl-throttling-enabled", invoke_method<&ParametersBinding::repl_throttling_enabled>},
  {"repl-diskless-sync", invoke_method<&ParametersBinding::repl_diskless_sync>},
  {"dual-channel-replication-enabled", invoke_method<&ParametersBinding::dual_channel_replication_enabled>},
  {"repl-disable-tcp-nodelay", invoke_method<&ParametersBinding::repl_disable_tcp_nodelay>},
  {"durable-replication-buffer-limit", invoke_method<&ParametersBinding::durable_replication_buffer_limit>},
  {"min-replicas-to-write", invoke_method<&ParametersBinding::min_replicas_to_write>},
  {"min-replicas-max-lag", invoke_method<&ParametersBinding::min_replicas_max_lag>},
  {"replica-read-only", invoke_method<&ParametersBinding::replica_read_only>},
  {"replica-serve-stale-data", invoke_method<&ParametersBinding::replica_serve_stale_data>},
  {"replica-ignore-maxmemory", invoke_method<&ParametersBinding::replica_ignore_maxmemory>},
  {"replica-priority", invoke_method<&ParametersBinding::replica_priority>},
  {"cluster-allow-pubsubshard-when-down", invoke_method<&ParametersBinding::cluster_allow_pubsubshard_when_down>},
  {"maxmemory-samples", invoke_method<&ParametersBinding::maxmemory_samples>},
  {"maxmemory-eviction-tenacity", invoke_method<&ParametersBinding::maxmemory_eviction_tenacity>},
  {"maxmemory-clients", invoke_method<&ParametersBinding::maxmemory_clients>},
  {"lfu-log-factor", invoke_method<&ParametersBinding::lfu_log_factor>},
  {"lfu-decay-time", invoke_method<&ParametersBinding::lfu_decay_time>},
  {"active-expire-effort", invoke_method<&ParametersBinding::active_expire_effort>},
  {"activerehashing", invoke_method<&ParametersBinding::activerehashing>},
  {"active-defrag-ignore-bytes", invoke_method<&ParametersBinding::active_defrag_ignore_bytes>},
  {"active-defrag-threshold-lower", invoke_method<&ParametersBinding::active_defrag_threshold_lower>},
  {"active-defrag-threshold-upper", invoke_method<&ParametersBinding::active_defrag_threshold_upper>},
  {"active-defrag-cycle-min", invoke_method<&ParametersBinding::active_defrag_cycle_min>},
  {"active-defrag-cycle-max", invoke_method<&ParametersBinding::active_defrag_cycle_max>},
  {"active-defrag-cycle-us", invoke_method<&ParametersBinding::active_defrag_cycle_us>},
  {"active-defrag-max-scan-fields", invoke_method<&ParametersBinding::active_defrag_max_scan_fields>},
  {"lazyfree-lazy-eviction", invoke_method<&ParametersBinding::lazyfree_lazy_eviction>},
  {"lazyfree-lazy-expire", invoke_method<&ParametersBinding::lazyfree_lazy_expire>},
  {"lazyfree-lazy-server-del", invoke_method<&ParametersBinding::lazyfree_lazy_server_del>},
  {"lazyfree-lazy-user-del", invoke_method<&ParametersBinding::lazyfree_lazy_user_del>},
  {"lazyfree-lazy-user-flush", invoke_method<&ParametersBinding::lazyfree_lazy_user_flush>},
  {"hash-max-listpack-entries", invoke_method<&ParametersBinding::hash_max_listpack_entries>},
  {"hash-max-listpack-value", invoke_method<&ParametersBinding::hash_max_listpack_value>},
  {"hash-share-field-names", invoke_method<&ParametersBinding::hash_share_field_names>},
  {"set-max-intset-entries", invoke_method<&ParametersBinding::set_max_intset_entries>},
  {"set-max-listpack-entries", invoke_method<&ParametersBinding::set_max_listpack_entries>},
  {"set-max-listpack-value", invoke_method<&ParametersBinding::set_max_listpack_value>},
  {"zset-max-listpack-entries", invoke_method<&ParametersBinding::zset_max_listpack_entries>},
  {"zset-max-listpack-value", invoke_method<&ParametersBinding::zset_max_listpack_value>},
  {"list-max-listpack-size", invoke_method<&ParametersBinding::list_max_listpack_size>},
  {"list-compress-depth", invoke_method<&ParametersBinding::list_compress_depth>},
  {"json.max-document-size", invoke_method<&ParametersBinding::json_max_document_size>},
  {"json.max-path-limit", invoke_method<&ParametersBinding::json_max_path_limit>},
  {"cf-initial-size", invoke_method<&ParametersBinding::cf_initial_size>},
  {"cf-bucket-size", invoke_method<&ParametersBinding::cf_bucket_size>},
  {"cf-max-iterations", invoke_method<&ParametersBinding::cf_max_iterations>},
  {"cf-expansion-factor", invoke_method<&ParametersBinding::cf_expansion_factor>},
  {"cf-max-expansions", invoke_method<&ParametersBinding::cf_max_expansions>},
  {"ts-retention-policy", invoke_method<&ParametersBinding::ts_retention_policy>},
  {"ts-chunk-size-bytes", invoke_method<&ParametersBinding::ts_chunk_size_bytes>},
  {"ts-ignore-max-time-diff", invoke_method<&ParametersBinding::ts_ignore_max_time_diff>},
  {"ts-ignore-max-val-diff", invoke_method<&ParametersBinding::ts_ignore_max_val_diff>},
  {"ts-compaction-policy", invoke_method<&ParametersBinding::ts_compaction_policy>},
  {"stream-node-max-bytes", invoke_method<&ParametersBinding::stream_node_max_bytes>},
  {"stream-node-max-entries", invoke_method<&ParametersBinding::stream_node_max_entries>},
  {"hll-sparse-max-bytes", invoke_method<&ParametersBinding::hll_sparse_max_bytes>},
  {"commandlog-execution-slower-than", invoke_method<&ParametersBinding::commandlog_execution_slower_than>},
  {"commandlog-request-larger-than", invoke_method<&ParametersBinding::commandlog_request_larger_than>},
  {"commandlog-reply-larger-than", invoke_method<&ParametersBinding::commandlog_reply_larger_than>},
  {"commandlog-slow-execution-max-len", invoke_method<&ParametersBinding::commandlog_slow_execution_max_len>},
  {"commandlog-large-request-max-len", invoke_method<&ParametersBinding::commandlog_large_request_max_len>},
  {"commandlog-large-reply-max-len", invoke_method<&ParametersBinding::commandlog_large_reply_max_len>},
  {"latency-tracking", invoke_method<&ParametersBinding::latency_tracking>},
  {"client-default-resp", invoke_method<&ParametersBinding::client_default_resp>},
  {"io-threads-always-active", invoke_method<&ParametersBinding::io_threads_always_active>},
  {"key-load-delay", invoke_method<&ParametersBinding::key_load_delay>},
  {"debug-force-defrag", invoke_method<&ParametersBinding::debug_force_defrag>},
  {"rdb-key-save-delay", invoke_method<&ParametersBinding::rdb_key_save_delay>},
  {"loading-process-events-interval-bytes", invoke_method<&ParametersBinding::loading_process_events_interval_bytes>},
};

constexpr Method<BindingContext> kRdbBinding[] = {
  {"lock", invoke_method<&RdbBinding::lock>},
  {"unlock", invoke_method<&RdbBinding::unlock>},
  {"saveNow", invoke_method<&RdbBinding::save_now>},
  {"beginSave", invoke_method<&RdbBinding::begin_save>},
  {"beginSync", invoke_method<&RdbBinding::begin_sync>},
  {"cancelSave", invoke_method<&RdbBinding::cancel_save>},
  {"neededVersion", invoke_method<&RdbBinding::needed_version>},
  {"markSaved", invoke_method<&RdbBinding::mark_saved>},
  {"setSavesFailed", invoke_method<&RdbBinding::set_saves_failed>},
  {"load", invoke_method<&RdbBinding::load>},
  {"saveToMemory", invoke_method<&RdbBinding::save_to_memory>},
  {"stageFromMemory", invoke_method<&RdbBinding::stage_from_memory>},
  {"loading", invoke_method<&RdbBinding::loading>},
};

constexpr Method<BindingContext> kReactorBinding[] = {
  {"listenTcp", invoke_method<&ReactorBinding::listen_tcp>},
  {"listenUnix", invoke_method<&ReactorBinding::listen_unix>},
  {"closeListeners", invoke_method<&ReactorBinding::close_listeners>},
  {"serveOwnAccountOnly", invoke_method<&ReactorBinding::serve_own_account_only>},
  {"refusesAccount", invoke_method<&ReactorBinding::refuses_account>},
  {"setRoutes", invoke_method<&ReactorBinding::set_routes>},
  {"closeBlockedClientsOf", invoke_method<&ReactorBinding::close_blocked_clients_of>},
  {"dismissSlowReaders", invoke_method<&ReactorBinding::dismiss_slow_readers>},
  {"drainRoutedClients", invoke_method<&ReactorBinding::drain_routed_clients>},
  {"dropRoutedClients", invoke_method<&ReactorBinding::drop_routed_clients>},
  {"routedClients", invoke_method<&ReactorBinding::routed_clients>},
  {"reservePort", invoke_method<&ReactorBinding::reserve_port>},
  {"releasePort", invoke_method<&ReactorBinding::release_port>},
  {"connectLocal", invoke_method<&ReactorBinding::connect_local>},
  {"describeClient", invoke_method<&ReactorBinding::describe_client>},
  {"cron", invoke_method<&ReactorBinding::cron>},
  {"changes", invoke_method<&ReactorBinding::changes>},
  {"reportBatchEnd", invoke_method<&ReactorBinding::report_batch_end>},
  {"halt", invoke_method<&ReactorBinding::halt>},
  {"dropConnections", invoke_method<&ReactorBinding::drop_connections>},
};

constexpr Method<BindingContext> kReplicationBinding[] = {
  {"state", invoke_method<&ReplicationBinding::state>},
  {"offset", invoke_method<&ReplicationBinding::offset>},
  {"diverged", invoke_method<&ReplicationBinding::diverged>},
  {"replicas", invoke_method<&ReplicationBinding::replicas>},
  {"describe", invoke_method<&ReplicationBinding::describe>},
  {"tail", invoke_method<&ReplicationBinding::tail>},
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
  {"clearFailures", invoke_method<&ReplicationBinding::clear_failures>},
  {"noteNeeds", invoke_method<&ReplicationBinding::note_needs>},
  {"identifyPrimary", invoke_method<&ReplicationBinding::identify_primary>},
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
  {"setLimits", invoke_method<&ScriptsBinding::set_limits>},
  {"watch", invoke_method<&ScriptsBinding::watch>},
  {"growHeap", invoke_method<&ScriptsBinding::grow_heap>},
  {"setRetainedBytes", invoke_method<&ScriptsBinding::set_retained_bytes>},
  {"isReplaying", invoke_method<&ScriptsBinding::is_replaying>},
  {"declare", invoke_method<&ScriptsBinding::declare>},
  {"forget", invoke_method<&ScriptsBinding::forget>},
  {"setResp", invoke_method<&ScriptsBinding::set_resp>},
  {"replicateTo", invoke_method<&ScriptsBinding::replicate_to>},
  {"mayRun", invoke_method<&ScriptsBinding::may_run>},
  {"calledBy", invoke_method<&ScriptsBinding::called_by>},
  {"tick", invoke_method<&ScriptsBinding::tick>},
  {"tickInLoad", invoke_method<&ScriptsBinding::tick_in_load>},
  {"stopClock", invoke_method<&ScriptsBinding::stop_clock>},
  {"startClock", invoke_method<&ScriptsBinding::start_clock>},
  {"kill", invoke_method<&ScriptsBinding::kill>},
  {"abandon", invoke_method<&ScriptsBinding::abandon>},
  {"takeStopReason", invoke_method<&ScriptsBinding::take_stop_reason>},
  {"endRun", invoke_method<&ScriptsBinding::end_run>},
  {"durationMs", invoke_method<&ScriptsBinding::duration_ms>},
  {"hasRoom", invoke_method<&ScriptsBinding::has_room>},
  {"takeLargestAllocation", invoke_method<&ScriptsBinding::take_largest_allocation>},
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
  {"setEmergencyLog", invoke_method<&SettingsBinding::set_emergency_log>},
  {"setSystemMemory", invoke_method<&SettingsBinding::set_system_memory>},
  {"setCgroupStatPath", invoke_method<&SettingsBinding::set_cgroup_stat_path>},
  {"setBoundsReplyCopies", invoke_method<&SettingsBinding::set_bounds_reply_copies>},
  {"setDatabaseLimits", invoke_method<&SettingsBinding::set_database_limits>},
  {"setOutputLimits", invoke_method<&SettingsBinding::set_output_limits>},
  {"setPrioritySubnets", invoke_method<&SettingsBinding::set_priority_subnets>},
  {"setHotKeys", invoke_method<&SettingsBinding::set_hot_keys>},
  {"setCollation", invoke_method<&SettingsBinding::set_collation>},
};

constexpr Method<BindingContext> kStatsBinding[] = {
  {"counters", invoke_method<&StatsBinding::counters>},
  {"reset", invoke_method<&StatsBinding::reset>},
  {"histograms", invoke_method<&StatsBinding::histograms>},
};

constexpr Method<BindingContext> kTestingBinding[] = {
  {"setClock", invoke_method<&TestingBinding::set_clock>},
  {"reportTurns", invoke_method<&TestingBinding::report_turns>},
  {"setFrozen", invoke_method<&TestingBinding::set_frozen>},
  {"hasClients", invoke_method<&TestingBinding::has_clients>},
  {"activity", invoke_method<&TestingBinding::activity>},
  {"subscriptions", invoke_method<&TestingBinding::subscriptions>},
  {"setSubscriptions", invoke_method<&TestingBinding::set_subscriptions>},
  {"trackStreamFollowers", invoke_method<&TestingBinding::track_stream_followers>},
  {"rewindStreamFollowers", invoke_method<&TestingBinding::rewind_stream_followers>},
  {"unpause", invoke_method<&TestingBinding::unpause>},
};

constexpr Method<BindingContext> kTlsBinding[] = {
  {"configure", invoke_method<&TlsBinding::configure>},
  {"check", invoke_method<&TlsBinding::check>},
  {"subjectHash", invoke_method<&TlsBinding::subject_hash>},
  {"setClientAuth", invoke_method<&TlsBinding::set_client_auth>},
};

constexpr Method<ModuleContext> kBenchmarkBinding[] = {
  {"startLoad", invoke_method<&BenchmarkBinding::start_load>},
  {"stopLoad", invoke_method<&BenchmarkBinding::stop_load>},
  {"loadOutcome", invoke_method<&BenchmarkBinding::load_outcome>},
};

constexpr Method<ModuleContext> kFilesBinding[] = {
  {"openDescriptor", invoke_method<&FilesBinding::open_descriptor>},
  {"closeDescriptor", invoke_method<&FilesBinding::close_descriptor>},
  {"isFileUnused", invoke_method<&FilesBinding::is_file_unused>},
  {"copyPosixAcl", invoke_method<&FilesBinding::copy_posix_acl>},
  {"isLocked", invoke_method<&FilesBinding::is_locked>},
  {"readRdbHeader", invoke_method<&FilesBinding::read_rdb_header>},
  {"scanSegment", invoke_method<&FilesBinding::scan_segment>},
  {"findAofDamage", invoke_method<&FilesBinding::find_aof_damage>},
  {"checkRdb", invoke_method<&FilesBinding::check_rdb>},
};

constexpr Method<ModuleContext> kImportBinding[] = {
  {"createRdbReader", invoke_method<&ImportBinding::create_rdb_reader>},
  {"pushRdb", invoke_method<&ImportBinding::push_rdb>},
  {"resumeRdb", invoke_method<&ImportBinding::resume_rdb>},
  {"convertPayload", invoke_method<&ImportBinding::convert_payload>},
  {"payloadCommands", invoke_method<&ImportBinding::payload_commands>},
  {"payloadDigest", invoke_method<&ImportBinding::payload_digest>},
  {"payloadMemory", invoke_method<&ImportBinding::payload_memory>},
  {"compressionProblem", invoke_method<&ImportBinding::compression_problem>},
  {"createNeedEstimate", invoke_method<&ImportBinding::create_need_estimate>},
  {"addIndexNeed", invoke_method<&ImportBinding::add_index_need>},
  {"addKeyNeed", invoke_method<&ImportBinding::add_key_need>},
  {"slotCharge", invoke_method<&ImportBinding::slot_charge>},
  {"estimatedNeed", invoke_method<&ImportBinding::estimated_need>},
  {"libraryPayload", invoke_method<&ImportBinding::library_payload>},
  {"hashSlot", invoke_method<&ImportBinding::hash_slot>},
};

constexpr Method<ModuleContext> kLuaBinding[] = {
  {"outlineLua", invoke_method<&LuaBinding::outline_lua>},
};

constexpr Method<ModuleContext> kProcessBinding[] = {
  {"accountOfPeer", invoke_method<&ProcessBinding::account_of_peer>},
  {"unixDatagramSend", invoke_method<&ProcessBinding::unix_datagram_send>},
  {"setOpenFilesLimit", invoke_method<&ProcessBinding::set_open_files_limit>},
  {"setTitle", invoke_method<&ProcessBinding::set_title>},
  {"installCrashReport", invoke_method<&ProcessBinding::install_crash_report>},
  {"setWatchdog", invoke_method<&ProcessBinding::set_watchdog>},
  {"disableTransparentHugePages", invoke_method<&ProcessBinding::disable_transparent_huge_pages>},
  {"keepLargeObjectsInHeap", invoke_method<&ProcessBinding::keep_large_objects_in_heap>},
  {"shrinkJsHeap", invoke_method<&ProcessBinding::shrink_js_heap>},
  {"trimMalloc", invoke_method<&ProcessBinding::trim_malloc>},
  {"raiseStackLimit", invoke_method<&ProcessBinding::raise_stack_limit>},
  {"setThreadCpus", invoke_method<&ProcessBinding::set_thread_cpus>},
  {"manageWorkerPriority", invoke_method<&ProcessBinding::manage_worker_priority>},
  {"claimHashSeed", invoke_method<&ProcessBinding::claim_hash_seed>},
  {"execute", invoke_method<&ProcessBinding::execute>},
  {"clockName", invoke_method<&ProcessBinding::clock_name>},
  {"systemTimeMs", invoke_method<&ProcessBinding::system_time_ms>},
  {"compilerVersion", invoke_method<&ProcessBinding::compiler_version>},
};

std::vector<ServerBinding> server_bindings() {
  return {
    {"acl", kAclBinding, false},
    {"aof", kAofBinding, false},
    {"bus", kBusBinding, false},
    {"cluster", kClusterBinding, true},
    {"commandlog", kCommandlogBinding, false},
    {"commands", kCommandsBinding, false},
    {"debug", kDebugBinding, false},
    {"debugger", kDebuggerBinding, false},
    {"durable", kDurableBinding, false},
    {"tier", kTierBinding, false},
    {"compression", kCompressionBinding, false},
    {"info", kInfoBinding, false},
    {"journal", kJournalBinding, false},
    {"latency", kLatencyBinding, false},
    {"links", kLinksBinding, true},
    {"memory", kMemoryBinding, false},
    {"migration", kMigrationBinding, true},
    {"room", kRoomBinding, false},
    {"parameters", kParametersBinding, false},
    {"rdb", kRdbBinding, false},
    {"reactor", kReactorBinding, false},
    {"replication", kReplicationBinding, false},
    {"scripts", kScriptsBinding, false},
    {"settings", kSettingsBinding, false},
    {"stats", kStatsBinding, false},
    {"testing", kTestingBinding, true},
    {"tls", kTlsBinding, false},
  };
}

std::vector<MethodTable<ModuleContext>> module_bindings() {
  return {
    kBenchmarkBinding,
    kFilesBinding,
    kImportBinding,
    kLuaBinding,
    kProcessBinding,
  };
}

Napi::Value event_to_js(Napi::Env env, const Event& event) { return to_js<EventVariant>(env, event); }

}  // namespace kvasir::js
