/* role_naming.c - a daemon that disagrees with the site keeps checking whether all others now agree with it, because
 * the removal of a daemon changes no record. */
#include "role_naming.h"

#include "acl_inherit.h"
#include "backend_wall.h"
#include "json.h"
#include "log.h"
#include "lookup_rules.h"
#include "naming.h"
#include "older_daemons.h"
#include "registry.h"
#include "roster_query.h"
#include "runner.h"
#include "separation.h"
#include "strict_accounts.h"
#include "user_name.h"

#define NAMING_CHECK_MS 1000
#define NAMING_SETTLED_MS 60000

/* A process has one role and one registry. */
static struct {
	struct role *role;
	struct buffer name; /* of this daemon's record */
	atomic_bool is_published, is_unconfirmed;
	json_t *inherited; /* the record whose rules the mupdate server uses */
	bool has_reported;
} naming;

static bool find_dissenter(void *found, struct bytes name, const json_t *record)
{
	*(bool *)found = !bytes_equal(name, buffer_bytes(&naming.name)) &&
	                 naming_differs(record, naming.role->config, NULL) &&
	                 roster_may_have(naming.role->roster, name);
	return !*(bool *)found;
}

static bool awaits_confirmation(struct registry_txn *t)
{
	struct account orphan;

	return naming_needs_confirmation(t, registry_peek(t, NAMING_RECORDS, buffer_bytes(&naming.name)), &orphan);
}

/* The first rules are a backend's, because its mailboxes are stored under them. A restricted one leaves later changes
 * to the login processes. */
static bool should_adopt(struct registry_txn *t)
{
	const json_t *site = naming_of_site(t);
	bool has_dissenter = false;

	if (site == NULL)
		return naming.role->class->kind == ROSTER_MEMBER;
	if (!naming_differs(site, naming.role->config, NULL) || awaits_confirmation(t) ||
	    backend_wall_restricts(t, naming.role->config))
		return false;
	registry_list(t, NAMING_RECORDS, BYTES_NONE, BYTES_NONE, find_dissenter, &has_dissenter);
	return !has_dissenter;
}

static bool find_strict_daemon(void *found, struct bytes name, const json_t *record)
{
	*(bool *)found = json_get_flag(record, NAMING_STRICT) && !bytes_equal(name, buffer_bytes(&naming.name)) &&
	                 roster_may_have(naming.role->roster, name);
	return !*(bool *)found;
}

/* A strict daemon makes the site strict, and the last one that is no longer strict ends that. */
static bool should_switch_strictness(struct registry_txn *t)
{
	const json_t *site = naming_of_site(t);
	bool is_strict = strict_accounts(naming.role->config);

	if (!is_strict && backend_wall_restricts(t, naming.role->config))
		return false;
	if (!is_strict && json_get_flag(site, NAMING_STRICT))
		registry_list(t, NAMING_RECORDS, BYTES_NONE, BYTES_NONE, find_strict_daemon, &is_strict);
	return site != NULL && is_strict != json_get_flag(site, NAMING_STRICT);
}

static bool keeps_admins_mail_private(const struct role *r)
{
	return acl_keeps_admins_mail_private(r->config, r->class->kind == ROSTER_MEMBER);
}

/* Whether a person can log in at this frontend only with a password that the cluster stores. */
static bool has_only_cluster_logins(const struct role *r)
{
	static const char *const other_ways[] = { "oauth_jwks_file", "oauth_jwks_url", "oauth_introspection_url",
		                                  "tls_login_ca_file" };

	if (r->class->kind != ROSTER_FRONTEND || r->users == NULL || users_has_people(r->users))
		return false;
	for (size_t i = 0; i < sizeof(other_ways) / sizeof(other_ways[0]); i++) {
		if (config_string(r->config, other_ways[i]) != NULL)
			return false;
	}
	if (!bytes_equal_str(bytes_of(config_string(r->config, "account_source")), "none"))
		return false;
	return !bytes_equal_str(bytes_of(config_string(r->config, "sasl_pwcheck_method")), "saslauthd");
}

static bool has_published_reloadable_keys(struct registry_txn *t)
{
	const struct config *config = naming.role->config;
	const json_t *own = registry_peek(t, NAMING_RECORDS, buffer_bytes(&naming.name));

	if (naming.role->class->kind == ROSTER_FRONTEND && !lookup_rules_are_in(t, own, config))
		return false;
	if (naming.role->class->kind == ROSTER_FRONTEND && !older_daemons_are_in(t, own))
		return false;
	if (json_get_flag(own, NAMING_ONLY_CLUSTER_LOGINS) != has_only_cluster_logins(naming.role))
		return false;
	return json_get_flag(own, NAMING_STRICT) == strict_accounts(config) &&
	       json_get_flag(own, NAMING_ADMINS_MAIL_PRIVATE) == keeps_admins_mail_private(naming.role);
}

