/* change_verdict.c - compares a change with the stamps of INBOXes and with the accounts as they are now. */
#include "change_verdict.h"

#include <string.h>

#include "account_history.h"
#include "account_stamp.h"
#include "parcel.h"
#include "registry.h"
#include "view_find.h"
#include "view_others.h"

struct judge {
	const struct change_verdict *verdict;
	const struct backend *backend;
	const struct change *change;
	struct registry_txn *t;
	struct store_view *views[PARTITIONS_MAX];
};

static bool is_pending(const struct judge *j, size_t partition)
{
	return j->verdict->position->marks[partition].applied < j->change->number;
}

static bool is_replay(const struct judge *j, size_t partition)
{
	const struct partition_mark *mark = &j->verdict->position->marks[partition];

	return mark->is_recovering || j->change->number <= mark->restored_at;
}

static bool has_mailbox(const struct judge *j, size_t partition, struct bytes name)
{
	struct mailbox m;

	return store_view_mailbox(j->views[partition], name, &m, NULL) == STORE_OK;
}

/* ---- renames and deletions ---- */

static bool has_newer_inbox(const struct judge *j, size_t partition)
{
	const struct change *c = j->change;
	struct account_stamp stamp;
	struct account owner;
	struct mailbox inbox;

	if (store_view_mailbox(j->views[partition], bytes_of(c->mailbox), &inbox, NULL) != STORE_OK)
		return false;
	if (account_stamp_read(j->views[partition], inbox.id, &stamp))
		return strcmp(stamp.id, c->account) != 0 && account_by_id(j->t, bytes_of(stamp.id), &owner) &&
		       (owner.created_us > c->number || (owner.state != ACCOUNT_DELETED && c->account[0] != '\0'));
	/* An account becomes active when its home reports the INBOX. */
	return !is_replay(j, partition) && !j->verdict->has_job &&
	       history_holder(j->t, j->backend->cfg, inbox.name, &owner) && strcmp(owner.id, c->account) != 0 &&
	       owner.state == ACCOUNT_ACTIVE && is_this_server(j->backend, owner.server);
}

/* A master that has not recorded the change has still applied it to all partitions, but a restore undoes that. */
static bool would_hit_newer_account(const struct judge *j, size_t partition)
{
	for (size_t i = 0; i < j->backend->stores->count; i++) {
		if ((i == partition || (is_pending(j, i) && !is_replay(j, i) && !is_replay(j, partition))) &&
		    has_newer_inbox(j, i))
			return true;
	}
	return false;
}

static bool is_renamed_later(const struct judge *j)
{
	struct change later = *j->change;

	while (change_after(j->t, later.number, &later)) {
		if (later.kind == CHANGE_RENAME && strcmp(later.account, j->change->account) == 0)
			return strcmp(later.mailbox, j->change->mailbox) == 0;
	}
	return false;
}

/* Whether the deleted user has been brought back under the same name, and the partition's data is still theirs. */
static bool is_revived(const struct judge *j, size_t partition)
{
	const struct bytes root = bytes_of(j->change->mailbox);
	struct account account, owner;

	if (j->verdict->has_job || !account_by_id(j->t, bytes_of(j->change->account), &account) ||
	    account.state == ACCOUNT_DELETED ||
	    (has_mailbox(j, partition, root) && !is_this_server(j->backend, account.server)))
		return false;
	return (history_holder(j->t, j->backend->cfg, root, &owner) && strcmp(owner.id, account.id) == 0) ||
	       is_renamed_later(j);
}

/* Whether an INBOX has the name, but lacks the stamp of the change's account. */
static bool has_unproven_inbox(const struct judge *j)
{
	struct account_stamp stamp;
	struct mailbox inbox;

	for (size_t i = 0; i < j->backend->stores->count; i++) {
		if (store_view_mailbox(j->views[i], bytes_of(j->change->mailbox), &inbox, NULL) == STORE_OK &&
		    (!account_stamp_read(j->views[i], inbox.id, &stamp) || strcmp(stamp.id, j->change->account) != 0))
			return true;
	}
	return false;
}

static enum change_action judge_user_change(const struct judge *j, size_t partition)
{
	const struct change *c = j->change;

