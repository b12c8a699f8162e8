/* provisioner.c - creates the INBOX and the default folders of each ACCOUNT_NEW whose home is this server, and then
 * makes the account active. The next master continues where this one has stopped.
 *
 * Many creations are in progress on the first shard's loop, so that they share the syncs of the journal and of the
 * directory. The job starts them, and activates the finished accounts in batches while the others continue. */
#include <stdlib.h>
#include <string.h>

#include "account_stamp.h"
#include "alloc.h"
#include "autocreate.h"
#include "background.h"
#include "clock.h"
#include "domain.h"
#include "holds.h"
#include "log.h"
#include "mailbox_op.h"
#include "new_accounts.h"
#include "placement.h"
#include "registry.h"
#include "view_find.h"

#define MAX_RUNNING 512
#define MAX_BATCH 100
#define RETRY_MS 200
#define CONFLICT_PATIENCE_MS 600000
#define MAX_CREATED (AUTOCREATE_MAX_NEW_FOLDERS + 1) /* mailboxes of one account */

struct provisioner {
	struct backend *backend;
	struct shard *shard;
	struct new_accounts *waiting;
	struct map running;   /* struct creation by account id */
	struct list finished; /* creations that the registry has yet to record */
	struct list recording;
	struct map refused; /* by account id: since when the directory has refused its names, as a pointer */
	bool was_recorded;
};

struct creation {
	struct list in_list;
	struct provisioner *provisioner;
	char id[ACCOUNT_ID_LENGTH + 1];
	uint64_t term;
	char *name;
	struct buffer inbox;
	const char *problem; /* why it can never succeed; NULL: the mailboxes exist */
	bool is_obsolete;    /* the account was renamed or deleted meanwhile */
};

static struct provisioner provisioning;

extern struct background_job provisioner;

static void free_creation(struct creation *c)
{
	(void)map_take(&c->provisioner->running, bytes_of(c->id));
	free(c->name);
	buffer_fini(&c->inbox);
	free(c);
}

static void postpone(struct creation *c)
{
	new_accounts_put_back(c->provisioner->waiting, bytes_of(c->id));
	background_wake(&provisioner, RETRY_MS);
	free_creation(c);
}

enum inbox_state { INBOX_ABSENT, INBOX_OWN, INBOX_UNSTAMPED, INBOX_FOREIGN, INBOX_UNKNOWN };

static enum inbox_state examine_inbox(const struct creation *c)
{
	struct store_view *v = backend_view(c->provisioner->backend, NULL);
	struct account_stamp stamp;
	struct mailbox m;
	const enum store_result result = v != NULL ? store_view_mailbox(v, buffer_bytes(&c->inbox), &m, NULL)
	                                           : STORE_FAILED;
	enum inbox_state state = result == STORE_NO_MAILBOX ? INBOX_ABSENT : INBOX_UNKNOWN;

	if (result == STORE_OK && !account_stamp_read(v, m.id, &stamp))
		state = INBOX_UNSTAMPED;
	else if (result == STORE_OK)
		state = strcmp(stamp.id, c->id) == 0 ? INBOX_OWN : INBOX_FOREIGN;
	store_view_close(&v);
	return state;
}

/* Removing what was created for a name that the account has lost. */

static void on_removed(const struct mailbox_op *op, void *arg)
{
	(void)op;
	postpone(arg);
}

/* Returns the number of mailboxes in the tree of INBOX, or 0 if it has been used. The names are put in A. */
static size_t list_unused(struct store_view *v, struct bytes inbox, struct arena *a, struct bytes names_r[MAX_CREATED])
{
	struct view_names it;
	struct bytes name;
	struct mailbox m;
	mailbox_id_t id;
	size_t count = 0;
	bool is_unused = true;

	store_view_tree(v, inbox, &it);
	while (is_unused && view_names_next(&it, &name, &id)) {
		is_unused = count < MAX_CREATED && store_view_mailbox(v, name, &m, NULL) == STORE_OK && m.exists == 0;
		if (is_unused)
			names_r[count++] = arena_copy(a, name);
	}
	view_names_end(&it);
	return is_unused ? count : 0;
}

