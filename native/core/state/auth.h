// Authentication: resolves a name and a password to a user.
#pragma once

#include <span>
#include <string>

#include "base/slice.h"

namespace kvasir {

class Core;
struct Client;

// Makes the client that user if the password is right and the user enabled; else counts and logs the failure
// of the running command and leaves the client as it was.
bool authenticate(Core& core, Client& c, Slice user, Slice password);

// Authenticates the client as the first existing user named by its certificate. Without one, its user is
// unchanged.
void authenticate_by_certificate(Core& core, Client& c, std::span<const std::string> names);

// The state of a client that has just connected: the default user, authenticated when that needs no password.
void set_default_user(Core& core, Client& c);

}  // namespace kvasir
