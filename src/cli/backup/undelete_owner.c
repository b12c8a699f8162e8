/* undelete_owner.c - each deletion of a user ends a tenure of the name. It is known from the log of changes, or from
 * the deleted INBOX, which is deleted last. A folder belongs to the first tenure that ended when or after it was
 * deleted. */
#include "undelete_owner.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "arena_grow.h"
#include "change.h"
#include "drained.h"
#include "account_history.h"
#include "kept_mail.h"
#include "registry_remote.h"

#define US_PER_S 1000000
#define MAX_JOB_DELAY_S (30 * 86400) /* how long after the change a server is expected to delete the mailboxes */

struct tenure {
	int64_t end;
	const char *owner, *server;
};

struct owner_choice {
	struct undelete_owner *o;
	struct registry_txn *t;
	const bool *was_wanted;
	const char **stamps; /* of each mailbox; NULL unless it is an INBOX */
	struct tenure *tenures;
	size_t count, cap;
	bool has_holder; /* an account has the name now */
	struct account holder;
	size_t skipped;
};

static void add_tenure(struct owner_choice *c, int64_t end, const char *owner, const char *server)
{
	struct arena *a = &c->o->list->masters.arena;

	c->tenures = arena_grow(a, c->tenures, c->count, &c->cap, sizeof(*c->tenures));
	c->tenures[c->count++] = (struct tenure){ end, arena_str(a, bytes_of(owner)), arena_str(a, bytes_of(server)) };
}

static bool note_deletion(void *arg, const struct change *change)
{
	struct owner_choice *c = arg;
	struct account a;

	if (change->kind == CHANGE_DELETE && bytes_equal_str(c->o->inbox, change->mailbox) &&
	    change->account[0] != '\0')
		add_tenure(c, (int64_t)(change->number / US_PER_S), change->account,
		           account_by_id(c->t, bytes_of(change->account), &a) ? a.server : "");
	return true;
}

/* An INBOX without a stamp is of the last deletion before it, among the first LOGGED tenures. */
static const char *owner_of_inbox(struct owner_choice *c, size_t index, size_t logged)
{
	const struct deleted_mailbox *k = &c->o->list->at[index];
	const struct tenure *best = NULL;

	if (c->stamps[index][0] != '\0')
		return c->stamps[index];
	for (const struct tenure *t = c->tenures; t < c->tenures + logged && t->end <= k->time; t++) {
		if (best == NULL || best->end < t->end || strcasecmp(t->server, k->server) == 0)
			best = t;
	}
	return best != NULL ? best->owner : arena_str(&c->o->list->masters.arena, k->internal);
}

static void find_tenures(struct owner_choice *c)
{
	struct deleted_list *l = c->o->list;
	int64_t oldest = INT64_MAX;
	size_t logged;

	for (size_t i = 0; i < l->count; i++)
		oldest = l->at[i].time < oldest ? l->at[i].time : oldest;
	c->count = 0;
	change_each(c->t, oldest > MAX_JOB_DELAY_S ? (uint64_t)(oldest - MAX_JOB_DELAY_S) * US_PER_S : 0, note_deletion,
	            c);
	logged = c->count;
	for (size_t i = 0; i < l->count; i++) {
		if (c->stamps[i] == NULL)
			continue;
		l->at[i].owner = owner_of_inbox(c, i, logged);
		add_tenure(c, l->at[i].time, l->at[i].owner, l->at[i].server);
	}
}

/* Times are in seconds, so the server decides between tenures that ended in the same one. */
static const char *owner_of_folder(struct owner_choice *c, const struct deleted_mailbox *k)
{
	const struct tenure *best = NULL;

	for (const struct tenure *t = c->tenures; t < c->tenures + c->count; t++) {
		if (t->end >= k->time && (best == NULL || t->end < best->end ||
		                          (t->end == best->end && strcasecmp(best->server, k->server) != 0 &&
		                           strcasecmp(t->server, k->server) == 0)))
			best = t;
	}
	if (best != NULL)
		return best->owner;
	if (c->has_holder && k->time >= (int64_t)(c->holder.created_us / US_PER_S))
		return arena_str(&c->o->list->masters.arena, bytes_of(c->holder.id));
	return "";
}

/* The wanted INBOX that was deleted last, else the folder. */
static const struct deleted_mailbox *latest_wanted(const struct owner_choice *c)
{
	const struct deleted_list *l = c->o->list;
	const struct deleted_mailbox *best = NULL;

	for (const struct deleted_mailbox *k = l->at; k < l->at + l->count; k++) {
		if (k->is_wanted &&
		    (best == NULL || (k->time >= best->time &&
		                      (bytes_equal(k->name, c->o->inbox) || !bytes_equal(best->name, c->o->inbox)))))
			best = k;
	}
	return best;
}

