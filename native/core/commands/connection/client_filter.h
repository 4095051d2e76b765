// The filters of CLIENT LIST and CLIENT KILL: [NOT-]ID, TYPE, ADDR, LADDR, USER, FLAGS, NAME, LIB-NAME,
// LIB-VER, DB, CAPA, IP, and SKIPME, MAXAGE, IDLE. A client matches when it passes every filter that was
// given; a filter given twice keeps its last value, except for the ids, which accumulate.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "state/core.h"

namespace kvasir {

class ClientFilter {
 public:
  // Takes the arguments from `first` on. False: an error was replied.
  bool parse(Call& call, int first);
  // The old form of CLIENT KILL.
  void set_addr(Slice addr) { is_.addr = addr; }
  void set_skip_me(bool skip) { skip_me_ = skip; }

  // The matching clients, in the order of their ids. The filter points into the arguments of the call that it
  // was parsed from.
  [[nodiscard]] std::vector<Client*> select(const Call& call) const;

 private:
  // The terms of the positive filters, or of the NOT- filters.
  struct Terms {
    std::optional<std::set<uint64_t>> ids;
    std::optional<ClientClass> type;
    std::optional<Slice> addr, laddr, flags, name, lib_name, lib_ver, capa, ip;
    const User* user = nullptr;
    int db = -1;
  };
  bool parse_term(Call& call, Slice word, bool negative, int* at);
  [[nodiscard]] bool matches(const Core& core, const Client& c, const Client& me) const;
  // Whether any given term evaluates to `value` for the client.
  static bool any(const Terms& t, const Client& c, bool value);

  Terms is_, not_;
  int64_t max_age_s_ = 0, idle_s_ = 0;  // 0: any
  bool skip_me_ = false;
};

}  // namespace kvasir
