// Resolves a host name without blocking the event loop.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace kvasir {

class HostLookup {
 public:
  using Addresses = std::vector<std::string>;

  // The numeric addresses of the host, empty if it has none; nullopt: ask again later. getaddrinfo() cannot
  // be cancelled, so a name waits for an abandoned lookup to end. That limits the threads to one.
  std::optional<Addresses> poll(const std::string& host);
  // Discards the result of the running lookup.
  void abandon() { wanted_ = false; }

 private:
  struct Result;
  std::shared_ptr<Result> running_;  // shared with the thread
  bool wanted_ = false;
};

}  // namespace kvasir
