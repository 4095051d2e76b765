#include "resp/saved_request.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/memory/alloc.h"
#include "base/strings/strbuf.h"

namespace kvasir {

namespace {

// A longer argument gets its own buffer, so that a request which is postponed repeatedly is not copied each
// time.
constexpr size_t kMaxPackedArgBytes = 1024;

}  // namespace

SavedRequest::SavedRequest(Request& r) {
  copy(r);
  if (r.bufs != nullptr) std::fill_n(r.bufs, r.argc, nullptr);
}

SavedRequest::~SavedRequest() { clear(); }

void SavedRequest::clear() {
  request_.release_buffers();
  if (request_.argv != nullptr) mem_free(request_.argv);
  request_ = {};
}

void SavedRequest::copy(const Request& r) {
  request_.argc = r.argc;
  request_.wire_bytes = r.wire_bytes;
  const auto own = [&](uint32_t i) { return r.bufs == nullptr ? nullptr : r.bufs[i]; };
  bool any = false;
  size_t total = r.argc * sizeof(Slice);
  for (uint32_t i = 0; i < r.argc; i++) {
    if (own(i) != nullptr || r.argv[i].size > kMaxPackedArgBytes) {
      any = true;
    } else {
      total += r.argv[i].size;
    }
  }
  if (any) total += r.argc * sizeof(StrBuf*);
  char* p = static_cast<char*>(mem_alloc(total));
  request_.argv = reinterpret_cast<Slice*>(p);
  p += r.argc * sizeof(Slice);
  if (any) {
    request_.bufs = reinterpret_cast<StrBuf**>(p);
    p += r.argc * sizeof(StrBuf*);
  }
  for (uint32_t i = 0; i < r.argc; i++) {
    const Slice arg = r.argv[i];
    StrBuf* buffer = own(i);
    if (buffer == nullptr && arg.size > kMaxPackedArgBytes) buffer = StrBuf::copy_of(arg);
    if (any) request_.bufs[i] = buffer;
    if (buffer != nullptr) {
      request_.argv[i] = buffer->slice();
      continue;
    }
    if (arg.size > 0) memcpy(p, arg.data, arg.size);
    request_.argv[i] = {p, arg.size};
    p += arg.size;
  }
}

Request SavedRequest::restore(ArgArena* args) {
  const size_t n = request_.argc;
  Request r = request_;
  r.argv = args->reserve(n);
  args->commit(n);
  if (r.bufs != nullptr) {
    r.bufs = reinterpret_cast<StrBuf**>(args->bytes(n * sizeof(StrBuf*)));
    memcpy(r.bufs, request_.bufs, n * sizeof(StrBuf*));
  }
  for (size_t i = 0; i < n; i++) {
    const Slice arg = request_.argv[i];
    r.argv[i] = arg;
    if (buffered(i)) {
      request_.bufs[i] = nullptr;
      continue;
    }
    char* copy = args->bytes(arg.size + 1);
    if (arg.size > 0) memcpy(copy, arg.data, arg.size);
    r.argv[i].data = copy;
  }
  return r;
}

void SavedRequest::set_arg(size_t i, Slice value) {
  CHECK(i < argc());
  SavedRequest old(std::move(*this));
  Request& r = old.request_;
  if (old.buffered(i)) {
    r.bufs[i]->release();
    r.bufs[i] = nullptr;
  }
  r.argv[i] = value;
  copy(r);
  if (r.bufs != nullptr) std::fill_n(r.bufs, r.argc, nullptr);
}

size_t SavedRequest::bytes() const {
  size_t n = 0;
  for (const Slice& arg : args()) n += arg.size;
  return n;
}

}  // namespace kvasir
