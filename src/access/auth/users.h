/* users.h - the built-in credential file: names and SCRAM-SHA-256 keys, no passwords.
 *
 * One user a line, "NAME:SCRAM-SHA-256$ITERATIONS:SALT$STOREDKEY:SERVERKEY" (the form of RFC 5803), '#' starts a
 * comment line. The file is looked at again when it has changed. Format: docs/internals/formats.md "users_file". */
#ifndef ROOST_AUTH_USERS_H
#define ROOST_AUTH_USERS_H

#include <stdint.h>

#include "bytes.h"
#include "config.h"
#include "fault.h"

#define USERS_KEY_SIZE 32
#define USERS_SALT_MAX 64
#define USERS_NAME_MAX 255
#define USERS_ITERATIONS 4096 /* RFC 7677's minimum, which is enough for a generated password */

struct users;

struct users_key {
	uint32_t iterations;
	size_t salt_size;
	uint8_t salt[USERS_SALT_MAX];
	uint8_t stored[USERS_KEY_SIZE]; /* RFC 5802 section 3: StoredKey, ServerKey */
	uint8_t server[USERS_KEY_SIZE];
	/* While a password is replaced, a second one is valid too. It has the same salt and iterations. */
	bool has_second;
	uint8_t second_stored[USERS_KEY_SIZE], second_server[USERS_KEY_SIZE];
};

/* Read PATH, which must exist. NULL with WHY naming the file and line. */
struct users *users_open(const char *path, struct fault *why);
/* Find accounts whatever the ASCII capitals of their names are (user_name.h), from now on. Before other threads ask. */
void users_ignore_case(struct users *u);
/* Read the file again if it has changed or was refused last time (reload_state.h). Any thread. */
void users_refresh(struct users *u);
/* How often the file has been read again, which it is now if that is due. Any thread. */
uint64_t users_version(struct users *u);
/* Find accounts with and without the default domain of CONFIG, which is borrowed. If the file has both forms, each has
 * its own password. Call it before users_ignore_case(), and before other threads ask. */
void users_use_default_domain(struct users *u, const struct config *config);
/* Whether NAME has two accounts, one with the default domain and one without. Any thread. */
bool users_has_both_forms(struct users *u, struct bytes name);
/* For a login process, after users_use_default_domain(): keep a copy of the file beside `login_socket`, with masks in
 * the place of the keys (ticket_key.h). False with WHY. */
bool users_publish_masked(struct users *u, struct fault *why);
/* For its frontend: open that copy, which need not exist yet. */
struct users *users_open_masked(const struct config *config, struct fault *why);
/* Check now whether the file has changed, and not only once a second. Any thread. */
void users_check_now(struct users *u);
const char *users_path(const struct users *u);
/* Sets *U to NULL; NULL is allowed. */
void users_close(struct users **u);

/* Whether PASSWORD is NAME's. An unknown name takes as long as a wrong password; a right one seen before takes
 * microseconds. Comparison is in constant time. Any thread. */
bool users_verify(struct users *u, struct bytes name, struct bytes password);
/* Whether PASSWORD was found to be NAME's before, and still is: at once. False: users_verify() has to say. Any thread.
 */
bool users_was_verified(struct users *u, struct bytes name, struct bytes password);
/* Copy NAME's key. False: no such user. Any thread. */
bool users_lookup(struct users *u, struct bytes name, struct users_key *key_r);
/* The same for an exchange that must not reveal who exists. An unknown NAME gets a key that no password fits, with the
 * iterations of one of the file's users. Its salt and its secret ServerKey are the same on all hosts with this file,
 * until the password of the first user changes. Any thread. */
bool users_lookup_or_fake(struct users *u, struct bytes name, struct users_key *key_r);
/* Whether the file has users without special rights. Any thread. */
bool users_has_ordinary(struct users *u);
/* The same without the programs in `privileged_accounts` and `submitservers`. */
bool users_has_people(struct users *u);

/* Change the file at PATH under its lock file (PATH.lock): make or change NAME with a new password; create the file if
 * missing. The key gets ITERATIONS, or those of the old key if it has more.
 * False with WHY: the name or the password is not allowed (empty, control characters, ':'), or I/O. Blocks. */
bool users_set_password(const char *path, struct bytes name, struct bytes password, uint32_t iterations,
                        struct fault *why);
/* Let SECOND be valid beside the password of NAME, until that is set again. Releases before 0.6.0 cannot read the file
 * meanwhile. */
bool users_add_second_password(const char *path, struct bytes name, struct bytes second, struct fault *why);
/* Remove NAME. False with WHY also where there is no such user. */
bool users_delete(const char *path, struct bytes name, struct fault *why);
/* FROM is TO from now on, with the same password. False with WHY also where there is no FROM, or a TO already. */
bool users_rename(const char *path, struct bytes from, struct bytes to, struct fault *why);
/* NAME as PATH writes it, if it has one account of that user (user_name_same()); else as it is canonical. The
 * caller frees. NULL with WHY: the file is there and cannot be read. */
char *users_spell(const char *path, const struct config *config, struct bytes name, struct fault *why);
/* Whether PATH holds NAME: *found_r. False with WHY where it cannot be read. */
bool users_exists(const char *path, struct bytes name, bool *found_r, struct fault *why);

#endif
