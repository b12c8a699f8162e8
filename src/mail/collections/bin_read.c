/* bin_read.c - lists and describes the versions in a collection's bin, and finds out whether any are missing. */
#include "collection_bin.h"
#include "collection_private.h"
#include "cursor.h"
#include "imap_flags.h"
#include "mime_headline.h"
#include "time_trust.h"
#include "utf8.h"

int64_t bin_arrival(const struct message *m)
{
	return m->savedate != 0 ? m->savedate : m->internaldate;
}

static bool is_job_message(const struct message *m)
{
	return (m->flags & IMAP_FLAG_DELETED) != 0;
}

bool bin_versions(struct mail_task *t, const struct collection *c, int64_t since, struct kept_list *list_r,
                  struct mail_error *e)
{
	struct mailbox m;
	struct store_view *v = collection_view(t, c, &m, e);
	struct kept_list all;
	enum store_result result;

	if (v == NULL)
		return false;
	result = store_view_kept(v, m.id, &t->arena, &all);
	*list_r = (struct kept_list){ .at = all.at };
	for (size_t i = 0; i < all.count; i++) {
		if (all.at[i].expunged >= since && !is_job_message(&all.at[i].message))
			list_r->at[list_r->count++] = all.at[i];
	}
	return collection_close_view(&v, e) && mail_store_succeeded(result, e);
}

bool bin_resource(struct mail_task *t, const struct collection *c, const struct message *m, struct resource *r_r,
                  struct mail_error *e)
{
	struct stored_resource stored;
	struct arena scratch = { 0 };
	const bool ok = resource_read_stored(t, m, &stored, &scratch, e) &&
	                (resource_message_read(stored, c->type, r_r, &t->arena) ||
	                 mail_fail(e, MAIL_EXPUNGED, "the message is not an event or a card"));

	r_r->message = *m;
	arena_fini(&scratch);
	return ok;
}

bool bin_current(struct mail_task *t, const struct collection *c, const struct resource *version, struct resource **r_r,
                 struct mail_error *e)
{
	if (version->facts.uid.n > 0)
		return collection_resource_with_uid(t, c, version->facts.uid, r_r, e);
	if (!collection_resource(t, c, version->name, r_r, e))
		return false;
	if (*r_r != NULL && (*r_r)->facts.uid.n > 0)
		*r_r = NULL;
	return true;
}

struct bytes bin_title(struct mail_task *t, const struct message *m)
{
	struct fault why;
	struct store_view *v = store_set_view(t->user.server->stores, &why);
	struct bytes summary, title = BYTES_LIT("");
	struct mime_headline headline;
	struct arena scratch = { 0 };

	if (v != NULL && store_view_summary(v, m, &summary, &why) == STORE_OK &&
	    mime_headline_read(summary, &scratch, &headline) && headline.subject.n > 0)
		title = arena_copy(&t->arena, headline.subject);
	store_view_close(&v);
	arena_fini(&scratch);
	return title;
}

struct bytes bin_collection_title(struct mail_task *t, struct bytes name)
{
	const struct attribute_change key = collection_property_change(BYTES_NONE, NS_DAV, "displayname", NULL,
	                                                               &t->arena);
	struct fault why;
	struct store_view *v = store_set_view(t->user.server->stores, &why);
	struct bytes title = BYTES_NONE;
	struct mailbox m;

	if (v != NULL && store_view_mailbox(v, name, &m, &why) == STORE_OK)
		title = arena_copy(&t->arena, store_view_value(v, m.id, 0, key.user, key.name));
	store_view_close(&v);
	return title.n > 0 && utf8_is_printable(title) ? title : BYTES_LIT("");
}

/* ---- completeness ----
 *
 * Versions are lost when they expire, when the bin is trimmed, and when the disk is full. No record is needed for that,
 * because a mailbox remembers the UID and the modseq of every expunge. The remaining messages and the tombstones have
 * times, and so show which UIDs and modseqs are certainly not older than the time in question. A lost message matters
 * if it was expunged within those modseqs, and has a UID below those UIDs.
 *
 * A collection that was copied here after the time, as from a backup, has come without its bin. It is recognized by
 * messages that are older than their arrival, while none has arrived before the time.
 *
 * collection_touch() overwrites a message's modseq, so a few attributes of the mailbox keep the original ones. */

#define BIN_ARRIVAL_SLOTS 64
#define BIN_MAX_COMMIT_SECONDS 60 /* between the date of a new version and its arrival */

static const char *arrival_slot(uint32_t uid, struct arena *a)
{
	return arena_printf(a, "arrival/%u", (unsigned)(uid % BIN_ARRIVAL_SLOTS));
}

/* False: the slot's VALUE is not about UID. */
static bool read_arrival_slot(struct bytes value, uint32_t uid, modseq_t *modseq_r)
{
	struct cursor c = cursor_of(value);
	uint32_t found;

	return cursor_u32le(&c, &found) && found == uid && cursor_u64le(&c, modseq_r);
}

