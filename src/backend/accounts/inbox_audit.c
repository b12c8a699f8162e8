/* inbox_audit.c - examines the INBOXes that the surveys list, or else the names of all partitions. */
#include "inbox_audit.h"

#include <string.h>

#include "account_history.h"
#include "account_stamp.h"
#include "change_survey.h"
#include "drained.h"
#include "mailbox_survey.h"
#include "missing.h"
#include "registry.h"
#include "registry_survey.h"
#include "view_others.h"

#define INBOXES_PER_TXN 1000 /* a transaction keeps every record that it has returned */

/* The copies of one INBOX. */
struct inbox_copies {
	struct bytes root;
	uint32_t partitions;
	mailbox_id_t ids[PARTITIONS_MAX];
	struct account_stamp stamps[PARTITIONS_MAX];
};

static void add_copy(struct inbox_audit *a, const struct inbox_copies *c, size_t partition, const char *account,
                     const char *reason)
{
	struct old_copy *copy = arena_alloc(&a->arena, sizeof(*copy));

	if (c->stamps[partition].id[0] != '\0')
		account = c->stamps[partition].id;
	*copy = (struct old_copy){ a->copies,
		                   partition,
		                   c->ids[partition],
		                   arena_copy(&a->arena, c->root),
		                   arena_str(&a->arena, bytes_of(account)),
		                   reason };
	a->copies = copy;
}

/* The account's home partition, or else the only one with the highest generation. */
static size_t newest_partition(const struct backend *b, const struct inbox_copies *c, const struct account *owner)
{
	size_t best = store_set_find(b->stores, bytes_of(owner->partition));
	uint64_t highest = 0;

	if (best != PARTITION_NONE && (c->partitions >> best & 1) != 0)
		return best;
	best = PARTITION_NONE;
	for (size_t i = 0; i < b->stores->count; i++) {
		if ((c->partitions >> i & 1) == 0 || strcmp(c->stamps[i].id, owner->id) != 0 ||
		    c->stamps[i].generation < highest)
			continue;
		best = c->stamps[i].generation > highest ? i : PARTITION_NONE;
		highest = c->stamps[i].generation;
	}
	return best;
}

static bool has_moved_since(const struct backend *b, struct registry_txn *t, const struct account_stamp *stamp)
{
	struct account account;

	return stamp->id[0] != '\0' && account_by_id(t, bytes_of(stamp->id), &account) &&
	       account.state == ACCOUNT_ACTIVE && account.generation > stamp->generation &&
	       !is_this_server(b, account.server);
}

/* Whether the owner of ROOT got an INBOX elsewhere while this server was away. */
static bool was_replaced(const struct backend *b, struct registry_txn *t, struct bytes root,
                         const struct account_stamp *stamp)
{
	struct account owner;

	return registry_is_current() && history_holder(t, b->cfg, root, &owner) && strcmp(owner.id, stamp->id) == 0 &&
	       !account_is_missing(t, &owner);
}

/* An INBOX without a stamp cannot show that it is older than its owner's home. On a server that was forgotten it is. */
static bool was_replaced_unstamped(const struct backend *b, struct registry_txn *t, struct bytes root,
                                   struct account *owner_r)
{
	return server_forgotten_before(t, bytes_of(b->server)) > 0 && registry_is_current() &&
	       history_holder(t, b->cfg, root, owner_r) && owner_r->state == ACCOUNT_ACTIVE &&
	       owner_r->generation > 1 && !is_this_server(b, owner_r->server) && !account_is_missing(t, owner_r);
}

static void audit_copies(struct inbox_audit *a, struct registry_txn *t, struct inbox_copies *c)
{
	const struct backend *b = a->backend;
	struct account owner;
	size_t newest;

	for (size_t i = 0; i < b->stores->count; i++) {
		if (has_moved_since(b, t, &c->stamps[i]) &&
		    ((a->restored >> i & 1) != 0 || was_replaced(b, t, c->root, &c->stamps[i]))) {
			add_copy(a, c, i, "", "moved");
			c->partitions &= ~(1u << i);
		} else if ((c->partitions >> i & 1) != 0 && c->stamps[i].id[0] == '\0' &&
		           was_replaced_unstamped(b, t, c->root, &owner)) {
			add_copy(a, c, i, owner.id, "moved");
			c->partitions &= ~(1u << i);
		}
	}
	if (__builtin_popcount(c->partitions) < 2 || !history_holder(t, b->cfg, c->root, &owner) ||
	    !is_this_server(b, owner.server) || (newest = newest_partition(b, c, &owner)) == PARTITION_NONE)
		return;
	for (size_t i = 0; i < b->stores->count; i++) {
		if ((c->partitions >> i & 1) != 0 && i != newest)
			add_copy(a, c, i, owner.id, "duplicate");
	}
}

/* V is a view of all partitions. FIRST is the first that has ROOT. */
static void audit_inbox(struct inbox_audit *a, struct registry_txn *t, struct store_view *v, struct bytes root,
                        size_t first)
{
	struct inbox_copies c = { .root = root };
	struct mailbox m;

	for (size_t i = first; i != PARTITION_NONE; i = store_view_partition_after(v, i, root)) {
		if (store_view_mailbox(view_numbered(v, i), root, &m, NULL) != STORE_OK)
			return;
		c.partitions |= 1u << i;
		c.ids[i] = untagged(m.id);
		(void)account_stamp_read(v, m.id, &c.stamps[i]);
	}
	audit_copies(a, t, &c);
}