/* Mailboxes that have mail, or whose name is held, are left to the rename or deletion. */
static void remove_obsolete(struct creation *c)
{
	struct backend *b = c->provisioner->backend;
	const struct bytes inbox = buffer_bytes(&c->inbox);
	const bool is_own = examine_inbox(c) == INBOX_OWN && !holds_mailbox(b->holds, inbox);
	struct store_view *v = is_own ? backend_view(b, NULL) : NULL;
	struct bytes names[MAX_CREATED];
	struct arena arena = { 0 };
	const size_t count = v != NULL ? list_unused(v, inbox, &arena, names) : 0;

	store_view_close(&v);
	if (count > 0) {
		struct mailbox_op *op = mailbox_op_for_server(c->provisioner->shard, on_removed, c);

		mailbox_op_delete(op, names, count);
		mailbox_op_start(op);
	} else {
		postpone(c);
	}
	arena_fini(&arena);
}

/* Recording the outcomes. */

static bool record_outcomes(void *arg, struct registry_txn *t, struct fault *why)
{
	struct provisioner *p = arg;

	(void)why;
	LIST_EACH(m, &p->recording)
	{
		struct creation *c = LIST_OBJECT(m, struct creation, in_list);
		struct account a;

		if (!account_by_id(t, bytes_of(c->id), &a))
			continue;
		c->is_obsolete = a.state == ACCOUNT_DELETED || strcmp(a.name, c->name) != 0;
		if (c->is_obsolete || !new_accounts_find(p->waiting, t, bytes_of(c->id), &a))
			continue;
		registry_set_number(account_edit(t, &a), "quota_kb", 0);
		if (c->problem != NULL)
			new_account_give_up(t, &a, c->problem);
		else
			account_set_state(t, &a, ACCOUNT_ACTIVE);
	}
	return true;
}

static void end_recording(struct provisioner *p)
{
	struct list *m;

	while ((m = list_shift(&p->recording)) != NULL) {
		struct creation *c = LIST_OBJECT(m, struct creation, in_list);

		if (p->was_recorded && !c->is_obsolete)
			free_creation(c);
		else if (p->was_recorded && c->problem == NULL && c->term == background_term())
			remove_obsolete(c);
		else
			postpone(c);
	}
}

/* Another master may have undone a creation of an earlier term. */
static void choose_recorded(struct provisioner *p)
{
	struct list *m;

	for (size_t count = 0; count < MAX_BATCH && (m = list_shift(&p->finished)) != NULL;) {
		struct creation *c = LIST_OBJECT(m, struct creation, in_list);

		if (c->term == background_term()) {
			list_push(&p->recording, m);
			count++;
		} else {
			postpone(c);
		}
	}
}

static void finish_creation(struct creation *c, const char *problem)
{
	c->problem = problem;
	(void)map_take(&c->provisioner->refused, bytes_of(c->id));
	list_push(&c->provisioner->finished, &c->in_list);
	background_wake(&provisioner, 0);
}

/* Creating. */

/* An old copy of the directory lists mailboxes at their former servers until those have reported. */
static bool has_lasting_conflict(const struct creation *c)
{
	struct map *refused = &c->provisioner->refused;
	const uintptr_t now = (uintptr_t)clock_mono_ms(), since = (uintptr_t)map_get(refused, bytes_of(c->id));

	if (since == 0)
		(void)map_put(refused, bytes_of(c->id), (void *)now);
	return since != 0 && now - since > CONFLICT_PATIENCE_MS;
}

static void on_created(const struct mailbox_op *op, void *arg)
{
	struct creation *c = arg;
	struct mail_error error;

	if (mailbox_op_succeeded(op, &error)) {
		log_event(LOG_DEBUG, "backend.account.created", LOG_STR("user", c->name), LOG_STR("account", c->id));
		finish_creation(c, NULL);
	} else if (error.code == MAIL_EXISTS && has_lasting_conflict(c)) {
		finish_creation(c, "another server has mailboxes of that name");
	} else if (error.code == MAIL_LIMIT || error.code == MAIL_OVER_QUOTA) {
		finish_creation(c, "the default folders exceed a limit of the server");
	} else {
		postpone(c);
	}
}

