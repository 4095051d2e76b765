// A request that owns its memory, because it could not run in the turn that parsed it (paused or blocked
// client) or is queued in a transaction.
#pragma once

#include <span>

#include "resp/parser.h"

namespace kvasir {

class SavedRequest {
 public:
  // Takes ownership of the request's buffers.
  explicit SavedRequest(Request& r);
  ~SavedRequest();
  SavedRequest(SavedRequest&& o) noexcept : request_(o.request_) { o.request_ = {}; }
  SavedRequest(const SavedRequest&) = delete;
  SavedRequest& operator=(const SavedRequest&) = delete;
  SavedRequest& operator=(SavedRequest&&) = delete;
  // A view of the request. This object keeps ownership of the buffers.
  [[nodiscard]] const Request& view() const { return request_; }
  // Copies the request into `args` and moves the buffers to it, so that this object may be destroyed or
  // refilled while the request runs.
  Request restore(ArgArena* args);
  // Frees all arguments.
  void clear();
  // Replaces an argument.
  void set_arg(size_t i, Slice value);
  [[nodiscard]] size_t argc() const { return request_.argc; }
  // The arguments, still owned by this object.
  [[nodiscard]] std::span<const Slice> args() const { return {request_.argv, request_.argc}; }
  // The request's encoded size.
  [[nodiscard]] uint64_t wire_bytes() const { return request_.wire_bytes; }
  // Memory of the arguments.
  [[nodiscard]] size_t bytes() const;

 private:
  [[nodiscard]] bool buffered(size_t i) const {
    return request_.bufs != nullptr && request_.bufs[i] != nullptr;
  }
  // Copies r into one allocation: the slices, the buffer pointers if there are any, and the bytes of the
  // arguments without a buffer. A long argument gets a buffer of its own.
  void copy(const Request& r);

  Request request_;
};

}  // namespace kvasir