bool inbox_audit_doubts(const struct backend *b, struct store_view *v, struct bytes root, const struct account *owner)
{
	struct account_stamp stamp;
	struct mailbox m;

	if (owner->state == ACCOUNT_DELETED || root.n > NAMES_MAX || store_view_mailbox(v, root, &m, NULL) != STORE_OK)
		return false;
	return !is_this_server(b, owner->server) ||
	       store_view_partition_after(v, partition_of(m.id), root) != PARTITION_NONE ||
	       !account_stamp_read(v, m.id, &stamp) || strcmp(stamp.id, owner->id) != 0 ||
	       stamp.generation < owner->generation;
}

static void add_inboxes_of_records(struct inbox_audit *a, const struct map *keys, struct map *names)
{
	MAP_EACH (entry, keys) {
		struct registry_txn *t = registry_read();
		struct buffer root = { 0 };
		struct account owner;

		if (bytes_starts(entry.key, BYTES_LIT(ACCOUNT_RECORDS)) &&
		    account_by_id(t, bytes_from(entry.key, strlen(ACCOUNT_RECORDS)), &owner))
			history_inbox(a->backend->cfg, &owner, &root);
		if (root.n > 0 && root.n <= NAMES_MAX)
			(void)map_put(names, buffer_bytes(&root), a);
		a->is_ok = a->is_ok && !registry_has_failed(t, NULL);
		buffer_fini(&root);
		registry_end(&t);
	}
}

static void audit_listed_inboxes(struct inbox_audit *a, const struct map *keys, const struct store_changes *mailboxes)
{
	struct store_view *v = backend_view(a->backend, NULL);
	struct map names = { 0 };
	struct mailbox m;

	a->is_ok = v != NULL;
	if (v == NULL)
		return;
	add_inboxes_of_records(a, keys, &names);
	for (size_t i = 0; i < mailboxes->n; i++) {
		if (store_view_mailbox_by_id(v, mailboxes->of[i].mailbox, &m, NULL) == STORE_OK &&
		    names_is_user_root(m.name) && !names_is_deleted(m.name, NULL, NULL) && !names_is_moving(m.name))
			(void)map_put(&names, m.name, a);
	}
	MAP_EACH (root, &names) {
		struct registry_txn *t = registry_read();

		audit_inbox(a, t, v, root.key, store_view_partition(v, root.key));
		a->is_ok = a->is_ok && !registry_has_failed(t, NULL);
		registry_end(&t);
	}
	a->is_ok = a->is_ok && !store_view_has_failed(v);
	map_fini(&names);
	store_view_close(&v);
}

static void audit_all_inboxes(struct inbox_audit *a)
{
	struct store_view *v = backend_view(a->backend, NULL);
	struct registry_txn *t = NULL;
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;

	a->is_ok = v != NULL;
	if (v == NULL)
		return;
	store_view_names(v, BYTES_NONE, &it);
	for (size_t count = 0; view_names_next(&it, &name, &id);) {
		if (!names_is_user_root(name) || names_is_deleted(name, NULL, NULL))
			continue;
		if (count++ % INBOXES_PER_TXN == 0) {
			registry_end(&t);
			t = registry_read();
		}
		audit_inbox(a, t, v, name, partition_of(id));
		a->is_ok = a->is_ok && !registry_has_failed(t, NULL);
	}
	view_names_end(&it);
	registry_end(&t);
	a->is_ok = a->is_ok && it.result == STORE_OK && !store_view_has_failed(v);
	store_view_close(&v);
}

void inbox_audit_run(struct inbox_audit *a)
{
	struct store_changes mailboxes = { 0 };
	struct map keys = { 0 };

	if (a->restored == 0 && registry_survey_list(&keys) && mailbox_survey_list(&mailboxes))
		audit_listed_inboxes(a, &keys, &mailboxes);
	else
		audit_all_inboxes(a);
	store_changes_fini(&mailboxes);
	map_fini(&keys);
}

bool inbox_audit_confirm(const struct inbox_audit *a, const struct old_copy *copy)
{
	struct inbox_audit again = { .backend = a->backend, .restored = a->restored };
	struct registry_txn *t = registry_read();
	struct store_view *v = backend_view(a->backend, NULL);
	bool is_found = false;

	if (v != NULL)
		audit_inbox(&again, t, v, copy->root, store_view_partition(v, copy->root));
	for (const struct old_copy *c = again.copies; c != NULL; c = c->next)
		is_found = is_found || (c->partition == copy->partition && c->inbox == copy->inbox);
	store_view_close(&v);
	registry_end(&t);
	arena_fini(&again.arena);
	return is_found;
}

void inbox_audit_hold_suspects(struct backend *b, struct held_trees *holds)
{
	struct inbox_audit audit = { .backend = b, .restored = UINT32_MAX };

	inbox_audit_run(&audit);
	for (const struct old_copy *copy = audit.copies; copy != NULL; copy = copy->next)
		held_trees_add(holds, copy->root, UINT64_MAX);
	arena_fini(&audit.arena);
}
