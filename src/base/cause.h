/* cause.h - the causes of temporary errors, and whether another member of the server could do better. Pure.
 *
 * A fault carries its cause to the reply, where a backend reports the name to the frontend (cause_line.h). The frontend
 * uses it to decide whether the error counts against the master. docs/reference/status.md describes each cause. */
#ifndef ROOST_BASE_CAUSE_H
#define ROOST_BASE_CAUSE_H

#include "bytes.h"
#include "fault.h"

enum cause {
	CAUSE_UNNAMED,
	CAUSE_DISK_FULL,
	CAUSE_STORE_FAILED,
	CAUSE_DAMAGED,
	CAUSE_TICKET,
	CAUSE_ARCHIVE,
	CAUSE_DIRECTORY,
	CAUSE_LOOKUP,
	CAUSE_FEW_COPIES,
	CAUSE_NOT_READY,
	CAUSE_MEMORY_LIMIT,
	CAUSE_CONNECTION_LIMIT,
	CAUSE_USER_LIMIT,
	CAUSE_SUSPECT,
	CAUSE_MOVING,
	CAUSE_CONFLICT,
	CAUSE_COUNT,
};

enum cause_scope {
	CAUSE_OF_MASTER, /* another member could do better */
	CAUSE_OF_SITE,   /* the other members would fail too */
	CAUSE_OF_USER,   /* it concerns one user, and is no fault of the service */
};

/* The names are static, and are a part of the protocols. */
const char *cause_name(enum cause cause);
enum cause_scope cause_scope(enum cause cause);
const char *cause_scope_name(enum cause_scope scope);
/* These return false, and leave the result unchanged, if this release does not know NAME. */
bool cause_from_name(struct bytes name, enum cause *cause_r);
bool cause_scope_from_name(struct bytes name, enum cause_scope *scope_r);

/* Give the fault F, which is already filled or NULL, its CAUSE. Returns false always. */
bool fault_set_cause(struct fault *f, enum cause cause);
enum cause fault_cause(const struct fault *f);

#endif
