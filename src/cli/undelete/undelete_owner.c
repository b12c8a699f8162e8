/* undelete_owner.c - the mailboxes of a deleted user are marked with the account, so those without a mark belong to the
 * user who has the name now. Deletions by earlier releases left no marks. There, a folder belongs to the first INBOX
 * that was deleted with it or after it. */
#include "undelete_owner.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "account_history.h"
#include "drained.h"
#include "kept_mail.h"
#include "registry_remote.h"

#define US_PER_S 1000000

/* What a server knows about one of its deleted mailboxes. */
struct owner_evidence {
	bool was_wanted;
	bool is_marked;
	const char *owner; /* by its mark, or of an INBOX; otherwise NULL */
};

struct owner_choice {
	struct undelete_owner *o;
	struct registry_txn *t;
	struct owner_evidence *evidence; /* for each mailbox of the list */
	struct map by_name;              /* the same for the server that is being asked */
	bool has_holder;                 /* an account has the name now */
	struct account holder;
	size_t skipped;
};

/* The owner of the first INBOX, with or without a mark, that was not deleted before K; NULL if there is none. Times are
 * in seconds, so the server decides between INBOXes of the same one. */
static const char *owner_of_next_inbox(const struct owner_choice *c, const struct deleted_mailbox *k, bool is_marked)
{
	const struct deleted_list *l = c->o->list;
	const struct deleted_mailbox *best = NULL;

	/* The INBOXes come first, in the order of their times. */
	for (const struct deleted_mailbox *x = l->at;
	     x != NULL && x < l->at + l->count && bytes_equal(x->name, c->o->inbox); x++) {
		if (x->time >= k->time && c->evidence[x - l->at].is_marked == is_marked &&
		    (best == NULL || (x->time == best->time && strcasecmp(x->server, k->server) == 0)))
			best = x;
	}
	return best != NULL ? c->evidence[best - l->at].owner : NULL;
}

static const char *owner_of_unmarked(const struct owner_choice *c, const struct deleted_mailbox *k)
{
	struct masters *m = &c->o->list->masters;
	const char *owner = owner_of_next_inbox(c, k, false);
	struct account then;

	if (owner == NULL && c->has_holder && k->time >= (int64_t)(c->holder.created_us / US_PER_S))
		return arena_str(&m->arena, bytes_of(c->holder.id));
	if (owner == NULL) /* its server has yet to mark it */
		owner = owner_of_next_inbox(c, k, true);
	/* A user who came from Cyrus may have brought folders that were deleted before the account was created. */
	if (owner == NULL && history_owner(c->t, m->config, c->o->inbox, (uint64_t)k->time * US_PER_S, &then))
		owner = arena_str(&m->arena, bytes_of(then.id));
	return owner != NULL ? owner : "";
}