static bool publish_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct config *config = naming.role->config;
	json_t *own = registry_edit(t, NAMING_RECORDS, buffer_bytes(&naming.name));

	(void)arg;
	if (naming.role->class->kind == ROSTER_FRONTEND)
		lookup_rules_write(t, own, config); /* first, because it notes whether the record is new */
	if (naming_differs(own, config, NULL))
		registry_set_flag(own, NAMING_CONFIRMED, false);
	naming_write(own, config);
	registry_set_text(own, NAMING_ORPHAN, naming_find_orphan(t, own));
	registry_set_flag(own, NAMING_KNOWS_GROUPS_AND_DOMAINS, true);
	registry_set_flag(own, NAMING_KNOWS_ACCESS_RULES, true);
	registry_set_flag(own, NAMING_KNOWS_APPROVALS, true);
	registry_set_flag(own, NAMING_KNOWS_BACKUP_MAPS, true);
	registry_set_flag(own, NAMING_KNOWS_COLLEAGUES, true);
	registry_set_flag(own, NAMING_KNOWS_MAIL_RULES, true);
	registry_set_flag(own, NAMING_KNOWS_PASSLIB_HASHES, true);
	registry_set_flag(own, NAMING_KNOWS_DEVICES, true);
	registry_set_flag(own, NAMING_KNOWS_DISCARDS, true);
	registry_set_flag(own, NAMING_KNOWS_DOMAIN_EXPIRY, true);
	registry_set_flag(own, NAMING_KNOWS_SEND_AS, true);
	older_daemons_write(t, own);
	registry_set_flag(own, NAMING_RESTRICTS_BACKENDS,
	                  (naming.role->class->kind == ROSTER_MEMBER || is_login_process(config)) &&
	                          config_switch(config, "restrict_backends"));
	registry_set_flag(own, NAMING_STRICT, strict_accounts(config));
	registry_set_flag(own, NAMING_ADMINS_MAIL_PRIVATE, keeps_admins_mail_private(naming.role));
	registry_set_flag(own, NAMING_ONLY_CLUSTER_LOGINS, has_only_cluster_logins(naming.role));
	if (should_adopt(t))
		naming_adopt(t, config);
	if (should_switch_strictness(t))
		naming_set_strict(t, strict_accounts(config));
	return !registry_has_failed(t, why);
}

static void rules_published(void *arg, const struct fault *why)
{
	(void)arg;
	if (why == NULL)
		naming.is_published = true;
}

static void report_disagreement(void)
{
	struct buffer rules = { 0 };
	const bool disagrees = naming_disagrees(naming.role->config, &rules);

	if (disagrees && !naming.has_reported)
		log_event(LOG_WARNING, "role.naming.differs", LOG_BYTES("site", buffer_bytes(&rules)));
	else if (!disagrees && naming.has_reported)
		log_event(LOG_INFO, "role.naming.agrees");
	naming.has_reported = disagrees;
	buffer_fini(&rules);
}

static void inherit_rules(const json_t *site)
{
	if (site == NULL || json_equal(site, naming.inherited))
		return;
	naming_inherit(naming.role->config, site);
	json_decref(naming.inherited);
	naming.inherited = json_deep_copy(site);
}

/* Whether only a change of the site's record or of the configuration can require an update. */
static bool agrees_with_site(const json_t *site)
{
	return site != NULL && !naming_differs(site, naming.role->config, NULL) &&
	       json_get_flag(site, NAMING_STRICT) == strict_accounts(naming.role->config);
}

static void check_naming(struct runner_job *job)
{
	struct registry_txn *t;
	bool needs_update = false, is_settled;

	t = registry_read();
	if (naming.role->class->kind == ROSTER_MUPDATE)
		inherit_rules(naming_of_site(t));
	else if (!role_is_separated(naming.role)) /* otherwise its login process publishes the rules */
		needs_update = !naming.is_published || should_adopt(t) || !has_published_reloadable_keys(t) ||
		               should_switch_strictness(t);
	if (naming.role->class->kind == ROSTER_FRONTEND)
		lookup_rules_refresh(naming.role, t);
	naming.is_unconfirmed = naming.is_published && awaits_confirmation(t);
	is_settled = naming.role->class->kind == ROSTER_MUPDATE ||
	             (!needs_update && agrees_with_site(naming_of_site(t)));
	if (naming.role->class->kind == ROSTER_FRONTEND && !older_daemons_refresh(t))
		is_settled = false;
	registry_end(&t);
	runner_wake(job, is_settled ? NAMING_SETTLED_MS : NAMING_CHECK_MS);
	if (needs_update && registry_can_update() && !role_is_draining(naming.role))
		runner_update(job, publish_rules, rules_published, NULL);
	else if (naming.is_published)
		report_disagreement();
}

static void start_naming(struct runner_job *job)
{
	struct role *r = job->arg;

	naming.role = r;
	if (r->class->kind == ROSTER_MEMBER)
		user_name_lower(bytes_of(config_string(r->config, "servername")), &naming.name);
	buffer_add_u8(&naming.name, '/');
	buffer_add(&naming.name, bytes_of(config_string(r->config, "member")));
	older_daemons_start(r, buffer_bytes(&naming.name));
	runner_wake_now(job);
	if (r->class->kind != ROSTER_MUPDATE)
		naming_watch(r->config);
}

struct runner_job naming_job = {
	.name = "naming",
	.processes = RUNS_EVERYWHERE,
	.run = check_naming,
	.start = start_naming,
	.reload = runner_wake_now,
	.runs_offline = true,
	.on_records = { SITE_RECORDS, NAMING_RECORDS, EXTERNAL_RECORDS },
};

static void naming_change_json(const struct config *config, struct buffer *to)
{
	struct registry_txn *t = registry_read();
	json_t *own = json_object();
	struct buffer change = { 0 };

	naming_write(own, config);
	if (naming_describe_change(naming_of_site(t), own, &change))
		json_key_string(to, "naming_change", buffer_bytes(&change));
	buffer_fini(&change);
	json_decref(own);
	registry_end(&t);
}

void role_naming_json(const struct role *r, struct buffer *to)
{
	struct buffer rules = { 0 };

	json_key_bool(to, "admin_mail_private", keeps_admins_mail_private(r));
	if (naming_disagrees(r->config, &rules)) {
		json_key_string(to, "site_naming", buffer_bytes(&rules));
		naming_change_json(r->config, to);
		json_key_bool(to, "naming_unconfirmed", naming.is_unconfirmed);
	}
	buffer_fini(&rules);
}
