/* restore_identity.c - an INBOX in a backup belongs to the account that it is stamped with. Without a stamp, and for
 * the names in an ACL, the log of changes says who had the name when the backup was made. */
#include "restore_identity.h"

#include <stdio.h>
#include <string.h>

#include "account_history.h"
#include "account_login.h"
#include "account_records.h"
#include "change.h"
#include "drained.h"
#include "names.h"
#include "option_words.h"
#include "registry_remote.h"
#include "store_set.h"
#include "user_name.h"

#define US_PER_S 1000000
#define ADOPTION_S 5 /* an INBOX that was created by IMAP gets its account a moment later */

static struct bytes inbox_of_user(struct restore_identity *id, struct bytes user)
{
	struct names names = names_of(id->config, BYTES_NONE, true);

	names.virt = bytes_find(user, '@') < user.n;
	return names_inbox_in(&id->arena, &names, user);
}

static struct bytes owner_of_tree(struct restore_identity *id, struct bytes name)
{
	const struct names names = names_of(id->config, BYTES_NONE, true);
	struct buffer owner = { 0 };

	(void)names_owner(&names, name, &owner);
	return arena_adopt(&id->arena, &owner);
}

static struct bytes replace_top(struct restore_identity *id, struct bytes name, struct bytes top, struct bytes new_top)
{
	return bytes_of(arena_printf(&id->arena, "%.*s%.*s", BYTES_FMT(new_top), BYTES_FMT(bytes_from(name, top.n))));
}

struct identity_search {
	struct restore_identity *id;
	struct store_view *view;
	struct registry_txn *t;
	struct bytes asked, asked_inbox, as;

	const char *account; /* whose INBOX is looked for */
	struct bytes inbox;  /* in the backup; empty: none has been found */
	bool is_same_account;
};

/* The id of the account that the backup's INBOX belongs to. Empty: unknown. NULL: there is no such INBOX. */
static const char *account_in_backup(struct identity_search *s, struct bytes inbox)
{
	const struct attribute stamp = { .user = BYTES_LIT(ACCOUNT_USER), .name = BYTES_LIT(ACCOUNT_STAMP) };
	struct account a;
	struct bytes value;
	struct mailbox m;
	const bool has_inbox = store_view_mailbox(s->view, inbox, &m, NULL) == STORE_OK;

	if (!has_inbox && store_view_partitions_below(s->view, inbox) == 0)
		return NULL;
	if (has_inbox && store_view_attribute(s->view, m.id, &stamp, &value, NULL) == STORE_OK)
		return arena_str(&s->id->arena, bytes_sub(value, 0, ACCOUNT_ID_LENGTH));
	if (history_owner(s->t, s->id->config, inbox, s->id->since, &a) &&
	    a.created_us / US_PER_S <= s->id->time + ADOPTION_S)
		return a.id;
	return "";
}

static bool try_inbox(struct identity_search *s, struct bytes inbox)
{
	const char *account = account_in_backup(s, inbox);

	if (account != NULL && strcmp(account, s->account) == 0)
		s->inbox = arena_copy(&s->id->arena, inbox);
	return s->inbox.n > 0;
}

static bool try_former_name(void *arg, const struct change *c)
{
	struct identity_search *s = arg;

	return c->kind == CHANGE_MOVE || strcmp(c->account, s->account) != 0 || !try_inbox(s, bytes_of(c->mailbox));
}

static bool note_last_deletion(void *arg, const struct change *c)
{
	struct identity_search *s = arg;

	if (c->kind == CHANGE_DELETE && bytes_equal_str(s->asked_inbox, c->mailbox) && c->account[0] != '\0')
		s->account = c->account;
	return true;
}

/* Prefer the account that has the asked name or had it last, under any of its names. Otherwise, and with --as, take the
 * INBOX that has this name in the backup. */
static void find_inbox(struct identity_search *s)
{
	struct account holder;

	s->account = NULL;
	s->inbox = BYTES_NONE;
	if (history_holder(s->t, s->id->config, s->asked_inbox, &holder))
		s->account = holder.id;
	else
		change_each_of_mailbox(s->t, s->asked_inbox, 0, note_last_deletion, s);
	if (s->account != NULL && (s->as.n == 0 || account_in_backup(s, s->asked_inbox) == NULL) &&
	    !try_inbox(s, s->asked_inbox))
		change_each_of_account(s->t, bytes_of(s->account), 0, try_former_name, s);
	s->is_same_account = s->inbox.n > 0;
	if (s->inbox.n == 0) {
		s->inbox = s->asked_inbox;
		s->account = account_in_backup(s, s->inbox);
	}
}

