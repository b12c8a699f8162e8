/* damage_report.h - another process reports damage to the member of a partition, through a file in its directory.
 *
 * The file "damage-report" waits for the member, also for one that is stopped. The member renames it to
 * "damage-report.open", checks what it lists, asks the other members for good copies, and then removes it. A report is
 * only a hint: if one is lost, the member's periodic check finds the damage. */
#ifndef ROOST_STORE_CORE_DAMAGE_REPORT_H
#define ROOST_STORE_CORE_DAMAGE_REPORT_H

#include "number_set.h"
#include "store_types.h"

struct damage_report {
	struct number_set entries, packs;
	bool wants_check; /* of the whole partition, because its index, a checkpoint or the catalog is damaged */
};
void damage_report_fini(struct damage_report *r);

/* Add R to the report in the partition DIR. False with WHY. */
bool damage_report_send(const char *dir, const struct damage_report *r, struct fault *why);
/* Wait until the member has done what it can about the report. False: it is not running, or it takes too long. */
bool damage_report_await(const char *dir);

/* The member's side. Whether a report waits; it only looks up a name. */
bool damage_report_exists(const char *dir);
/* Add the waiting report, and one that a previous process has left open, to R. */
void damage_report_open(const char *dir, struct damage_report *r);
void damage_report_close(const char *dir);

#endif
