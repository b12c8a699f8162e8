/* import_closing.c - sets and removes closings, and predicts whom an ACL would admit.
 *
 * A shared folder is imported after all users have listed their folders, so its readers are known. A user's own folder
 * is imported before that. It is closed to the members of its groups, and each real reader's step opens it again.
 * So do the later runs of those whom --only leaves out. A switched user never loses what they can already read. */
#include "import_closing.h"

#include <stdio.h>

#include "account_login.h"
#include "group.h"
#include "import_record.h"
#include "registry_remote.h"
#include "user_name.h"

/* Of one folder in one step, because an ACL has no room for many more. */
#define MAX_CLOSINGS 500

/* Guards what this file looks up about the job's accounts. */
static pthread_mutex_t grantees_lock = PTHREAD_MUTEX_INITIALIZER;

/* What the groups of an ACL give and take away, by the id of the account. */
struct member_rights {
	struct map granted, denied;
	acl_rights_t of_unknown; /* granted to groups in LDAP or groups_file, whose members are not known here */
};

struct admission {
	struct import_user *user;
	const struct import_rights *source;
	struct map present; /* the ACL in Roost, like the entries of struct import_rights */
	struct member_rights by_source, by_present;
	struct map admitted; /* the accounts that get a closing, by their names in the report */
	bool has_omitted;    /* the users whom --only leaves out may get closings too */
	bool is_changed;     /* the entries for groups and `anyone` are not in Roost yet */
};

acl_rights_t import_closing_strip(acl_rights_t denied)
{
	if ((denied & CLOSING_MARK) == 0)
		return denied;
	return (denied & ACL_ALL) == ACL_ALL ? 0 : denied & ~(ACL_READ | CLOSING_MARK);
}

/* ---- the ACL in Roost ---- */

/* The one spelling of an identifier. Without a domain, an administrator's command means the default domain. */
static struct bytes plain_identifier(struct import_user *u, struct bytes identifier)
{
	struct buffer plain = { 0 };

	user_name_canonical(u->job->config, user_name_short(u->job->config, identifier), &plain);
	return arena_adopt(&u->arena, &plain);
}

static acl_rights_t rights_under(const struct map *rights, struct bytes key)
{
	return import_rights_in(map_get(rights, key));
}

static void take_stored_acl(void *arg, uint64_t number, const struct imap_value *word)
{
	struct admission *d = arg;

	(void)number;
	for (const struct imap_value *v = imap_value_is(word, "ACL") ? imap_value_after(word, 2) : NULL;
	     v != NULL && v->next != NULL; v = v->next->next)
		(void)map_put(&d->present, plain_identifier(d->user, v->text),
		              (void *)(uintptr_t)acl_rights_foreign(NULL, v->next->text, false));
}

static void begin_acl_command(struct import_user *u, const char *command, const struct import_folder *f)
{
	import_link_begin(&u->admin, "%s", command);
	import_link_add(&u->admin, bytes_of(import_names_external(u, f->internal, true)));
}

static bool read_stored_acl(struct admission *d, const struct import_folder *f)
{
	begin_acl_command(d->user, "GETACL", f);
	return import_link_run(&d->user->admin, take_stored_acl, d, &d->user->why);
}

static struct bytes denial_of(struct import_user *u, const char *name)
{
	return plain_identifier(u, bytes_of(arena_printf(&u->arena, "-%s", name)));
}

/* A denial that the user has already must be restored later, so a closing then adds only the right to read. */
static bool write_closing(struct admission *d, const struct import_folder *f, const char *name, bool is_closed)
{
	struct import_user *u = d->user;
	const struct bytes identifier = denial_of(u, name);
	const acl_rights_t old = rights_under(&d->present, identifier);
	acl_rights_t new = import_closing_strip(old);

	if (is_closed && (new &ACL_READ) == 0)
		new |= CLOSING_MARK | (new == 0 ? ACL_ALL : ACL_READ);
	if (new == old)
		return true;
	begin_acl_command(u, new != 0 ? "SETACL" : "DELETEACL", f);
	import_link_add(&u->admin, identifier);
	if (new != 0)
		import_link_add(&u->admin, bytes_of(import_rights_letters(&u->arena, new)));
	return import_link_run(&u->admin, NULL, NULL, &u->why) ||
	       fault_context(&u->why, "the folder cannot be %s to %s", is_closed ? "closed" : "opened", name);
}

