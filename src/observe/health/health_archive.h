/* health_archive.h - what members report about the archive. Pure. */
#ifndef ROOST_HEALTH_HEALTH_ARCHIVE_H
#define ROOST_HEALTH_HEALTH_ARCHIVE_H

#include "health.h"

/* Of all partitions of a member. The texts are unchecked, and may be empty. */
struct health_archive {
	bool is_used; /* it has archive_url, or archived mail */
	bool is_available, is_checking;
	bool is_recalling; /* in every partition */
	bool is_check_overdue;
	const char *url, *problem;
	int64_t objects, bytes, unused_bytes, mail_bytes, damaged, checking_s;
	/* The ages of the last complete checks that all objects exist, and of their contents; -1: there was none. */
	int64_t present_age_s, verified_age_s;
};

/* M may be NULL. */
struct health_archive health_archive(const struct health_daemon *m);
/* Whether M has applied all changes of the archive that MASTER reports. */
bool health_archive_is_applied(const struct health_daemon *master, const struct health_daemon *m);
/* "1.2 GB of mail in the archive", and when it was checked; "" if the server has no archive or no master. It lives as
 * long as H. */
const char *health_archive_text(struct health *h, const struct health_server *s);

#endif
