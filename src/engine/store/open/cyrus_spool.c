/* cyrus_spool.c - a spool has "stage." at its top, and "cyrus.header" or messages such as "17." in each mailbox. */
#include "cyrus_spool.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "store_identity.h"
#include "words.h"

#define SPOOL_DEPTH_MAX 8 /* domain/e/example.org/f/user/fred */
#define SPOOL_NAMES_MAX 10000

static bool is_spool_name(const char *name)
{
	size_t digits = strspn(name, "0123456789");

	return (digits > 0 && strcmp(name + digits, ".") == 0) ||
	       words_have(BYTES_LIT("stage. sync. cyrus.header cyrus.index"), bytes_of(name));
}

static bool holds_spool(const char *dir, unsigned depth, size_t *names)
{
	DIR *d = depth < SPOOL_DEPTH_MAX ? opendir(dir) : NULL;
	const struct dirent *e;
	bool does = false;

	if (d == NULL)
		return false;
	while (!does && ++*names < SPOOL_NAMES_MAX && (e = readdir(d)) != NULL) {
		char *below = must_printf("%s/%s", dir, e->d_name);

		does = is_spool_name(e->d_name) || (e->d_name[0] != '.' && holds_spool(below, depth + 1, names));
		free(below);
	}
	(void)closedir(d);
	return does;
}

static bool lies_in_spool(const char *dir)
{
	char *real = realpath(dir, NULL);
	struct bytes path = bytes_of(real != NULL ? real : dir);
	bool does = false;

	while (!does && path.n > 0) {
		char *stage = must_printf("%.*s/stage.", BYTES_FMT(path));
		size_t slash = bytes_rfind(path, '/');

		does = access(stage, F_OK) == 0;
		path.n = slash < path.n ? slash : 0;
		free(stage);
	}
	free(real);
	return does;
}

bool cyrus_spool_check_dir(const char *dir, struct fault *why)
{
	size_t names = 0;

	return store_has_journal(dir) || !(lies_in_spool(dir) || holds_spool(dir, 0, &names)) ||
	       fault_set(why, FAULT_OPERATOR,
	                 "the directory is part of a Cyrus spool, which Roost neither reads nor writes: keep the "
	                 "partition's name, give it an empty directory, and move the mail there (docs/migration.md)");
}

bool cyrus_spool_check(const struct config *c, struct fault *why)
{
	const char *name, *dir;
	bool ok = true;

	for (size_t i = 0; ok && config_family(c, "partition-", i, &name, &dir); i++) {
		char *key = must_printf("partition-%s", name);

		ok = cyrus_spool_check_dir(dir, why) || config_fault(c, key, why, "%s", why->what);
		free(key);
	}
	return ok;
}