bool import_closing_set(struct import_user *u, const struct import_folder *f, bool is_closed)
{
	struct admission d = { .user = u };
	const bool ok = read_stored_acl(&d, f) && write_closing(&d, f, u->name, is_closed);

	map_fini(&d.present);
	return ok;
}

/* ---- whom an ACL admits ---- */

struct group_rights {
	struct map *to;
	acl_rights_t rights;
};

static bool add_member_rights(void *arg, const char *account)
{
	const struct group_rights *g = arg;

	(void)map_put(g->to, bytes_of(account),
	              (void *)(uintptr_t)(g->rights | rights_under(g->to, bytes_of(account))));
	return true;
}

static bool look_up_grantee(struct registry_txn *t, const struct config *config, struct import_account *account,
                            struct fault *why)
{
	struct account a;
	const bool exists = login_account_find(t, config, bytes_of(account->new_name), &a);

	if (registry_has_failed(t, why))
		return false;
	(void)snprintf(account->grantee.id, sizeof(account->grantee.id), "%s", exists ? a.id : "");
	account->grantee.is_switched = exists && import_record_has_switch(&a);
	account->grantee.is_known = true;
	return true;
}

static void read_member_rights(struct registry_txn *t, const struct config *config, const struct map *entries,
                               struct member_rights *members)
{
	MAP_EACH (entry, entries) {
		struct group_rights g = { entry.key.p[0] == '-' ? &members->denied : &members->granted,
			                  import_rights_in(entry.value) };
		const struct bytes name = bytes_from(entry.key, bytes_find(entry.key, ':') + 1);
		const json_t *group = acl_is_group(entry.key) ? group_find(t, config, name) : NULL;

		if (group != NULL)
			group_each_member(t, group, add_member_rights, &g);
		else if (acl_is_group(entry.key) && entry.key.p[0] != '-')
			members->of_unknown |= g.rights;
	}
}

static size_t count_candidates(const struct admission *d)
{
	return d->user->job->account_count + (d->has_omitted ? d->user->job->omitted_count : 0);
}

static struct import_account *candidate_at(const struct import_job *j, size_t i)
{
	return i < j->account_count ? &j->accounts[i] : &j->omitted[i - j->account_count];
}

static bool is_omitted(const struct import_account *account)
{
	return account->old_name == NULL;
}

static bool read_group_members(void *arg, struct registry_txn *t, struct fault *why)
{
	struct admission *d = arg;
	const struct import_job *j = d->user->job;

	read_member_rights(t, j->config, &d->source->entries, &d->by_source);
	if (d->is_changed)
		read_member_rights(t, j->config, &d->present, &d->by_present);
	for (size_t i = 0; i < count_candidates(d); i++) {
		struct import_account *account = candidate_at(j, i);

		if (!account->grantee.is_known && !look_up_grantee(t, j->config, account, why))
			return false;
	}
	return !registry_has_failed(t, why);
}

/* The rights that ACCOUNT has through the groups and `anyone` among ENTRIES. Unknown members are left to their own
 * steps, but that of a switched user closes nothing, so they count as a member. */
static acl_rights_t rights_among_many(const struct map *entries, const struct member_rights *members,
                                      const struct import_account *account)
{
	const struct bytes id = bytes_of(account->grantee.id);
	const acl_rights_t granted = rights_under(entries, BYTES_LIT("anyone")) | rights_under(&members->granted, id);
	const acl_rights_t denied = rights_under(entries, BYTES_LIT("-anyone")) | rights_under(&members->denied, id);

	return (granted | (account->grantee.is_switched ? members->of_unknown : 0)) & ~denied;
}

