/* upload_expiry.c - a task walks the names of all mailboxes in batches, so it needs no state that a failover or a move
 * could lose. Whatever fails is left to the next walk. */
#include "upload_expiry.h"

#include <sys/param.h>

#include "hidden_mailbox.h"
#include "move_gate.h"
#include "reading_private.h"
#include "time_trust.h"

#define EXPIRY_MAX_NAMES 5000   /* in one view */
#define EXPIRY_MAX_UPLOADS 1024 /* in one change */
#define EXPIRY_MAX_PAUSE_MS (30 * 60 * 1000)

struct expired_uploads {
	mailbox_id_t mailbox; /* 0: the batch has found no mailbox for uploads */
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
	struct fault why;

	arena_fini(&a);
	return has_lost_tree ||
	       (box->exists == 0 && store_view_mailbox(v, names_above(box->name), &parent, &why) == STORE_NO_MAILBOX);
}

static void find_expired_uploads(struct store_view *v, const struct mailbox *box, struct expired_uploads *x)
{
	const int64_t before = time_trust_cutoff(
		(int64_t)config_number(upload_expiry.backend->cfg, "jmap_upload_expiry"));
	struct view_messages it;
	struct message m;

	x->mailbox = box->id;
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

/* Examine the names from FROM on, up to the first mailbox for uploads, and set NEXT to the last one. False: there are
 * no more. */
static bool examine_upload_names(struct store_view *v, struct bytes from, struct buffer *next,
                                 struct expired_uploads *x)
{
	struct view_names it;
	struct mailbox box;
	struct bytes name;
	mailbox_id_t id;

	store_view_names_from(v, BYTES_NONE, from, &it);
	for (size_t n = 1; next->n == 0 && view_names_next(&it, &name, &id); n++) {
		if (bytes_ends(name, hidden_suffix(HIDDEN_UPLOADS)) &&
		    store_view_mailbox_by_id(v, id, &box, NULL) == STORE_OK && hidden_is_mailbox(name, box.acl) &&
		    !names_is_deleted(name, NULL, NULL))
			find_expired_uploads(v, &box, x);
		if (x->mailbox != 0 || n == EXPIRY_MAX_NAMES)
			buffer_add(next, name);
	}
	view_names_end(&it);
	return next->n > 0;
}

/* Handle one batch, and advance FROM. */
static bool expire_some_uploads(struct mail_task *t, struct buffer *from)
{
	struct expired_uploads x = { 0 };
	struct buffer next = { 0 };
	struct mail_error e;
	struct fault why;
	struct store_view *v = mail_view(&t->user, &why);
	const bool has_more = v != NULL && examine_upload_names(v, buffer_bytes(from), &next, &x);

	store_view_close(&v);
	if (x.is_orphan && !move_gate_has_moved(upload_expiry.backend, buffer_bytes(&next)))
		(void)hidden_mailbox_delete(t, buffer_bytes(&next), &e);
	if (!upload_remove(t, x.mailbox, x.uids, x.count, &e) || x.count < EXPIRY_MAX_UPLOADS)
		buffer_add_u8(&next, '\0'); /* continue after this name, not with it */
	buffer_fini(from);
	*from = next;
	return has_more;
}

static void expire_uploads(struct backend *b, struct mail_task *t)
{
	struct buffer from = { 0 };

	(void)b;
	while (!atomic_load(&t->is_abandoned) && expire_some_uploads(t, &from))
		continue;
	buffer_fini(&from);
}

static uint64_t upload_expiry_pause_ms(const struct backend *b)
{
	return MIN(config_number(b->cfg, "jmap_upload_expiry") * 1000 / 4, EXPIRY_MAX_PAUSE_MS);
}

struct upkeep upload_expiry = { .via = "expiry", .run = expire_uploads, .pause_ms = upload_expiry_pause_ms };
