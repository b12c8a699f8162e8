/* user_data_remote.c - an omission is reported and the work continues. Only a lost connection is a failure. */
#include "user_data_remote.h"

#include <stdarg.h>
#include <stdio.h>

#include "alias_edit.h"
#include "clock.h"
#include "json_values.h"
#include "registry_remote.h"
#include "thread.h"
#include "user_data_wire.h"

#define REMAINS_PATIENCE_MS 20000
#define REMAINS_FAILOVER_MS 2000
#define REMAINS_FIRST_PAUSE_US 20000
#define REMAINS_MAX_PAUSE_US 2000000

__attribute__((format(printf, 2, 3))) static void report_omission(struct omission_sink to, const char *format, ...)
{
	char text[2048];
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	to.report(to.arg, text);
}

json_t *user_data_send(struct master_call *c, const char *action, json_t *arguments, struct fault *why)
{
	json_t *all = json_pack("{ss}", "action", action);

	(void)json_object_update_new(all, arguments);
	return master_call_send(c, USER_DATA_CALL, all, BYTES_NONE, why);
}

static bool lists_deletion(json_t *response, uint64_t deletion)
{
	json_t *mailboxes = json_object_get(response, "mailboxes");

	for (void *at = json_object_iter(mailboxes); at != NULL; at = json_object_iter_next(mailboxes, at)) {
		if ((uint64_t)json_integer_value(json_object_iter_value(at)) == deletion)
			return true;
	}
	return false;
}

bool user_data_has_remains(const struct config *config, const char *user, struct bytes inbox, uint64_t deletion)
{
	struct cluster cluster = { 0 };
	struct master_call c;
	struct fault why;
	bool is_listed = false;
	bool is_kept = master_call_open(&c, config, user, &why) && cluster_read(config, &cluster, &why);

	c.patience_ms = REMAINS_FAILOVER_MS;
	for (size_t i = 0; is_kept && i < cluster.server_count; i++) {
		json_t *response;

		if (cluster.servers[i].epoch == 0)
			continue;
		master_call_choose_server(&c, cluster.servers[i].name);
		response = user_data_send(&c, "deletions", json_pack("{so}", "tree", jmap_string(inbox)), &why);
		is_kept = !c.is_too_old && deletion >= json_get_number(response, "kept_since");
		is_listed = is_listed || lists_deletion(response, deletion);
		json_decref(response);
	}
	master_call_close(&c);
	cluster_fini(&cluster);
	return is_kept && is_listed;
}

/* The subscriber has had another home since the deletion. */
static void subscribe_at_home(const struct config *config, const json_t *subscription, struct omission_sink to)
{
	const char *user = json_get_text(subscription, "user"), *mailbox = json_get_text(subscription, "mailbox");
	struct master_call c;
	struct fault why;
	json_t *response = master_call_open(&c, config, user, &why)
	                           ? user_data_send(&c, "subscribe", json_pack("{ss}", "mailbox", mailbox), &why)
	                           : NULL;

	if (response == NULL)
		report_omission(to, "left out: the subscription of %s to %s: %s", user, mailbox, why.what);
	json_decref(response);
	master_call_close(&c);
}

static json_t *wait_for_remains(struct master_call *c, struct fault *why)
{
	const uint64_t deadline = clock_mono_ms() + REMAINS_PATIENCE_MS;

	for (uint64_t pause_us = REMAINS_FIRST_PAUSE_US;; pause_us *= pause_us < REMAINS_MAX_PAUSE_US ? 2 : 1) {
		json_t *response = user_data_send(c, "return_remains", NULL, why);

		if (!json_get_flag(response, "pending") || clock_mono_ms() >= deadline)
			return response;
		json_decref(response);
		thread_sleep_us(pause_us);
	}
}

