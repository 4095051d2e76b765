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
  // be cancelled, so a new lookup waits for an abandoned one to end. There is thus at most one lookup thread.
  std::optional<Addresses> poll(const std::string& host);
  // Discards the result of the running lookup.
  void abandon() { wanted_ = false; }

 private:
  struct Result;
  std::shared_ptr<Result> running_;  // shared with the thread
  bool wanted_ = false;
};

}  // namespace kvasir