static bool refuse_other_person(struct identity_search *s, const struct account *holder, struct fault *why)
{
	const bool is_user = bytes_equal(s->asked, s->asked_inbox);

	return fault_set(
		why, FAULT_CLIENT,
		"%.*s in this backup belongs to another account than the one that is now called %s; restore it "
		"under a new name with `--as %s`, or into this account with `--as %.*s`",
		BYTES_FMT(s->id->from), holder->name, is_user ? "USER" : "MAILBOX",
		BYTES_FMT(is_user ? bytes_of(holder->name) : s->asked));
}

/* The backup is of another cluster, or older than this one's accounts. A repeated restore must find its account. */
static void import_account(struct identity_search *s, struct account *a_r)
{
	char id[ACCOUNT_ID_LENGTH + 1];
	json_t *record;

	if (s->account[0] == '\0') {
		account_new_id(id);
		s->account = arena_str(&s->id->arena, bytes_of(id));
	}
	record = registry_edit(s->t, ACCOUNT_RECORDS, bytes_of(s->account));
	registry_set_text(record, "state", bytes_of(account_state_name(ACCOUNT_DELETED)));
	registry_set_number(record, "generation", 1);
	registry_set_number(record, HISTORY_BEGINS, change_last(s->t));
	account_from_record(s->account, record, a_r);
}

static bool has_inbox_in_backup(struct identity_search *s)
{
	struct mailbox m;

	return bytes_equal(s->id->from, s->inbox) && store_view_mailbox(s->view, s->inbox, &m, NULL) == STORE_OK;
}

static void note_home(struct identity_search *s, const struct account *a)
{
	if (a->state == ACCOUNT_ACTIVE && !server_is_drained(s->t, bytes_of(a->server)))
		s->id->home = arena_copy(&s->id->arena, bytes_of(a->server));
}

static bool choose_destination(struct identity_search *s, struct fault *why)
{
	struct restore_identity *id = s->id;
	struct account a, holder;
	const bool is_known = s->account[0] != '\0' && account_by_id(s->t, bytes_of(s->account), &a);
	const bool is_alive = is_known && a.state != ACCOUNT_DELETED;
	const bool is_renamed = is_alive && !bytes_equal_str(owner_of_tree(id, s->asked_inbox), a.name);
	struct bytes inbox = is_renamed ? inbox_of_user(id, bytes_of(a.name)) : s->asked_inbox;

	if (s->as.n == 0 && history_holder(s->t, id->config, s->asked_inbox, &holder) &&
	    strcmp(holder.id, s->account) != 0)
		return refuse_other_person(s, &holder, why);
	if (s->as.n > 0)
		inbox = names_top(s->as);
	id->to = s->as.n > 0 ? s->as : replace_top(id, id->from, s->inbox, inbox);
	if (!names_is_user_root(inbox)) /* --as names a shared folder */
		return true;
	if (history_holder(s->t, id->config, inbox, &holder)) {
		note_home(s, &holder);
		id->is_same_account = strcmp(holder.id, s->account) == 0;
		id->was_deleted = holder.state == ACCOUNT_EMPTY && id->is_same_account && bytes_equal(id->to, inbox);
		id->is_revived = id->was_deleted;
		return true;
	}
	if (!has_inbox_in_backup(s) || !bytes_equal(id->to, inbox))
		return !is_known || s->as.n > 0 ||
		       fault_set(why, FAULT_CLIENT, "the user %s is deleted: restore the user first, or use --as",
		                 a.name);
	if (is_alive)
		return true; /* a copy under another name gets an account of its own */
	id->was_deleted = is_known;
	id->is_revived = id->is_same_account = true;
	if (!is_known)
		import_account(s, &a);
	id->lacks_password = account_login_hash(s->t, &a)[0] == '\0';
	return history_revive(s->t, id->config, &a, inbox, BYTES_NONE, why);
}

static bool find_own_deletion(void *arg, const struct change *c)
{
	struct restore_identity *id = arg;

	if (c->kind != CHANGE_DELETE || !bytes_equal_str(id->account, c->account))
		return true;
	if (id->deletion == 0)
		id->deletion = c->number;
	id->last_deletion = c->number;
	id->deleted_inbox = arena_copy(&id->arena, bytes_of(c->mailbox));
	return true;
}

