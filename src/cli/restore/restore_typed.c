/* restore_typed.c - IMAP cannot reach a mailbox that is not for mail, so it is sent by Cyrus's replication protocol.
 * The messages are uploaded one by one, and then one command describes the mailbox. */
#include <openssl/sha.h>
#include <unistd.h>

#include "body.h"
#include "clock.h"
#include "csync_write.h"
#include "dav_path.h"
#include "dav_records.h"
#include "imap_flags.h"
#include "mime.h"
#include "restore_private.h"
#include "view_keywords.h"
#include "view_others.h"

struct typed_restore {
	struct restore_identity *id;
	bool has_failed; /* to look up a user */
	struct fault failure;
	struct imap_client *to;
	struct store_view *v;
	const struct mailbox *box;
	const struct type_repair *repair;
	struct buffer command; /* that describes the mailbox */
	struct csync_writer w;
	bool is_present; /* the collection exists, so only missing resources are added */
	bool has_added_meeting;
	uint32_t offered, added;
};

static void put_restored_annotation(struct typed_restore *t, bool is_of_mailbox, struct bytes user, struct bytes name,
                                    struct bytes value)
{
	const struct bytes scope = bytes_of(!is_of_mailbox ? "/" : user.n == 0 ? "/shared/" : "/private/");
	struct csync_writer *w = &t->w;

	if (!bytes_starts(name, scope) || t->has_failed)
		return;
	if (user.n > 0) {
		t->has_failed = !restore_identity_user(t->id, user, &user, &t->failure);
		if (user.n == 0) /* deleted since */
			return;
	}
	csync_open_map(w, NULL);
	csync_put_text(w, "ENTRY", bytes_from(name, scope.n - 1));
	csync_put_text(w, "USERID", user);
	csync_put_text(w, "VALUE", value);
	csync_close(w);
}

static void put_unless_repaired(void *arg, const struct attribute *of)
{
	struct typed_restore *t = arg;
	const struct attribute_changes *changes = &t->repair->attributes;

	for (size_t i = 0; of->uid == 0 && i < changes->count; i++) {
		if (bytes_equal(changes->at[i].user, of->user) && bytes_equal(changes->at[i].name, of->name))
			return;
	}
	put_restored_annotation(t, of->uid == 0, of->user, of->name, of->value);
}

/* A rewind must be able to tell that the resource was not here before. */
static void put_restored_arrival(struct typed_restore *t)
{
	struct buffer now = { 0 };

	buffer_addf(&now, "%lld", (long long)clock_wall_s());
	put_restored_annotation(t, false, BYTES_NONE, BYTES_LIT("/vendor/cmu/cyrus-imapd/savedate"),
	                        buffer_bytes(&now));
	buffer_fini(&now);
}

/* Of a message, or (UID 0) of the mailbox. */
static void put_restored_annotations(struct typed_restore *t, uint32_t uid)
{
	const struct attribute_changes *changes = &t->repair->attributes;

	csync_open_list(&t->w, "ANNOTATIONS");
	store_view_each_attribute(t->v, t->box->id, uid, put_unless_repaired, t);
	if (uid != 0 && dav_holds_resources(t->repair->acl))
		put_restored_arrival(t);
	for (size_t i = 0; uid == 0 && i < changes->count; i++) {
		if (changes->at[i].is_set)
			put_restored_annotation(t, true, changes->at[i].user, changes->at[i].name,
			                        changes->at[i].value);
	}
	csync_close(&t->w);
}

static void put_restored_head(struct typed_restore *t)
{
	const uint64_t now = (uint64_t)clock_wall_s();
	struct buffer id = { 0 };

	buffer_addf(&id, "R%llx-%lx-%llx", (unsigned long long)clock_wall_us(), (long)getpid(),
	            (unsigned long long)t->box->id);
	csync_put_words(&t->w, "SYNCAPPLY MAILBOX");
	csync_open_map(&t->w, NULL);
	csync_put_text(&t->w, "UNIQUEID", buffer_bytes(&id));
	csync_put_text(&t->w, "MBOXNAME", t->box->name);
	csync_put_text(&t->w, "MBOXTYPE", mailbox_type_for_cyrus(mailbox_type_of(t->repair->acl)));
	csync_put_text(&t->w, "ACL", acl_entries(t->repair->acl));
	csync_put_number(&t->w, "UIDVALIDITY", now > t->box->uidvalidity ? now : t->box->uidvalidity + 1);
	csync_put_number(&t->w, "LAST_UID", t->box->uidnext - 1);
	csync_put_number(&t->w, "HIGHESTMODSEQ", t->box->highestmodseq);
	put_restored_annotations(t, 0);
	buffer_fini(&id);
}

