/* import_rename.c - users who are renamed in Roost between runs or during one. The state records the MAILBOXID of the
 * INBOX, which a rename keeps. So the state can follow the user, and the old name is not filled with a second copy. */
#include <string.h>

#include "import_private.h"

#include "import_leaver.h"
#include "import_record.h"
#include "registry_remote.h"
#include "standby_list.h"
#include "user_name.h"

struct inbox_search {
	struct import_user *user;
	const char *id;
	const char *found; /* the mailbox with that id, as an administrator names it */
};

static struct bytes id_in_status(const struct imap_value *word)
{
	return imap_value_is(word, "STATUS")
	               ? imap_value_text(imap_value_first(imap_value_get(imap_value_after(word, 2), "MAILBOXID")))
	               : BYTES_NONE;
}

static void take_inbox_id(void *arg, uint64_t number, const struct imap_value *word)
{
	struct inbox_search *s = arg;

	(void)number;
	if (id_in_status(word).n > 0)
		s->id = arena_str(&s->user->arena, id_in_status(word));
}

/* *ID_R is NULL if there is no INBOX. Other refusals are left to the commands that follow, which explain them. */
static bool read_inbox_id(struct import_user *u, const char **id_r)
{
	struct inbox_search s = { .user = u };
	bool ok;

	import_link_begin(&u->admin, "STATUS");
	import_link_add(&u->admin, bytes_of(import_names_external(u, u->inbox, true)));
	buffer_add_str(&u->admin.command, " (MAILBOXID)");
	ok = import_link_run(&u->admin, take_inbox_id, &s, &u->why);
	*id_r = s.id;
	u->has_had_inbox |= s.id != NULL;
	return ok || (u->admin.asker != NULL && !import_link_said(&u->admin, "UNAVAILABLE"));
}

static void take_listed_inbox(void *arg, uint64_t number, const struct imap_value *word)
{
	struct inbox_search *s = arg;
	const struct bytes id = id_in_status(word);

	(void)number;
	if (id.n > 0)
		(void)map_put(&s->user->job->inbox_ids, id, s->user->job);
	if (bytes_equal_str(id, s->id))
		s->found = arena_str(&s->user->arena, imap_value_text(word->next));
}

static bool search_server(struct inbox_search *s, const struct cluster_node *master)
{
	struct import_user *u = s->user;
	struct import_link l = { .literal_max = u->admin.literal_max };
	bool ok;

	import_link_begin(&l, "LIST \"\" (\"user%c%%\" \"user%c%%@*\") RETURN (STATUS (MAILBOXID))", u->names.sep,
	                  u->names.sep);
	ok = import_link_to_cluster(&l, u->job->config, &master->at, NULL, &u->why) &&
	     import_link_run(&l, take_listed_inbox, s, &u->why);
	import_link_close(&l);
	return ok || fault_context(&u->why, "%s", master->server);
}

static bool search_cluster(struct inbox_search *s)
{
	struct import_user *u = s->user;
	struct cluster c = { 0 };
	bool ok = cluster_read(u->job->config, &c, &u->why);

	for (size_t i = 0; ok && i < c.server_count; i++) {
		const struct cluster_node *master = standby_master(&c, bytes_of(c.servers[i].name));

		if (master != NULL)
			ok = search_server(s, master);
		else if (c.servers[i].epoch > 0)
			ok = fault_set(&u->why, FAULT_TRANSIENT, "%s has no master", c.servers[i].name);
	}
	cluster_fini(&c);
	return ok || fault_context(&u->why, "cannot find out whether the user was renamed");
}

/* One listing serves for all users who were deleted before the run. */
static bool search_inbox(struct inbox_search *s)
{
	static pthread_mutex_t one_search = PTHREAD_MUTEX_INITIALIZER;
	struct import_job *j = s->user->job;
	bool ok = true;

	(void)pthread_mutex_lock(&one_search);
	if (!j->has_inbox_ids || map_get(&j->inbox_ids, bytes_of(s->id)) != NULL)
		ok = search_cluster(s);
	j->has_inbox_ids |= ok;
	(void)pthread_mutex_unlock(&one_search);
	return ok;
}

