// Owns a server's relays, and gives them their share of each turn.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <unordered_map>

#include "net/group/relay.h"

namespace kvasir {

class Relays {
 public:
  // `give_back` gets the client of each relay that ends before it has connected.
  // `abandoned` counts the relays that end because their client has given up.
  Relays(Poller* poller, uint64_t* abandoned, std::function<void(UnreadClient)> give_back)
      : poller_(*poller), abandoned_(*abandoned), give_back_(std::move(give_back)) {}

  void add(UnreadClient client, RelayDestination destination);
  [[nodiscard]] size_t size() const { return relays_.size(); }

  [[nodiscard]] bool has_work() const { return !ready_.empty(); }
  // Gives the relays that have work one step each, in order, until mono_us() passes `until_us`.
  void run(uint64_t until_us);

  // Ends the relays that have not connected. Marks the others for close_dismissed(), until which they work.
  void dismiss();
  void close_dismissed();

 private:
  struct Entry {
    std::unique_ptr<Relay> relay;
    bool dismissed = false;
  };

  void remove_if(const std::function<bool(const Entry&)>& is_removed);
  void give_back_if_unread(Relay& relay);

  Poller& poller_;
  uint64_t& abandoned_;
  std::function<void(UnreadClient)> give_back_;
  std::deque<Relay*> ready_;
  std::unordered_map<const Relay*, Entry> relays_;
};

}  // namespace kvasir
