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

#define CHUNK_HASH_SIZE 33 /* in hexadecimal digits, with the terminator */

static bool hash_chunk(struct repository *r, uint64_t key, struct bytes content, char hash_r[CHUNK_HASH_SIZE],
                       struct fault *why)
{
	uint8_t digest[SHA256_DIGEST_LENGTH];
	struct seal_key keyed;
	uint64_t words[2];

	(void)SHA256(content.p, content.n, digest);
	if (!keyring_derive(r->keys, key, "backup chunk name", digest, &keyed, why))
		return false;
	memcpy(words, keyed.secret, sizeof(words));
	(void)snprintf(hash_r, CHUNK_HASH_SIZE, "%016" PRIx64 "%016" PRIx64, words[0], words[1]);
	return true;
}

bool chunk_has_name(struct repository *r, uint64_t key, struct bytes content, const char *name)
{
	char hash[CHUNK_HASH_SIZE];

	return hash_chunk(r, key, content, hash, NULL) && bytes_ends(bytes_of(name), bytes_of(hash));
}

struct chunk_upload {
	struct repository *r;
	json_t *chunk; /* used only by the run's thread */
	const char *name;
	struct buffer content;
	uint64_t size;
	bool is_stored;
	struct fault why;
};

static void upload_chunk(void *arg)
{
	struct chunk_upload *u = arg;

	u->is_stored = repository_put(u->r, u->name, buffer_bytes(&u->content), &u->size, &u->why);
	buffer_fini(&u->content);
}

static bool finish_chunk_upload(void *arg, struct fault *why)
{
	struct chunk_upload *u = arg;
	const bool ok = u->is_stored;

	*why = u->why;
	u->r->uploaded += u->size;
	point_set_number(u->chunk, "size", u->size);
	json_decref(u->chunk);
	buffer_fini(&u->content);
	free(u);
	return ok;
}

static bool add_chunk(struct repository_run *run, json_t *chunks, struct bytes content, struct fault *why)
{
	struct repository *r = run->repository;
	const struct object_info *stored;
	char hash[CHUNK_HASH_SIZE];
	struct chunk_upload *u;
	const char *name;
	json_t *chunk;

	if (!hash_chunk(r, keyring_newest(r->keys), content, hash, why))
		return false;
	name = arena_printf(&r->arena, REPOSITORY_CHUNKS "%s/%0*" PRIu64 "-%s", run->server, POINT_SERIAL_DIGITS,
	                    run->point.serial, hash);
	chunk = json_pack("{s:s}", "name", name);
	if (content.n < REPOSITORY_CHUNK)
		point_set_number(chunk, "length", content.n);
	(void)json_array_append_new(chunks, chunk);
	if ((stored = repository_listed(&run->stored, name)) != NULL && !stored->is_offline) {
		point_set_number(chunk, "size", stored->size);
		return true;
	}
	u = must_alloc(sizeof(*u));
	*u = (struct chunk_upload){ .r = r, .chunk = json_incref(chunk), .name = name };
	buffer_add(&u->content, content);
	return transfer_queue_add(&run->uploads, (struct transfer){ upload_chunk, finish_chunk_upload, u, content.n },
	                          why);
}

bool chunks_flush(struct repository_run *run, struct fault *why)
{
	return transfer_queue_wait(&run->uploads, why);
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
		const struct object_info *stored = repository_listed(&run->stored, json_get_text(chunk, "name"));

		if (stored == NULL || stored->is_offline || stored->size != point_number(chunk, "size"))
			return false;
	}
	return true;
}

size_t repository_count_offline(const struct repository_run *run)
{
	size_t count = run->offline;

	for (size_t i = 0; i < run->stored.count; i++)
		count += run->stored.at[i].is_offline;
	return count;
}

void chunks_note(json_t *chunks, struct map *names)
{
	for (size_t i = 0; i < json_array_size(chunks); i++)
		(void)map_put(names, bytes_of(json_get_text(json_array_get(chunks, i), "name")),
		              json_array_get(chunks, i));
}

bool chunks_read(struct repository *r, const json_t *chunks, struct buffer *to, struct fault *why)
{
	for (size_t i = 0; i < json_array_size(chunks); i++) {
		if (!repository_read(r, json_get_text(json_array_get(chunks, i), "name"), to, why))
			return false;
	}
	return true;
}
