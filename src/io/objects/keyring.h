/* keyring.h - the keys of a key file, and authenticated encryption with them (docs/internals/formats.md, "Encryption").
 *
 * Each object is encrypted with AES-256-GCM under a key of its own, which is derived from a key of the file and a
 * random salt. The file is read again when it has changed; if it is unusable then, the earlier keys remain. Any thread
 * that may wait for a disk. */
#ifndef ROOST_OBJECTS_KEYRING_H
#define ROOST_OBJECTS_KEYRING_H

#include "buffer.h"
#include "fault.h"

#define KEY_FILE_SIZE_MAX 65536
#define SEAL_SALT_SIZE 16
#define SEAL_TAG_SIZE 16

struct keyring;

/* PATH has one key of 64 hexadecimal digits on each line, the newest first. With ALLOWS_NO_KEY, the oldest key is one
 * of zeros, which protects nothing, and PATH may be NULL. NULL with WHY, which names the line. */
struct keyring *keyring_open(const char *path, bool allows_no_key, struct fault *why);
/* Sets *K to NULL; NULL is allowed. */
void keyring_close(struct keyring **k);
/* The id of the newest key. An id is never 0, and reveals nothing about its key. */
uint64_t keyring_newest(struct keyring *k);
/* False with WHY: the file has become unusable, so the earlier keys are still in use. */
bool keyring_is_current(struct keyring *k, struct fault *why);

/* The key of one object. */
struct seal_key {
	uint8_t secret[32];
};
/* PURPOSE is a constant that separates kinds of objects. False with WHY, which names the file: it lacks the key ID. */
bool keyring_derive(struct keyring *k, uint64_t id, const char *purpose, const uint8_t salt[SEAL_SALT_SIZE],
                    struct seal_key *key_r, struct fault *why);

/* Append PLAIN in encrypted form, followed by its tag. A NONCE is used only once with a key. These two never wait. */
void seal_block(const struct seal_key *key, uint64_t nonce, struct bytes plain, struct buffer *to);
/* The inverse. False: SEALED was changed, or has another key or nonce; TO is unchanged. */
bool unseal_block(const struct seal_key *key, uint64_t nonce, struct bytes sealed, struct buffer *to);

/* Append a complete object with the content PLAIN, under the newest key. It can be opened only under NAME. */
void keyring_seal(struct keyring *k, const char *name, struct bytes plain, struct buffer *to);
/* The inverse. False with WHY, which distinguishes a missing key from a changed object; TO is unchanged. */
bool keyring_unseal(struct keyring *k, const char *name, struct bytes sealed, struct buffer *to, struct fault *why);
/* Append what SEALED decrypts to, followed by some arbitrary bytes, although it may be damaged or truncated. Anyone may
 * have changed the result, so the caller uses only the parts that it can authenticate. False: its key is unknown. */
bool keyring_decrypt_unverified(struct keyring *k, const char *name, struct bytes sealed, struct buffer *to);
/* The id of the key that SEALED needs; 0: it is not from keyring_seal(). */
uint64_t sealed_key_id(struct bytes sealed);

#endif
