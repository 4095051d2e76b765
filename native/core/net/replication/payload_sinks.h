// The two destinations of an incoming RDB payload: a file, or the loader.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "net/outbound/outbound_link.h"
#include "persist/files/file_writer.h"

namespace kvasir {

class Loading;

// Writes and fsyncs a file on a separate thread.
class FileSink final : public PayloadSink {
 public:
  // Takes ownership of the descriptor.
  explicit FileSink(int fd);
  bool crowded() override { return writer_.crowded(); }
  void take(Slice bytes) override;
  void end(bool complete) override;
  State state() override;
  std::string error() override;

 private:
  void hand_over();

  FileWriter writer_;
  std::unique_ptr<Chunk> chunk_;
  bool complete_ = false;
};

// Feeds the load started by Loading::begin_pushed(). Loading reports the result.
class LoaderSink final : public PayloadSink {
 public:
  explicit LoaderSink(Loading* loading) : loading_(*loading) {}
  ~LoaderSink() override;
  bool crowded() override;
  void take(Slice bytes) override;
  void end(bool complete) override;
  State state() override;
  std::string error() override { return {}; }

 private:
  Loading& loading_;
  bool ended_ = false;
  bool complete_ = false;
};

}  // namespace kvasir