static bool decide_identity(void *arg, struct registry_txn *t, struct fault *why)
{
	struct identity_search *s = arg;

	s->t = t;
	find_inbox(s);
	s->id->from = replace_top(s->id, s->asked, s->asked_inbox, s->inbox);
	if (s->account == NULL || store_view_partitions_below(s->view, s->id->from) == 0)
		return fault_set(why, FAULT_CLIENT, "the backup has no mailbox %.*s", BYTES_FMT(s->asked));
	s->id->account = arena_copy(&s->id->arena, bytes_of(s->account));
	s->id->was_deleted = s->id->is_revived = s->id->is_same_account = s->id->lacks_password = false;
	s->id->deletion = s->id->last_deletion = 0;
	change_each_of_account(t, s->id->account, s->id->since, find_own_deletion, s->id);
	return choose_destination(s, why);
}

/* The partition's mark is exact, also for a member that was behind when it was backed up. */
static uint64_t last_change_in(struct store_view *v, uint64_t time)
{
	const struct attribute mark = { .user = BYTES_LIT(ACCOUNT_USER), .name = BYTES_LIT(ACCOUNT_MARK) };
	uint64_t applied = 0;
	struct bytes words;

	if (store_view_attribute(v, 0, &mark, &words, NULL) == STORE_OK)
		(void)bytes_to_u64(option_words_find(words, "applied"), UINT64_MAX, &applied);
	return applied > 0 ? applied : time * US_PER_S;
}

static struct identity_search begin_identity_search(struct restore_identity *id, const struct restore_selection *a,
                                                    struct store_view *v, uint64_t time)
{
	struct identity_search s = { .id = id, .view = v };

	*id = (struct restore_identity){ .config = a->config, .time = time, .since = last_change_in(v, time) };
	s.asked = a->user != NULL ? inbox_of_user(id, bytes_of(a->user)) : bytes_of(a->mailbox);
	s.as = a->user != NULL && a->as != NULL ? inbox_of_user(id, bytes_of(a->as)) : bytes_of(a->as);
	s.asked_inbox = names_top(s.asked);
	id->from = s.asked;
	id->to = s.as.n > 0 ? s.as : s.asked;
	return s;
}

static bool locate_tree(void *arg, struct registry_txn *t, struct fault *why)
{
	struct identity_search *s = arg;

	(void)why;
	s->t = t;
	find_inbox(s);
	s->id->from = replace_top(s->id, s->asked, s->asked_inbox, s->inbox);
	return true;
}

bool restore_identity_match(const struct restore_selection *a, struct store_view *v, uint64_t time,
                            enum restore_match *match_r, struct fault *why)
{
	struct restore_identity id;
	struct identity_search s = begin_identity_search(&id, a, v, time);
	const bool ok = !names_is_user_root(s.asked_inbox) || registry_remote_once(a->config, locate_tree, &s, why);

	*match_r = s.is_same_account ? RESTORE_MATCH_ACCOUNT : RESTORE_MATCH_NAME;
	if (store_view_partitions_below(v, id.from) == 0)
		*match_r = RESTORE_MATCH_NONE;
	restore_identity_fini(&id);
	return ok;
}

struct deletion_search {
	struct bytes inbox;
	struct restore_deletions found;
};

static bool note_deletion_time(void *arg, const struct change *c)
{
	struct deletion_search *s = arg;
	struct restore_deletions *d = &s->found;

	if (c->kind == CHANGE_DELETE && bytes_equal_str(s->inbox, c->mailbox)) {
		memmove(d->times + 1, d->times, sizeof(d->times) - sizeof(d->times[0]));
		d->times[0] = c->number / US_PER_S;
		d->count += d->count < RESTORE_MAX_DELETIONS;
	}
	return true;
}

static bool find_deletion_times(void *arg, struct registry_txn *t, struct fault *why)
{
	struct deletion_search *s = arg;

	(void)why;
	s->found.count = 0;
	change_each_of_mailbox(t, s->inbox, 0, note_deletion_time, s);
	return true;
}

struct restore_deletions restore_identity_deletions(const struct restore_selection *a)
{
	struct restore_identity id = { .config = a->config };
	struct deletion_search s = { .inbox = inbox_of_user(&id, bytes_of(a->user)) };
	struct fault why;

	if (!registry_remote_try(a->config, find_deletion_times, &s, &why))
		s.found.count = 0;
	restore_identity_fini(&id);
	return s.found;
}

bool restore_identity_precedes_deletion(const struct restore_identity *id, struct store_view *v, uint64_t time)
{
	return id->deletion == 0 || last_change_in(v, time) < id->deletion;
}

struct name_check {
	const struct restore_identity *id;
	uint64_t since;
};

