// Formats a client as a CLIENT LIST line, which log messages also use.
#pragma once

#include <string>

#include "state/core.h"

namespace kvasir {

// The letters of the flags field; "N" if there are none.
std::string client_flags(const Client& c);

// hide_user_data redacts the client and user names, for the log.
std::string client_info(const Core& core, const Client& c, bool hide_user_data);

// The identifying fields of a client, without its state.
std::string client_identity(const Client& c, bool hide_user_data);

}  // namespace kvasir
