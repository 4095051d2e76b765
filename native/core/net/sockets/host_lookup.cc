#include "net/sockets/host_lookup.h"

#include <netdb.h>
#include <sys/socket.h>

#include <atomic>
#include <system_error>
#include <thread>
#include <utility>

namespace kvasir {

namespace {

HostLookup::Addresses resolve_host(const std::string& host, int flags) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0) return {};
  HostLookup::Addresses addresses;
  for (const addrinfo* a = found; a != nullptr; a = a->ai_next) {
    char text[NI_MAXHOST];
    if (getnameinfo(a->ai_addr, a->ai_addrlen, text, sizeof text, nullptr, 0, NI_NUMERICHOST) == 0) {
      addresses.emplace_back(text);
    }
  }
  freeaddrinfo(found);
  return addresses;
}

}  // namespace

struct HostLookup::Result {
  Addresses addresses;
  std::atomic<bool> ready{false};
};

std::optional<HostLookup::Addresses> HostLookup::poll(const std::string& host) {
  if (Addresses numeric = resolve_host(host, AI_NUMERICHOST); !numeric.empty()) return numeric;
  if (running_ != nullptr) {
    if (!running_->ready) return std::nullopt;
    const std::shared_ptr<Result> ended = std::exchange(running_, nullptr);
    if (wanted_) return std::move(ended->addresses);
  }
  auto result = std::make_shared<Result>();
  try {
    std::thread([result, name = host] {
      result->addresses = resolve_host(name, 0);
      result->ready = true;
    }).detach();
  } catch (const std::system_error&) {
    return Addresses();
  }
  running_ = std::move(result);
  wanted_ = true;
  return std::nullopt;
}

}  // namespace kvasir