	if (would_hit_newer_account(j, partition))
		return ACTION_SKIP;
	/* The INBOX is renamed last, so two INBOXes are never the halves of one user. */
	if (c->kind == CHANGE_RENAME)
		return (!j->verdict->has_job || is_replay(j, partition)) &&
		                       has_mailbox(j, partition, bytes_of(c->mailbox)) &&
		                       has_mailbox(j, partition, bytes_of(c->new_mailbox))
		               ? ACTION_QUARANTINE_USER
		               : ACTION_CARRY_OUT;
	if (is_revived(j, partition))
		return ACTION_NONE;
	return !j->verdict->has_job && (is_replay(j, partition) || has_unproven_inbox(j)) ? ACTION_QUARANTINE_USER
	                                                                                  : ACTION_CARRY_OUT;
}

/* ---- moves ---- */

static bool has_arrived(const struct judge *j, size_t partition)
{
	struct parcel_arrived arrived;
	struct fault why;

	/* A backup may have caught the move at any point, and another attempt may be under way. */
	return is_pending(j, partition) && !is_replay(j, partition) && !j->verdict->is_arriving &&
	       is_this_server(j->backend, j->change->server) &&
	       parcel_arrived(j->views[partition], bytes_of(j->change->mailbox), &arrived, &why) == STORE_OK &&
	       arrived.mailboxes > 0;
}

/* The last move of the same tree, of which only the target is valid. */
static struct change final_move(const struct judge *j)
{
	struct change final = *j->change, later = *j->change;
	struct account account;

	if (names_is_user_root(bytes_of(final.mailbox)) && account_by_id(j->t, bytes_of(final.account), &account) &&
	    account.server[0] != '\0')
		return (struct change){ .server = account.server, .partition = account.partition };
	while (change_after(j->t, later.number, &later)) {
		if (later.kind == CHANGE_MOVE &&
		    names_is_in_tree(bytes_of(j->change->mailbox), bytes_of(later.mailbox)))
			final = later;
	}
	return final;
}

/* A copy that has left and come back is kept, unless its new partition has a newer one. */
static bool is_superseded(const struct judge *j, size_t partition, struct bytes name)
{
	const struct change final = final_move(j);
	const size_t home = store_set_find(j->backend->stores, bytes_of(final.partition));

	if (!is_this_server(j->backend, final.server))
		return true;
	return home != PARTITION_NONE && home != partition && (has_mailbox(j, home, name) || has_arrived(j, home));
}

static enum change_action judge_move(const struct judge *j, size_t partition)
{
	const struct bytes root = bytes_of(j->change->mailbox);
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	bool is_here = false;

	if (has_arrived(j, partition))
		return ACTION_SETTLE;
	if (!is_this_server(j->backend, j->change->source))
		return ACTION_NONE;
	store_view_tree(j->views[partition], root, &it);
	is_here = view_names_next(&it, &name, &id);
	view_names_end(&it);
	return is_here && is_superseded(j, partition, name) ? ACTION_QUARANTINE_COPY : ACTION_NONE;
}

void change_verdict_run(struct change_verdict *v)
{
	struct judge j = { .verdict = v, .backend = v->backend, .change = v->change, .t = registry_read() };
	const size_t count = v->backend->stores->count;

	v->is_ok = true;
	v->is_job_logged = v->change->kind != CHANGE_MOVE && change_job_waits_for(j.t, v->change, v->backend->server);
	for (size_t i = 0; v->is_ok && i < count; i++)
		v->is_ok = (j.views[i] = store_view_open(v->backend->stores->stores[i], NULL)) != NULL;
	for (size_t i = 0; v->is_ok && i < count; i++) {
		if (!is_pending(&j, i))
			continue;
		v->is_replay = v->is_replay || is_replay(&j, i);
		v->partitions[j.change->kind == CHANGE_MOVE ? judge_move(&j, i) : judge_user_change(&j, i)] |= 1u << i;
	}
	for (size_t i = 0; i < count; i++) {
		v->is_ok = v->is_ok && !store_view_has_failed(j.views[i]);
		store_view_close(&j.views[i]);
	}
	v->is_ok = v->is_ok && !registry_has_failed(j.t, NULL);
	registry_end(&j.t);
}
