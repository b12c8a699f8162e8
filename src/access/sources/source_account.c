/* source_account.c - the account's own fields decide whether it is bound. The record in EXTERNAL_RECORDS only finds it
 * by its key, and may be out of date after a deletion or a restore. */
#include "source_account.h"

#include <stdio.h>
#include <string.h>

#include "account_login.h"
#include "domain.h"
#include "drained.h"
#include "rule_pause.h"

static struct bytes link_name(char to[REGISTRY_MAX_KEY], const char *source, const char *key)
{
	(void)snprintf(to, REGISTRY_MAX_KEY, "%s/%s", source, key);
	return bytes_of(to);
}

bool source_account_is_bound(const struct account *a)
{
	return json_get_text(a->record, "source")[0] != '\0';
}

static bool is_bound_to(const struct account *a, const char *source, const char *key)
{
	return strcmp(json_get_text(a->record, "source"), source) == 0 &&
	       strcmp(json_get_text(a->record, "source_key"), key) == 0;
}

const char *source_account_entry_name(const struct account *a)
{
	const char *name = json_get_text(a->record, "source_name");

	return bytes_equal_nocase_str(bytes_of(a->name), name) ? "" : name;
}

static void describe_conflict(const struct account *a, struct fault *why)
{
	const char *renamed = source_account_entry_name(a);

	if (renamed[0] != '\0')
		(void)fault_set(why, FAULT_OPERATOR,
		                "the account %s belongs to the entry that is now called %s, and a new entry has its "
		                "name. Run `roost user rename %s %s`",
		                a->name, renamed, a->name, renamed);
	else
		(void)fault_set(
			why, FAULT_OPERATOR,
			"the account %s belongs to an earlier entry of that name. If it is the same person, run "
			"`roost user rebind %s`; otherwise rename or delete the account with `roost user`",
			a->name, a->name);
}

enum source_binding source_account_find(struct registry_txn *t, const struct config *config, const char *source,
                                        const struct source_entry *e, struct account *a, struct fault *why)
{
	char name[REGISTRY_MAX_KEY];
	const json_t *link = registry_get(t, EXTERNAL_RECORDS, link_name(name, source, e->key));

	if (link != NULL && account_by_id(t, bytes_of(json_get_text(link, "account")), a) &&
	    a->state != ACCOUNT_DELETED && is_bound_to(a, source, e->key))
		return BINDING_MADE;
	if (!account_by_name(t, config, bytes_of(e->name), a))
		return BINDING_NO_ACCOUNT;
	if (!source_account_is_bound(a) || is_bound_to(a, source, e->key))
		return BINDING_OPEN;
	describe_conflict(a, why);
	return BINDING_CONFLICT;
}

/* Empty if the account has the entry's name. */
static const char *differing_name(const struct account *a, const struct source_entry *e)
{
	return bytes_equal_nocase_str(bytes_of(a->name), e->name) ? "" : e->name;
}

static bool has_new_quota(const struct account *a, const struct source_entry *e)
{
	return e->has_quota && e->quota_kb != json_get_number(a->record, "source_quota_kb");
}

bool source_account_is_current(const struct account *a, const struct source_entry *e)
{
	return strcmp(json_get_text(a->record, "source_name"), differing_name(a, e)) == 0 && !has_new_quota(a, e) &&
	       json_get_flag(a->record, "source_disabled") == e->is_disabled &&
	       (e->display_name == NULL || strcmp(json_get_text(a->record, "display_name"), e->display_name) == 0);
}

static void copy_entry_values(struct registry_txn *t, const struct account *a, const struct source_entry *e,
                              bool is_new)
{
	const bool changes_quota = has_new_quota(a, e);
	const char *name = differing_name(a, e);
	json_t *record = account_edit(t, a);

	registry_set_text(record, "source_name", bytes_of(name));
	rule_pause_set_state_flag(t, a, "source_disabled", e->is_disabled);
	if (e->display_name != NULL)
		registry_set_text(record, "display_name", bytes_of(e->display_name));
	if (!changes_quota && !is_new)
		return;
	registry_set_number(record, "source_quota_kb", e->quota_kb);
	if (is_new)
		registry_set_number(record, "quota_kb", e->quota_kb);
	registry_set_flag(record, "quota_due", !is_new);
}

bool source_account_write(struct registry_txn *t, const struct config *config, const char *source,
                          const struct source_entry *e, const char *server, struct fault *why)
{
	char name[REGISTRY_MAX_KEY];
	struct account a;
	bool is_new;

	switch (source_account_find(t, config, source, e, &a, why)) {
	case BINDING_CONFLICT:
		return false;
	case BINDING_NO_ACCOUNT:
		if (!account_check_new(t, config, bytes_of(e->name), why))
			return false;
		account_create(t, bytes_of(e->name), &a);
		break;
	case BINDING_OPEN:
		if (account_login_hash(t, &a)[0] != '\0')
			return fault_set(why, FAULT_TRANSIENT, "%s has just been given a password", a.name);
		break;
	case BINDING_MADE:
		break;
	}
	is_new = a.state == ACCOUNT_EMPTY && server[0] != '\0';
	if (is_new) {
		const json_t *domain = domain_find(t, domain_of_user(config, bytes_of(a.name)));
		const struct bytes preferred = bytes_of(json_get_text(domain, "server"));

		account_set_home(t, &a,
		                 preferred.n > 0 && !server_is_drained(t, preferred) ? preferred : bytes_of(server),
		                 BYTES_NONE);
		account_set_state(t, &a, ACCOUNT_NEW);
	}
	copy_entry_values(t, &a, e, is_new);
	registry_set_text(account_edit(t, &a), "source", bytes_of(source));
	registry_set_text(account_edit(t, &a), "source_key", bytes_of(e->key));
	registry_set_text(registry_edit(t, EXTERNAL_RECORDS, link_name(name, source, e->key)), "account",
	                  bytes_of(a.id));
	return true;
}

void source_account_unbind(struct registry_txn *t, const struct account *a)
{
	static const char *const fields[] = { "source",       "source_key",  "source_name",
		                              "source_login", "source_gone", "source_disabled" };
	char text[REGISTRY_MAX_KEY];
	const struct bytes name = link_name(text, json_get_text(a->record, "source"),
	                                    json_get_text(a->record, "source_key"));

	if (strcmp(json_get_text(registry_get(t, EXTERNAL_RECORDS, name), "account"), a->id) == 0)
		registry_remove(t, EXTERNAL_RECORDS, name);
	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
		registry_set_text(account_edit(t, a), fields[i], BYTES_NONE);
}
