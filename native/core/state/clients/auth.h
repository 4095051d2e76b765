// Authentication: resolves a name and a password to a user. With acl-select-database, it also selects the
// only database of a user who has just one. A database's port logs in only the users of that database.
#pragma once

#include <span>
#include <string>

#include "base/strings/slice.h"

namespace kvasir {

class Core;
struct Client;

// Authenticates the client as `user` if the password is correct and the user is enabled, and returns nullptr.
// Otherwise leaves the client unchanged, and returns the error.
const char* authenticate(Core& core, Client& c, Slice user, Slice password);

// Authenticates the client as the first existing user named by its certificate. If the certificate names
// none, the client keeps its user.
void authenticate_by_certificate(Core& core, Client& c, std::span<const std::string> names);

// Gives a new client the default user. The client is authenticated if that user needs no password.
void set_default_user(Core& core, Client& c);

// Keeps a client that has run no command in `db`, and decides its login again.
void enter_database_port(Core& core, Client& c, int db);

}  // namespace kvasir
