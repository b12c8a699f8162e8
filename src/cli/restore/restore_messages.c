/* restore_messages.c - a message is there already if a readable one with its EMAILID is, as often as the backup has it.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/evp.h>

#include "alloc.h"
#include "base64.h"
#include "archive.h"
#include "body.h"
#include "cyrus_ids.h"
#include "imap_date.h"
#include "imap_flags.h"
#include "mime.h"
#include "object_store.h"
#include "restore_private.h"
#include "view_keywords.h"

#define EMAIL_ID_BYTES 24 /* of the SHA-256 (email_id.c) */

#define NOTED_UIDS 100

uint64_t restore_uid_in(const struct imap_value *word)
{
	return imap_value_is(word, "FETCH") ? imap_value_number(imap_value_get(word->next, "UID"), UINT32_MAX) : 0;
}

static void take_present_uid(void *arg, const struct imap_value *word)
{
	const uint64_t uid = restore_uid_in(word);

	if (uid != 0)
		number_set_add(arg, uid);
}

/* "* 1 FETCH (UID 1 EMAILID (S...) BODY[] NIL)" */
struct bytes restore_email_id_in(const struct imap_value *word)
{
	return imap_value_text(imap_value_first(imap_value_get(word->next, "EMAILID")));
}

static void take_id(void *arg, const struct imap_value *word)
{
	struct restoring *r = arg;
	const struct bytes id = restore_email_id_in(word);

	if (id.n == 0)
		return;
	number_set_add(&r->readable, restore_uid_in(word));
	(void)map_put(&r->there, id, (void *)((uintptr_t)map_get(&r->there, id) + 1));
}

/* Whether message ID is there; each counts once. */
static bool take_one(struct restoring *r, struct bytes id)
{
	uintptr_t count = (uintptr_t)map_take(&r->there, id);

	if (count > 1)
		(void)map_put(&r->there, id, (void *)(count - 1));
	return count > 0;
}

static struct restore_ids ids_of_body(const struct body_handle *h, struct bytes body)
{
	struct restore_ids ids = { .hash = h->hash };
	uint8_t hash[EVP_MAX_MD_SIZE];
	struct cyrus_ids cyrus = { 0 };
	struct buffer id = { 0 };

	static_assert(sizeof(ids.text[0]) >= CYRUS_ID_MAX, "room for Cyrus's EMAILID");
	if (EVP_Digest(body.p, body.n, hash, NULL, EVP_sha256(), NULL) == 1)
		base64_encode(&id, bytes_make(hash, EMAIL_ID_BYTES));
	for (size_t i = 0; i < id.n; i++)
		id.p[i] = id.p[i] == '+' ? '-' : id.p[i] == '/' ? '_' : id.p[i];
	(void)snprintf(ids.text[0], sizeof(ids.text[0]), "S%.*s", BYTES_FMT(buffer_bytes(&id)));
	buffer_fini(&id);
	if (EVP_Digest(body.p, body.n, hash, NULL, EVP_sha1(), NULL) == 1)
		memcpy(cyrus.email, hash, sizeof(cyrus.email));
	cyrus_email_id_write(&cyrus, ids.text[1]);
	(void)snprintf(ids.text[2], sizeof(ids.text[2]), "E%016llx", (unsigned long long)h->hash);
	return ids;
}

/* With --mailbox the operator wants this very folder back, so copies in other folders do not count. */
static bool check_missing(struct restoring *r, const struct mailbox *box, const struct restore_ids *ids,
                          bool *is_missing_r, struct fault *why)
{
	bool is_filed = false;

	*is_missing_r = false;
	for (size_t i = 0; i < RESTORE_ID_FORMS; i++) {
		if (take_one(r, bytes_of(ids->text[i])))
			return true;
	}
	if (r->selection->user != NULL && !restore_is_filed(r, box, ids, &is_filed, why))
		return false;
	r->filed_count += is_filed;
	*is_missing_r = !is_filed;
	return true;
}