static bool is_admitted_by_others(const struct admission *d, const struct import_account *account)
{
	return (rights_among_many(&d->source->entries, &d->by_source, account) & LISTED_RIGHTS) == LISTED_RIGHTS;
}

/* Whether it is this run that would let ACCOUNT read the folder. */
static bool is_newly_admitted(const struct admission *d, const struct import_account *account)
{
	const acl_rights_t own = rights_under(&d->present, plain_identifier(d->user, bytes_of(account->new_name)));

	return d->is_changed && ((own | rights_among_many(&d->present, &d->by_present, account)) & ACL_READ) == 0;
}

static bool is_in_reach(const struct import_user *u, const struct import_account *account)
{
	const struct config *config = u->job->config;

	return u->names.crosses_domains || bytes_equal_nocase(user_name_domain(config, bytes_of(account->new_name)),
	                                                      user_name_domain(config, bytes_of(u->login->new_name)));
}

/* DECIDED has the plain identifiers of those whose access needs no closing. */
static bool needs_closing(const struct admission *d, const struct import_account *account, const struct map *decided)
{
	struct import_user *u = d->user;

	if (!is_in_reach(u, account) || !is_admitted_by_others(d, account))
		return false;
	if ((account->grantee.is_switched || is_omitted(account)) && !is_newly_admitted(d, account))
		return false;
	/* The folders of a user who has failed are not known. */
	if (!d->is_changed && !account->reads_others && account->counts[IMPORT_PROBLEMS] > 0)
		return false;
	if (map_get(decided, plain_identifier(u, bytes_of(account->new_name))) != NULL)
		return false;
	return (rights_under(&d->present, denial_of(u, account->new_name)) & ACL_READ) == 0;
}

static void find_admitted(struct admission *d)
{
	struct import_user *u = d->user;
	const struct import_share *share = u->account->share;
	struct map decided = { 0 };

	(void)map_put(&decided, plain_identifier(u, bytes_of(u->login->new_name)), u);
	for (size_t i = 0; share != NULL && i < share->reader_count; i++)
		(void)map_put(&decided, plain_identifier(u, bytes_of(share->readers[i].account->new_name)), u);
	MAP_EACH (entry, &d->source->entries) {
		if ((import_rights_in(entry.value) & ACL_READ) != 0)
			(void)map_put(&decided, plain_identifier(u, bytes_from(entry.key, entry.key.p[0] == '-')), u);
	}
	for (size_t i = 0; i < count_candidates(d); i++) {
		struct import_account *account = candidate_at(u->job, i);

		if (needs_closing(d, account, &decided))
			(void)map_put(&d->admitted, bytes_of(account->new_name), account);
	}
	map_fini(&decided);
}

/* There are too many users who might be members. */
static void find_known_members(struct admission *d, const struct import_folder *f)
{
	d->by_source.of_unknown = 0;
	map_fini(&d->admitted);
	find_admitted(d);
	import_decision(d->user, f, "has a group whose members are not known: run --check to find wrong readers");
}

static bool is_for_many(struct bytes identifier)
{
	return acl_is_group(identifier) || bytes_equal_str(identifier, "anyone");
}

/* Whether the members of a group decide who reads the folder. */
static bool depends_on_members(const struct map *entries)
{
	const bool is_public = (rights_under(entries, BYTES_LIT("anyone")) & LISTED_RIGHTS) == LISTED_RIGHTS;

	MAP_EACH (entry, entries) {
		const bool is_denial = entry.key.p[0] == '-';

		if (acl_is_group(entry.key) && (import_rights_in(entry.value) & LISTED_RIGHTS) != 0 &&
		    (is_denial || !is_public))
			return true;
	}
	return false;
}

/* An unswitched user's own step can still close the folder. Only those of a share are known not to be readers. */
static void leave_to_own_steps(struct admission *d, bool is_share)
{
	MAP_EACH (entry, &d->admitted) {
		const struct import_account *account = entry.value;

		if (!account->grantee.is_switched && (!is_share || is_omitted(account)))
			(void)map_take(&d->admitted, entry.key);
	}
}

