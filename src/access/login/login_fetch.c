/* login_fetch.c - the reads are made for their side effect: each one requests what is missing. */
#include "login_fetch.h"

#include "domain.h"
#include "login_cluster.h"
#include "login_device.h"
#include "login_factor.h"
#include "login_private.h"
#include "names.h"
#include "permit.h"
#include "registry.h"
#include "registry_position.h"
#include "test_points.h"

static bool trails_frontend(const struct login *l)
{
	return l->relayed != NULL && registry_lacks_position(l->relayed->position, l->fetch.since_ms);
}

static bool needs_fetch(const struct login *l)
{
	return on_demand_is_active() || registry_is_behind() || trails_frontend(l);
}

static bool depends_on_registry(const struct login *l, struct bytes name)
{
	return name.n > 0 && name.n <= USERS_NAME_MAX && login_cluster_applies(l, name);
}

/* On a frontend, the question also requests the interim copy. */
static void await_recent_copy(const struct login *l)
{
	if (!registry_suits(REGISTRY_TO_ADMIT) || trails_frontend(l)) {
		test_reached("login.waits_for_copy");
		on_demand_count_miss();
	}
}

static void read_sealing_state(const struct config *config)
{
	struct permit_context c = { registry_read(), config, NULL };

	(void)permit_needs_serial(&c);
	registry_end(&c.registry);
}

static void read_user(struct login *l, struct bytes given)
{
	const struct login_service *s = l->service;
	struct buffer name = { 0 }, stored = { 0 }, inbox = { 0 }, first = { 0 };
	struct names n = names_of(s->config, given, false);

	login_factor_fetch(l, given);
	login_device_fetch(l, given);
	if (!depends_on_registry(l, given))
		return;
	n.source = s->mailboxes;
	login_canonical_spell(l, given, &name);
	names_stored_user(&n, buffer_bytes(&name), &stored);
	names_inbox(&n, buffer_bytes(&stored), &inbox);
	(void)s->mailboxes->first(s->mailboxes->arg, buffer_bytes(&inbox), &first);
	(void)login_cluster_has_password(s, buffer_bytes(&name));
	(void)login_cluster_has_imported(l, buffer_bytes(&name), &(struct users_key){ 0 }, NULL);
	read_sealing_state(s->config);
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

	if (!needs_fetch(l))
		return CANONICAL_DONE;
	if (on_demand_is_active()) {
		read_user(l, authcid);
		if (!bytes_equal(authcid, authzid))
			read_user(l, authzid);
	} else if (depends_on_registry(l, authcid) ||
	           (l->class->daemons == LOGIN_NO_DAEMONS && depends_on_registry(l, authzid))) {
		await_recent_copy(l);
	}
	switch (on_demand_check(&l->fetch, mark)) {
	case ON_DEMAND_COMPLETE:
		return CANONICAL_DONE;
	case ON_DEMAND_RETRY:
		return CANONICAL_WAITS;
	case ON_DEMAND_LATE:
		break;
	}
	(void)fault_set(why, FAULT_TRANSIENT, ON_DEMAND_LATE_TEXT);
	(void)fault_set_cause(why, CAUSE_DIRECTORY);
	return CANONICAL_UNAVAILABLE;
}

enum canonical_result login_fetch_before_step(struct login *l, struct bytes response, struct fault *why)
{
	struct buffer authcid = { 0 }, authzid = { 0 };
	enum canonical_result result;

	if (!needs_fetch(l))
		return CANONICAL_DONE;
	buffer_add(&authcid, sasl_server_authcid(l->sasl));
	if (authcid.n == 0)
		sasl_server_peek_names(l->sasl, response, &authcid, &authzid);
	result = login_fetch_users(l, buffer_bytes(&authcid), buffer_bytes(&authzid), why);
	buffer_fini(&authcid);
	buffer_fini(&authzid);
	return result;
}
