/* mail_quota.c - the store counts and enforces quotas; this decides who sees and sets them. */
#include "mail_quota.h"

#include "mail_call.h"
#include "quota.h"
#include "view_quotas.h"

bool mail_quota_get(const struct mail_user *u, struct store_view *v, struct bytes root, struct quota *q_r,
                    struct mail_error *e)
{
	enum store_result result;
	acl_rights_t rights;
	struct mailbox m;
	struct fault why;

	if (!names_administers(&u->names, root) && !names_is_owner(&u->names, root, u->names.user) &&
	    !mail_find(u, v, root, MAY_READ_QUOTA, &m, &rights, e))
		return false;
	result = store_view_complete_quota(v, root, q_r, &why);
	if (result == STORE_NO_MAILBOX)
		return mail_allows(MAY_READ_QUOTA, 0, e);
	return result == STORE_OK || mail_fail_with(e, &why);
}

/* Set *NAME to the nearest mailbox at or above it that the user may know of, and check that they may read it. */
static bool find_visible_level(const struct mail_user *u, struct store_view *v, struct bytes *name,
                               struct mail_error *e)
{
	acl_rights_t rights = 0;

	for (struct bytes level = *name; level.n > 0 && (rights & (ACL_LOOKUP | ACL_READ)) == 0;
	     level = names_above(level)) {
		struct mailbox m;
		struct fault why;
		const enum store_result result = store_view_mailbox(v, level, &m, &why);

		if (result == STORE_FAILED)
			return mail_fail_with(e, &why);
		rights = result == STORE_OK ? mail_rights(u, level, m.acl) : 0;
		*name = level;
	}
	return mail_allows(MAY_READ, rights, e);
}

bool mail_quota_of(const struct mail_user *u, struct store_view *v, struct bytes name, struct quota *q_r,
                   struct mail_error *e)
{
	enum store_result result;
	struct fault why;

	if (!names_administers(&u->names, name) && !find_visible_level(u, v, &name, e))
		return false;
	result = store_view_quota_of(v, name, q_r, &why);
	if (result == STORE_OK)
		result = store_view_annotation_quota(v, q_r, &why);
	if (result != STORE_OK)
		q_r->root = BYTES_NONE;
	return result != STORE_FAILED || mail_fail_with(e, &why);
}

/* How little of the resource R must be left for a warning, by Cyrus's keys; 0: that does not matter. */
static uint64_t warning_margin(const struct config *cfg, const struct quota *q, unsigned r)
{
	const uint64_t margin = r == QUOTA_STORAGE   ? config_number(cfg, "quotawarnkb")
	                        : r == QUOTA_MESSAGE ? config_number(cfg, "quotawarnmsg")
	                                             : 0;

	return margin <= q->limits.limit[r] ? margin : 0;
}

static bool is_running_out(const struct config *cfg, const struct quota *q, unsigned r)
{
	const uint64_t margin = warning_margin(cfg, q, r);

	return margin == 0 || q->limits.limit[r] - quota_used(q, r) < margin;
}

uint64_t mail_quota_warning_level(const struct mail_user *u, const struct quota *q, enum quota_resource r)
{
	const uint64_t limit = q->limits.limit[r], margin = warning_margin(u->server->cfg, q, r);
	const uint64_t percent = config_number(u->server->cfg, "quotawarn");
	const uint64_t level = percent >= 100 ? limit : limit / 100 * percent + limit % 100 * percent / 100;

	return margin > 0 && limit - margin > level ? limit - margin : level;
}

double mail_quota_warning(const struct mail_user *u, const struct quota *q)
{
	const struct config *cfg = u->server->cfg;
	double highest = 0;

	for (unsigned r = 0; r < QUOTA_RESOURCES; r++) {
		double percent;

		if (!q->limits.is_limited[r] || q->limits.limit[r] == 0 || quota_used(q, r) > q->limits.limit[r])
			continue;
		percent = (double)quota_used(q, r) * 100 / (double)q->limits.limit[r];
		if (percent > highest && is_running_out(cfg, q, r))
			highest = percent;
	}
	return highest > (double)config_number(cfg, "quotawarn") ? highest : 0;
}

bool mail_quota_may_set(const struct mail_user *u, struct bytes root, struct mail_error *e)
{
	return names_administers(&u->names, root) || mail_fail(e, MAIL_DENIED, "only administrators set limits");
}

void mail_quota_set(const struct mail_user *u, struct bytes root, const struct quota_limits *limits, mail_done_fn *done)
{
	struct submission *sub;
	struct mail_error e;

	if (!mail_quota_may_set(u, root, &e)) {
		mail_refuse(u, &e, done);
		return;
	}
	sub = submission_new(u->client);
	sub->intent.op = INTENT_SET_QUOTA;
	sub->intent.set_quota = (struct intent_set_quota){ arena_copy(&sub->arena, root), *limits, true };
	mail_submit(u, sub, done);
}
