/* import_switch.c - reads and records whether Roost serves a user (import_record.h).
 *
 * A shared folder has no account. It counts as switched while one of its readers is. A run may name only some of them,
 * so its state lists those whose switch has been attempted. */
#include <string.h>

#include "import_private.h"

#include "account_login.h"
#include "clock.h"
#include "import_record.h"
#include "naming.h"
#include "registry_remote.h"
#include "source_account.h"

#define SWITCHED_READERS_TABLE "switched"

struct switch_lookup {
	struct import_user *user;
	bool is_switched;
};

/* A room and a disabled user need none. */
static bool lacks_cluster_login(struct registry_txn *t, const struct account *a)
{
	struct app_password ignored;

	if (account_is_room(a) || json_get_flag(a->record, "disabled") || source_account_is_bound(a))
		return false;
	return account_login_hash(t, a)[0] == '\0' && !account_app_password(t, a, 0, &ignored);
}

static bool read_switch_facts(void *arg, struct registry_txn *t, struct fault *why)
{
	struct import_user *u = arg;
	struct account a;

	u->lacks_login = true;
	u->needs_record = !u->job->source->has_keys;
	if (!account_by_name(t, u->job->config, bytes_of(u->account->new_name), &a))
		return !registry_has_failed(t, why);
	u->is_switched = import_record_has_switch(&a);
	u->lacks_login = lacks_cluster_login(t, &a);
	u->is_locked_by_source = import_record_is_locked_by_source(&a);
	u->has_other_password = import_record_has_other_password(&a);
	u->had_left_mail = import_record_has_left_mail(&a);
	if (strcmp(import_record_old_name(&a), u->account->old_name) == 0)
		u->needs_record &= !u->is_switched && import_record_source_since(&a) == 0;
	return !registry_has_failed(t, why);
}

static bool write_switch_fact(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct switch_lookup *s = arg;
	struct account a;

	if (!registry_remote_account(t, s->user->job->config, s->user->account->new_name, &a, why))
		return false;
	import_record_set_switched(t, &a, s->is_switched);
	if (!s->is_switched)
		import_record_set_source_since(t, &a, s->user->began_s);
	return true;
}

/* The way back copies Roost's mail to the source. Mail that only Roost has then was delivered too late for that. */
static bool has_left_mail(const struct import_user *u)
{
	return (u->is_switched_back || u->had_left_mail) && u->has_own_mail;
}

static bool write_source_facts(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct import_user *u = arg;
	struct account a;

	if (!registry_remote_account(t, u->job->config, u->account->new_name, &a, why))
		return false;
	if (!import_record_has_switch(&a)) {
		if (import_record_source_since(&a) == 0)
			import_record_set_source_since(t, &a, u->began_s);
		import_record_set_left_mail(t, &a, has_left_mail(u));
	}
	if (!u->job->source->has_keys)
		import_record_set_old_name(t, &a, u->account->old_name);
	return true;
}

static bool write_accepted_deletion(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct import_user *u = arg;
	struct account a;

	if (!registry_remote_account(t, u->job->config, u->account->new_name, &a, why))
		return false;
	import_record_set_accepted_deletion(t, &a, u->accepted_deletion);
	return true;
}

static bool set_switched(struct import_user *u, bool is_switched)
{
	struct switch_lookup s = { .user = u, .is_switched = is_switched };

	if (!registry_remote_once(u->job->config, write_switch_fact, &s, &u->why))
		return fault_context(&u->why, "the switch cannot be recorded");
	u->account->is_switched = u->is_switched = is_switched;
	u->is_switched_back = !is_switched;
	import_note(u, NULL,
	            is_switched ? "is switched: later runs only add" : "is switched back: the source decides again");
	return true;
}

struct reader_lookup {
	struct import_user *user;
	const struct map *readers; /* their names in Roost */
};

/* A reader who has no account may have been renamed, and so counts as switched. */
static bool find_switched_reader(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct reader_lookup *l = arg;
	struct import_user *u = l->user;
	struct account a;

	u->is_switched = false;
	MAP_EACH (entry, l->readers) {
		u->is_switched = !account_by_name(t, u->job->config, bytes_of(entry.value), &a) ||
		                 import_record_is_switched(t, a.id);
		if (u->is_switched)
			break;
	}
	return !registry_has_failed(t, why);
}

