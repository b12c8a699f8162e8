/* jmap_body.c - a moved message is looked for among the changes of the ledger's folders. Updating the ledger instead
 * would invalidate the caller's indexes. */
#include "jmap_body.h"

#include "imap_flags.h"
#include "task_repair.h"

enum blob_result jmap_body_fail(struct call *c, const struct fault *why)
{
	(void)call_fail_with_fault(c, why);
	return BLOB_FAILED;
}

static void note_changed_messages(struct email_finder *f, const struct ledger_folder *folder)
{
	struct view_changes it;
	struct view_change change;
	char id[EMAIL_ID_MAX];
	struct message m;
	struct fault why;

	store_view_changes(f->view, folder->handle.id, folder->modseq, &it);
	while (view_changes_next(&it, &change)) {
		struct message *kept;

		if (change.is_gone ||
		    store_view_message(f->view, folder->handle.id, change.uid, &m, &why) != STORE_OK ||
		    (m.flags & IMAP_FLAG_DELETED) != 0 || email_id_of(f->view, &m, id, &why) != STORE_OK)
			continue;
		kept = arena_alloc(&f->call->task.arena, sizeof(m));
		*kept = m;
		(void)map_put(&f->changed, bytes_of(id), kept);
	}
	view_changes_end(&it);
}

enum blob_result email_finder_get(struct email_finder *f, uint32_t email, struct message *m_r)
{
	const struct ledger *l = f->ledger;
	const struct message *moved;
	struct fault why;

	for (uint32_t i = ledger_email(l, email)->copies; i != 0; i = ledger_copy(l, i)->next) {
		const mailbox_id_t mailbox = l->folders[ledger_copy(l, i)->folder].handle.id;
		const enum store_result result = store_view_message(f->view, mailbox, ledger_copy(l, i)->uid, m_r,
		                                                    &why);

		if (result != STORE_NO_MAILBOX)
			return result == STORE_OK ? BLOB_FOUND : jmap_body_fail(f->call, &why);
	}
	for (uint32_t i = 1; !f->has_changed && i < l->folder_count; i++) {
		if (l->folders[i].id != NULL)
			note_changed_messages(f, &l->folders[i]);
	}
	f->has_changed = true;
	moved = map_get(&f->changed, bytes_of(ledger_email(l, email)->id));
	if (moved == NULL)
		return BLOB_NOT_FOUND;
	*m_r = *moved;
	return BLOB_FOUND;
}

void email_finder_end(struct email_finder *f)
{
	map_fini(&f->changed);
	store_view_close(&f->view);
}

static enum blob_result blob_result_of(struct call *c, enum body_result result, const struct fault *why)
{
	switch (result) {
	case BODY_OK:
		return BLOB_FOUND;
	case BODY_GONE:
		return BLOB_NOT_FOUND;
	case BODY_DAMAGED:
		call_note_cause(c, CAUSE_DAMAGED);
		(void)call_fail(c, "serverFail", "a message is damaged, and could not be repaired");
		return BLOB_FAILED;
	case BODY_UNAVAILABLE:
		(void)call_unavailable(c, CAUSE_ARCHIVE, "a message is in the archive, which is not available now");
		return BLOB_FAILED;
	default:
		return jmap_body_fail(c, why);
	}
}

enum blob_result jmap_body_of(struct call *c, struct store_view *v, const struct message *m, struct body_handle *h_r)
{
	struct fault why;

	return blob_result_of(c, body_of(v, m, h_r, &why), &why);
}

bool jmap_body_repair(struct call *c, lsn_t body)
{
	return task_repair_body(&c->task, body);
}

enum blob_result jmap_body_read(struct call *c, const struct body_handle *h, struct body_range range, struct buffer *to)
{
	struct fault why;
	enum body_result result;

	range = body_clamp(h, range);
	if (range.len == 0)
		return BLOB_FOUND;
	if (!call_charge(c, CALL_MEMORY_BLOB, to->n + range.len))
		return BLOB_FAILED;
	result = body_read_blocking(h, range, to, &why);
	if (result == BODY_DAMAGED && jmap_body_repair(c, h->id))
		result = body_read_blocking(h, range, to, &why);
	return blob_result_of(c, result, &why);
}
