/* spool.h - messages that were sent, until records say where they belong: a file without a name, so that a crash leaves
 * nothing. All functions block. */
#ifndef ROOST_BACKEND_RECEIVE_SPOOL_H
#define ROOST_BACKEND_RECEIVE_SPOOL_H

#include <openssl/evp.h>

#include "arena.h"
#include "fault.h"
#include "map.h"

#define GUID_SIZE 20
#define SPOOL_MESSAGES_MAX 10000000

struct spooled {
	uint64_t offset, size;
};

struct spool {
	const char *dir; /* borrowed */
	int fd;
	uint64_t start, end; /* of the message that is being added */
	EVP_MD_CTX *hash;
	struct map by_guid; /* struct spooled, in ARENA */
	struct arena arena;
};

void spool_init(struct spool *s, const char *dir);
/* Free all; it stays usable. */
void spool_clear(struct spool *s);
/* Add a message in pieces. GUID is in hexadecimal, and must be its SHA-1. */
bool spool_begin(struct spool *s, uint64_t size, struct fault *why);
bool spool_add(struct spool *s, struct bytes piece, struct fault *why);
bool spool_end(struct spool *s, struct bytes guid, struct fault *why);
/* The same where the sender gives no GUID. */
bool spool_end_any(struct spool *s, char guid_r[2 * GUID_SIZE + 1], struct fault *why);
/* NULL: it is not here. */
const struct spooled *spool_find(const struct spool *s, struct bytes guid);
bool spool_read(const struct spool *s, const struct spooled *m, struct arena *a, struct bytes *body_r,
                struct fault *why);

#endif
