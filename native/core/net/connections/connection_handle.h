// A weak reference to a client connection. Queues hold handles, never pointers, so no queue has to be
// searched when a connection closes.
#pragma once

#include <cstdint>

namespace kvasir {

class Connection;

// One entry of the ConnectionTable. Slots are reused, but never move and live as long as the table.
struct ConnectionSlot {
  uint64_t id = 0;  // of the open connection; 0: none. Client ids are never reused.
  Connection* connection = nullptr;
};

class ConnectionHandle {
 public:
  explicit ConnectionHandle(const ConnectionSlot& slot) : slot_(&slot), id_(slot.id) {}

  // False from the moment that the connection is closed.
  [[nodiscard]] bool alive() const { return slot_->id == id_; }
  // Returns nullptr unless alive(). The pointer is valid until ConnectionTable frees closed connections.
  [[nodiscard]] Connection* get() const { return alive() ? slot_->connection : nullptr; }

 private:
  const ConnectionSlot* slot_;
  uint64_t id_;
};

}  // namespace kvasir
