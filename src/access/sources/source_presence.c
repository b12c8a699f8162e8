/* source_presence.c - an update that fails is repeated by the next lookup. */
#include "source_presence.h"

#include <stdlib.h>
#include <string.h>

#include "account_ending.h"
#include "alloc.h"
#include "audit_event.h"
#include "log.h"
#include "registry.h"
#include "rule_pause.h"

struct presence_update {
	char *account, *name, *key, *login;
	const char *reason; /* NULL: access does not end */
	bool is_disabled, has_ended_access;
};

const char *source_presence_login(const struct account *a)
{
	return json_get_text(a->record, "source_login");
}

static bool source_presence_is_gone(const struct account *a)
{
	return json_get_flag(a->record, "source_gone");
}

bool source_presence_is_lost(const struct account *a)
{
	return source_presence_is_gone(a) || json_get_flag(a->record, "source_disabled");
}

static bool store_presence(void *arg, struct registry_txn *t, struct fault *why)
{
	struct presence_update *u = arg;
	const bool may_log_in = u->reason == NULL && !u->is_disabled;
	struct account a;

	if (!account_by_id(t, bytes_of(u->account), &a) || strcmp(json_get_text(a.record, "source_key"), u->key) != 0)
		return fault_set(why, FAULT_CLIENT, "the account belongs to another entry");
	u->has_ended_access = u->reason != NULL && !source_presence_is_gone(&a);
	if (u->has_ended_access)
		account_end_access(t, &a, ENDS_EVERYTHING);
	if (may_log_in)
		registry_set_text(account_edit(t, &a), "source_login", bytes_of(u->login));
	if (may_log_in || u->reason != NULL)
		registry_set_flag(account_edit(t, &a), "source_gone", !may_log_in);
	if (may_log_in || u->is_disabled)
		rule_pause_set_state_flag(t, &a, "source_disabled", !may_log_in);
	return true;
}

static void finish_presence_update(void *arg, const struct fault *why)
{
	struct presence_update *u = arg;

	if (why == NULL && u->has_ended_access) {
		log_event(LOG_INFO, "source.access.ended", LOG_STR("user", u->name), LOG_STR("why", u->reason));
		audit_event(&(struct audit_event){ .operation = "endAccess",
		                                   .summary = "End the access of a user of LDAP or SQL",
		                                   .caller = bytes_of(u->name),
		                                   .user = bytes_of(u->name),
		                                   .detail = bytes_of(u->reason) });
	}
	free(u->account);
	free(u->name);
	free(u->key);
	free(u->login);
	free(u);
}

static void update_presence(const struct account *a, struct bytes login, const char *reason, bool is_disabled)
{
	struct presence_update *u = must_alloc(sizeof(*u));

	*u = (struct presence_update){ .account = must_strdup(a->id),
		                       .name = must_strdup(a->name),
		                       .key = must_strdup(json_get_text(a->record, "source_key")),
		                       .login = bytes_to_str(login),
		                       .reason = reason,
		                       .is_disabled = is_disabled };
	registry_update(store_presence, finish_presence_update, u);
}

void source_presence_confirm(const struct account *a, struct bytes login)
{
	if (source_presence_is_lost(a) || source_presence_login(a)[0] == '\0')
		update_presence(a, login, NULL, false);
}

void source_presence_end(const struct account *a, const struct source_entry *entry)
{
	const char *reason = entry != NULL ? "the entry is disabled" : "the entry was deleted or replaced";

	if (!source_presence_is_gone(a) && (entry == NULL || !entry->has_expired))
		update_presence(a, BYTES_NONE, reason, entry != NULL);
	else if (entry != NULL && !json_get_flag(a->record, "source_disabled"))
		update_presence(a, BYTES_NONE, NULL, true);
}
