/* kv_temporary.c - the files are removed as soon as they are open. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "kv.h"

struct kv *kv_open_temporary(const char *purpose, size_t map_size, const char *const *tables, size_t table_count,
                             struct fault *why)
{
	const char *parent = getenv("TMPDIR");
	char *dir = must_printf("%s/roost-%s.XXXXXX", parent != NULL && parent[0] != '\0' ? parent : "/tmp", purpose);
	struct kv *kv = NULL;

	if (mkdtemp(dir) == NULL) {
		(void)fault_errno(why, FAULT_OPERATOR, errno, "%s", dir);
	} else {
		kv = kv_open(dir, map_size, tables, table_count, false, false, why);
		for (size_t i = 0; i < 2; i++) {
			char *path = must_printf("%s/%s", dir, i == 0 ? "data.mdb" : "lock.mdb");

			(void)unlink(path);
			free(path);
		}
		(void)rmdir(dir);
	}
	free(dir);
	return kv;
}
