/* cyrus_pair.h - decides when a pair of Cyrus backends fails over, and whether its replica is in sync. Pure.
 *
 * There are two sources of facts. The mupdate server checks each member's IMAP port. Each member's keepalived runs
 * packaging/cyrus-member, which sends a report every second. Nothing is decided for a pair without reports, because its
 * address and its replication would not follow. */
#ifndef ROOST_DIRECTORY_CYRUS_PAIR_H
#define ROOST_DIRECTORY_CYRUS_PAIR_H

#include <stdint.h>

#include "bytes.h"

#define CYRUS_COPY_ID_MAX 64
#define CYRUS_ROUND_MS 1000

enum cyrus_check {
	CYRUS_UNCHECKED,
	CYRUS_GREETED,
	CYRUS_REFUSED, /* the check has failed quickly */
	CYRUS_SILENT,  /* it has timed out, as at a lost host, or at a Cyrus that hangs or has reached maxchild */
};

struct cyrus_report {
	bool is_master; /* the member acts as one */
	/* A replica's id, which is new after each time as master and with each new disk; empty until it has saved its
	 * own mail. A master reports the id of the replica that it has compared completely. */
	char copy[CYRUS_COPY_ID_MAX + 1];
	bool is_complete;   /* a replica has learned that its master has compared it */
	uint64_t backlog_s; /* a master: the age of the oldest change that it has not replicated */
};

struct cyrus_member {
	enum cyrus_check check; /* the last result */
	bool is_late;           /* the running check has taken longer than usual */
	bool is_reporting;      /* REPORT is recent */
	struct cyrus_report report;
};

/* Reads the query of a report. Returns false if it is malformed. */
bool cyrus_report_parse(struct bytes query, struct cyrus_report *report_r);

enum cyrus_decision { CYRUS_KEEP, CYRUS_FAIL_OVER, CYRUS_ADD_REPLICA, CYRUS_DROP_REPLICA };

/* For how many rounds the master has failed while the replica could have served. Zero at first. */
struct cyrus_outage {
	unsigned certain, doubtful;
};

/* Call it every CYRUS_ROUND_MS. IS_IN_SYNC: the term lists the replica. */
enum cyrus_decision cyrus_pair_decide(struct cyrus_outage *outage, const struct cyrus_member *master,
                                      const struct cyrus_member *replica, bool is_in_sync);

#endif