static bool load_switch_of_share(struct import_user *u)
{
	const struct import_share *share = u->account->share;
	struct map listed = { 0 };
	struct reader_lookup others = { u, &listed };
	bool ok = import_table_load(u, SWITCHED_READERS_TABLE, &listed), is_old;
	const bool had_readers = listed.n > 0;

	for (size_t i = 0; i < share->reader_count; i++) {
		const struct import_account *reader = share->readers[i].account;

		(void)map_take(&listed, bytes_of(reader->old_name));
		u->is_switched |= reader->is_switched;
	}
	if (ok && !u->is_switched && listed.n > 0)
		ok = registry_remote_if_kept(u->job->config, find_switched_reader, &others, &is_old, &u->why) ||
		     fault_context(&u->why, "cannot find out whether a reader is switched");
	for (size_t i = 0; i < share->reader_count; i++) {
		const struct import_account *reader = share->readers[i].account;

		if (reader->is_switched || u->job->task == IMPORT_SWITCH)
			(void)map_put(&listed, bytes_of(reader->old_name),
			              arena_str(&u->arena, bytes_of(reader->new_name)));
	}
	ok = ok && ((!had_readers && listed.n == 0) || import_table_save(u, SWITCHED_READERS_TABLE, &listed));
	map_fini(&listed);
	return ok;
}

bool import_switch_load(struct import_user *u)
{
	bool is_old;

	if (u->is_shared)
		return u->account->share == NULL || load_switch_of_share(u);
	u->began_s = clock_wall_s();
	if (!registry_remote_if_kept(u->job->config, read_switch_facts, u, &is_old, &u->why))
		return fault_context(&u->why, "cannot find out whether the user is switched");
	u->account->is_switched = u->is_switched;
	/* The source may have got Roost's UIDs meanwhile, which makes the ledgers wrong. */
	return !u->is_switched || u->job->task != IMPORT_SWITCH_BACK ||
	       (import_state_forget(u) && set_switched(u, false));
}

bool import_switch_note_name(struct import_user *u)
{
	if (u->is_checking)
		return true;
	if (has_left_mail(u) && u->job->task != IMPORT_SWITCH)
		import_decision(
			u, NULL,
			"has gone back without some mail in Roost's INBOX: move it to the old server, and import again");
	if (u->accepted_deletion != 0 && !registry_remote_try(u->job->config, write_accepted_deletion, u, &u->why))
		return false;
	if (!u->needs_record && has_left_mail(u) == u->had_left_mail)
		return true;
	return registry_remote_try(u->job->config, write_source_facts, u, &u->why);
}

struct login_ways {
	size_t frontends;
	bool has_others; /* than the cluster's passwords; also if a frontend is too old to report that */
};

static bool add_login_ways(void *arg, struct bytes name, const json_t *record)
{
	struct login_ways *ways = arg;

	ways->frontends++;
	ways->has_others |= !json_get_flag(record, NAMING_ONLY_CLUSTER_LOGINS);
	return true;
}

static bool read_login_ways(void *arg, struct registry_txn *t, struct fault *why)
{
	*(struct login_ways *)arg = (struct login_ways){ 0 };
	registry_list(t, NAMING_RECORDS, BYTES_LIT("/"), BYTES_NONE, add_login_ways, arg);
	return !registry_has_failed(t, why);
}

/* Only the frontends know their sources of logins, so each of them publishes whether it has any. */
static bool cannot_log_in(const struct import_user *u)
{
	struct login_ways ways = { 0 };
	struct fault ignored;

	if (!u->lacks_login || !registry_remote_try(u->job->config, read_login_ways, &ways, &ignored))
		return false;
	return ways.frontends > 0 && !ways.has_others;
}

void import_switch_warn_of_login(const struct import_user *u)
{
	if (!u->is_checking || !u->is_in_roost || u->is_switched)
		return;
	if (u->is_locked_by_source)
		import_decision(
			u, NULL,
			"is disabled, as at the source, so Roost pauses their forwarding and replies: to forward their mail, run `roost user forward`");
	if (u->has_other_password)
		import_decision(
			u, NULL,
			"warning: has a password that was set in Roost, so that of the source may fail after the switch: tell the user, or set the old one with `roost user passwd`");
	if (!u->lacks_login)
		return;
	if (!cannot_log_in(u))
		import_decision(
			u, NULL,
			"warning: has no password in Roost, and cannot log in unless LDAP, SQL, PAM, OAuth or users_file knows them: run `roost user import-logins`");
	else if (u->job->task != IMPORT_SWITCH || u->job->forces)
		import_decision(
			u, NULL,
			"warning: has no password in Roost, and cannot log in: run `roost user import-logins` or `roost user passwd`");
}

bool import_switch_record(struct import_user *u)
{
	if (u->is_switched)
		return true;
	if (!u->job->forces && cannot_log_in(u))
		return fault_set(
			&u->why, FAULT_CLIENT,
			"has no password in Roost, and could not log in: run `roost user import-logins` or `roost user passwd`, or add --force for a mailbox that needs no login");
	return set_switched(u, true);
}
