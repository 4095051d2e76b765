// Implements src/native/journal.ts.
#include <cstring>

#include "generated.h"

namespace kvasir::js {

void JournalBinding::begin_segment(const SegmentOptions& segment) {
  reactor.watch_journal();
  engine.journal.begin_segment({.directory = segment.directory,
                                .name = segment.name,
                                .id = segment.id,
                                .header = segment.header,
                                .owner = static_cast<uid_t>(segment.owner),
                                .group = static_cast<gid_t>(segment.group),
                                .mode = static_cast<mode_t>(segment.mode)},
                               segment.stream_db);
}

void JournalBinding::end_segment(bool is_flushing) {
  const Slice flushall[] = {"FLUSHALL"};
  if (is_flushing && engine.journal.active()) engine.journal.insert(-1, flushall);
  engine.journal.end_segment(is_flushing);
}

void JournalBinding::stop() { engine.journal.stop(); }

bool JournalBinding::sync() { return engine.journal.flush_and_sync(); }

void JournalBinding::set_deferred(bool is_deferred) { engine.journal.set_deferred(is_deferred); }

// The turn answers the clients in WAITAOF.
void JournalBinding::mark_live() {
  engine.journal.continues_snapshot = engine.journal.active();
  reactor.poller().wake();
}

void JournalBinding::set_report_at(uint64_t size) { engine.journal.report_at = size; }

void JournalBinding::set_replication_id(const std::string& id) { engine.journal.replication_id = id; }

void JournalBinding::set_offset_limit(int64_t offset) {
  engine.journal.offset_limit = offset < 0 ? INT64_MAX : offset;
}

JournalWriterState JournalBinding::state() {
  const JournalWriter& journal = engine.journal;
  return {.is_active = journal.active(),
          .failure = journal.failure(),
          .error = journal.error() == 0 ? "" : strerror(journal.error()),
          .size = journal.size(),
          .unwritten = journal.unwritten_bytes()};
}

}  // namespace kvasir::js