/* The wanted INBOX that was deleted last, else the folder. */
static const struct deleted_mailbox *latest_wanted(const struct owner_choice *c)
{
	const struct deleted_list *l = c->o->list;
	const struct deleted_mailbox *best = NULL;

	for (const struct deleted_mailbox *k = l->at; k != NULL && k < l->at + l->count; k++) {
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
	for (struct deleted_mailbox *k = l->at; k != NULL && k < l->at + l->count; k++) {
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

/* The owner of LATEST, unless the log shows that another user of the name was deleted later: in the same second, or on
 * a server that could not be asked. NULL with WHY in the second case. */
static const char *last_owner(const struct owner_choice *c, const struct deleted_mailbox *latest, struct fault *why)
{
	const struct deleted_list *l = c->o->list;
	struct account last;

	if (!bytes_equal(latest->name, c->o->inbox) ||
	    !history_last_deleted(c->t, latest->name, (uint64_t)latest->time * US_PER_S, &last) ||
	    last.state != ACCOUNT_DELETED)
		return latest->owner;
	for (size_t i = 0; i < l->count; i++) {
		if (bytes_equal(l->at[i].name, latest->name) && strcmp(l->at[i].owner, last.id) == 0)
			return l->at[i].is_wanted ? l->at[i].owner : latest->owner;
	}
	if (!l->is_incomplete)
		return latest->owner;
	(void)fault_set(why, FAULT_TRANSIENT,
	                "only an earlier user called %s was found, and the last one was on %s; try again when all "
	                "servers are up",
	                last.name, last.server);
	return NULL;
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
	o->is_revived = is_deleted && names_is_user_root(to) && !history_holder(c->t, config, to, &other);
	return !o->is_revived || history_revive(c->t, config, &a, to, o->location, why);
}

static void assign_owners(struct owner_choice *c, struct registry_txn *t)
{
	struct deleted_list *l = c->o->list;

	c->t = t;
	c->has_holder = history_holder(t, l->masters.config, c->o->inbox, &c->holder);
	for (size_t i = 0; i < l->count; i++) {
		l->at[i].is_wanted = c->evidence[i].was_wanted;
		l->at[i].owner = c->evidence[i].owner != NULL ? c->evidence[i].owner : owner_of_unmarked(c, &l->at[i]);
	}
}

static bool choose_current_owner(void *arg, struct registry_txn *t, struct fault *why)
{
	struct owner_choice *c = arg;

	assign_owners(c, t);
	if (!c->has_holder)
		return fault_set(why, FAULT_CLIENT, "no user has the INBOX %.*s", BYTES_FMT(c->o->inbox));
	keep_only_owner(c, c->holder.id);
	return true;
}

static bool choose_owner(void *arg, struct registry_txn *t, struct fault *why)
{
	struct owner_choice *c = arg;
	struct undelete_owner *o = c->o;
	const struct deleted_mailbox *latest;
	const char *owner;

	assign_owners(c, t);
	latest = latest_wanted(c);
	owner = c->has_holder && o->as.n == 0 ? c->holder.id : last_owner(c, latest, why);
	if (owner == NULL)
		return false;
	keep_only_owner(c, owner);
	if (latest_wanted(c) == NULL)
		return fault_set(why, FAULT_CLIENT,
		                 "%.*s belonged to an earlier user called %s, and that name is taken; to restore it "
		                 "under another name, add --as, such as `--as %.*s-old`",
		                 BYTES_FMT(latest->name), c->holder.name, BYTES_FMT(latest->name));
	latest = latest_wanted(c);
	o->is_former_owner = !c->has_holder || strcmp(latest->owner, c->holder.id) != 0;
	return prepare_account(c, latest, why);
}

static void note_evidence(void *arg, struct bytes name, struct bytes stamp, struct bytes owner)
{
	struct owner_choice *c = arg;
	struct owner_evidence *e = map_get(&c->by_name, name);

	if (e == NULL || (stamp.n == 0 && owner.n == 0))
		return;
	e->is_marked = owner.n > 0;
	e->owner = arena_str(&c->o->list->masters.arena, stamp.n > 0 ? stamp : owner);
}

static bool read_evidence_at(struct owner_choice *c, const char *server, struct fault *why)
{
	struct deleted_list *l = c->o->list;
	bool ok;

	for (size_t i = 0; i < l->count; i++) {
		if (strcmp(l->at[i].server, server) == 0)
			(void)map_put(&c->by_name, l->at[i].internal, &c->evidence[i]);
	}
	ok = c->by_name.n == 0 || kept_mail_owners(&l->masters, bytes_of(server), c->o->inbox, note_evidence, c, why);
	map_fini(&c->by_name);
	return ok;
}

static bool read_evidence(struct owner_choice *c, struct fault *why)
{
	struct deleted_list *l = c->o->list;
	struct arena *a = &l->masters.arena;
	bool ok = true;

	c->evidence = arena_array(a, l->count, sizeof(*c->evidence));
	for (size_t i = 0; i < l->count; i++) {
		const struct deleted_mailbox *k = &l->at[i];

		/* An INBOX without an account stands for itself. */
		c->evidence[i] = (struct owner_evidence){ .was_wanted = k->is_wanted,
			                                  .owner = bytes_equal(k->name, c->o->inbox)
			                                                   ? arena_str(a, k->internal)
			                                                   : NULL };
	}
	for (size_t i = 0; ok && i < l->masters.cluster.server_count; i++)
		ok = read_evidence_at(c, l->masters.cluster.servers[i].name, why);
	return ok;
}

bool undelete_owner_choose(struct undelete_owner *o, struct fault *why)
{
	struct owner_choice c = { .o = o };
	bool is_old = false;
	struct registry_remote *r = registry_remote_open(o->list->masters.config, &is_old, why);
	const bool ok = r != NULL && read_evidence(&c, why) && registry_remote_run(r, choose_owner, &c, why);

	registry_remote_close(&r);
	if (ok && c.skipped > 0)
		(void)fprintf(stderr, "roost undelete: %zu mailboxes of another user with the same name are left out\n",
		              c.skipped);
	return ok || is_old;
}

bool undelete_owner_keep_current(struct undelete_owner *o, struct fault *why)
{
	struct owner_choice c = { .o = o };

	return read_evidence(&c, why) && registry_remote_once(o->list->masters.config, choose_current_owner, &c, why);
}
