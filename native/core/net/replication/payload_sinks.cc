#include "net/replication/payload_sinks.h"

#include <cstring>

#include "engine/persistence/loading.h"

namespace kvasir {

namespace {

FileWriter::Options raw_file_options() {
  FileWriter::Options options;
  options.compress = false;
  options.checksum = false;
  options.keep_cache = true;  // it is going to be loaded
  return options;
}

}  // namespace

// ------------------------------------------------------------------ a file

FileSink::FileSink(int fd) : writer_(fd, raw_file_options()) {}

void FileSink::take(Slice bytes) {
  if (chunk_ == nullptr) chunk_ = writer_.take_chunk();
  chunk_->bytes.append(bytes.data, bytes.size);
  if (chunk_->bytes.size() >= ChunkSink::kChunkBytes) hand_over();
}

void FileSink::hand_over() {
  if (chunk_ != nullptr) writer_.push(std::move(chunk_));
}

void FileSink::end(bool complete) {
  if (!complete) return;
  hand_over();
  complete_ = true;
  writer_.finish();
}

PayloadSink::State FileSink::state() {
  if (writer_.error().operation != nullptr) return State::kFailed;
  return complete_ && writer_.done() ? State::kDone : State::kOpen;
}

std::string FileSink::error() { return strerror(writer_.error().number); }

// ------------------------------------------------------------------ memory

LoaderSink::~LoaderSink() {
  if (!ended_) loading_.push_end(false);
}

bool LoaderSink::crowded() { return loading_.has_enough(); }

void LoaderSink::take(Slice bytes) { loading_.push(bytes); }

void LoaderSink::end(bool complete) {
  ended_ = true;
  complete_ = complete;
  loading_.push_end(complete);
}

PayloadSink::State LoaderSink::state() {
  if (complete_) return State::kDone;
  return loading_.expects_pushes() ? State::kOpen : State::kFailed;
}

}  // namespace kvasir
