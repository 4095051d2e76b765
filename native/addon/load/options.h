// What one Driver sends, and where to.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "request.h"

namespace kvasir::load {

struct Options {
  std::string host = "127.0.0.1";
  std::vector<uint16_t> ports{6379};  // the connections take them in turn
  std::string socket;                 // a Unix socket; wins over host and port
  bool mptcp = false;
  uint32_t clients = 50;
  uint32_t pipeline = 1;
  uint64_t requests = 0;  // 0: run for `seconds`
  double seconds = 3;
  double warmup = 0;  // seconds
  uint64_t keyspace = 1'000'000;
  size_t value_size = 64;
  bool sequential = false;
  double zipf = 0;    // the exponent; 0: uniform
  double rate = 0;    // requests per second on a fixed timetable; 0: as fast as replies come
  double drain = 10;  // seconds to wait for replies after the last request
  int cpu = -1;
  bool leave_cpu = false;  // open loop: real-time priority, and sleeps between ticks
  int server_pid = 0;
  uint64_t seed = 1;
  uint64_t print = 0;  // print so many requests instead of sending any
  uint32_t subscribers = 0;
  std::vector<Command> login;   // sent as they are on each new connection, such as AUTH and SELECT
  double login_seconds = 0;     // the limit for connecting, and for each reply until then; 0: none
  std::string tags;             // the values of __tag__, kTagBytes each
  bool stops_at_error = false;  // an error reply or a nil ends the load
  // Publishers wait for subscribers that are behind. An open loop sleeps while no request is due, and gives
  // up the requests that it has not sent a second after the window.
  bool spares_host = false;
  Command subscription{"SUBSCRIBE", "news"};
  std::vector<Command> probe;  // asked every probe_ms; empty: none
  double probe_ms = 10;
  std::vector<Weighted> mix;  // never empty; all of the same number of commands
};

}  // namespace kvasir::load
