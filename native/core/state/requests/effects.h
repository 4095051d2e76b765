// The effects of commands: what the AOF, replicas and slot exports get in order to repeat a change.
#pragma once

#include <cstdint>
#include <cstring>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/strings/slice.h"

namespace kvasir {

// The targets of an effect. The numbers are those of the scripting API (server.set_repl).
enum ReplicateTo : uint8_t { kToNobody = 0, kToAof = 1, kToReplicas = 2, kToAll = 3 };

// How one command is propagated. By default that is the command itself, if it changed the data set.
class Propagation {
 public:
  // A copy of a command, in one allocation.
  class Item {
   public:
    Item() = default;
    // The bytes of the first `borrowed` arguments are not copied.
    Item(std::span<const Slice> argv, int db, size_t borrowed = 0);
    Item(Item&& other) noexcept : header_(std::exchange(other.header_, nullptr)) {}
    Item& operator=(Item&& other) noexcept {
      std::swap(header_, other.header_);
      return *this;
    }
    [[gnu::always_inline]] ~Item() {
      if (header_ != nullptr) ::operator delete(header_);
    }

    explicit operator bool() const { return header_ != nullptr; }
    [[nodiscard]] std::span<const Slice> argv() const {
      return {reinterpret_cast<const Slice*>(header_ + 1), header_->argc};
    }
    // -1: the client's.
    [[nodiscard]] int db() const { return header_->db; }

   private:
    // The slices and their bytes follow.
    struct alignas(Slice) Header {
      uint32_t argc;
      int db;
    };
    Header* header_ = nullptr;
  };

  Propagation() = default;
  Propagation(Propagation&&) = default;
  Propagation& operator=(Propagation&&) = default;
  [[gnu::always_inline]] ~Propagation() = default;

  // Replaces the command.
  void rewrite(std::span<const Slice> argv);
  void rewrite(std::initializer_list<Slice> argv) { rewrite(std::span(argv.begin(), argv.size())); }
  // The same without copying the first `borrowed` arguments, which are literals or belong to the request.
  void rewrite(std::initializer_list<Slice> argv, size_t borrowed) {
    replacement_ = Item(argv, -1, borrowed);
  }
  // Adds a command to propagate after this one.
  void also(std::span<const Slice> argv);
  void also(std::initializer_list<Slice> argv) { also(std::span(argv.begin(), argv.size())); }
  // Adds a command to propagate before this one, in database `db`.
  void before(int db, std::span<const Slice> argv);
  void before(int db, std::initializer_list<Slice> argv) { before(db, std::span(argv.begin(), argv.size())); }
  // Omits the command itself. Added commands are still propagated.
  void suppress() { suppressed_ = true; }
  // Propagates the command even if it changed nothing.
  void force() { forced_ = true; }
  // Like force(), but only to replicas and not to the AOF.
  void force_to_replicas() { forced_ = replicas_only_ = true; }

  [[nodiscard]] bool suppressed() const { return suppressed_; }
  [[nodiscard]] bool forced() const { return forced_; }
  [[nodiscard]] bool replicas_only() const { return replicas_only_; }
  [[nodiscard]] bool rewritten() const { return static_cast<bool>(replacement_); }
  // Precondition: rewritten().
  [[nodiscard]] std::span<const Slice> replacement() const { return replacement_.argv(); }
  [[nodiscard]] std::span<const Item> items_before() const { return all().first(before_); }
  // The commands added with also().
  [[nodiscard]] std::span<const Item> items() const { return all().subspan(before_); }
  [[nodiscard]] bool has_items() const { return items_ != nullptr; }
  [[nodiscard]] bool empty() const { return !has_items() && !rewritten(); }

 private:
  // The deleter is not inline, so that a command without items pays only for a null check.
  struct DeleteItems {
    [[gnu::noinline]] void operator()(std::vector<Item>* items) const;
  };
  [[nodiscard]] std::span<const Item> all() const {
    return !has_items() ? std::span<const Item>() : std::span<const Item>(*items_);
  }
  void insert(size_t at, Item item);

  std::unique_ptr<std::vector<Item>, DeleteItems> items_;
  Item replacement_;
  uint32_t before_ = 0;  // the number of items that precede the command
  bool suppressed_ = false, forced_ = false, replicas_only_ = false;
};

// The effects of one execution, held back until it ends. No reader of the replication log can therefore see
// part of a transaction or script, whatever runs or fails meanwhile.
class EffectGroup {
 public:
  void add(int db, std::span<const Slice> argv, uint8_t targets);
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] size_t bytes() const { return bytes_; }

  // Calls visit(db, argv, targets) for each effect in order, and empties the group. Memory is freed on the
  // way, so that a large group is not held twice.
  template <class Visit>
  void drain(const Visit& visit) {
    for (std::string& chunk : chunks_) {
      for (const char* at = chunk.data(); at != chunk.data() + chunk.size();) {
        const Header header = decode(&at);
        visit(header.db, std::span<const Slice>(argv_), header.targets);
      }
      release(&chunk);
    }
    reset();
  }

 private:
  // The header of one effect in a chunk. Each argument's length and bytes follow it.
  struct Header {
    int32_t db;
    uint32_t argc;
    uint8_t targets;
  };
  // Reads one effect into argv_ and advances *at.
  Header decode(const char** at);
  // Empties a chunk. Only a small first chunk keeps its memory, for the next group.
  void release(std::string* chunk);
  void reset();

  std::vector<std::string> chunks_;
  std::vector<Slice> argv_;
  size_t size_ = 0, bytes_ = 0;
};

}  // namespace kvasir