/* The INBOX of the last run, ID, is not under the user's name any more. */
static bool check_not_renamed(struct import_user *u, const char *id)
{
	struct inbox_search s = { .user = u, .id = id };
	struct buffer internal = { 0 }, owner = { 0 };
	struct names names = u->names;

	if (!search_inbox(&s))
		return false;
	if (s.found == NULL)
		return true;
	if (strcmp(s.found, import_names_external(u, u->inbox, true)) == 0)
		return fault_set(&u->why, FAULT_TRANSIENT, "the user is being moved");
	names.is_admin = true;
	if (!names_to_internal(&names, bytes_of(s.found), &internal, &u->why) ||
	    !names_owner(&names, buffer_bytes(&internal), &owner))
		buffer_add_str(&owner, s.found);
	(void)fault_set(&u->why, FAULT_CLIENT,
	                "the user was renamed to %.*s in Roost: give that as the new name in the file of --users",
	                BYTES_FMT(buffer_bytes(&owner)));
	buffer_fini(&internal);
	buffer_fini(&owner);
	return false;
}

/* This may be done twice, as no INBOX is below another. */
static bool move_folder_names(struct import_user *u, const char *old_inbox)
{
	struct map old = { 0 }, moved = { 0 };
	struct map_iter it = { 0 };
	struct bytes source;
	bool ok = import_table_load(u, "names", &old);

	for (void *value; map_next(&old, &it, &source, &value);) {
		char *name = value;

		if (names_is_below(bytes_of(name), bytes_of(old_inbox)))
			name = arena_printf(&u->arena, "%s%s", u->inbox, name + strlen(old_inbox));
		(void)map_put(&moved, source, name);
	}
	ok = ok && import_table_save(u, "names", &moved);
	map_fini(&old);
	map_fini(&moved);
	return ok;
}

bool import_rename_check_kept(struct import_user *u, bool has_inbox)
{
	return has_inbox || !u->has_had_inbox ||
	       fault_set(&u->why, FAULT_CLIENT, "the user was renamed or deleted in Roost during the import");
}

bool import_rename_follow(struct import_user *u)
{
	struct import_owner last;
	const char *id;

	if (u->is_shared)
		return true;
	if (!read_inbox_id(u, &id) || !import_owner_load(u, &last))
		return false;
	if (id == NULL || strcmp(id, last.id) != 0) {
		const char *former = last.id[0] != '\0' ? last.id : last.moved_id;

		if (former[0] != '\0' && !bytes_equal_str(bytes_of(id), former) && !check_not_renamed(u, former))
			return false;
		if (!import_rename_check_kept(u, id != NULL))
			return false;
		if (id == NULL)
			return true;
		if (!import_state_take_over(u, id) || !import_owner_load(u, &last))
			return false;
	}
	return strcmp(id, last.id) != 0 || strcmp(last.inbox, u->inbox) == 0 ||
	       (move_folder_names(u, last.inbox) && import_owner_save(u, id));
}

struct person_check {
	struct import_user *user;
	enum leaver_doubt doubt;
	struct import_leaver leaver;
	bool has_same_source; /* the account was imported from this name before */
	bool has_other_line;  /* `roost user import-logins` holds back a line that has returned */
};

static bool read_person_facts(void *arg, struct registry_txn *t, struct fault *why)
{
	struct person_check *c = arg;
	const struct import_user *u = c->user;
	struct account a;
	const bool exists = account_by_name(t, u->job->config, bytes_of(u->name), &a);

	if (exists) {
		c->has_same_source = strcmp(import_record_old_name(&a), u->account->old_name) == 0;
		c->has_other_line = import_record_was_line_removed(&a) && import_record_has_other_password(&a);
	}
	c->leaver = import_leaver_find(t, bytes_of(u->inbox), exists ? &a : NULL, c->doubt);
	return !registry_has_failed(t, why);
}

