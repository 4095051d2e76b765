// The input of an RDB loader: a file, or bytes pushed in as they arrive. Both go through one window, which
// grows with the data received and never with a declared length.
//
// A compressed RDB is decoded on the fly: an inner source holds the compressed bytes, and the window holds
// the decoder's output.
//
// A read that needs more input waits in Pacer::pause(), which lets the event loop run.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <string>

#include "persist/rdb/rdb_io.h"

namespace kvasir {

class FrameDecoder;

class RdbSource final : public RdbInput {
 public:
  class Pacer {
   public:
    virtual ~Pacer() = default;
    // Called between pieces of input, when no slice of the window is in use. starving: the reader needs a
    // push() to continue. Returns false to cancel the read.
    virtual bool pause(bool starving) = 0;
  };
  static constexpr uint64_t kUnknown = std::numeric_limits<uint64_t>::max();

  // Reads fd, which the caller keeps owning. size: the file size, or kUnknown for a pipe.
  RdbSource(Pacer* pacer, int fd, uint64_t size);
  // Takes its input from push().
  explicit RdbSource(Pacer* pacer) : RdbSource(pacer, -1, kUnknown) {}
  ~RdbSource() override;

  // Returns false if out of memory.
  bool push(Slice bytes);
  void push_end() { (compressed_ ? *compressed_ : *this).ended_ = true; }

  // Must be the first read. Reads the nine bytes that begin an RDB, from inside the frame if the RDB is
  // compressed.
  bool read_magic(Slice* magic);
  // Must be the last read. Reads the rest of the compressed frame, if any, which must hold no more data.
  bool finish();
  // Whether the compressed frame has its own checksum. If so, Valkey does not verify the RDB's checksum.
  [[nodiscard]] bool has_frame_checksum() const;

  // Enables the running checksum. Must be called before the first read.
  void keep_checksum() { checksummed_ = true; }
  [[nodiscard]] uint64_t checksum();
  // Bytes consumed, counted before decompression.
  [[nodiscard]] uint64_t offset() const {
    return compressed_ ? compressed_->offset() : window_offset_ + static_cast<uint64_t>(at_ - data_);
  }
  [[nodiscard]] uint64_t size() const { return size_; }
  [[nodiscard]] uint64_t max_remaining() const override;
  bool read_into(char* to, size_t n) override;
  // Bytes received but not yet consumed.
  [[nodiscard]] size_t buffered() const { return left() + (compressed_ ? compressed_->left() : 0); }
  // errno of a read that failed; 0: none did.
  [[nodiscard]] int error() const { return compressed_ ? compressed_->error_ : error_; }

 protected:
  bool refill(size_t n) override;
  [[nodiscard]] uint64_t estimated_remaining() const override;

 private:
  void drop_consumed();
  bool make_room(size_t n);
  bool append(Slice bytes);
  void begin_frame(std::unique_ptr<FrameDecoder> decoder);
  bool decode_block();
  // Fetches more input. Returns false if there is none.
  bool more();
  void note_read();

  Pacer& pacer_;
  int fd_ = -1;
  uint64_t size_ = kUnknown;
  uint64_t fetched_ = 0;  // bytes received so far
  char* data_ = nullptr;  // the window: [data_, end_) of capacity_
  size_t capacity_ = 0;
  uint64_t window_offset_ = 0;  // offset of data_ in the input
  bool ended_ = false;
  int error_ = 0;
  bool checksummed_ = false;
  uint64_t crc_ = 0;
  size_t crc_done_ = 0;  // bytes of the window that are in crc_
  std::unique_ptr<RdbSource> compressed_;
  std::unique_ptr<FrameDecoder> decoder_;
};

}  // namespace kvasir
