/* account.c - the records of accounts and names. */
#include "account.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "account_ending.h"
#include "account_history.h"
#include "address.h"
#include "admin_role.h"
#include "clock.h"
#include "user_name.h"
#include "domain.h"
#include "domain_limits.h"
#include "import_record.h"

#define SHARED_DIGITS 8
#define IDS_PER_PREFIX 64

static const char *const state_names[] = {
	[ACCOUNT_EMPTY] = "empty", [ACCOUNT_NEW] = "new", [ACCOUNT_ACTIVE] = "active", [ACCOUNT_DELETED] = "deleted"
};

const char *account_state_name(enum account_state state)
{
	return state_names[state];
}

bool account_is_room(const struct account *a)
{
	return json_get_flag(a->record, "room");
}

bool accounts_are_kept(struct registry_txn *t)
{
	return registry_peek(t, SITE_RECORDS, BYTES_LIT(SITE_ID_RECORD)) != NULL;
}

void account_from_record(const char *id, const json_t *record, struct account *account_r)
{
	*account_r = (struct account){ .id = id,
		                       .name = json_get_text(record, "name"),
		                       .state = ACCOUNT_ACTIVE,
		                       .server = json_get_text(record, "server"),
		                       .partition = json_get_text(record, "partition"),
		                       .generation = json_get_number(record, "generation"),
		                       .created_us = json_get_number(record, "created"),
		                       .record = record };
	for (size_t i = 0; i < sizeof(state_names) / sizeof(state_names[0]); i++) {
		if (strcmp(json_get_text(record, "state"), state_names[i]) == 0)
			account_r->state = (enum account_state)i;
	}
}

bool account_by_id(struct registry_txn *t, struct bytes id, struct account *account_r)
{
	const json_t *record = registry_get(t, ACCOUNT_RECORDS, id);

	if (record == NULL)
		return false;
	account_from_record(registry_copy(t, id), record, account_r);
	account_r->txn = t;
	return true;
}

/* After two copies of the registry have diverged, a claim may be older than its account's rename or deletion. */
bool account_by_exact_name(struct registry_txn *t, struct bytes name, struct account *account_r)
{
	const json_t *claim = registry_get(t, NAME_RECORDS, name);

	return claim != NULL && account_by_id(t, bytes_of(json_get_text(claim, "account")), account_r) &&
	       account_r->state != ACCOUNT_DELETED && bytes_equal_str(name, account_r->name);
}

bool account_by_name(struct registry_txn *t, const struct config *config, struct bytes name, struct account *account_r)
{
	struct buffer canonical = { 0 };
	bool found;

	name = user_name_short(config, name);
	if (account_by_exact_name(t, name, account_r))
		return true;
	user_name_canonical(config, name, &canonical);
	found = !bytes_equal(buffer_bytes(&canonical), name) &&
	        account_by_exact_name(t, buffer_bytes(&canonical), account_r);
	if (!found && !bytes_is_ascii(user_name_domain(config, name))) {
		buffer_clear(&canonical);
		domain_spell_user(config, name, &canonical);
		found = account_by_exact_name(t, buffer_bytes(&canonical), account_r);
	}
	buffer_fini(&canonical);
	return found;
}

json_t *account_edit(struct registry_txn *t, const struct account *a)
{
	return registry_edit(t, ACCOUNT_RECORDS, bytes_of(a->id));
}

static bool is_alias(struct registry_txn *t, struct bytes address)
{
	return registry_get(t, ALIAS_RECORDS, registry_lower(t, address)) != NULL;
}

bool account_check_name_free(struct registry_txn *t, const struct config *config, struct bytes name, struct fault *why)
{
	struct buffer other = { 0 };
	struct account owner;
	bool is_taken;

	if (account_by_name(t, config, name, &owner))
		return fault_set(why, FAULT_CLIENT, "the user %s exists already", owner.name);
	if (!user_names_have_domains(config) && alias_has_local_part(t, name))
		return fault_set(
			why, FAULT_CLIENT,
			"this user would get the mail of an alias %.*s@DOMAIN; remove it with `roost alias delete`, or choose another name",
			BYTES_FMT(name));
	is_taken = is_alias(t, name) ||
	           (user_name_other_form(config, name, &other) && is_alias(t, buffer_bytes(&other)));
	buffer_fini(&other);
	return !is_taken || fault_set(why, FAULT_CLIENT,
	                              "%.*s is an alias; remove it with `roost alias delete`, or choose another name",
	                              BYTES_FMT(name));
}

bool account_check_new(struct registry_txn *t, const struct config *config, struct bytes name, struct fault *why)
{
	return account_check_name_free(t, config, name, why) && domain_check_room(t, DOMAIN_USERS, name, why);
}

/* ID is NULL if nobody is. */
static void set_former_holder(struct registry_txn *t, const char *name, const char *id)
{
	const struct bytes lower = registry_lower(t, bytes_of(name));

	if (id != NULL)
		registry_set_text(registry_edit(t, FORMER_NAME_RECORDS, lower), "account", bytes_of(id));
	else if (registry_peek(t, FORMER_NAME_RECORDS, lower) != NULL)
		registry_remove(t, FORMER_NAME_RECORDS, lower);
}

