/* spool.c - one message behind the other. */
#include "spool.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <fcntl.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "file.h"
#include "store_types.h"

#define SPOOL_LEAVES_BYTES (64u << 20) /* for the journal on the same disk */

void spool_init(struct spool *s, const char *dir)
{
	*s = (struct spool){ .dir = dir, .fd = -1 };
}

void spool_clear(struct spool *s)
{
	file_close(&s->fd);
	EVP_MD_CTX_free(s->hash);
	map_fini(&s->by_guid);
	arena_fini(&s->arena);
	spool_init(s, s->dir);
}

/* Not all file systems have O_TMPFILE. */
static bool spool_open(struct spool *s, struct fault *why)
{
	char *path = arena_printf(&s->arena, "%s/spool.XXXXXX", s->dir);

	s->fd = mkostemp(path, O_CLOEXEC);
	return (s->fd >= 0 && unlink(path) == 0) || fault_errno(why, FAULT_OPERATOR, errno, "%s", path);
}

bool spool_begin(struct spool *s, uint64_t size, struct fault *why)
{
	struct statvfs disk;

	if (size > ENTRY_BODY_MAX)
		return fault_set(why, FAULT_LIMIT, "it is larger than 1 GiB");
	if (s->by_guid.n == SPOOL_MESSAGES_MAX)
		return fault_set(why, FAULT_LIMIT, "one push has at most %d messages", SPOOL_MESSAGES_MAX);
	if (s->fd < 0 && !spool_open(s, why))
		return false;
	if (fstatvfs(s->fd, &disk) == 0 && (uint64_t)disk.f_bavail * disk.f_frsize < size + SPOOL_LEAVES_BYTES)
		return fault_set(why, FAULT_OPERATOR, "the disk of the first partition is full");
	if (s->hash == NULL)
		s->hash = EVP_MD_CTX_new();
	s->end = s->start;
	return (s->hash != NULL && EVP_DigestInit_ex(s->hash, EVP_sha1(), NULL) == 1) ||
	       fault_set(why, FAULT_OPERATOR, "OpenSSL does not offer SHA-1");
}

bool spool_add(struct spool *s, struct bytes piece, struct fault *why)
{
	struct iovec v = { (void *)(uintptr_t)piece.p, piece.n };
	const off_t at = (off_t)s->end;
	size_t written;

	(void)EVP_DigestUpdate(s->hash, piece.p, piece.n); /* a failure shows in the result */
	s->end += piece.n;
	return file_pwritev(s->fd, &v, 1, at, s->dir, &written, why);
}

bool spool_end(struct spool *s, struct bytes guid, struct fault *why)
{
	uint8_t said[GUID_SIZE], found[EVP_MAX_MD_SIZE];
	struct spooled *m;

	if (!bytes_read_hex(guid, said, GUID_SIZE) || EVP_DigestFinal_ex(s->hash, found, NULL) != 1 ||
	    memcmp(said, found, GUID_SIZE) != 0)
		return fault_set(why, FAULT_CLIENT, "its bytes have another SHA-1; run reconstruct -G at the source");
	if (spool_find(s, guid) != NULL)
		return true;
	m = arena_alloc(&s->arena, sizeof(*m));
	*m = (struct spooled){ s->start, s->end - s->start };
	(void)map_put(&s->by_guid, bytes_make(said, GUID_SIZE), m);
	s->start = s->end;
	return true;
}

bool spool_end_any(struct spool *s, char guid_r[2 * GUID_SIZE + 1], struct fault *why)
{
	uint8_t found[EVP_MAX_MD_SIZE] = { 0 };
	EVP_MD_CTX *copy = EVP_MD_CTX_new();

	if (copy != NULL && EVP_MD_CTX_copy_ex(copy, s->hash) == 1)
		(void)EVP_DigestFinal_ex(copy, found, NULL); /* spool_end() finds a failure */
	EVP_MD_CTX_free(copy);
	bytes_write_hex(guid_r, bytes_make(found, GUID_SIZE));
	return spool_end(s, bytes_of(guid_r), why);
}

const struct spooled *spool_find(const struct spool *s, struct bytes guid)
{
	uint8_t key[GUID_SIZE];

	return bytes_read_hex(guid, key, GUID_SIZE) ? map_get(&s->by_guid, bytes_make(key, GUID_SIZE)) : NULL;
}

bool spool_read(const struct spool *s, const struct spooled *m, struct arena *a, struct bytes *body_r,
                struct fault *why)
{
	void *body = arena_alloc(a, m->size);

	*body_r = bytes_make(body, m->size);
	return file_pread(s->fd, body, m->size, (off_t)m->offset, s->dir, why);
}
