/* quarantine_end.c - works in rounds of a few hundred mailboxes. A release reserves their names, replaces their
 * ACLs, renames them and activates the names. The root comes last, so that an interrupted release still finds its name
 * free. */
#include "quarantine_end.h"

#include <stdlib.h>

#include "account_stamp.h"
#include "alloc.h"
#include "catch_up.h"
#include "format_levels.h"
#include "log.h"
#include "mail_metadata.h"
#include "purge_erasure.h"
#include "quarantine.h"
#include "registry.h"
#include "task.h"

#define MAILBOXES_PER_ROUND 200
#define MESSAGES_PER_ROUND 1000

enum phase { PHASE_RESERVE, PHASE_PREPARE, PHASE_CHANGE, PHASE_ACTIVATE, PHASES };

struct ending {
	struct backend *backend;
	enum quarantine_ending how;
	struct arena arena;
	struct bytes id, user;
	quarantine_end_fn *done;
	void *arg;

	size_t partition;
	struct quarantined copy; /* in the arena, as are the next two */
	struct bytes root;       /* the name that the copy's root gets */
	struct attribute_change stamp;

	struct intent_batch batches[PHASES];
	bool is_ok, is_last;
	struct fault why;
};

/* ---- planning ---- */

static bool find_copy(struct ending *e)
{
	for (e->partition = 0; e->partition < e->backend->stores->count; e->partition++) {
		struct store_view *v = store_view_open(e->backend->stores->stores[e->partition], &e->why);
		const bool found = v != NULL && quarantine_read(v, e->id, &e->copy);

		if (found) {
			e->copy.root = arena_copy(&e->arena, e->copy.root);
			e->copy.reason = e->copy.account = BYTES_NONE;
		}
		store_view_close(&v);
		if (found)
			return true;
	}
	return fault_set(&e->why, FAULT_CLIENT, "this server has no such quarantined copy");
}

static bool choose_users_root(struct ending *e, struct registry_txn *t)
{
	const struct names names = mail_names(&e->backend->mail, BYTES_NONE, true);
	struct buffer root = { 0 };
	struct account account;
	size_t offset;
	const struct bytes owner = names_owner_level(e->copy.root, &offset);

	if (!account_by_name(t, e->backend->cfg, e->user, &account))
		return fault_set(&e->why, FAULT_CLIENT, "there is no such user");
	if (e->how == QUARANTINE_RESTORE && owner.n == 0)
		return fault_set(&e->why, FAULT_CLIENT, "the copy is of a shared folder");
	e->user = arena_copy(&e->arena, bytes_of(account.name));
	names_inbox(&names, e->user, &root);
	if (e->how == QUARANTINE_TO_FOLDER)
		buffer_addf(&root, ".Recovered-%s", e->copy.id);
	else
		buffer_add(&root, bytes_from(e->copy.root, offset + owner.n));
	e->root = arena_adopt(&e->arena, &root);
	if (names_is_user_root(e->root))
		e->stamp = account_stamp_change(&account, &e->arena);
	return true;
}

static bool choose_root(struct ending *e)
{
	struct registry_txn *t = registry_read();
	size_t offset;
	bool ok = catch_up_has_applied_all(e->backend->catch_up, t) ||
	          fault_set(&e->why, FAULT_CLIENT, "the server is still applying changes; try again later");

	e->stamp = account_stamp_removal();
	e->root = e->copy.root;
	if (ok && (e->user.n > 0 || e->how == QUARANTINE_TO_FOLDER || names_owner_level(e->root, &offset).n > 0))
		ok = choose_users_root(e, t);
	registry_end(&t);
	return ok;
}

/* The ACL keeps only the type of the mailbox. */
static struct bytes owners_acl(struct bytes acl, struct bytes owner, struct arena *a)
{
	struct buffer next = { 0 };
	struct bytes rest = acl, who;
	acl_rights_t rights;

	if (acl_next(&rest, &who, &rights))
		acl.n = (size_t)(who.p - acl.p);
	if (owner.n == 0)
		return arena_copy(a, acl);
	acl_set(&next, acl, owner, ACL_ALL);
	return arena_adopt(a, &next);
}