void bin_note_touch(struct mail_task *t, const struct collection *c, const struct message *m)
{
	struct attribute_change slot = collection_own_attribute(arrival_slot(m->uid, &t->arena), BYTES_NONE);
	const struct intent in = collection_attribute_intent(c->mailbox.id,
	                                                     (struct attribute_changes){ .at = &slot, .count = 1 });
	struct buffer value = { 0 };
	struct mail_error e;
	modseq_t known;

	if (!collection_attribute(t, c, slot.user, slot.name, &slot.value, &e) ||
	    read_arrival_slot(slot.value, m->uid, &known))
		return;
	buffer_add_u32le(&value, m->uid);
	buffer_add_u64le(&value, m->modseq);
	slot.value = arena_adopt(&t->arena, &value);
	(void)collection_submit(t, &in, NULL, &e);
}

struct history_cut {
	int64_t time;
	modseq_t first_after;
	uint32_t first_uid_after;
	bool has_earlier, has_copied;
	struct map kept; /* by UID */
};

static void place_arrival(struct history_cut *cut, const struct message *m)
{
	const bool is_after = bin_arrival(m) >= cut->time;

	cut->has_earlier |= !is_after;
	cut->has_copied |= m->internaldate < cut->time || m->internaldate < bin_arrival(m) - BIN_MAX_COMMIT_SECONDS;
	if (is_after && m->uid < cut->first_uid_after)
		cut->first_uid_after = m->uid;
	if (is_after && m->modseq < cut->first_after)
		cut->first_after = m->modseq;
}

static enum store_result place_arrivals(struct history_cut *cut, struct store_view *v, mailbox_id_t id, struct arena *a)
{
	struct view_messages it;
	struct kept_list kept;
	struct message m;
	struct bytes slot;
	modseq_t original;

	if (store_view_kept(v, id, a, &kept) != STORE_OK)
		return STORE_FAILED;
	for (size_t i = 0; i < kept.count; i++) {
		if (!is_job_message(&kept.at[i].message))
			place_arrival(cut, &kept.at[i].message);
		(void)map_put_u64(&cut->kept, kept.at[i].message.uid, &kept.at[i]);
	}
	store_view_messages(v, id, 1, &it);
	while (view_messages_next(&it, &m))
		place_arrival(cut, &m);
	view_messages_end(&it);
	slot = collection_value(v, id, 0, COLLECTION_USER, bytes_of(arrival_slot(cut->first_uid_after, a)));
	if (read_arrival_slot(slot, cut->first_uid_after, &original) && original < cut->first_after)
		cut->first_after = original;
	return it.result;
}

/* Returns 0 if the time is not known. */
static int64_t time_of_removal(const struct history_cut *cut, struct store_view *v, mailbox_id_t id, uint32_t uid)
{
	const struct kept_entry *kept = map_get_u64(&cut->kept, uid);
	const struct tombstone_key key = tombstone_key_of(uid);
	struct tombstone t;

	if (kept != NULL)
		return kept->expunged;
	return tombstone_read(collection_value(v, id, 0, TOMBSTONES_USER, bytes_of(key.text)), &t) ? (int64_t)t.time
	                                                                                           : 0;
}

static bool has_lost_version(const struct history_cut *cut, struct store_view *v, mailbox_id_t id)
{
	bool is_after = false, has_lost = false;
	struct view_changes it;
	struct view_change c;

	store_view_changes(v, id, 0, &it);
	while (!has_lost && view_changes_next(&it, &c)) {
		if (!c.is_gone)
			continue;
		is_after = is_after || c.modseq >= cut->first_after || time_of_removal(cut, v, id, c.uid) >= cut->time;
		has_lost = is_after && c.uid < cut->first_uid_after && map_get_u64(&cut->kept, c.uid) == NULL;
	}
	view_changes_end(&it);
	return has_lost || it.result != STORE_OK;
}

bool bin_is_complete(struct mail_task *t, const struct collection *c, int64_t time, bool *is_complete_r,
                     struct mail_error *e)
{
	const int64_t oldest = time_trust_cutoff((int64_t)config_number(t->user.server->cfg, "expunge_delay"));
	struct history_cut cut = { .time = time, .first_after = UINT64_MAX, .first_uid_after = UINT32_MAX };
	struct mailbox m;
	struct store_view *v = collection_view(t, c, &m, e);
	struct arena scratch = { 0 };
	enum store_result result;

	if (v == NULL)
		return false;
	result = place_arrivals(&cut, v, m.id, &scratch);
	*is_complete_r = time >= oldest && (cut.has_earlier || !cut.has_copied) && !has_lost_version(&cut, v, m.id);
	map_fini(&cut.kept);
	arena_fini(&scratch);
	return collection_close_view(&v, e) && mail_store_succeeded(result, e);
}
