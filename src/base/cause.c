/* cause.c - the table of causes. A released name never changes, and never gets another meaning. */
#include "cause.h"

static const struct cause_row {
	const char *name;
	enum cause_scope scope;
} cause_rows[] = {
	[CAUSE_UNNAMED] = { "unnamed", CAUSE_OF_MASTER },
	[CAUSE_DISK_FULL] = { "disk_full", CAUSE_OF_MASTER },
	[CAUSE_STORE_FAILED] = { "store_failed", CAUSE_OF_MASTER },
	[CAUSE_DAMAGED] = { "damaged", CAUSE_OF_MASTER },
	[CAUSE_TICKET] = { "ticket", CAUSE_OF_MASTER },
	[CAUSE_ARCHIVE] = { "archive", CAUSE_OF_SITE },
	[CAUSE_DIRECTORY] = { "directory", CAUSE_OF_SITE },
	[CAUSE_LOOKUP] = { "lookup", CAUSE_OF_SITE },
	[CAUSE_FEW_COPIES] = { "few_copies", CAUSE_OF_SITE },
	[CAUSE_NOT_READY] = { "not_ready", CAUSE_OF_SITE },
	[CAUSE_MEMORY_LIMIT] = { "memory_limit", CAUSE_OF_SITE },
	[CAUSE_CONNECTION_LIMIT] = { "connection_limit", CAUSE_OF_SITE },
	[CAUSE_USER_LIMIT] = { "user_limit", CAUSE_OF_USER },
	[CAUSE_SUSPECT] = { "suspect", CAUSE_OF_USER },
	[CAUSE_MOVING] = { "moving", CAUSE_OF_USER },
	[CAUSE_CONFLICT] = { "conflict", CAUSE_OF_USER },
};
static_assert(sizeof(cause_rows) / sizeof(cause_rows[0]) == CAUSE_COUNT, "each cause needs a row");

static const char *const cause_scope_names[] = {
	[CAUSE_OF_MASTER] = "master",
	[CAUSE_OF_SITE] = "site",
	[CAUSE_OF_USER] = "user",
};

const char *cause_name(enum cause cause)
{
	return cause_rows[cause].name;
}

enum cause_scope cause_scope(enum cause cause)
{
	return cause_rows[cause].scope;
}

const char *cause_scope_name(enum cause_scope scope)
{
	return cause_scope_names[scope];
}

bool cause_from_name(struct bytes name, enum cause *cause_r)
{
	for (enum cause cause = 0; cause < CAUSE_COUNT; cause++) {
		if (bytes_equal_str(name, cause_name(cause))) {
			*cause_r = cause;
			return true;
		}
	}
	return false;
}

bool cause_scope_from_name(struct bytes name, enum cause_scope *scope_r)
{
	for (enum cause_scope scope = 0; scope <= CAUSE_OF_USER; scope++) {
		if (bytes_equal_str(name, cause_scope_name(scope))) {
			*scope_r = scope;
			return true;
		}
	}
	return false;
}

bool fault_set_cause(struct fault *f, enum cause cause)
{
	if (f != NULL)
		f->cause = (int)cause;
	return false;
}

enum cause fault_cause(const struct fault *f)
{
	return f->cause > 0 && f->cause < CAUSE_COUNT ? (enum cause)f->cause : CAUSE_UNNAMED;
}