static bool check_former_name(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct name_check *c = arg;
	struct account a;

	return (history_owner(t, c->id->config, c->id->from, c->since, &a) && bytes_equal_str(c->id->account, a.id)) ||
	       fault_set(why, FAULT_CLIENT, "another user had the name");
}

bool restore_identity_has_same_name(struct restore_identity *id, struct store_view *v, uint64_t time)
{
	struct fault why;

	return registry_remote_once(id->config, check_former_name, &(struct name_check){ id, last_change_in(v, time) },
	                            &why);
}

bool restore_identity_find(struct restore_identity *id, const struct restore_selection *a, struct store_view *v,
                           uint64_t time, struct fault *why)
{
	struct identity_search s = begin_identity_search(id, a, v, time);
	bool is_old = false, ok;
	struct registry_remote *r = registry_remote_open(a->config, &is_old, why);

	id->has_accounts = r != NULL;
	ok = is_old ||
	     (r != NULL && (!names_is_user_root(s.asked_inbox) || registry_remote_run(r, decide_identity, &s, why)));
	registry_remote_close(&r);
	id->from_owner = owner_of_tree(id, id->from);
	id->to_owner = owner_of_tree(id, id->to);
	return ok;
}

void restore_identity_fini(struct restore_identity *id)
{
	map_fini(&id->users);
	arena_fini(&id->arena);
}

struct user_lookup {
	struct restore_identity *id;
	struct bytes user;
};

/* A name without an account, such as that of a user of Cyrus, stays as it is. */
static bool look_up_user(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct user_lookup *l = arg;
	struct bytes now = l->user;
	struct account a;

	(void)why;
	if (history_owner(t, l->id->config, inbox_of_user(l->id, l->user), l->id->since, &a))
		now = a.state == ACCOUNT_DELETED ? BYTES_NONE : bytes_of(a.name);
	else if (history_is_forgotten(t, l->id->config, inbox_of_user(l->id, l->user), l->id->since))
		now = BYTES_NONE;
	if (user_name_same(l->id->config, now, user_name_short(l->id->config, l->user)))
		now = l->user;
	(void)map_put(&l->id->users, l->user, arena_str(&l->id->arena, now));
	return true;
}

bool restore_identity_user(struct restore_identity *id, struct bytes user, struct bytes *user_r, struct fault *why)
{
	*user_r = user;
	if (id->from_owner.n > 0 && bytes_equal(user, id->from_owner) && id->to_owner.n > 0) {
		*user_r = id->to_owner;
		return true;
	}
	if (!id->has_accounts || user_name_is_acl_keyword(user))
		return true;
	if (map_get(&id->users, user) == NULL &&
	    !registry_remote_once(id->config, look_up_user, &(struct user_lookup){ id, user }, why))
		return false;
	*user_r = bytes_of(map_get(&id->users, user));
	return true;
}

bool restore_identity_mailbox(struct restore_identity *id, struct bytes name, struct bytes *name_r, struct fault *why)
{
	const struct bytes owner = owner_of_tree(id, name);
	struct bytes now;

	*name_r = names_is_in_tree(name, id->from) ? replace_top(id, name, id->from, id->to) : name;
	if (names_is_in_tree(name, id->from) || owner.n == 0)
		return true;
	if (!restore_identity_user(id, owner, &now, why))
		return false;
	if (now.n == 0)
		*name_r = BYTES_NONE;
	else if (!bytes_equal(now, owner))
		*name_r = replace_top(id, name, inbox_of_user(id, owner), inbox_of_user(id, now));
	return true;
}

bool restore_identity_acl(struct restore_identity *id, struct bytes acl, struct bytes *acl_r, struct fault *why)
{
	struct buffer out = { 0 };
	struct bytes rest = acl, who, now;
	acl_rights_t rights;
	bool ok = true;

	buffer_add(&out, bytes_sub(acl, 0, acl.n - acl_entries(acl).n));
	while (ok && acl_next_with(id->config, &rest, &who, &rights)) {
		const bool is_negative = bytes_starts(who, BYTES_LIT("-"));
		struct buffer more = { 0 };

		ok = restore_identity_user(id, bytes_from(who, is_negative), &now, why);
		if (!ok || now.n == 0)
			continue;
		who = bytes_of(arena_printf(&id->arena, "%s%.*s", is_negative ? "-" : "", BYTES_FMT(now)));
		acl_set(&more, buffer_bytes(&out), who, rights | acl_get(buffer_bytes(&out), who));
		buffer_fini(&out);
		out = more;
	}
	*acl_r = arena_adopt(&id->arena, &out);
	return ok;
}
