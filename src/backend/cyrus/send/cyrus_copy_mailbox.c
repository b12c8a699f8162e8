/* cyrus_copy_mailbox.c - one mailbox after the other: it is created, then gets what has changed since the last pass,
 * in the order of UIDs. Expunged messages are sent as records without a file, so that QRESYNC goes on working. */
#include "cyrus_copy_private.h"

#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "body.h"
#include "clock.h"
#include "cyrus_fit.h"
#include "cyrus_ids.h"
#include "imap_flags.h"
#include "mail_metadata.h"
#include "mime.h"
#include "order.h"
#include "view_keywords.h"
#include "view_others.h"

#define CYRUS_BATCH_RECORDS 1024
#define CYRUS_VENDOR "/vendor/cmu/cyrus-imapd/"

/* Cyrus wants the GUID with every change, also when the message is gone here. */
struct copied_message {
	uint32_t uid;
	uint8_t guid[SHA_DIGEST_LENGTH];
	bool is_gone;
};

/* ---- annotations ---- */

static void put_annotation(struct csync_writer *w, struct bytes entry, struct bytes user, struct bytes value)
{
	csync_open_map(w, NULL);
	csync_put_text(w, "ENTRY", entry);
	csync_put_text(w, "USERID", user);
	csync_put_number(w, "MODSEQ", 0);
	csync_put_text(w, "VALUE", value);
	csync_close(w);
}

static void put_attribute_as_annotation(void *arg, const struct attribute *of)
{
	const struct bytes scope = bytes_of(of->uid != 0 ? "/" : of->user.n == 0 ? "/shared/" : "/private/");

	if (bytes_starts(of->name, scope) && !bytes_equal_str(of->name, METADATA_SPECIAL_USE) &&
	    !bytes_equal_str(of->name, "/shared" CYRUS_VENDOR "sharedseen"))
		put_annotation(arg, bytes_from(of->name, scope.n - 1), of->user, of->value);
}

static void put_mailbox_annotations(struct cyrus_copy *c, struct csync_writer *w, const struct copied_mailbox *k)
{
	const struct names names = names_of(c->backend->cfg, c->user, false);
	struct buffer uses = { 0 };

	csync_put_text(w, "OPTIONS", bytes_of(store_view_shares_seen(c->view, k->id) ? "PS" : "P"));
	csync_open_list(w, "ANNOTATIONS");
	store_view_each_attribute(c->view, k->id, 0, put_attribute_as_annotation, w);
	if (c->user.n > 0)
		special_use_write(&uses, special_use_of(&c->uses, &names, k->name));
	if (uses.n > 0)
		put_annotation(w, BYTES_LIT("/specialuse"), c->user, buffer_bytes(&uses));
	csync_close(w);
	buffer_fini(&uses);
}

static uint64_t hash_annotations(struct cyrus_copy *c, const struct copied_mailbox *k)
{
	struct buffer text = { 0 };
	uint64_t hash;

	put_mailbox_annotations(c, &(struct csync_writer){ .out = &text }, k);
	hash = map_hash(buffer_bytes(&text));
	buffer_fini(&text);
	return hash;
}

/* ---- messages ---- */

static struct bytes guid_in_hex(struct cyrus_copy *c, const struct copied_message *sent)
{
	const size_t n = 2 * sizeof(sent->guid);
	char *hex = arena_alloc(&c->batch, n + 1);

	bytes_write_hex(hex, bytes_make(sent->guid, sizeof(sent->guid)));
	return bytes_make(hex, n);
}

struct archived_upload {
	struct body_handle body;
	struct buffer bytes;
};

void cyrus_forget_archived(struct cyrus_copy *c)
{
	MAP_EACH (entry, &c->archived) {
		buffer_fini(&((struct archived_upload *)entry.value)->bytes);
		free(entry.value);
	}
	map_fini(&c->archived);
	c->needs_archive = false;
}

void cyrus_copy_read_archive(struct cyrus_copy *c)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	while (c->why.kind == FAULT_NONE && map_next(&c->archived, &it, &key, &value)) {
		struct archived_upload *u = value;
		struct fault why;

		if (body_read_blocking(&u->body, BODY_ALL, &u->bytes, &why) == BODY_UNAVAILABLE)
			c->why = why;
	}
	c->needs_archive = false;
}

