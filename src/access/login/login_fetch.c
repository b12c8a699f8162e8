/* login_fetch.c - the reads are made for their side effect: each one requests what is missing. */
#include "login_fetch.h"

#include "domain.h"
#include "login_cluster.h"
#include "login_private.h"
#include "names.h"

static void read_user(struct login *l, struct bytes given)
{
	const struct login_service *s = l->service;
	struct buffer name = { 0 }, stored = { 0 }, inbox = { 0 }, first = { 0 };
	struct names n = names_of(s->config, given, false);

	if (given.n == 0 || given.n > USERS_NAME_MAX || !login_cluster_applies(l, given))
		return;
	n.source = s->mailboxes;
	login_canonical_spell(l, given, &name);
	names_stored_user(&n, buffer_bytes(&name), &stored);
	names_inbox(&n, buffer_bytes(&stored), &inbox);
	(void)s->mailboxes->first(s->mailboxes->arg, buffer_bytes(&inbox), &first);
	(void)login_cluster_has_password(s, buffer_bytes(&name));
	(void)login_cluster_has_imported(l, buffer_bytes(&name), &(struct users_key){ 0 });
	(void)domain_is_admin(s->config, buffer_bytes(&name));
	(void)domain_is_admin(s->config, buffer_bytes(&stored));
	buffer_fini(&name);
	buffer_fini(&stored);
	buffer_fini(&inbox);
	buffer_fini(&first);
}

enum canonical_result login_fetch_users(struct login *l, struct bytes authcid, struct bytes authzid, struct fault *why)
{
	const uint64_t mark = on_demand_mark();

	if (!on_demand_is_active())
		return CANONICAL_DONE;
	read_user(l, authcid);
	if (!bytes_equal(authcid, authzid))
		read_user(l, authzid);
	switch (on_demand_check(&l->fetch, mark)) {
	case ON_DEMAND_COMPLETE:
		return CANONICAL_DONE;
	case ON_DEMAND_RETRY:
		return CANONICAL_WAITS;
	case ON_DEMAND_LATE:
		break;
	}
	(void)fault_set(why, FAULT_TRANSIENT, ON_DEMAND_LATE_TEXT);
	return CANONICAL_UNAVAILABLE;
}

enum canonical_result login_fetch_before_step(struct login *l, struct bytes response, struct fault *why)
{
	struct buffer authcid = { 0 }, authzid = { 0 };
	enum canonical_result result;

	if (!on_demand_is_active())
		return CANONICAL_DONE;
	buffer_add(&authcid, sasl_server_authcid(l->sasl));
	if (authcid.n == 0)
		sasl_server_peek_names(l->sasl, response, &authcid, &authzid);
	result = login_fetch_users(l, buffer_bytes(&authcid), buffer_bytes(&authzid), why);
	buffer_fini(&authcid);
	buffer_fini(&authzid);
	return result;
}
