/* groups_system.c - the system's groups, as Cyrus's auth_unix has them: whatever the name service knows. */
#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>

#include "alloc.h"
#include "groups_private.h"

#define GROUPS_MAX 65536
#define TEXT_MAX (16 * 1024 * 1024)

static void *open_system(const struct config *config)
{
	(void)config;
	return NULL;
}

static void close_system(void *own)
{
	(void)own;
}

/* The functions of the name service say ERANGE until SIZE is enough for an entry. */
static bool grow(char **text, size_t *size, int result)
{
	if (result != ERANGE || *size >= TEXT_MAX)
		return false;
	*size *= 2;
	free(*text);
	*text = must_alloc(*size);
	return true;
}

static bool add_group(gid_t id, char **text, size_t *size, struct buffer *names, struct fault *why)
{
	struct group g, *found = NULL;
	int result;

	do
		result = getgrgid_r(id, &g, *text, *size, &found);
	while (grow(text, size, result));
	if (result != 0)
		return fault_errno(why, FAULT_TRANSIENT, result, "cannot read group %u", (unsigned)id);
	if (found != NULL) {
		buffer_add_str(names, g.gr_name);
		buffer_add_u8(names, '\t');
	}
	return true;
}

static bool add_all(const char *user, gid_t first, char **text, size_t *size, struct buffer *names, struct fault *why)
{
	int count = 64;
	gid_t *ids = must_calloc((size_t)count, sizeof(*ids));
	bool ok = true;

	while (getgrouplist(user, first, ids, &count) < 0 && count <= GROUPS_MAX) {
		free(ids);
		ids = must_calloc((size_t)count, sizeof(*ids));
	}
	if (count > GROUPS_MAX)
		ok = fault_set(why, FAULT_OPERATOR, "a user is in more than %d groups", GROUPS_MAX);
	for (int i = 0; i < count && ok; i++)
		ok = add_group(ids[i], text, size, names, why);
	free(ids);
	return ok;
}

static bool find(void *own, struct bytes user, struct buffer *names, struct fault *why)
{
	size_t size = 4096;
	char *name = bytes_to_str(user), *text = must_alloc(size);
	struct passwd p, *found = NULL;
	bool ok = true;
	int result;

	(void)own;
	do
		result = getpwnam_r(name, &p, text, size, &found);
	while (grow(&text, &size, result));
	/* Some name services say so of somebody who is not there. */
	if (result != 0 && result != ENOENT && result != ESRCH)
		ok = fault_errno(why, FAULT_TRANSIENT, result, "cannot look up the user %s", name);
	else if (found != NULL)
		ok = add_all(name, p.pw_gid, &text, &size, names, why);
	free(text);
	free(name);
	return ok;
}

const struct groups_source groups_system = {
	.name = "the system", .open = open_system, .find = find, .close = close_system
};