static void report_closings(struct admission *d, const struct import_folder *f)
{
	struct import_user *u = d->user;
	struct map hidden = { 0 }, pending = { 0 };
	bool has_switched = false;

	MAP_EACH (entry, &d->admitted) {
		const struct import_account *account = entry.value;

		(void)map_put(u->account->share == NULL || is_omitted(account) ? &pending : &hidden, entry.key, u);
		has_switched |= account->grantee.is_switched && is_omitted(account);
	}
	if (hidden.n > 0)
		import_decision(
			u, f,
			"is closed in Roost to these users, because the source does not show it to them; check the members of its groups: %s",
			import_report_names(&u->arena, &hidden));
	if (pending.n > 0)
		import_note(u, f, "opens to each of these users only if the source shows it to them: %s",
		            import_report_names(&u->arena, &pending));
	if (has_switched)
		import_decision(
			u, f, "is still closed to switched users who may be its readers: import again without --only");
	map_fini(&hidden);
	map_fini(&pending);
}

static bool close_to_admitted(struct admission *d, const struct import_folder *f)
{
	struct import_user *u = d->user;
	const bool is_share = u->account->share != NULL;
	bool ok;

	if (!read_stored_acl(d, f))
		return false;
	MAP_EACH (entry, &d->source->entries) {
		const acl_rights_t present = rights_under(&d->present, plain_identifier(u, entry.key));

		d->is_changed |= is_for_many(entry.key) &&
		                 ((present ^ import_rights_in(entry.value)) & LISTED_RIGHTS) != 0;
	}
	if (!is_share && !d->is_changed)
		return true;
	d->has_omitted = d->is_changed && depends_on_members(&d->source->entries);
	if (count_candidates(d) < 2)
		return true;
	(void)pthread_mutex_lock(&grantees_lock);
	ok = registry_remote_try(u->job->config, read_group_members, d, &u->why);
	if (ok)
		find_admitted(d);
	if (d->admitted.n > MAX_CLOSINGS && d->by_source.of_unknown != 0)
		find_known_members(d, f);
	(void)pthread_mutex_unlock(&grantees_lock);
	if (d->admitted.n > MAX_CLOSINGS)
		leave_to_own_steps(d, is_share);
	if (!ok || d->admitted.n == 0)
		return ok;
	if (d->admitted.n > MAX_CLOSINGS && !is_share)
		return true; /* most of them are real readers, and a check finds the others */
	if (d->admitted.n > MAX_CLOSINGS)
		return fault_set(
			&u->why, FAULT_LIMIT,
			"its rights are not imported, because they would admit %zu users from whom the source may "
			"hide it (limit: %d): correct its groups or its rights, or use --skip",
			d->admitted.n, MAX_CLOSINGS);
	MAP_EACH (entry, &d->admitted) {
		if (!write_closing(d, f, ((const struct import_account *)entry.value)->new_name, true))
			return false;
	}
	report_closings(d, f);
	return true;
}

bool import_closing_prepare(struct import_user *u, const struct import_folder *f, const struct import_rights *source)
{
	const bool is_share = u->account->share != NULL;
	struct admission d = { .user = u, .source = source };
	bool has_group = false, is_public, ok;

	if (u->job->source->has_keys || u->job->account_count + u->job->omitted_count < 2 || !f->is_here)
		return true;
	/* After the switch, only a new shared folder gets the source's rights. */
	if (u->is_switched && !u->is_checking && !(is_share && f->is_new))
		return true;
	MAP_EACH (entry, &source->entries)
		has_group |= acl_is_group(entry.key);
	is_public = is_share && map_get(&source->entries, BYTES_LIT("anyone")) != NULL;
	if (has_group || (is_public && u->is_checking))
		import_groups_note_imported(u, f);
	if (u->is_checking || !(has_group || is_public))
		return true;
	ok = close_to_admitted(&d, f);
	map_fini(&d.present);
	map_fini(&d.by_source.granted);
	map_fini(&d.by_source.denied);
	map_fini(&d.by_present.granted);
	map_fini(&d.by_present.denied);
	map_fini(&d.admitted);
	return ok;
}