static void plan_attributes(struct ending *e, const struct mailbox *m, struct bytes name)
{
	struct intent_batch *batch = &e->batches[PHASE_CHANGE];
	struct attribute_change use = { .user = e->user, .name = BYTES_LIT(METADATA_SPECIAL_USE) };

	if (bytes_equal(name, e->root))
		intent_batch_add_attribute(batch, e->partition, m->id, e->stamp);
	if (e->how == QUARANTINE_TO_FOLDER) /* the user has other folders with these uses */
		intent_batch_add_attribute(batch, e->partition, m->id, use);
	else if (e->stamp.is_set && e->user.n + name.n < NAMES_MAX)
		intent_batch_add(batch, e->partition, INTENT_SUBSCRIBE)->subscribe = (struct intent_subscribe){ e->user,
			                                                                                        name };
}

static void plan_release(struct ending *e, const struct mailbox *m, struct bytes name)
{
	struct intent_batch *batch = &e->batches[PHASE_CHANGE];
	struct rename_pair *pair = arena_alloc(&batch->arena, sizeof(*pair));
	const struct bytes acl = owners_acl(m->acl, e->user, &batch->arena);
	struct intent *rename;

	*pair = (struct rename_pair){ arena_copy(&batch->arena, m->name), arena_copy(&batch->arena, name) };
	intent_batch_add_command(&e->batches[PHASE_RESERVE], e->partition, MEMBER_RESERVE, name, acl);
	intent_batch_add(&e->batches[PHASE_PREPARE], e->partition, INTENT_SET_ACL)->set_acl =
		(struct intent_set_acl){ pair->from, arena_copy(&batch->arena, m->acl), acl };
	rename = intent_batch_add(batch, e->partition, INTENT_RENAME);
	rename->rename = (struct intent_rename){ .pairs = pair, .count = 1 };
	rename->ignores_quota = true;
	plan_attributes(e, m, pair->to);
	intent_batch_add_command(&e->batches[PHASE_ACTIVATE], e->partition, MEMBER_ACTIVATE, name, acl);
}

static bool check_free(struct ending *e, struct store_view *all, struct bytes name)
{
	return (name.n <= NAMES_MAX && store_view_partition(all, name) == PARTITION_NONE) ||
	       fault_set(&e->why, FAULT_CLIENT, "the mailbox %.*s exists, or its name is too long", BYTES_FMT(name));
}

/* Every round checks all names, so that a copy is not released into a tree that is in use. */
static bool plan_releases(struct ending *e, struct store_view *v, struct view_names *it)
{
	struct store_view *all = backend_view(e->backend, &e->why);
	struct buffer name = { 0 };
	struct mailbox m, root = { 0 };
	struct bytes hidden;
	mailbox_id_t id;
	size_t count = 0;
	bool ok = all != NULL;

	while (ok && view_names_next(it, &hidden, &id)) {
		buffer_clear(&name);
		quarantine_reveal_name(hidden, id, e->root, &name);
		ok = check_free(e, all, buffer_bytes(&name)) &&
		     store_view_mailbox_by_id(v, id, &m, &e->why) == STORE_OK;
		if (ok && name.n == e->root.n)
			root = m;
		else if (ok && count++ < MAILBOXES_PER_ROUND)
			plan_release(e, &m, buffer_bytes(&name));
	}
	if (ok && root.id != 0 && count <= MAILBOXES_PER_ROUND)
		plan_release(e, &root, e->root);
	else if (ok && root.id != 0)
		intent_batch_add_command(&e->batches[PHASE_RESERVE], e->partition, MEMBER_RESERVE, e->root, BYTES_NONE);
	buffer_fini(&name);
	store_view_close(&all);
	return ok;
}

static void plan_purge(struct ending *e, struct view_names *it)
{
	struct intent_batch *batch = &e->batches[PHASE_CHANGE];
	mailbox_id_t *ids = arena_array(&batch->arena, MAILBOXES_PER_ROUND, sizeof(*ids));
	struct bytes hidden;
	size_t count = 0;

	while (count < MAILBOXES_PER_ROUND && view_names_next(it, &hidden, &ids[count]))
		count++;
	if (count > 0)
		intent_batch_add(batch, e->partition, INTENT_PURGE)->purge =
			(struct intent_purge){ ids, count, MESSAGES_PER_ROUND };
}

