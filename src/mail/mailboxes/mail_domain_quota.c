/* mail_domain_quota.c - who sees and sets a domain's quota. */
#include "mail_domain_quota.h"

#include "domain_usage.h"
#include "mail_call.h"
#include "registry.h"
#include "strict_accounts.h"

static bool is_domain_of(const struct mail_user *u, struct bytes user, struct bytes domain)
{
	struct buffer own = { 0 };
	const bool is_same = domain_normalize(domain_of_user(u->server->cfg, user), &own, NULL) &&
	                     bytes_equal(buffer_bytes(&own), domain);

	buffer_fini(&own);
	return is_same;
}

/* The record of a domain appears shortly after its first user, so the mailboxes count, too. */
static bool is_known_domain(const struct mail_user *u, struct bytes domain)
{
	struct registry_txn *t = registry_read();
	bool is_known = domain_exists(t, domain) || is_domain_of(u, BYTES_NONE, domain);
	struct store_view *v = is_known ? NULL : mail_view(u, NULL);
	struct buffer users = { 0 };

	registry_end(&t);
	buffer_addf(&users, "%.*s!user", BYTES_FMT(domain));
	is_known = is_known || (v != NULL && store_view_partitions_below(v, buffer_bytes(&users)) != 0);
	store_view_close(&v);
	buffer_fini(&users);
	return is_known;
}

bool mail_domain_quota_may_get(const struct mail_user *u, struct bytes domain, struct mail_error *e)
{
	if (!u->names.is_admin && !(u->names.is_domain_admin && is_domain_of(u, u->names.user, domain)))
		return mail_fail(e, MAIL_DENIED, "you administer only your own domain");
	return is_known_domain(u, domain) || mail_fail(e, MAIL_NO_MAILBOX, "no such domain");
}

struct quota_change {
	struct mail_call call;
	struct loop *loop;
	const struct config *config;
	struct bytes domain;
	bool is_limited;
	uint64_t limit_kb;
};

static bool change_quota(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct quota_change *c = arg;

	if (!accounts_are_kept(t))
		return fault_set(why, FAULT_TRANSIENT, "domains have quotas only after all daemons are upgraded");
	if (!strict_check_domain(t, c->config, c->domain, why))
		return false;
	domain_ensure(t, c->domain);
	domain_set_quota(t, c->domain, c->is_limited ? &c->limit_kb : NULL);
	return true;
}

static void end_change(void *arg)
{
	struct quota_change *c = arg;

	mail_call_end(&c->call);
	loop_release(c->loop);
}

static void quota_changed(void *arg, const struct fault *why)
{
	struct quota_change *c = arg;

	if (why != NULL && why->kind == FAULT_CLIENT)
		(void)mail_fail(&c->call.result.error, MAIL_CANNOT, "%s", why->what);
	else if (why != NULL)
		(void)mail_unavailable(&c->call.result.error, CAUSE_DIRECTORY, why->what);
	loop_post(c->loop, end_change, c);
}

void mail_domain_quota_set(const struct mail_user *u, struct bytes domain, const uint64_t *limit_kb, mail_done_fn *done)
{
	struct quota_change *c;
	struct mail_error e;

	if (!u->names.is_admin)
		(void)mail_fail(&e, MAIL_DENIED, "only administrators of the cluster set a domain's quota");
	if (!u->names.is_admin || !mail_domain_quota_may_get(u, domain, &e)) {
		mail_refuse(u, &e, done);
		return;
	}
	c = mail_call_new(sizeof(*c), u, done);
	c->loop = loop_current();
	c->config = u->names.config;
	c->domain = arena_copy(&c->call.arena, domain);
	c->is_limited = limit_kb != NULL;
	c->limit_kb = limit_kb != NULL ? *limit_kb : 0;
	loop_hold(c->loop);
	registry_update(change_quota, quota_changed, c);
}
