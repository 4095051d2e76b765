// MONITOR: clients that see every command the server runs.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "base/strings/slice.h"
#include "state/messaging/push.h"
#include "state/requests/call_observers.h"

namespace kvasir {

struct Client;

class Monitors {
 public:
  Monitors(Pushes* pushes, CallObservers* observers) : pushes_(pushes), observers_(observers) {}
  [[nodiscard]] bool any() const { return !clients_.empty(); }
  void add(Client* c);
  void remove(Client* c);
  // Sends a command of client c to the monitors. Bit i of `redacted` hides argument i; bit 63 hides all from
  // 63 on.
  void feed(const Client& c, std::span<const Slice> argv, uint64_t redacted);

 private:
  Pushes* pushes_;
  CallObservers* observers_;
  std::vector<Client*> clients_;
  std::string line_;
};

}  // namespace kvasir