static void add_flags(struct restoring *r, const struct mailbox *box, const struct message *m)
{
	uint32_t flags = m->flags;
	struct keyword_walk walk;
	struct bytes name;

	buffer_add_str(&r->command, " (");
	for (const char *flag; (flag = imap_flags_next(&flags)) != NULL;)
		buffer_addf(&r->command, "%s ", flag);
	for (keyword_walk_begin(store_view_keywords(r->v, box), m->keywords, &walk); keyword_walk_next(&walk, &name);) {
		buffer_add(&r->command, name);
		buffer_add_u8(&r->command, ' ');
	}
	if (r->command.p[r->command.n - 1] == ' ')
		r->command.n--;
	buffer_add_u8(&r->command, ')');
}

/* " ANNOTATION (/comment (value.shared ...))", if there are any. */
static void add_annotations(struct restoring *r, mailbox_id_t mailbox, uint32_t uid)
{
	struct view_attributes it;
	struct attribute of;
	bool has = false;

	store_view_attributes(r->v, mailbox, uid, BYTES_NONE, &it);
	while (view_attributes_next(&it, &of)) {
		buffer_add_str(&r->command, has ? " " : " ANNOTATION (");
		buffer_add(&r->command, of.name);
		buffer_add_str(&r->command, " (value.shared ");
		restore_add_literal(&r->command, of.value);
		buffer_add_u8(&r->command, ')');
		has = true;
	}
	view_attributes_end(&it);
	if (has)
		buffer_add_u8(&r->command, ')');
}

/* IDS may be NULL. */
static bool append_restored(struct restoring *r, const struct mailbox *box, const struct message *m, struct bytes body,
                            const struct cyrus_ids *ids, struct fault *why)
{
	restore_begin(r, "APPEND");
	add_flags(r, box, m);
	buffer_add_u8(&r->command, ' ');
	imap_datetime_write(&r->command, m->internaldate);
	add_annotations(r, box->id, m->uid);
	buffer_add_u8(&r->command, ' ');
	if (ids != NULL)
		cyrus_ids_write_append(&r->command, ids);
	buffer_addf(&r->command, "~{%zu+}\r\n", body.n); /* the line ends of a literal8 are kept */
	buffer_add(&r->command, body);
	return restore_send(r, NULL, NULL, why);
}

static bool add_message(struct restoring *r, const struct mailbox *box, const struct message *m, bool *added_r,
                        struct fault *why)
{
	struct buffer body = { 0 };
	struct bytes structure;
	struct cyrus_ids ids;
	struct body_handle h;
	enum body_result result = body_of(r->v, m, &h, why);
	bool ok, has_ids;

	if (result == BODY_OK)
		result = body_read_blocking(&h, BODY_ALL, &body, why);
	ok = result == BODY_OK;
	/* An archived message outlasts the pack that has its summary. It then only loses its ids from Cyrus. */
	has_ids = ok && store_view_summary(r->v, m, &structure, why) == STORE_OK &&
	          mime_blob_cyrus_ids(structure, &ids);
	*added_r = false;
	if (ok) {
		const struct restore_ids email_ids = ids_of_body(&h, buffer_bytes(&body));

		ok = check_missing(r, box, &email_ids, added_r, why);
	}
	if (*added_r)
		ok = append_restored(r, box, m, buffer_bytes(&body), has_ids ? &ids : NULL, why);
	/* Older daemons do not know XCYRUSIDS. */
	if (!ok && *added_r && has_ids && imap_client_is_too_old(why))
		ok = append_restored(r, box, m, buffer_bytes(&body), NULL, why);
	buffer_fini(&body);
	if (result == BODY_UNAVAILABLE && (r->archive == NULL || !object_store_is_failing(r->archive->objects, why))) {
		r->archive_fault = *why;
		r->lost_in_archive++;
		return true;
	}
	r->unreadable += result == BODY_DAMAGED || result == BODY_GONE;
	return ok || result == BODY_DAMAGED || result == BODY_GONE;
}

/* The last response is "OK [APPENDUID uidvalidity uid]". */
static void note_added(struct restoring *r, const struct message *m)
{
	const struct bytes code = r->to->response.code;
	uint64_t uid = 0;

	(void)bytes_to_u64(bytes_from(code, bytes_rfind(code, ' ') + 1), UINT32_MAX, &uid);
	r->added = must_grow(r->added, r->added_count, &r->added_cap, sizeof(*r->added));
	r->added[r->added_count++] = (struct restored_uid){ m->uid, (uint32_t)uid };
	r->seen_added += (m->flags & IMAP_FLAG_SEEN) != 0;
}