static void keep_only_owner(struct owner_choice *c, const char *owner)
{
	struct deleted_list *l = c->o->list;

	c->skipped = 0;
	for (struct deleted_mailbox *k = l->at; k < l->at + l->count; k++) {
		c->skipped += k->is_wanted && strcmp(k->owner, owner) != 0;
		k->is_wanted = k->is_wanted && strcmp(k->owner, owner) == 0;
	}
}

/* The server that keeps INBOX, unless it is drained. */
static const char *server_for_inbox(struct owner_choice *c, const struct deleted_mailbox *inbox)
{
	const struct masters *m = &c->o->list->masters;
	const char *server = inbox->server;

	for (size_t i = 0; i < m->cluster.server_count && server_is_drained(c->t, bytes_of(server)); i++) {
		if (masters_address(m, bytes_of(m->cluster.servers[i].name)) != NULL)
			server = m->cluster.servers[i].name;
	}
	return server;
}

/* K is the first of the mailboxes to be restored. */
static bool prepare_account(struct owner_choice *c, const struct deleted_mailbox *k, struct fault *why)
{
	struct undelete_owner *o = c->o;
	const struct config *config = o->list->masters.config;
	const struct bytes to = o->as.n > 0 ? o->as : o->inbox;
	struct account a, other;
	const bool is_deleted = account_by_id(c->t, bytes_of(k->owner), &a) && a.state == ACCOUNT_DELETED;

	if (!bytes_equal(k->name, o->inbox))
		return !is_deleted || o->as.n > 0 ||
		       fault_set(why, FAULT_CLIENT,
		                 "its owner is deleted: run `roost undelete %.*s`, or name a destination with --as",
		                 BYTES_FMT(o->inbox));
	o->location = bytes_of(server_for_inbox(c, k));
	if (!is_deleted || !names_is_user_root(to) || history_holder(c->t, config, to, &other))
		return true;
	return history_revive(c->t, config, &a, to, o->location, why);
}

static bool choose_owner(void *arg, struct registry_txn *t, struct fault *why)
{
	struct owner_choice *c = arg;
	struct undelete_owner *o = c->o;
	struct deleted_list *l = o->list;
	const struct deleted_mailbox *latest;

	c->t = t;
	c->has_holder = history_holder(t, l->masters.config, o->inbox, &c->holder);
	find_tenures(c);
	for (size_t i = 0; i < l->count; i++) {
		l->at[i].is_wanted = c->was_wanted[i];
		if (c->stamps[i] == NULL)
			l->at[i].owner = owner_of_folder(c, &l->at[i]);
	}
	latest = latest_wanted(c);
	keep_only_owner(c, c->has_holder && o->as.n == 0 ? c->holder.id : latest->owner);
	if (latest_wanted(c) == NULL)
		return fault_set(why, FAULT_CLIENT,
		                 "%.*s belonged to an earlier user called %s, and that name is taken; to restore it "
		                 "under another name, add --as, such as `--as %.*s-old`",
		                 BYTES_FMT(latest->name), c->holder.name, BYTES_FMT(latest->name));
	latest = latest_wanted(c);
	o->is_former_owner = !c->has_holder || strcmp(latest->owner, c->holder.id) != 0;
	return prepare_account(c, latest, why);
}

static bool read_stamps(struct owner_choice *c, struct fault *why)
{
	struct deleted_list *l = c->o->list;
	bool *was_wanted = arena_array(&l->masters.arena, l->count, sizeof(*was_wanted));

	c->was_wanted = was_wanted;
	c->stamps = arena_array(&l->masters.arena, l->count, sizeof(*c->stamps));
	for (size_t i = 0; i < l->count; i++) {
		was_wanted[i] = l->at[i].is_wanted;
		c->stamps[i] = NULL;
		if (bytes_equal(l->at[i].name, c->o->inbox) &&
		    !kept_mail_account(&l->masters, l->at[i].internal, bytes_of(l->at[i].server), &c->stamps[i], why))
			return false;
	}
	return true;
}

bool undelete_owner_choose(struct undelete_owner *o, struct fault *why)
{
	struct owner_choice c = { .o = o };
	bool is_old = false;
	struct registry_remote *r = registry_remote_open(o->list->masters.config, &is_old, why);
	const bool ok = r != NULL && read_stamps(&c, why) && registry_remote_run(r, choose_owner, &c, why);

	registry_remote_close(&r);
	if (ok && c.skipped > 0)
		(void)fprintf(stderr, "roost undelete: %zu mailboxes of another user with the same name are left out\n",
		              c.skipped);
	return ok || is_old;
}
