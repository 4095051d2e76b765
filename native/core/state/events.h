// Generated from src/native by `npm run bindings`. Do not edit.
// clang-format off
#pragma once

#include <cstdint>
#include <optional>
#include <variant>

#include "base/strings/slice.h"
#include "persist/rdb/load_types.h"

namespace kvasir {

struct LoadedEvent {
  RdbLoadResult result;
};

struct SavedEvent {
  int save;
};

struct SaveFailedEvent {
  int save;
  Slice operation;
  Slice error;
};

struct FlushallEvent {
};

struct AclDeniedEvent {
  Slice reason;
  Slice context;
  Slice username;
  Slice object;
  Slice client_info;
};

struct JournalEvent {
};

struct AofFailedEvent {
};

struct PanicEvent {
};

struct ScriptBusyEvent {
  uint64_t ms;
};

struct ScriptOutOfMemoryEvent {
};

struct ScriptShutdownEvent {
  uint64_t client;
};

enum class LinkStatus : uint8_t { kConnected, kLine, kReceived, kUnwritable, kFull, kFailed };

struct LinkEvent {
  int link;
  LinkStatus status;
  Slice text;
};

struct ReplicaSyncAckEvent {
  uint64_t client;
};

struct ReplicaAckEvent {
};

struct ReplicaCopyEvent {
};

struct ReplicaFileSentEvent {
  uint64_t client;
};

struct ReplicaGoneEvent {
  uint64_t client;
};

struct DatasetReadEvent {
  uint64_t replicas;
};

struct PrimaryGoneEvent {
  int db;
  bool broken;
};

struct PublishEvent {
  Slice channel;
  Slice message;
  bool sharded;
};

struct ExportSnapshotDoneEvent {
  uint64_t client;
};

struct ExportDrainedEvent {
  uint64_t client;
  uint64_t remaining;
};

struct ImportRefusedEvent {
  uint64_t client;
  Slice command;
  Slice error;
};

struct SlotClientClosingEvent {
  uint64_t client;
  Slice reason;
};

struct SlotClientGoneEvent {
  uint64_t client;
};

struct SlotsSweptEvent {
};

struct BatchEndedEvent {
};

struct TurnEvent {
};

struct FlushedEvent {
  std::optional<std::vector<int>> slots;
};

using EventVariant = std::variant<
  LoadedEvent,
  SavedEvent,
  SaveFailedEvent,
  FlushallEvent,
  AclDeniedEvent,
  JournalEvent,
  AofFailedEvent,
  PanicEvent,
  ScriptBusyEvent,
  ScriptOutOfMemoryEvent,
  ScriptShutdownEvent,
  LinkEvent,
  ReplicaSyncAckEvent,
  ReplicaAckEvent,
  ReplicaCopyEvent,
  ReplicaFileSentEvent,
  ReplicaGoneEvent,
  DatasetReadEvent,
  PrimaryGoneEvent,
  PublishEvent,
  ExportSnapshotDoneEvent,
  ExportDrainedEvent,
  ImportRefusedEvent,
  SlotClientClosingEvent,
  SlotClientGoneEvent,
  SlotsSweptEvent,
  BatchEndedEvent,
  TurnEvent,
  FlushedEvent>;

// A class, so that Hooks can declare it without this header.
struct Event : EventVariant {
  using EventVariant::EventVariant;
};

}  // namespace kvasir