static uint64_t first_quota_kb(const struct config *config, struct registry_txn *t, const struct account *a)
{
	const uint64_t own = json_get_number(a->record, "quota_kb");

	return own > 0 ? own
	               : json_get_number(domain_find(t, domain_of_user(config, bytes_of(a->name))), "user_quota_kb");
}

static void start_op(struct creation *c, struct registry_txn *t, const struct account *a, size_t partition)
{
	struct mailbox_op *op = mailbox_op_for_server(c->provisioner->shard, on_created, c);
	struct attribute_change stamp = account_stamp_change(a, &op->arena);
	const struct attribute_changes attributes = { .at = &stamp, .count = 1 };

	op->partition = partition;
	op->first_quota_kb = first_quota_kb(c->provisioner->backend->cfg, t, a);
	autocreate_add_new_user(op, bytes_of(a->name), &attributes);
	mailbox_op_start(op);
}

/* A previous owner's INBOX is about to be renamed, deleted or quarantined. An own one is left by an earlier attempt,
 * and an unstamped one was made by IMAP's CREATE for the same user. */
static void begin_creation(struct provisioner *p, struct registry_txn *t, const struct account *a)
{
	const struct names names = names_of(p->backend->cfg, BYTES_NONE, true);
	struct creation *c = must_calloc(1, sizeof(*c));
	size_t partition = PARTITION_NONE;
	enum inbox_state inbox;

	c->provisioner = p;
	c->term = background_term();
	memcpy(c->id, a->id, ACCOUNT_ID_LENGTH);
	c->name = must_strdup(a->name);
	names_inbox(&names, bytes_of(a->name), &c->inbox);
	(void)map_put(&p->running, bytes_of(c->id), c);
	inbox = examine_inbox(c);
	if (a->partition[0] != '\0')
		partition = placement_on_disk(&p->backend->mail, bytes_of(a->partition), buffer_bytes(&c->inbox));
	if (inbox == INBOX_FOREIGN || inbox == INBOX_UNKNOWN ||
	    holds_mailbox(p->backend->holds, buffer_bytes(&c->inbox)))
		postpone(c);
	else if (a->partition[0] != '\0' && partition == PARTITION_NONE)
		finish_creation(c, "the server has no such partition");
	else
		start_op(c, t, a, partition);
}

static void create_more(struct provisioner *p)
{
	char ids[MAX_RUNNING][ACCOUNT_ID_LENGTH + 1];
	struct registry_txn *t;
	size_t count = 0;

	/* Those that are postponed return to the set, and must not be taken again in this call. */
	while (p->running.n + count < MAX_RUNNING && new_accounts_take(p->waiting, ids[count]))
		count++;
	t = registry_read();
	for (size_t i = 0; i < count; i++) {
		struct account a;

		if (map_get(&p->running, bytes_of(ids[i])) == NULL &&
		    new_accounts_find(p->waiting, t, bytes_of(ids[i]), &a))
			begin_creation(p, t, &a);
	}
	registry_end(&t);
}

/* The job. */

static void advance_creations(void *task)
{
	const struct task *t = task;

	end_recording(&provisioning);
	if (provisioning.was_recorded && task_may_continue(t) && registry_can_update())
		create_more(&provisioning);
	choose_recorded(&provisioning);
}

static bool provision_accounts(struct task *t)
{
	struct provisioner *p = &provisioning;

	p->was_recorded = true;
	for (;;) {
		loop_call(t->loop, advance_creations, t);
		if (list_is_empty(&p->recording))
			break;
		p->was_recorded = task_update_registry(t, record_outcomes, p);
	}
	/* A finished creation has asked for the next run, which would repeat a failed update immediately. */
	if (!p->was_recorded)
		(void)task_sleep(t, RETRY_MS);
	return !new_accounts_are_waiting(p->waiting);
}

static void watch_new_accounts(struct backend *b)
{
	provisioning = (struct provisioner){ .backend = b, .shard = &b->shards[0] };
	list_init(&provisioning.finished);
	list_init(&provisioning.recording);
	provisioning.waiting = new_accounts_watch(b->server, background_wake_now, &provisioner);
}

struct background_job provisioner = {
	.name = "provisioner",
	.init = watch_new_accounts,
	.run = provision_accounts,
	.retry_ms = RETRY_MS,
	.on_new_term = true,
};