/* List the archived messages that the next batch of K uploads, and set c->needs_archive if any has yet to be read. */
static void list_archived_uploads(struct cyrus_copy *c, const struct copied_mailbox *k)
{
	const struct view_change *changes = (const void *)k->changes.p;
	const size_t count = k->changes.n / sizeof(*changes);
	uint64_t bytes = 0;

	for (size_t i = k->next_change;
	     i < count && i - k->next_change < CYRUS_BATCH_RECORDS && bytes < CYRUS_BATCH_BYTES; i++) {
		struct archived_upload *u;
		struct body_handle h;
		struct message msg;
		struct fault why;

		if (changes[i].uid <= k->last_uid ||
		    store_view_message(c->view, k->id, changes[i].uid, &msg, &why) != STORE_OK)
			continue;
		bytes += msg.size;
		if (body_of(c->view, &msg, &h, &why) != BODY_OK || map_get_u64(&c->archived, h.id) != NULL ||
		    !body_is_archived(&h))
			continue;
		u = must_calloc(1, sizeof(*u));
		u->body = h;
		u->body.access = BODY_DOWNLOAD;
		(void)map_put_u64(&c->archived, h.id, u);
		c->needs_archive = true;
	}
}

static bool read_upload(const struct cyrus_copy *c, const struct body_handle *h, struct buffer *to)
{
	const struct archived_upload *u = map_get_u64(&c->archived, h->id);
	struct fault why;

	if (u == NULL)
		return body_read_local(h, BODY_ALL, to, &why) == BODY_OK;
	buffer_add(to, buffer_bytes(&u->bytes));
	return u->body.hash == h->hash;
}

static void upload_message(struct cyrus_copy *c, struct copied_mailbox *k, const struct message *msg,
                           struct copied_message *sent)
{
	struct buffer body = { 0 };
	struct body_handle h;
	struct fault why;

	/* The view stays open, so that a message that is expunged meanwhile still matches the batch's records. */
	if (msg->size == 0 || body_of(c->view, msg, &h, &why) != BODY_OK || !read_upload(c, &h, &body) ||
	    body.n != msg->size) {
		(void)fault_set(&c->why, FAULT_OPERATOR, "UID %u of %.*s is empty or damaged", msg->uid,
		                BYTES_FMT(k->name));
	} else {
		(void)SHA1(body.p, body.n, sent->guid);
		if (c->out.n == 0) {
			cyrus_command(c, "SYNCAPPLY MESSAGE", k->name);
			csync_open_list(&c->w, NULL);
		}
		csync_put_file(&c->w, c->partition, guid_in_hex(c, sent), body.n);
		buffer_add(&c->out, buffer_bytes(&body));
		buffer_add(&k->messages, bytes_make(sent, sizeof(*sent)));
		c->copied += body.n;
		k->exists++;
	}
	buffer_fini(&body);
}

static void put_record_flags(struct csync_writer *w, struct keyword_table keywords, const struct message *msg,
                             bool is_gone)
{
	uint32_t flags = msg->flags;
	struct keyword_walk walk;
	struct bytes name;

	csync_open_list(w, "FLAGS");
	for (const char *flag; (flag = imap_flags_next(&flags)) != NULL;)
		csync_put_words(w, flag);
	for (keyword_walk_begin(keywords, msg->keywords, &walk); keyword_walk_next(&walk, &name);)
		csync_put_flag(w, name);
	if (is_gone)
		csync_put_words(w, "\\Expunged");
	csync_close(w);
}

/* A message that came from Cyrus gets its THREADID back. Cyrus derives the EMAILID from the GUID. */
static void put_message_thread(struct cyrus_copy *c, struct csync_writer *w, const struct message *msg)
{
	struct bytes structure;
	struct cyrus_ids ids;
	struct fault why;
	const enum store_result result = store_view_summary(c->view, msg, &structure, &why);

	if (result != STORE_OK && result != STORE_NO_MAILBOX)
		(void)fault_set(&c->why, FAULT_OPERATOR, "UID %u is damaged: %s", msg->uid, why.what);
	if (result == STORE_OK && mime_blob_cyrus_ids(structure, &ids) && ids.thread != 0)
		put_annotation(w, BYTES_LIT(CYRUS_VENDOR "thrid"), BYTES_LIT(""),
		               bytes_of(arena_printf(&c->batch, "%016llx", (unsigned long long)ids.thread)));
}