/* The copy's record is removed last, so that an interrupted deletion can be repeated. */
static void plan_last_round(struct ending *e)
{
	struct intent_batch *batch = &e->batches[PHASE_CHANGE];
	struct store *s = e->backend->stores->stores[e->partition];
	struct attribute_change *changes = arena_array(&batch->arena, 2, sizeof(*changes));
	size_t count = 0;

	if (e->how == QUARANTINE_DELETE && store_format_level(s) >= STORE_LEVEL_ERASURE)
		changes[count++] = purge_erasure_next(s, &batch->arena);
	changes[count++] = quarantine_record(&e->copy, false, &batch->arena);
	intent_batch_add(batch, e->partition, INTENT_ATTRIBUTE)->attribute.changes =
		(struct attribute_changes){ .at = changes, .count = count };
}

static bool plan_ending_round(struct ending *e)
{
	struct intent_batch *batch = &e->batches[PHASE_CHANGE];
	struct store_view *v = store_view_open(e->backend->stores->stores[e->partition], &e->why);
	struct view_names it;
	bool ok = true;

	if (v == NULL)
		return false;
	quarantine_names(v, &e->copy, &batch->arena, &it);
	if (e->how == QUARANTINE_DELETE)
		plan_purge(e, &it);
	else
		ok = plan_releases(e, v, &it);
	view_names_end(&it);
	store_view_close(&v);
	if (it.result != STORE_OK)
		return fault_set(&e->why, FAULT_OPERATOR, "the index is damaged: roost verify");
	e->is_last = batch->count == 0;
	if (e->is_last)
		plan_last_round(e);
	return ok;
}

/* ---- the task ---- */

static bool submit_ending_round(struct task *t, struct ending *e)
{
	for (enum phase phase = PHASE_RESERVE; phase < PHASES; phase++) {
		const enum store_result result = task_submit(t, &e->batches[phase]);

		if (result == STORE_EXISTS && phase == PHASE_RESERVE)
			return fault_set(&e->why, FAULT_CLIENT,
			                 "the name %.*s, or one below it, is in use on another server",
			                 BYTES_FMT(e->root));
		if (result != STORE_OK)
			return fault_set(&e->why, FAULT_CLIENT, "it was interrupted (%s); repeat the command",
			                 store_result_name(result));
	}
	return true;
}

static void end_quarantined_copy(struct task *t, void *arg)
{
	struct ending *e = arg;

	e->is_ok = find_copy(e) && (e->how == QUARANTINE_DELETE || choose_root(e));
	while (e->is_ok && !e->is_last) {
		e->is_ok = plan_ending_round(e) && submit_ending_round(t, e);
		for (size_t i = 0; i < PHASES; i++)
			intent_batch_fini(&e->batches[i]);
	}
}

static void report_ending(void *arg)
{
	struct ending *e = arg;

	if (e->is_ok && e->how == QUARANTINE_DELETE)
		log_event(LOG_INFO, "backend.quarantine.deleted", LOG_BYTES("id", e->id),
		          LOG_BYTES("mbox", e->copy.root));
	else if (e->is_ok)
		log_event(LOG_INFO, "backend.quarantine.released", LOG_BYTES("id", e->id),
		          LOG_BYTES("mbox", e->copy.root), LOG_BYTES("to", e->root));
	else /* which removes the reservations that are left, and activates what has been released */
		backend_compare_list(e->backend);
	e->done(e->arg, e->is_ok ? NULL : &e->why);
	arena_fini(&e->arena);
	free(e);
}

void quarantine_end(struct backend *b, struct bytes id, enum quarantine_ending how, struct bytes user,
                    quarantine_end_fn *done, void *arg)
{
	struct ending *e = must_alloc(sizeof(*e));

	*e = (struct ending){ .backend = b, .how = how, .done = done, .arg = arg };
	e->id = arena_copy(&e->arena, id);
	e->user = arena_copy(&e->arena, user);
	task_start(b, "quarantine-end", backend_tenure(b), end_quarantined_copy, report_ending, e);
}
