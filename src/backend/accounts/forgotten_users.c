/* forgotten_users.c - collects every user name that a partition mentions, and treats the unproven ones as deleted. */
#include "forgotten_users.h"

#include "account_history.h"
#include "account_stamp.h"
#include "acl.h"
#include "change.h"
#include "mailbox_walk.h"
#include "registry.h"
#include "store.h"
#include "user_name.h"
#include "user_part.h"
#include "view_others.h"

struct mentioned_users {
	struct names names;
	struct map inboxes; /* a set */
	const struct config *config;
};

/* The users of the server's own records begin with a hyphen. */
static void mention_user(void *arg, struct bytes user, modseq_t unused)
{
	struct mentioned_users *m = arg;
	struct buffer inbox = { 0 };

	if (user.n == 0 || user.p[0] == '-' || acl_is_group(user) || user_name_is_acl_keyword(user))
		return;
	names_inbox(&m->names, user_name_short(m->config, user), &inbox);
	if (inbox.n <= NAMES_MAX)
		(void)map_put(&m->inboxes, buffer_bytes(&inbox), m);
	buffer_fini(&inbox);
}

static void mention_owner(struct mentioned_users *m, struct bytes mailbox)
{
	struct buffer owner = { 0 };
	struct bytes former;

	if (names_owner(&m->names, names_is_deleted(mailbox, &former, NULL) ? former : mailbox, &owner))
		mention_user(m, buffer_bytes(&owner), 0);
	buffer_fini(&owner);
}

/* V is a view of one partition. A denial alone gives nothing to the next owner of a name. */
static bool collect_users_of_mailboxes(struct mentioned_users *m, struct store_set *stores, struct store_view *v)
{
	struct name_walk w = { .stores = stores };
	struct mailbox mailbox;
	acl_rights_t rights;
	struct bytes user;

	while (name_walk_next(&w)) {
		if (store_view_mailbox(v, w.name, &mailbox, NULL) != STORE_OK)
			continue;
		mention_owner(m, mailbox.name);
		while (acl_next(&mailbox.acl, &user, &rights))
			mention_user(m, user, 0);
		store_view_each_reader(v, mailbox.id, mention_user, m);
	}
	return name_walk_end(&w);
}

static void collect_users_of_private_data(struct mentioned_users *m, struct store_view *v)
{
	struct view_everyone subscriptions = { .view = v }, attributes = { .view = v };
	struct bytes user, name;
	struct attribute of;
	mailbox_id_t id;

	while (view_everyone_subscription(&subscriptions, &user, &name))
		mention_user(m, user, 0);
	view_everyone_end(&subscriptions);
	while (view_everyone_attribute(&attributes, &id, &of))
		mention_user(m, of.user, 0);
	view_everyone_end(&attributes);
}

static enum certainty is_owner_forgotten(const struct backend *b, size_t partition, struct bytes inbox,
                                         uint64_t applied, struct account_stamp *stamp_r)
{
	struct store_view *v = store_view_open(b->stores->stores[partition], NULL);
	struct registry_txn *t = registry_read();
	bool is_forgotten = v != NULL && change_last_forgotten_of(t, inbox) > applied;
	enum certainty result;
	struct account owner;
	struct mailbox m;

	if (is_forgotten && store_view_mailbox(v, inbox, &m, NULL) == STORE_OK && account_stamp_read(v, m.id, stamp_r))
		is_forgotten = !account_by_id(t, bytes_of(stamp_r->id), &owner) || !history_reaches(&owner, applied);
	else if (is_forgotten)
		is_forgotten = history_is_forgotten(t, b->cfg, inbox, applied);
	result = v == NULL || store_view_has_failed(v) ? NOT_KNOWN_YET
	                                               : registry_certainty(t, REGISTRY_TO_DESTROY, is_forgotten);
	registry_end(&t);
	store_view_close(&v);
	return result;
}

static bool remove_if_forgotten(struct task *t, size_t partition, struct bytes inbox, uint64_t applied)
{
	struct account_stamp stamp = { 0 };
	const enum certainty is_forgotten = is_owner_forgotten(t->backend, partition, inbox, applied, &stamp);
	const struct user_order order = { .from_root = inbox,
		                          .account = stamp.id,
		                          .partitions = 1u << partition,
		                          .quarantine = { "deleted", stamp.id, applied } };
	size_t omissions = 0;

	if (is_forgotten != CERTAIN_YES)
		return is_forgotten == CERTAIN_NO;
	return user_part_run(t, &order, &omissions) == USER_PART_DONE;
}

bool forgotten_users_remove(struct task *t, size_t partition, uint64_t applied)
{
	const struct backend *b = t->backend;
	struct mentioned_users m = { .names = names_of(b->cfg, BYTES_NONE, true), .config = b->cfg };
	struct store_view *v = store_view_open(b->stores->stores[partition], NULL);
	bool ok = v != NULL && collect_users_of_mailboxes(&m, b->stores, v);

	if (ok)
		collect_users_of_private_data(&m, v);
	ok = ok && !store_view_has_failed(v);
	store_view_close(&v);
	MAP_EACH (entry, &m.inboxes)
		ok = ok && task_may_continue(t) && remove_if_forgotten(t, partition, entry.key, applied);
	map_fini(&m.inboxes);
	return ok;
}