static void put_message_record(struct cyrus_copy *c, struct csync_writer *w, const struct mailbox *m,
                               const struct message *msg, const struct copied_message *sent)
{
	csync_open_map(w, NULL);
	csync_put_number(w, "UID", msg->uid);
	csync_put_number(w, "MODSEQ", msg->modseq);
	csync_put_number(w, "LAST_UPDATED", cyrus_time(clock_wall_s()));
	put_record_flags(w, store_view_keywords(c->view, m), msg, sent->is_gone);
	csync_put_number(w, "INTERNALDATE", cyrus_time(msg->internaldate));
	csync_put_number(w, "SIZE", msg->size);
	csync_put_text(w, "GUID", guid_in_hex(c, sent));
	csync_open_list(w, "ANNOTATIONS");
	if (!sent->is_gone) {
		store_view_each_attribute(c->view, m->id, msg->uid, put_attribute_as_annotation, w);
		put_message_thread(c, w, msg);
	}
	if (msg->savedate != 0)
		put_annotation(w, BYTES_LIT(CYRUS_VENDOR "savedate"), BYTES_LIT(""),
		               bytes_of(arena_printf(&c->batch, "%u", cyrus_time(msg->savedate))));
	csync_close(w);
	csync_close(w);
}

static_assert(offsetof(struct copied_message, uid) == 0, "for order_u32()");
static_assert(offsetof(struct view_change, uid) == 0, "for order_u32()");

static void send_change(struct cyrus_copy *c, struct csync_writer *records, struct copied_mailbox *k,
                        const struct mailbox *m, const struct view_change *change)
{
	struct message msg;
	const bool is_gone = store_view_message(c->view, k->id, change->uid, &msg, &c->why) != STORE_OK;
	struct copied_message fresh = { .uid = change->uid, .guid = { 1 }, .is_gone = is_gone };
	struct copied_message *sent = k->messages.n == 0 ? NULL
	                                                 : bsearch(&fresh, k->messages.p, k->messages.n / sizeof(fresh),
	                                                           sizeof(fresh), order_u32);

	if (is_gone)
		msg = (struct message){ .uid = change->uid,
			                .size = 1,
			                .modseq = change->is_gone ? change->modseq : m->highestmodseq };
	if (sent == NULL && !is_gone)
		upload_message(c, k, &msg, &fresh);
	if (sent != NULL && is_gone && !sent->is_gone) {
		sent->is_gone = true;
		k->exists--;
	}
	put_message_record(c, records, m, &msg, sent != NULL ? sent : &fresh);
	if (change->uid > k->last_uid)
		k->last_uid = change->uid;
}

/* ---- mailboxes ---- */

static void apply_local_mailbox(struct cyrus_copy *c, struct copied_mailbox *k, const struct mailbox *m,
                                struct bytes records)
{
	struct buffer acl = { 0 };

	k->recent_uid = recent_stored(c->view, m);
	cyrus_command(c, "SYNCAPPLY LOCAL_MAILBOX",
	              bytes_of(arena_printf(&c->batch, "%.*s on its partition %.*s", BYTES_FMT(k->name),
	                                    BYTES_FMT(c->partition))));
	csync_open_map(&c->w, NULL);
	csync_put_text(&c->w, "UNIQUEID", k->unique_id);
	csync_put_text(&c->w, "MBOXNAME", k->name);
	csync_put_text(&c->w, "PARTITION", c->partition);
	if (!mailbox_is_mail(k->acl))
		csync_put_text(&c->w, "MBOXTYPE", mailbox_type_for_cyrus(mailbox_type_of(k->acl)));
	acl_write_unambiguous(&acl, c->backend->cfg, k->acl, ACL_STORED_HERE);
	csync_put_text(&c->w, "ACL", buffer_bytes(&acl));
	buffer_fini(&acl);
	csync_put_number(&c->w, "UIDVALIDITY", k->uidvalidity);
	csync_put_number(&c->w, "LAST_UID", k->last_uid);
	csync_put_number(&c->w, "RECENTUID", k->recent_uid < k->last_uid ? k->recent_uid : k->last_uid);
	csync_put_number(&c->w, "HIGHESTMODSEQ", m->highestmodseq);
	csync_put_number(&c->w, "LAST_APPENDDATE", CYRUS_UNTOUCHED);
	/* A FOLDERMODSEQ that grows has the effect of a new ACL: see drop_outdated(). */
	csync_put_words(&c->w, "RECENTTIME 0 POP3_LAST_LOGIN 0 CREATEDMODSEQ 1 FOLDERMODSEQ 1");
	put_mailbox_annotations(c, &c->w, k);
	csync_open_list(&c->w, "RECORD");
	buffer_add(&c->out, records);
	csync_close(&c->w);
	cyrus_end_command(c);
	k->annotations_hash = hash_annotations(c, k);
}

