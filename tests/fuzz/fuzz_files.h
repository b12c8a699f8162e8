/* fuzz_files.h - an input that describes several files. Each begins with the line "@@ NAME". */
#ifndef ROOST_TESTS_FUZZ_FILES_H
#define ROOST_TESTS_FUZZ_FILES_H

#include "arena.h"
#include "file.h"
#include "fuzz.h"
#include "partition_files.h"

#define FUZZ_MAX_PATH 200

/* False: *IN has no further file. */
static inline bool fuzz_take_file(struct bytes *in, struct bytes *name_r, struct bytes *content_r)
{
	*name_r = bytes_sub(fuzz_take_line(in), 3, FUZZ_MAX_PATH);
	*content_r = bytes_sub(*in, 0, bytes_search(*in, BYTES_LIT("@@ ")));
	*in = bytes_from(*in, content_r->n);
	return name_r->n > 0;
}

static inline void fuzz_remove_directory(void *dir)
{
	FUZZ_CHECK(store_remove_tree(dir, FUZZ_MAX_PATH, NULL));
}

/* It is removed with A. */
static inline const char *fuzz_make_directory(struct arena *a)
{
	char *dir = arena_printf(a, "%s/roost-fuzz.XXXXXX", getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp");

	FUZZ_CHECK(mkdtemp(dir) != NULL);
	arena_on_free(a, fuzz_remove_directory, dir);
	return dir;
}

/* It does nothing if NAME is unusable, or could lead out of DIR. */
static inline void fuzz_write_file(struct arena *a, const char *dir, struct bytes name, struct bytes content)
{
	const char *path = arena_printf(a, "%s/%.*s", dir, BYTES_FMT(name));

	if (bytes_search(name, BYTES_LIT("..")) == name.n &&
	    file_make_dirs(arena_printf(a, "%.*s", (int)(strrchr(path, '/') - path), path), 0700, NULL))
		(void)file_replace(path, content, 0600, NULL);
}

#endif
