/* users_private.h - the file's form, for auth/ only. */
#ifndef ROOST_AUTH_USERS_PRIVATE_H
#define ROOST_AUTH_USERS_PRIVATE_H

#include "buffer.h"
#include "users.h"

#define USERS_PASSWORD_MAX 1024

struct users_line {
	struct bytes name; /* empty on a comment or blank line */
	struct users_key key;
};

/* Parse one line without its end. False with WHY (no file, no line number). */
bool users_line_parse(struct bytes line, struct users_line *line_r, struct fault *why);
void users_line_write(struct buffer *to, struct bytes name, const struct users_key *key);
/* TEXT is the iterations, the salt and both keys, with the three SEPARATORS between them. */
bool users_key_parse(struct bytes text, const char separators[3], struct users_key *key_r, struct fault *why);
void users_key_write(struct buffer *to, const struct users_key *key);
/* False with WHY: PASSWORD is empty, too long or contains NUL. */
bool users_check_password(struct bytes password, struct fault *why);
/* A key with a new salt. False with WHY: the password is not allowed. */
bool users_key_make(struct bytes password, uint32_t iterations, struct users_key *key_r, struct fault *why);
/* Give *KEY the keys of a SECOND password. False with WHY: it is not allowed. */
bool users_key_add_second(struct users_key *key, struct bytes second, struct fault *why);
/* Whether STORED is the StoredKey of one of KEY's passwords. It takes constant time. */
bool users_key_has_stored(const struct users_key *key, const uint8_t stored[USERS_KEY_SIZE]);
bool users_key_matches(const struct users_key *key, struct bytes password);
/* Fill in StoredKey and ServerKey for the salt and the iterations of *KEY (RFC 5802 section 3). CLIENT_R, unless it is
 * NULL, receives the ClientKey. */
bool users_derive(struct bytes password, struct users_key *key, uint8_t *client_r);
/* Append the lines of the file at PATH to B, except NAME's. A missing file has none. */
bool users_copy_others(const char *path, struct bytes name, struct buffer *b, bool *found_r, struct fault *why);
/* Add or replace NAME's line in the file at PATH. */
bool users_set_key(const char *path, struct bytes name, const struct users_key *key, struct fault *why);
/* SASLprep (RFC 4013) for queries; a string it refuses is left as it is, and so matches only itself. The caller wipes
 * and frees. */
char *users_prepare(struct bytes text);

#endif