/* IS_KNOWN: the state describes the present INBOX. */
static bool judge_person(struct import_user *u, const struct person_check *c, bool is_known)
{
	const char *name = import_choices_quote(&u->arena, u->account->old_name);

	if (c->has_other_line && !u->is_switched)
		return fault_set(
			&u->why, FAULT_CLIENT,
			"the login has returned with another password, and may be another person's: follow the advice of `roost user import-logins`");
	if (is_known || c->has_same_source || u->account->is_accepted)
		return true;
	if (c->leaver.verdict == LEAVER_GONE)
		return fault_set(
			&u->why, FAULT_CLIENT,
			"was deleted in Roost: remove the user from the list, or bring them back with --accept-user %s",
			name);
	/* A new INBOX may not have its account yet. */
	if (c->leaver.verdict == LEAVER_SUCCEEDED || (c->leaver.verdict == LEAVER_FRESH_START && u->is_in_roost))
		return fault_set(
			&u->why, FAULT_CLIENT,
			"the imported user was deleted in Roost, and another account has the name: remove the user from the list, or add --accept-user %s if this mail belongs to that account",
			name);
	if (c->leaver.verdict == LEAVER_FRESH_START && u->accepted_deletion == 0)
		import_note(u, NULL, "was deleted in Roost before their switch, and is imported from the start");
	return true;
}

bool import_rename_check_person(struct import_user *u)
{
	struct person_check c = { .user = u };
	struct import_owner last;
	const char *id;
	bool is_known, is_old;

	/* A comparison copies nothing. */
	if (u->is_shared || u->job->out != NULL)
		return true;
	if (!read_inbox_id(u, &id) || !import_owner_load(u, &last))
		return false;
	is_known = id != NULL && strcmp(id, last.id) == 0;
	c.doubt = last.id[0] != '\0' && !is_known ? LEAVER_ANY : LEAVER_TRACED;
	if (!registry_remote_if_kept(u->job->config, read_person_facts, &c, &is_old, &u->why))
		return fault_context(&u->why, "cannot find out whether the user was deleted");
	if (!judge_person(u, &c, is_known))
		return false;
	if (u->account->is_accepted || !c.leaver.is_holder_renamed)
		u->accepted_deletion = c.leaver.deletion;
	/* Another attempt of this run may find the INBOX that this one creates. */
	u->account->is_accepted |= c.leaver.verdict == LEAVER_FRESH_START;
	return true;
}

bool import_rename_remember(struct import_user *u)
{
	struct import_owner last;
	const char *id;

	if (u->is_shared)
		return true;
	return read_inbox_id(u, &id) && import_rename_check_kept(u, id != NULL) && import_owner_load(u, &last) &&
	       (id == NULL || strcmp(id, last.id) == 0 || import_owner_save(u, id));
}

static bool take_old_name(void *arg, struct bytes id, const json_t *record)
{
	struct import_job *j = arg;
	struct account a;

	(void)id;
	account_from_record("", record, &a);
	if (a.state != ACCOUNT_DELETED && import_record_old_name(&a)[0] != '\0')
		(void)map_put(&j->imported_as, bytes_of(import_record_old_name(&a)),
		              arena_str(&j->name_arena, bytes_of(a.name)));
	return true;
}

static bool list_old_names(void *arg, struct registry_txn *t, struct fault *why)
{
	registry_list(t, ACCOUNT_RECORDS, BYTES_NONE, BYTES_NONE, take_old_name, arg);
	return !registry_has_failed(t, why);
}

/* The state cannot detect a rename if it is missing, but the account has recorded its name at the source. A user of
 * another server may have had the same name, so this is no failure. */
bool import_rename_report_twin(struct import_user *u)
{
	static pthread_mutex_t one_listing = PTHREAD_MUTEX_INITIALIZER;
	struct import_job *j = u->job;
	const char *twin;
	bool ok, is_old;

	if (u->is_in_roost || u->is_shared || j->source->has_keys)
		return true;
	(void)pthread_mutex_lock(&one_listing);
	ok = j->has_imported_as || registry_remote_if_kept(j->config, list_old_names, j, &is_old, &u->why);
	j->has_imported_as = ok;
	twin = map_get(&j->imported_as, bytes_of(u->account->old_name));
	(void)pthread_mutex_unlock(&one_listing);
	if (!ok)
		return fault_context(&u->why, "cannot find out whether the user was renamed");
	if (twin == NULL ||
	    bytes_equal(user_name_short(j->config, bytes_of(twin)), user_name_short(j->config, bytes_of(u->name))))
		return true;
	import_decision(u, NULL,
	                "a user of this name was already imported as %s, so %s may be a second copy: "
	                "if so, give %s as the new name in the file of --users",
	                twin, u->name, twin);
	return true;
}
