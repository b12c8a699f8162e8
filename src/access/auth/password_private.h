/* password_private.h - what the files that read, create and compute password hashes share. Any thread. */
#ifndef ROOST_AUTH_PASSWORD_PRIVATE_H
#define ROOST_AUTH_PASSWORD_PRIVATE_H

#include "password_hash.h"

#define MAX_ROUNDS 1000000 /* of SHA-crypt, PBKDF2 and SCRAM */
#define MAX_MEMORY_KIB (256u << 10)
#define MAX_ARGON2_WORK_KIB (1u << 20) /* memory times passes */

/* OWASP's Password Storage Cheat Sheet advises these costs, so they are treated as equally strong. */
#define OWASP_ITERATIONS 600000
#define OWASP_BCRYPT_COST 10
#define OWASP_MEMORY_KIB 19456
#define OWASP_WORK_KIB (2 * (uint64_t)OWASP_MEMORY_KIB)

/* The cost of one guess. It is zero for fast digests. */
struct password_cost {
	bool is_scram;
	uint64_t iterations; /* of PBKDF2-HMAC-SHA-256, or their equivalent in other iterated digests */
	uint64_t work_kib;   /* Argon2's memory times its passes, or the equivalent in bcrypt and yescrypt */
	uint64_t memory_kib;
};

/* Zero if HASH is not valid. */
struct password_cost password_hash_cost(struct bytes hash);
/* If HASH is a password in plain text, this appends the password. False with WHY, as password_hash_check(). */
bool password_hash_plain_text(struct bytes hash, struct buffer *to, struct fault *why);

/* password_memory.c */

/* Wait until this process's budget has room for a hash that needs KIB, which is at most MAX_MEMORY_KIB. */
void password_memory_reserve(uint64_t kib);
void password_memory_release(uint64_t kib);

struct argon2_setting {
	bool is_id; /* Argon2id, not Argon2i */
	uint32_t version, memory_kib, passes, lanes;
	uint8_t salt[PASSWORD_HASH_MAX];
	size_t salt_size;
};
/* Compute SIZE bytes within the budget, and only on the calling thread. False with WHY: memory is short. */
bool password_argon2(const struct argon2_setting *s, struct bytes password, uint8_t *result, size_t size,
                     struct fault *why);

#endif
