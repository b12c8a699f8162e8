/* stop_note.c - the file NAME.note in `configdirectory` has a hash, and then the content. The hash covers the content
 * and everything that it depends on. */
#include "stop_note.h"

#include <stdlib.h>
#include <unistd.h>
#include <xxhash.h>

#include "alloc.h"
#include "cursor.h"
#include "file.h"
#include "registry_link.h"
#include "version.h"

#define MAX_NOTE_BYTES (64u << 20)

/* A running daemon adopts settings of the site, which the next process does not have yet when it takes the note. */
static uint64_t hash_of_first_config(const struct config *config)
{
	static uint64_t hash;
	struct buffer packed = { 0 };

	if (hash == 0) {
		config_pack(config, &packed);
		hash = XXH64(packed.p, packed.n, 0);
	}
	buffer_fini(&packed);
	return hash;
}

static bool hash_note(const struct config *config, struct bytes state, struct bytes content, uint64_t *hash_r)
{
	struct registry_txn *t = registry_read();
	uint64_t digests[REGISTRY_BUCKETS];
	const bool ok = registry_digests(t, digests);
	struct buffer basis = { 0 };

	registry_end(&t);
	buffer_add(&basis, bytes_make(digests, sizeof(digests)));
	buffer_add_str(&basis, roost_version);
	buffer_add_bytes32(&basis, state);
	buffer_add_u64le(&basis, hash_of_first_config(config));
	*hash_r = XXH64(content.p, content.n, XXH64(basis.p, basis.n, 0));
	buffer_fini(&basis);
	return ok;
}

/* NULL: this daemon has no place for notes. */
static char *note_path(const struct config *config, const char *name)
{
	const char *directory = config_string(config, "configdirectory");

	return directory != NULL ? must_printf("%s/%s.note", directory, name) : NULL;
}

void stop_note_write(const struct config *config, const char *name, struct bytes state, struct bytes content)
{
	char *path = note_path(config, name);
	struct buffer note = { 0 };
	struct fault why;
	uint64_t hash;

	if (path != NULL && hash_note(config, state, content, &hash)) {
		buffer_add_u64le(&note, hash);
		buffer_add(&note, content);
		(void)file_replace(path, buffer_bytes(&note), 0600, &why);
	}
	buffer_fini(&note);
	free(path);
}

bool stop_note_take(const struct config *config, const char *name, struct bytes state, struct buffer *to)
{
	char *path = note_path(config, name);
	uint64_t stored, expected;
	struct fault why;
	const bool is_read = path != NULL && file_read_all(path, MAX_NOTE_BYTES, to, NULL, &why);
	struct cursor c = cursor_of(buffer_bytes(to));
	const bool is_valid = is_read && cursor_u64le(&c, &stored) &&
	                      hash_note(config, state, cursor_rest(&c), &expected) && stored == expected;

	(void)hash_of_first_config(config); /* also without a note */
	/* It may name users who are purged later. */
	if (path != NULL)
		(void)unlink(path);
	if (is_valid)
		buffer_drop_front(to, sizeof(stored));
	else
		buffer_clear(to);
	free(path);
	return is_valid;
}
