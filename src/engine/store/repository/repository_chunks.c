/* repository_chunks.c - a chunk is named after the serial of its run and a keyed hash of its content. A run that is
 * repeated therefore finds what it has uploaded, and a name that pruning has chosen is never used again. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "alloc.h"
#include "file.h"
#include "keyring.h"
#include "repository_private.h"

static const char *name_chunk(struct repository_run *run, struct bytes content, struct fault *why)
{
	struct repository *r = run->repository;
	uint8_t hash[SHA256_DIGEST_LENGTH];
	struct seal_key keyed;
	uint64_t words[2];

	(void)SHA256(content.p, content.n, hash);
	if (!keyring_derive(r->keys, keyring_newest(r->keys), "backup chunk name", hash, &keyed, why))
		return NULL;
	memcpy(words, keyed.secret, sizeof(words));
	return arena_printf(&r->arena, "data/%s/%0*" PRIu64 "-%016" PRIx64 "%016" PRIx64, run->server,
	                    POINT_SERIAL_DIGITS, run->point.serial, words[0], words[1]);
}

static bool add_chunk(struct repository_run *run, json_t *chunks, struct bytes content, struct fault *why)
{
	struct repository *r = run->repository;
	const char *name = name_chunk(run, content, why);
	const struct object_info *stored = name != NULL ? repository_listed(&run->stored, name) : NULL;
	const uint64_t before = r->uploaded;

	if (name == NULL || (stored == NULL && !repository_write(r, name, content, why)))
		return false;
	(void)json_array_append_new(chunks,
	                            json_pack("{s:s, s:I}", "name", name, "size",
	                                      (json_int_t)(stored != NULL ? stored->size : r->uploaded - before)));
	return true;
}

bool chunks_add(struct repository_run *run, json_t *chunks, struct bytes content, struct fault *why)
{
	for (; content.n > 0; content = bytes_from(content, REPOSITORY_CHUNK)) {
		if (!add_chunk(run, chunks, bytes_sub(content, 0, REPOSITORY_CHUNK), why))
			return false;
	}
	return true;
}

bool chunks_add_file(struct repository_run *run, json_t *chunks, const char *path, struct fault *why)
{
	uint8_t *piece = must_alloc(REPOSITORY_CHUNK);
	int fd = file_open(path, O_RDONLY, 0, why);
	struct stat st = { 0 };
	bool ok = fd >= 0 && (fstat(fd, &st) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s", path));

	for (off_t at = 0; ok && at < st.st_size; at += REPOSITORY_CHUNK) {
		const size_t size = st.st_size - at < REPOSITORY_CHUNK ? (size_t)(st.st_size - at) : REPOSITORY_CHUNK;

		ok = file_pread(fd, piece, size, at, path, why) && add_chunk(run, chunks, bytes_make(piece, size), why);
	}
	file_close(&fd);
	free(piece);
	return ok;
}

bool chunks_are_stored(const struct repository_run *run, const json_t *chunks)
{
	for (size_t i = 0; i < json_array_size(chunks); i++) {
		const json_t *chunk = json_array_get(chunks, i);
		const struct object_info *stored = repository_listed(&run->stored, point_text(chunk, "name"));

		if (stored == NULL || stored->size != point_number(chunk, "size"))
			return false;
	}
	return true;
}

void chunks_note(json_t *chunks, struct map *names)
{
	for (size_t i = 0; i < json_array_size(chunks); i++)
		(void)map_put(names, bytes_of(point_text(json_array_get(chunks, i), "name")), chunks);
}

bool chunks_read(struct repository *r, const json_t *chunks, struct buffer *to, struct fault *why)
{
	for (size_t i = 0; i < json_array_size(chunks); i++) {
		if (!repository_read(r, point_text(json_array_get(chunks, i), "name"), to, why))
			return false;
	}
	return true;
}

bool chunks_read_file(struct repository *r, const json_t *chunks, const char *path, struct fault *why)
{
	int fd = file_open(path, O_WRONLY | O_CREAT | O_EXCL, 0600, why);
	struct buffer content = { 0 };
	bool ok = fd >= 0, is_read = true;
	size_t written;

	for (size_t i = 0, at = 0; ok && i < json_array_size(chunks); i++, at += content.n) {
		buffer_clear(&content);
		is_read = repository_read(r, point_text(json_array_get(chunks, i), "name"), &content, why);
		ok = is_read &&
		     file_pwritev(fd, &(struct iovec){ content.p, content.n }, 1, (off_t)at, path, &written, why);
	}
	if (!ok && is_read)
		why->kind = FAULT_TRANSIENT; /* the local disk has failed, and the backup is not damaged */
	buffer_fini(&content);
	file_close(&fd);
	return ok;
}