static bool return_remains_at(struct master_call *c, const char *server, struct omission_sink to)
{
	const json_t *item;
	struct fault why;
	json_t *response;
	bool is_done;
	size_t i;

	master_call_choose_server(c, server);
	response = wait_for_remains(c, &why);
	is_done = response != NULL && !json_get_flag(response, "pending");
	if (c->is_too_old)
		report_omission(to, "left out: subscriptions and rights on %s, which runs an earlier version of Roost",
		                server);
	else if (!is_done)
		report_omission(
			to,
			"subscriptions and rights on %s are not back yet, and return automatically when that server can write: %s",
			server, response == NULL ? why.what : "it is busy");
	json_array_foreach (json_object_get(response, "subscriptions"), i, item)
		subscribe_at_home(c->config, item, to);
	json_array_foreach (json_object_get(response, "full_acls"), i, item)
		report_omission(to, "left out: the rights in %.*s, whose ACL is full", BYTES_FMT(jmap_bytes(item)));
	json_decref(response);
	return is_done;
}

bool user_data_return_remains(const struct config *config, const char *user, struct omission_sink to)
{
	struct cluster cluster = { 0 };
	struct master_call c;
	struct fault why;
	bool is_done = master_call_open(&c, config, user, &why) && cluster_read(config, &cluster, &why);

	if (is_done) {
		c.patience_ms = REMAINS_FAILOVER_MS;
		for (size_t i = 0; i < cluster.server_count; i++) {
			/* Cyrus has never had a master. */
			if (cluster.servers[i].epoch > 0)
				is_done = return_remains_at(&c, cluster.servers[i].name, to) && is_done;
		}
	} else {
		report_omission(to, "subscriptions and rights in other users' folders may not be back yet: %s",
		                why.what);
	}
	master_call_close(&c);
	cluster_fini(&cluster);
	return is_done;
}

bool user_data_add_identities(struct master_call *c, json_t *identities, struct omission_sink to, size_t *added_r,
                              struct fault *why)
{
	json_t *response = user_data_send(c, "add_identities",
	                                  json_pack("{sO*sO*}", "created", json_object_get(identities, "created"),
	                                            "defaults", json_object_get(identities, "defaults")),
	                                  why);
	const json_t *reason;
	size_t i;

	*added_r = json_get_number(response, "added");
	if (c->is_too_old)
		report_omission(to, "left out: JMAP identities, because %s", why->what);
	if (response == NULL)
		return c->is_too_old;
	json_array_foreach (json_object_get(response, "refused"), i, reason)
		report_omission(to, "left out: a JMAP identity: %.*s", BYTES_FMT(jmap_bytes(reason)));
	json_decref(response);
	return true;
}

struct alias_return {
	const struct config *config;
	const char *user;
	struct bytes alias;
	bool is_added;
};

static bool create_missing_alias(void *arg, struct registry_txn *t, struct fault *why)
{
	struct alias_return *r = arg;
	const json_t *record;
	struct account a;

	r->is_added = false;
	alias_begin_addition(t);
	if (!registry_remote_account(t, r->config, r->user, &a, why))
		return false;
	record = registry_get(t, ALIAS_RECORDS, r->alias);
	if (record != NULL)
		return jmap_list_has(json_object_get(record, target_field(TARGET_ACCOUNT)), a.id) ||
		       fault_set(why, FAULT_CLIENT,
		                 "it has other recipients, and `roost alias add` adds this user to them");
	r->is_added = alias_add(t, r->config, r->alias, &(struct address_target){ TARGET_ACCOUNT, a.id, "" }, 1, why);
	return r->is_added;
}

bool user_data_add_alias(const struct config *config, const char *user, const char *alias, struct omission_sink to,
                         bool *is_added_r, struct fault *why)
{
	struct arena a = { 0 };
	struct alias_return r = { config, user, address_key(config, bytes_of(alias), &a), false };
	const bool ok = alias_check_name(bytes_of(alias), why) &&
	                registry_remote_once(config, create_missing_alias, &r, why);
	const bool is_refused = !ok && (why->kind == FAULT_CLIENT || why->kind == FAULT_LIMIT);

	if (is_refused)
		report_omission(to, "left out: the alias %s: %s", alias, why->what);
	*is_added_r = ok && r.is_added;
	arena_fini(&a);
	return ok || is_refused;
}
