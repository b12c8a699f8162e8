/* cyrus_pair.c - the rules for a pair of Cyrus backends (docs/reference/cyrus.md, "A pair of Cyrus backends"). */
#include "cyrus_pair.h"

#include <string.h>

#include "http_url.h"

#define CERTAIN_ROUNDS 3
#define DOUBTFUL_ROUNDS 30
#define CAUGHT_UP_BACKLOG_S 10
#define MAX_BACKLOG_S 60

static bool read_copy_id(struct bytes text, char id_r[CYRUS_COPY_ID_MAX + 1])
{
	if (text.n > CYRUS_COPY_ID_MAX)
		return false;
	for (size_t i = 0; i < text.n; i++) {
		if (!ascii_is_alnum(text.p[i]) && text.p[i] != '-')
			return false;
		id_r[i] = (char)text.p[i];
	}
	id_r[text.n] = '\0';
	return true;
}

bool cyrus_report_parse(struct bytes query, struct cyrus_report *report_r)
{
	const struct bytes role = http_query_value(query, "role");

	*report_r = (struct cyrus_report){ .is_master = bytes_equal_str(role, "master") };
	if (!read_copy_id(http_query_value(query, "copy"), report_r->copy))
		return false;
	if (report_r->is_master)
		return bytes_to_u64(http_query_value(query, "backlog"), INT32_MAX, &report_r->backlog_s);
	report_r->is_complete = report_r->copy[0] != '\0' && http_query_has(query, "complete");
	return bytes_equal_str(role, "replica");
}

static bool is_acting_master(const struct cyrus_member *m)
{
	return m->is_reporting && m->report.is_master;
}

static bool is_acting_replica(const struct cyrus_member *m)
{
	return m->is_reporting && !m->report.is_master;
}

static bool can_take_over(const struct cyrus_member *replica)
{
	return replica->check == CYRUS_GREETED && is_acting_replica(replica) && replica->report.is_complete;
}

/* One sign alone may come from an overload, or from a restart of keepalived, which a failover would only make worse. */
static bool has_failed_long_enough(struct cyrus_outage *outage, const struct cyrus_member *master)
{
	const bool is_greeting = master->check == CYRUS_GREETED && !master->is_late;
	const bool is_lost = !is_greeting && !master->is_reporting;

	if (is_greeting && is_acting_master(master)) {
		*outage = (struct cyrus_outage){ 0 };
		return false;
	}
	outage->doubtful++;
	if (is_lost || master->check == CYRUS_REFUSED)
		outage->certain++;
	else
		outage->certain = 0;
	return outage->certain >= CERTAIN_ROUNDS || outage->doubtful >= DOUBTFUL_ROUNDS;
}

static enum cyrus_decision judge_replication(const struct cyrus_report *master, const struct cyrus_member *replica,
                                             bool is_in_sync)
{
	const bool is_compared = master->copy[0] != '\0';
	const bool is_same_copy = strcmp(master->copy, replica->report.copy) == 0;

	if (is_in_sync) {
		const bool is_replaced = is_acting_replica(replica) && !is_same_copy;

		if (!is_compared || is_replaced || master->backlog_s > MAX_BACKLOG_S)
			return CYRUS_DROP_REPLICA;
		return CYRUS_KEEP;
	}
	if (is_compared && is_same_copy && can_take_over(replica) && master->backlog_s <= CAUGHT_UP_BACKLOG_S)
		return CYRUS_ADD_REPLICA;
	return CYRUS_KEEP;
}

enum cyrus_decision cyrus_pair_decide(struct cyrus_outage *outage, const struct cyrus_member *master,
                                      const struct cyrus_member *replica, bool is_in_sync)
{
	if (is_acting_master(master)) {
		const enum cyrus_decision decision = judge_replication(&master->report, replica, is_in_sync);

		if (decision != CYRUS_KEEP)
			return decision;
	}
	/* A mupdate server that was cut off or stalled has missed both members, so it counts none of that time. */
	if (!is_in_sync || !can_take_over(replica)) {
		*outage = (struct cyrus_outage){ 0 };
		return CYRUS_KEEP;
	}
	return has_failed_long_enough(outage, master) ? CYRUS_FAIL_OVER : CYRUS_KEEP;
}