static void put_restored_record(struct typed_restore *t, const struct message *m, struct bytes guid)
{
	uint32_t flags = m->flags;
	struct keyword_walk walk;
	struct bytes name;

	csync_open_map(&t->w, NULL);
	csync_put_number(&t->w, "UID", m->uid);
	csync_put_number(&t->w, "MODSEQ", m->modseq);
	csync_open_list(&t->w, "FLAGS");
	for (const char *flag; (flag = imap_flags_next(&flags)) != NULL;)
		csync_put_words(&t->w, flag);
	for (keyword_walk_begin(store_view_keywords(t->v, t->box), m->keywords, &walk);
	     keyword_walk_next(&walk, &name);)
		csync_put_flag(&t->w, name);
	csync_close(&t->w);
	csync_put_number(&t->w, "INTERNALDATE", m->internaldate < 0 ? 0 : (uint64_t)m->internaldate);
	csync_put_number(&t->w, "SIZE", m->size);
	csync_put_text(&t->w, "GUID", guid);
	put_restored_annotations(t, m->uid);
	csync_close(&t->w);
}

static void count_added_resource(void *arg, struct bytes line)
{
	((struct typed_restore *)arg)->added += bytes_equal_str(line, "* XRESOURCE ADDED");
}

/* The server adds the uploaded message unless the collection has its name or UID. */
static bool offer_resource(struct typed_restore *t, const struct message *m, struct bytes guid, struct fault *why)
{
	struct buffer command = { 0 };
	struct csync_writer w = { .out = &command };
	bool ok;

	csync_put_words(&w, "SYNCAPPLY XRESOURCE");
	csync_open_map(&w, NULL);
	csync_put_text(&w, "MBOXNAME", t->box->name);
	csync_put_text(&w, "GUID", guid);
	csync_put_number(&w, "INTERNALDATE", m->internaldate < 0 ? 0 : (uint64_t)m->internaldate);
	csync_close(&w);
	ok = imap_client_run(t->to, buffer_bytes(&command), count_added_resource, t, why);
	buffer_fini(&command);
	return ok;
}

static bool upload_restored(struct typed_restore *t, const struct message *m, struct fault *why)
{
	struct buffer body = { 0 }, guid = { 0 }, command = { 0 };
	struct csync_writer w = { .out = &command };
	const uint32_t added_before = t->added;
	uint8_t sha1[SHA_DIGEST_LENGTH];
	struct body_handle h;
	bool ok = body_of(t->v, m, &h, why) == BODY_OK && body_read_blocking(&h, BODY_ALL, &body, why) == BODY_OK;

	if (ok) {
		(void)SHA1(body.p, body.n, sha1);
		buffer_add_hex(&guid, bytes_make(sha1, sizeof(sha1)));
		csync_put_words(&w, "SYNCAPPLY MESSAGE");
		csync_open_list(&w, NULL);
		csync_put_file(&w, BYTES_LIT("default"), buffer_bytes(&guid), body.n);
		buffer_add(&command, buffer_bytes(&body));
		csync_close(&w);
		ok = imap_client_run(t->to, buffer_bytes(&command), NULL, NULL, why);
	}
	if (ok && t->is_present) {
		ok = offer_resource(t, m, buffer_bytes(&guid), why);
	} else if (ok) {
		put_restored_record(t, m, buffer_bytes(&guid));
		t->added++;
	}
	if (t->added > added_before && !t->has_added_meeting)
		t->has_added_meeting = mime_casemap_contains(buffer_bytes(&body), BYTES_LIT("schedule-tag"));
	buffer_fini(&body);
	buffer_fini(&guid);
	buffer_fini(&command);
	return ok;
}

