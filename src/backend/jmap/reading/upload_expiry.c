/* upload_expiry.c - deletes JMAP's uploads after `jmap_upload_expiry`. Each run walks the names of all mailboxes, so it
 * needs no state that a failover or a move could lose. Whatever fails is left to the next run. */
#include <sys/param.h>

#include "clock.h"
#include "hidden_mailbox.h"
#include "mailbox_walk.h"
#include "move_gate.h"
#include "outbox.h"
#include "reading_private.h"
#include "time_trust.h"

#define EXPIRY_MAX_UPLOADS 1024 /* in one change */
#define EXPIRY_RETRY_MS 60000
#define EXPIRY_MAX_PAUSE_MS (30 * 60 * 1000)

struct expired_uploads {
	struct uid_range uids[EXPIRY_MAX_UPLOADS];
	size_t count;
	bool is_orphan; /* the mailbox is to be deleted */
};

/* A move can leave the mailbox behind, and so can a failover during the deletion of its tree. */
static bool is_upload_orphan(struct store_view *v, const struct mailbox *box)
{
	struct arena a = { 0 };
	struct bytes *names;
	const bool has_lost_tree = hidden_mailbox_orphans(v, box->name, &a, &names) > 0;
	struct mailbox parent;

	arena_fini(&a);
	return has_lost_tree ||
	       (box->exists == 0 && store_view_mailbox(v, names_above(box->name), &parent, NULL) == STORE_NO_MAILBOX);
}

static void find_expired_uploads(const struct config *config, struct store_view *v, const struct mailbox *box,
                                 struct expired_uploads *x)
{
	const int64_t before = time_trust_cutoff((int64_t)config_number(config, "jmap_upload_expiry"));
	struct view_messages it;
	struct message m;

	x->is_orphan = is_upload_orphan(v, box);
	if (x->is_orphan)
		return;
	store_view_messages(v, box->id, 1, &it);
	while (x->count < EXPIRY_MAX_UPLOADS && view_messages_next(&it, &m)) {
		if (m.internaldate < before && upload_is_ours(v, &m))
			x->uids[x->count++] = (struct uid_range){ m.uid, m.uid };
	}
	view_messages_end(&it);
}

static void delete_upload_orphan(struct backend *b, struct bytes name)
{
	struct mail_task as_server = { 0 };
	struct mail_error e;

	mail_task_init(&as_server, &b->shards[0], BYTES_NONE, "expiry", "");
	(void)hidden_mailbox_delete(&as_server, name, &e);
	mail_task_fini(&as_server);
}

static bool expunge_expired_uploads(struct task *t, mailbox_id_t id, const struct expired_uploads *x)
{
	const struct intent_origin origin = { .via = BYTES_LIT("expiry"), .began_ns = clock_mono_ns() };
	const struct intent in = { .op = INTENT_EXPUNGE,
		                   .origin = &origin,
		                   .expunge = {
					   .mailbox = id, .uids = x->uids, .uid_count = x->count, .most = x->count } };

	return task_commit(t, PARTITION_NONE, in).result == STORE_OK;
}

static void expire_uploads_of(struct task *t, struct name_walk *w, const struct mailbox *box)
{
	struct expired_uploads x = { 0 };

	find_expired_uploads(t->backend->cfg, w->view, box, &x);
	name_walk_pause(w);
	if (x.is_orphan && !move_gate_has_moved(t->backend, w->name))
		delete_upload_orphan(t->backend, w->name);
	if (x.count > 0 && expunge_expired_uploads(t, w->id, &x) && x.count == EXPIRY_MAX_UPLOADS)
		name_walk_repeat(w);
}

static bool expire_uploads(struct task *t)
{
	struct name_walk w = { .stores = t->backend->stores };
	struct mailbox box;

	while (task_may_continue(t) && name_walk_next(&w)) {
		/* The records of finished submissions expire too, and a new master does not look for them. */
		if (bytes_ends(w.name, hidden_suffix(HIDDEN_SUBMISSIONS)))
			outbox_examine_submissions(t->backend->outbox, w.id);
		if (bytes_ends(w.name, hidden_suffix(HIDDEN_UPLOADS)) &&
		    store_view_mailbox_by_id(w.view, w.id, &box, NULL) == STORE_OK &&
		    hidden_is_mailbox(w.name, box.acl) && !names_is_deleted(w.name, NULL, NULL))
			expire_uploads_of(t, &w, &box);
	}
	(void)name_walk_end(&w);
	return t->disk_failures == 0;
}

static uint64_t upload_expiry_pause_ms(const struct backend *b)
{
	return MIN(config_number(b->cfg, "jmap_upload_expiry") * 1000 / 4, EXPIRY_MAX_PAUSE_MS);
}

struct background_job upload_expiry = {
	.name = "upload-expiry",
	.run = expire_uploads,
	.retry_ms = EXPIRY_RETRY_MS,
	.interval_ms = upload_expiry_pause_ms,
};
