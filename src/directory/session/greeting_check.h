/* greeting_check.h - checks repeatedly whether an IMAP server sends its greeting. Only for the loop's thread. */
#ifndef ROOST_DIRECTORY_GREETING_CHECK_H
#define ROOST_DIRECTORY_GREETING_CHECK_H

#include "conn.h"
#include "cyrus_pair.h"

/* Zero at first. It must not move while a check is running. */
struct greeting_check {
	enum cyrus_check result; /* of the last check that has ended */
	unsigned failures;       /* in a row */
	struct fault why;        /* the last one has failed */
	struct conn *conn;       /* of the running check, or NULL */
	uint64_t started_ms;
};

/* Begins a check of ADDRESS ("host:port"), unless one is running. */
void greeting_check_begin(struct greeting_check *check, struct loop *loop, const char *address);
/* Whether the running check has taken longer than usual. */
bool greeting_check_is_late(const struct greeting_check *check);
/* Whether the failures are more than a short interruption. */
bool greeting_check_is_down(const struct greeting_check *check);
/* Abandons the running check. CHECK can then be freed. */
void greeting_check_cancel(struct greeting_check *check);

#endif
