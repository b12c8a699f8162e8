/* public_seal.h - encryption for the holder of a key file, by processes that have only its public key. It keeps the
 * content secret, but does not show who wrote it (docs/internals/formats.md, "Encryption"). */
#ifndef ROOST_IO_OBJECTS_PUBLIC_SEAL_H
#define ROOST_IO_OBJECTS_PUBLIC_SEAL_H

#include "keyring.h"

struct public_key {
	uint64_t id; /* of the key in its file */
	uint8_t point[32];
};

/* Append the public key of the newest key of the file PATH, as text. False with WHY. */
bool public_key_of_file(const char *path, struct buffer *to, struct fault *why);
/* False: TEXT is not from public_key_of_file(). A checksum detects mistakes in copying it. */
bool public_key_parse(struct bytes text, struct public_key *key_r);

/* Append PLAIN in encrypted form. The same SALT and PLAIN give the same result, so that a writer can recognize
 * unchanged content. Anyone who guesses both can therefore confirm the guess. False with WHY. */
bool public_seal(const struct public_key *key, struct bytes salt, struct bytes plain, struct buffer *to,
                 struct fault *why);
/* The inverse. False with WHY, which distinguishes a missing key from changed data. */
bool public_unseal(struct keyring *k, struct bytes sealed, struct buffer *to, struct fault *why);
/* The id of the key that SEALED needs, or 0. */
uint64_t public_seal_key_id(struct bytes sealed);

#endif
