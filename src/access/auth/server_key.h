/* server_key.h - lets a daemon or a command log in at a backend without giving it anything that works elsewhere. Any
 * thread.
 *
 * The lines of a server's users_file have a salt that is derived from the server's name. A *server key* is SCRAM's
 * ClientKey (RFC 5802 section 3) for that salt, and is sent in the place of the password. The password still works. */
#ifndef ROOST_ACCESS_AUTH_SERVER_KEY_H
#define ROOST_ACCESS_AUTH_SERVER_KEY_H

#include "buffer.h"
#include "users.h"

#define SERVER_KEY_PREFIX "roost-key~"
#define SERVER_KEY_LENGTH (sizeof(SERVER_KEY_PREFIX) - 1 + 2 * USERS_KEY_SIZE)

struct server_key {
	char text[SERVER_KEY_LENGTH + 1];
};

/* The first call for a server and a password takes a few milliseconds. */
struct server_key server_key_make(const char *server, const char *password);
bool server_key_matches(const struct users_key *line, struct bytes given);

/* Whether C is the configuration of a backend with `restrict_backends`. */
bool server_file_is_required(const struct config *c);
/* False with WHY: such a backend could not check server keys, or has an account that opens other servers' mail. */
bool server_key_check_config(const struct config *c, struct fault *why);
/* Like users_set_password(), for the file of SERVER. The hash is quick, so the password must be a generated one. */
bool server_file_set_password(const char *path, const char *server, struct bytes name, struct bytes password,
                              struct fault *why);
/* The same, but append the line to TO. A SECOND password is valid too, unless it is empty. */
bool server_file_add_line(struct buffer *to, const char *server, struct bytes name, struct bytes password,
                          struct bytes second, struct fault *why);

#endif
