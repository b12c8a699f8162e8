/* ticket_key.h - the keys that are derived from `ticket_key`, and the masks of password hashes. Any thread.
 *
 * A frontend ends a session when its password changes, so it needs a value that changes with the hash. A plain digest
 * of the hash would let it test guesses, because SCRAM reveals the salt. A *mask* is a keyed digest. */
#ifndef ROOST_ACCESS_AUTH_TICKET_KEY_H
#define ROOST_ACCESS_AUTH_TICKET_KEY_H

#include "buffer.h"
#include "config.h"
#include "secret_digest.h"
#include "users.h"

/* Checks `ticket_key` and `frontend_accounts`. */
bool ticket_key_check_config(const struct config *c, struct fault *why);
/* Derive the key of one ticket from the word of `ticket_key` at INDEX. False: there is no such word. */
bool ticket_key_derive(const struct config *c, size_t index, struct bytes salt, uint8_t key_r[SECRET_DIGEST_SIZE]);
/* A number that only login processes can compute. Their workers' tickets have it, because backends know the key. */
uint64_t ticket_worker_proof(const struct config *c);
/* Append "ticket_keys" with a public id of each word to a JSON object, if the key is set. */
void ticket_key_json(const struct config *c, struct buffer *to);

/* A number that identifies a stored password, and is never 0. For a masked password it is the mask. A line of
 * users_file keeps its number when it is imported into the cluster. */
uint64_t password_print_of_hash(struct bytes hash);
uint64_t password_print_of_key(const struct users_key *key);

/* Returns 0 for a PRINT of 0. */
uint64_t password_mask(const struct config *c, uint64_t print);
/* Whether two masks are known to be of different passwords. Masks from different keys cannot be compared. */
bool password_masks_differ(uint64_t a, uint64_t b);
/* The forms that a frontend stores. No password matches them. */
void password_mask_hash(const struct config *c, struct bytes hash, struct buffer *to);
struct users_key password_mask_key(const struct config *c, const struct users_key *key);

#endif