/* In a collection, a message with \Deleted is no resource, and may be an invitation that has been sent since. */
static bool upload_all_restored(struct typed_restore *t, struct fault *why)
{
	const uint32_t left_out = dav_holds_resources(t->repair->acl) ? IMAP_FLAG_DELETED : 0;
	struct view_messages it;
	struct message m;
	bool ok = true;

	for (store_view_messages(t->v, t->box->id, 1, &it); ok && view_messages_next(&it, &m);) {
		if ((m.flags & left_out) != 0)
			continue;
		t->offered++;
		ok = upload_restored(t, &m, why);
	}
	view_messages_end(&it);
	if (ok && (it.result != STORE_OK || store_view_has_failed(t->v)))
		return fault_set(why, FAULT_OPERATOR, "the backup's messages cannot be read");
	return ok;
}

static bool push_restored(struct typed_restore *t, struct fault *why)
{
	bool ok;

	put_restored_head(t);
	csync_open_list(&t->w, "RECORD");
	ok = upload_all_restored(t, why);
	csync_close(&t->w);
	csync_close(&t->w);
	if (t->has_failed)
		*why = t->failure;
	return ok && !t->has_failed && imap_client_run(t->to, buffer_bytes(&t->command), NULL, NULL, why);
}

/* The servers announce the meetings of a user who was deleted. */
static void note_unannounced_meetings(struct restoring *r, const struct typed_restore *t)
{
	if (t->has_added_meeting && !r->id.was_deleted && bytes_equal(r->id.from, r->id.to))
		restore_note(
			r, t->box->name,
			"nobody is notified, so meetings that were deleted stay cancelled or declined for rooms and "
			"other participants; restore them with `roost undelete --item`, or change them in a client");
}

static bool restore_into_present(struct restoring *r, struct typed_restore *t, const char *type, struct fault *why)
{
	const struct mailbox *box = t->box;
	bool is_merged = dav_holds_resources(t->repair->acl) && dav_is_collection(box->name, NULL);

	t->is_present = true;
	if (is_merged && !upload_all_restored(t, why)) {
		/* An earlier release lacks the command. */
		if (why->code != IMAP_ERROR_UNKNOWN_SYNC_COMMAND && why->code != IMAP_ERROR_UNKNOWN_COMMAND)
			return false;
		is_merged = false;
	}
	restore_report_mailbox(r, box, false, t->added);
	if (is_merged || box->exists == 0)
		printer_text(r->out, "%.*s (%s): %u of %u messages added\n", BYTES_FMT(box->name), type, t->added,
		             t->offered);
	else
		printer_text(r->out, "%.*s (%s) exists and is left unchanged; delete it first to restore it\n",
		             BYTES_FMT(box->name), type);
	note_unannounced_meetings(r, t);
	return true;
}

bool restore_typed(struct restoring *r, struct imap_client *to, const struct mailbox *box,
                   const struct type_repair *repair, struct fault *why)
{
	struct typed_restore t = {
		.id = &r->id, .to = to, .v = r->v, .box = box, .repair = repair, .w.out = &t.command
	};
	const struct bytes external = buffer_bytes(&r->extern_name);
	const char *type = mailbox_type_name(mailbox_type_of(repair->acl));
	bool ok;

	if (imap_admin_ask(to, "GETACL ?", &external, NULL, NULL, why))
		return restore_into_present(r, &t, type, why);
	if (why->code != IMAP_ERROR_NONEXISTENT)
		return false;
	ok = push_restored(&t, why) && imap_client_run(to, BYTES_LIT("SYNCRESTART"), NULL, NULL, why);
	buffer_fini(&t.command);
	/* Below an INBOX that was created here it is still a standby copy. */
	if (!ok || !(imap_admin_ask(to, "GETACL ?", &external, NULL, NULL, why) ||
	             imap_admin_ask(to, "SYNCAPPLY XADOPT ?", &box->name, NULL, NULL, why)))
		return false;
	restore_report_mailbox(r, box, true, t.added);
	(void)map_put(&r->created, box->name, r);
	printer_text(r->out, "%.*s (%s) was created: %u of %u messages added\n", BYTES_FMT(box->name), type, t.added,
	             t.offered);
	note_unannounced_meetings(r, &t);
	return true;
}