/* Without messages: Cyrus is to refuse a name or a partition before it is sent files for them. */
static void create_at_cyrus(struct cyrus_copy *c, struct copied_mailbox *k, const struct mailbox *m)
{
	/* Cyrus 3.6 keeps the id of a DELETED.* mailbox taken after it has removed it. A tombstone frees it. */
	cyrus_command(c, "SYNCAPPLY LOCAL_MAILBOX", BYTES_NONE);
	csync_open_map(&c->w, NULL);
	csync_put_text(&c->w, "UNIQUEID", k->unique_id);
	csync_put_text(&c->w, "MBOXNAME", k->name);
	csync_put_words(&c->w, "MBOXTYPE d HIGHESTMODSEQ 1");
	cyrus_end_command(c);
	cyrus_say(c, "SYNCAPPLY UNQUOTA", k->name, false);
	apply_local_mailbox(c, k, m, BYTES_NONE);
	if (bytes_equal(k->name, c->root))
		cyrus_restore_seen(c);
	k->is_created = true;
}

static void collect_changes(struct cyrus_copy *c, struct copied_mailbox *k, const struct mailbox *m)
{
	struct view_change change;
	struct view_changes it;

	for (store_view_changes(c->view, k->id, k->modseq, &it); view_changes_next(&it, &change);)
		buffer_add(&k->changes, bytes_make(&change, sizeof(change)));
	view_changes_end(&it);
	if (it.result != STORE_OK)
		(void)fault_set(&c->why, FAULT_OPERATOR, "the index cannot be read");
	if (k->changes.n > 0)
		qsort(k->changes.p, k->changes.n / sizeof(change), sizeof(change), order_u32);
	k->next_change = 0;
	k->modseq = m->highestmodseq;
	k->uidnext = m->uidnext;
	k->state = COPIED_RECORDS;
}

static void send_some_changes(struct cyrus_copy *c, struct copied_mailbox *k, const struct mailbox *m)
{
	const struct view_change *changes = (const void *)k->changes.p;
	const size_t count = k->changes.n / sizeof(*changes);
	struct buffer records = { 0 };
	struct csync_writer w = { .out = &records };

	for (size_t n = 0;
	     n < CYRUS_BATCH_RECORDS && k->next_change < count && c->out.n + records.n < CYRUS_BATCH_BYTES; n++)
		send_change(c, &w, k, m, &changes[k->next_change++]);
	if (c->out.n > 0)
		cyrus_end_command(c);
	if (k->next_change == count) {
		buffer_fini(&k->changes);
		k->last_uid = k->uidnext - 1;
		k->state = COPIED_READERS;
	}
	apply_local_mailbox(c, k, m, buffer_bytes(&records));
	/* Until then Cyrus keeps the files that it was sent. */
	cyrus_command(c, "SYNCRESTART", k->name);
	csync_end_line(&c->w);
	buffer_fini(&records);
}

bool cyrus_send_mailboxes(struct cyrus_copy *c)
{
	struct copied_mailbox *k;
	struct mailbox m;

	if (c->at == c->count)
		return true;
	k = c->order[c->at];
	if (store_view_mailbox_by_id(c->view, k->id, &m, &c->why) != STORE_OK) {
		c->at++; /* the next pass removes it */
	} else if (!k->is_created) {
		if (cyrus_fits_name(k->name, mailbox_type_of(k->acl), &c->why))
			create_at_cyrus(c, k, &m);
	} else if (k->state == COPIED_RECORDS) {
		list_archived_uploads(c, k);
		if (!c->needs_archive)
			send_some_changes(c, k, &m);
	} else if (k->state == COPIED_WAITS &&
	           (k->modseq != m.highestmodseq || k->last_uid + 1 != m.uidnext ||
	            k->recent_uid != recent_stored(c->view, &m) || k->annotations_hash != hash_annotations(c, k))) {
		collect_changes(c, k, &m);
	} else if (cyrus_send_readers(c, k, &m)) {
		k->state = COPIED_WAITS;
		c->at++;
	}
	return false;
}
