// The listeners and connections of the bus between nodes, plain or with TLS. They carry bytes and buffer
// none: input goes to one buffer that the owner must consume at once, and the owner keeps the output that a
// socket does not take. The protocol is in src/bus.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "net/poller.h"
#include "net/sockets/socket.h"

namespace kvasir {

// The values are those of SocketEvent in src/bus/bus-socket.ts.
enum class BusEvent : uint8_t {
  kData,       // value: the number of bytes in the input buffer
  kWritable,   // after a short write
  kAccepted,   // the id is new
  kConnected,  // TCP is established
  kSecured,    // the TLS handshake is done
  kEnded,      // value: the negated errno, or 0 for EOF. The connection is closed.
};

class BusNetwork {
 public:
  using Id = int64_t;  // positive, and never reused

  class Owner {
   public:
    virtual ~Owner() = default;
    // Called only by run(). It may call any other method.
    virtual void on_bus_event(BusEvent event, Id id, int64_t value) = 0;
  };

  BusNetwork(Poller* poller, Owner* owner, std::span<char> input);
  ~BusNetwork();
  BusNetwork(const BusNetwork&) = delete;
  BusNetwork& operator=(const BusNetwork&) = delete;

  // Takes a bound socket. Like connect(), returns a negated errno on failure.
  Id listen(Socket bound, int backlog);
  // `address` is numeric; `source` is the local address, or empty.
  Id connect(const std::string& address, int port, const std::string& source);
  // Starts TLS. Call it during kAccepted or kConnected.
  void secure(Id id, std::unique_ptr<Transport> transport);
  // Returns the number of bytes taken. If that is not all, kWritable or kEnded follows.
  size_t write(Id id, std::span<const char> bytes);
  // Closes a connection or a listener. No further event names it.
  void close(Id id);
  // -1 if it is closed.
  [[nodiscard]] int descriptor(Id id) const;

  // Serves the sockets that the poller has reported.
  void run();

 private:
  enum class Phase : uint8_t { kListening, kConnecting, kHandshaking, kOpen };
  struct Endpoint;

  [[nodiscard]] Endpoint* find(Id id) const;
  Id add(Socket socket, Phase phase);
  // Each of these ends with at most one event, after which the endpoint may be gone.
  void accept_one(Endpoint& listener);
  void finish_connecting(Endpoint& endpoint);
  void shake_hands(Endpoint& endpoint);
  void resume_writing(Endpoint& endpoint);
  void receive(Endpoint& endpoint);
  void end(Id id, int error);

  Poller& poller_;
  Owner& owner_;
  const std::span<char> input_;
  std::unordered_map<Id, std::unique_ptr<Endpoint>> endpoints_;
  std::vector<Id> ready_, serving_;  // for the next run(), and in this one
  Id last_id_ = 0;
};

}  // namespace kvasir