static bool examine_present(struct restoring *r, struct fault *why)
{
	restore_begin(r, "EXAMINE");
	return restore_send(r, NULL, NULL, why);
}

/* Only reading a message shows that it is intact. The server leaves out those that are not. */
static bool fetch_readable(struct restoring *r, uint64_t from, struct fault *why)
{
	char *command = must_printf("UID FETCH %llu:* (EMAILID BODY.PEEK[])", (unsigned long long)from);
	const bool ok = restore_fetch(r, command, take_id, r, why);

	free(command);
	if (!ok && imap_client_is_done(r->to) && bytes_equal_str(r->to->response.code, "UNAVAILABLE"))
		return fault_context(
			why,
			"the present mail cannot be read; if archived mail is lost (`roost archive status`), restore under another name with --as");
	return ok || (imap_client_is_done(r->to) && bytes_equal_str(r->to->response.code, "SERVERBUG"));
}

/* Sort ALL into r->readable and r->damaged. A server that finds damage in the middle of a large
 * message can only close the connection, so a message at which that happens twice is passed over. */
static bool find_readable(struct restoring *r, struct number_set *all, struct fault *why)
{
	uint64_t from = number_set_next(all, 1), failed = 0;
	bool ok = true;

	while (ok && from != 0 && !fetch_readable(r, from, why)) {
		ok = !imap_client_is_done(r->to) && restore_connect(r, why) && examine_present(r, why);
		for (uint64_t uid; (uid = number_set_next(&r->readable, from)) != 0;)
			from = uid + 1;
		from = number_set_next(all, from);
		if (from == failed)
			from = number_set_next(all, from + 1);
		else
			failed = from;
	}
	for (size_t i = 0; i < all->count; i++) {
		if (!number_set_has(&r->readable, all->at[i]))
			number_set_add(&r->damaged, all->at[i]);
	}
	return ok;
}

static void note_damaged_messages(struct restoring *r, const struct mailbox *box, unsigned long long unreadable)
{
	const char *advice = unreadable > 0
	                             ? "keep them until they are restored from another backup"
	                             : "the backup's messages are now intact, so the damaged ones can be expunged";
	struct arena *a = &r->id.arena;
	struct buffer uids = { 0 };

	if (unreadable > 0)
		restore_note(r, box->name,
		             arena_printf(a, "damaged in the backup, and not restored: %llu", unreadable));
	for (size_t i = 0; i < r->damaged.count && i < NOTED_UIDS; i++)
		buffer_addf(&uids, "%s%llu", i == 0 ? "" : ",", (unsigned long long)r->damaged.at[i]);
	if (r->damaged.count > NOTED_UIDS)
		buffer_add_str(&uids, ",...");
	if (r->damaged.count > 0)
		restore_note(r, box->name,
		             arena_printf(a, "damaged on the server: UID %.*s; %s", BYTES_FMT(buffer_bytes(&uids)),
		                          advice));
	buffer_fini(&uids);
}

static bool count_present(struct restoring *r, struct fault *why)
{
	struct number_set all = { 0 };
	const bool ok = examine_present(r, why) &&
	                imap_client_query(r->to, BYTES_LIT("UID FETCH 1:* (UID)"), take_present_uid, &all, why) &&
	                find_readable(r, &all, why) && imap_client_run(r->to, BYTES_LIT("UNSELECT"), NULL, NULL, why);

	number_set_fini(&all);
	return ok;
}

bool restore_messages(struct restoring *r, const struct mailbox *box, bool is_new, struct fault *why)
{
	const uint64_t unreadable_before = r->unreadable;
	struct view_messages it;
	struct message m;
	bool is_added, ok;

	map_fini(&r->there);
	number_set_fini(&r->readable);
	number_set_fini(&r->damaged);
	r->added_count = r->filed_count = 0;
	ok = is_new || count_present(r, why);
	store_view_messages(r->v, box->id, 1, &it);
	while (ok && view_messages_next(&it, &m)) {
		ok = add_message(r, box, &m, &is_added, why);
		if (ok && is_added)
			note_added(r, &m);
	}
	view_messages_end(&it);
	if (ok)
		note_damaged_messages(r, box, r->unreadable - unreadable_before);
	return ok && (it.result == STORE_OK || fault_set(why, FAULT_OPERATOR, "the backup's messages cannot be read"));
}