static void claim_name(struct registry_txn *t, const struct account *a)
{
	set_former_holder(t, a->name, NULL);
	if (registry_get(t, NAME_RECORDS, bytes_of(a->name)) == NULL)
		domain_count_name(t, DOMAIN_USERS, bytes_of(a->name), +1);
	registry_set_text(registry_edit(t, NAME_RECORDS, bytes_of(a->name)), "account", bytes_of(a->id));
}

static void release_name(struct registry_txn *t, const struct account *a)
{
	if (strcmp(json_get_text(registry_get(t, NAME_RECORDS, bytes_of(a->name)), "account"), a->id) != 0)
		return;
	registry_remove(t, NAME_RECORDS, bytes_of(a->name));
	domain_count_name(t, DOMAIN_USERS, bytes_of(a->name), -1);
}

void account_new_id(char id[ACCOUNT_ID_LENGTH + 1])
{
	unsigned long long random[2];

	/* So few bytes always come complete (getrandom(2)). */
	if (getrandom(random, sizeof(random), 0) != (ssize_t)sizeof(random))
		abort();
	(void)snprintf(id, ACCOUNT_ID_LENGTH + 1, "%016llx%016llx", random[0], random[1]);
}

/* Consecutive accounts share the beginning of their ids, so that a bulk creation writes few pages of the registry. */
static void new_clustered_id(char id[ACCOUNT_ID_LENGTH + 1])
{
	static thread_local char prefix[SHARED_DIGITS];
	static thread_local unsigned count;

	account_new_id(id);
	if (count++ % IDS_PER_PREFIX == 0)
		memcpy(prefix, id, sizeof(prefix));
	memcpy(id, prefix, sizeof(prefix));
}

void account_create(struct registry_txn *t, struct bytes name, struct account *a_r)
{
	char id[ACCOUNT_ID_LENGTH + 1];
	json_t *record;

	new_clustered_id(id);
	record = registry_create(t, ACCOUNT_RECORDS, bytes_of(id));
	registry_set_text(record, "name", name);
	registry_set_text(record, "state", bytes_of(state_names[ACCOUNT_EMPTY]));
	registry_set_number(record, "generation", 1);
	registry_set_number(record, "created", (uint64_t)clock_wall_us());
	account_from_record(registry_copy(t, bytes_of(id)), record, a_r);
	claim_name(t, a_r);
}

void account_set_state(struct registry_txn *t, struct account *a, enum account_state state)
{
	const bool was_deleted = a->state == ACCOUNT_DELETED;
	json_t *record = account_edit(t, a);

	registry_set_text(record, "state", bytes_of(state_names[state]));
	account_from_record(a->id, record, a);
	if (was_deleted != (state == ACCOUNT_DELETED))
		account_end_access(t, a, ENDS_SESSIONS | ENDS_TOKENS); /* an undelete restores subscriptions */
	/* A mupdate server of an earlier release leaves the role in the tombstone. */
	if (state == ACCOUNT_DELETED || was_deleted)
		(void)account_set_admin(t, a, false);
	if (state == ACCOUNT_DELETED)
		release_name(t, a);
	else if (was_deleted)
		claim_name(t, a);
}

static struct bytes domain_suffix_of(struct bytes name)
{
	return bytes_from(name, bytes_rfind(name, '@'));
}

/* An administrator who leaves their domain loses the role, and with it their tokens. */
void account_set_name(struct registry_txn *t, struct account *a, struct bytes name)
{
	json_t *record = account_edit(t, a);

	if (!bytes_equal_str(name, a->name))
		account_end_access(t, a, ENDS_SESSIONS);
	if (!bytes_equal_nocase(domain_suffix_of(name), domain_suffix_of(bytes_of(a->name))))
		account_end_access(t, a, ENDS_TOKENS);
	import_record_set_login_file(t, a, 0); /* otherwise the new name would count as removed from that file */
	release_name(t, a);
	if (a->state != ACCOUNT_DELETED)
		set_former_holder(t, a->name, a->id);
	registry_set_text(record, "name", name);
	account_from_record(a->id, record, a);
	claim_name(t, a);
}

void account_set_home(struct registry_txn *t, struct account *a, struct bytes server, struct bytes partition)
{
	json_t *record = account_edit(t, a);
	const bool is_other_server = a->server[0] != '\0' && !bytes_equal_nocase_str(server, a->server);
	const bool is_other_partition = a->partition[0] != '\0' && partition.n > 0 &&
	                                !bytes_equal_str(partition, a->partition);
	const struct bytes lower = registry_lower(t, server);

	if (is_other_server || is_other_partition)
		registry_set_number(record, "generation", a->generation + 1);
	registry_set_text(record, "partition", partition);
	registry_set_text(record, "server", lower);
	account_from_record(a->id, record, a);
}
