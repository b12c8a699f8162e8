/* user_view.c - everything but the quota comes from the frontend's copy of the registry. */
#include "user_view.h"

#include "account_login.h"
#include "address.h"
#include "change.h"
#include "colleagues.h"
#include "domain.h"
#include "guess_counts.h"
#include "route_values.h"
#include "user_checks.h"
#include "utc.h"

json_t *user_view_summary(struct api_call *call, const struct account *a)
{
	char created[UTC_TEXT];

	utc_text((int64_t)(a->created_us / 1000000), UTC_READABLE, created);
	/* clang-format off */
	return json_pack("{s:s s:s s:o s:o s:s s:o s:b s:b s:b s:b s:s?}",
		"name", a->name,
		"id", a->id,
		"display_name", route_text_or_null(bytes_of(json_get_text(a->record, "display_name"))),
		"domain", route_text_or_null(domain_of_user(call->config, bytes_of(a->name))),
		"state", account_state_name(a->state),
		"server", route_text_or_null(bytes_of(a->server)),
		"disabled", json_get_flag(a->record, "disabled"),
		"locked", account_is_locked(a),
		"held", json_get_flag(a->record, "held"),
		"room", account_is_room(a),
		"created", a->created_us > 0 ? created : NULL);
	/* clang-format on */
}

struct visible_aliases {
	struct api_call *call;
	json_t *list;
};

static bool add_visible_alias(void *arg, struct bytes alias)
{
	const struct visible_aliases *v = arg;

	if (route_is_in_domain(v->call, alias, v->call->caller.domain))
		(void)json_array_append_new(v->list, json_stringn((const char *)alias.p, alias.n));
	return true;
}

/* The account can be shown and changed while its server is down. */
static void add_user_quota(struct api_call *call, const char *name, json_t *user)
{
	json_t *result = api_run(call, "quota show", name, NULL);
	const json_t *quota = json_array_get(json_object_get(result, "quotas"), 0);

	if (result == NULL) {
		(void)json_object_set_new(user, "problem", json_string(call->error.what));
		call->error_status = 0;
		return;
	}
	(void)json_object_set_new(user, "quota", route_bytes_of_kb(json_object_get(quota, "quota_kb")));
	(void)json_object_set_new(user, "used", route_bytes_of_kb(json_object_get(quota, "used_kb")));
	json_decref(result);
}

json_t *user_view_detail(struct api_call *call, const char *name)
{
	struct visible_aliases aliases = { .call = call };
	const char *login;
	uint64_t guesses;
	struct account a;
	json_t *user;

	if (!account_by_name(call->registry, call->config, bytes_of(name), &a))
		return route_fail_stale(call);
	/* A move commits in the directory first, and the account follows. */
	if (registry_get(call->registry, BUSY_RECORDS, bytes_of(a.name)) != NULL)
		call->warning = "this user is being moved or renamed, so the server may be out of date";
	else if (call->has_awaited_servers)
		call->warning = "not all servers have reported their mailboxes, so the server may be out of date";
	user = user_view_summary(call, &a);
	login = account_login_hash(call->registry, &a)[0] != '\0' ? "cluster" : json_get_text(a.record, "source");
	aliases.list = json_array();
	aliases_of_account(call->registry, bytes_of(a.id), add_visible_alias, &aliases);
	(void)json_object_set_new(user, "login", route_text_or_null(bytes_of(login)));
	(void)json_object_set_new(user, "admin", json_boolean(user_is_appointed_admin(call, a.name)));
	(void)json_object_set_new(user, "domain_admin", json_boolean(user_is_domain_admin(call, a.name)));
	(void)json_object_set_new(user, "domain_suspended",
	                          json_boolean(!domain_check_active(call->registry, bytes_of(a.name), NULL)));
	(void)json_object_set_new(user, "hidden", json_boolean(json_get_flag(a.record, COLLEAGUES_HIDDEN)));
	guesses = guess_counts_published(call->registry, guess_name_digest(call->config, bytes_of(name)));
	(void)json_object_set_new(user, "wrong_passwords", json_integer((json_int_t)guesses));
	(void)json_object_set_new(user, "aliases", aliases.list);
	if (a.state == ACCOUNT_NEW)
		(void)json_object_set_new(user, "problem",
		                          json_string("the user's server has yet to create the INBOX"));
	else if (a.state == ACCOUNT_ACTIVE)
		add_user_quota(call, name, user);
	return user;
}
