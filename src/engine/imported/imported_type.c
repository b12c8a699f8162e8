/* imported_type.c - compares a mailbox with Cyrus's description of it. */
#include "imported_type.h"

#include "arena_grow.h"
#include "body.h"
#include "calendar_job.h"
#include "chars.h"
#include "csync_read.h"
#include "hidden_names.h"
#include "import.h"
#include "map.h"
#include "mime.h"
#include "names.h"
#include "view_others.h"

#define DAV_ENTRIES "/vendor/cmu/cyrus-httpd/"
#define GUESS_BYTES (64u << 10)

void imported_entry_name(enum mailbox_type type, struct bytes user, struct bytes entry, struct buffer *to)
{
	const size_t start = to->n;

	buffer_add_str(to, user.n > 0 ? "/private" : "/shared");
	buffer_add(to, entry);
	if (type == MAILBOX_MAIL && !bytes_starts(entry, BYTES_LIT(DAV_ENTRIES)))
		bytes_lower(to->p + start, bytes_from(buffer_bytes(to), start));
}

static bool is_dav_resource(struct bytes message)
{
	const struct bytes header = mime_header_of(message), type = bytes_trim(mime_field(header, "Content-Type"));
	const struct bytes disposition = mime_field(header, "Content-Disposition");

	if (mime_field(header, "Received").n > 0) /* an invitation or a card that came by mail */
		return false;
	return bytes_starts_nocase(type, BYTES_LIT("text/calendar")) ||
	       bytes_starts_nocase(type, BYTES_LIT("text/vcard")) ||
	       bytes_search_lower(disposition, BYTES_LIT("filename")) < disposition.n;
}

enum mailbox_type imported_type_guess(struct bytes name, struct bytes first)
{
	const enum mailbox_type type = names_type_at_cyrus(name);

	/* Every Cyrus that has a mailbox of scripts also dumps types. */
	return type != MAILBOX_SIEVE && (first.n == 0 || is_dav_resource(first)) ? type : MAILBOX_MAIL;
}

struct repairing {
	struct store_view *view;
	const struct mailbox *mailbox;
	struct arena *arena;
	const struct csync_value *head;
	bool has_foreign_head; /* RENAME of an INBOX copies its attributes to the new folder */
	struct map sent;       /* the names of the head's annotations, each after its user */
	struct attribute_change *changes;
	size_t count, cap;
	bool needs_archive; /* so nothing is decided */
};

/* Empty if there is none. */
static struct bytes present_value(const struct repairing *r, struct bytes user, struct bytes name)
{
	return store_view_value(r->view, r->mailbox->id, 0, user, name);
}

static bool first_message_from(const struct repairing *r, uint32_t uid, struct message *m_r)
{
	struct view_messages it;
	bool has;

	store_view_messages(r->view, r->mailbox->id, uid, &it);
	has = view_messages_next(&it, m_r);
	view_messages_end(&it);
	return has;
}

/* Append the first bytes of M. This may wait for the disk. */
static bool read_start(struct repairing *r, const struct message *m, struct buffer *to)
{
	struct body_handle body;
	struct fault why;
	enum body_result result = body_of(r->view, m, &body, &why);

	body.access = BODY_LOCAL_ONLY;
	if (result == BODY_OK)
		result = body_read_local(&body, (struct body_range){ 0, GUESS_BYTES }, to, &why);
	r->needs_archive = r->needs_archive || result == BODY_UNAVAILABLE;
	return result == BODY_OK;
}

static enum mailbox_type type_in_head(struct repairing *r)
{
	const struct bytes letters = csync_get_text(r->head, "MBOXTYPE"), name = csync_get_text(r->head, "MBOXNAME");
	enum mailbox_type type = MAILBOX_MAIL;
	struct buffer first = { 0 };
	struct message m;

	/* Replication omits the key for mail. It is empty after a dump without a type. */
	if (letters.n > 0 || csync_get(r->head, "MBOXTYPE") == NULL || names_type_at_cyrus(name) == MAILBOX_MAIL)
		return mailbox_type_from_cyrus(letters, &type) && type != MAILBOX_SIEVE ? type : MAILBOX_MAIL;
	if (!first_message_from(r, 1, &m) || read_start(r, &m, &first))
		type = imported_type_guess(name, buffer_bytes(&first));
	buffer_fini(&first);
	return type;
}

static bool is_scheduling_job(const struct repairing *r, uint32_t uid)
{
	const struct attribute mark = { uid, BYTES_LIT(COLLECTION_USER), BYTES_LIT(CALENDAR_JOB_MARK), BYTES_NONE };
	struct bytes value;

	return store_view_attribute(r->view, r->mailbox->id, &mark, &value, NULL) == STORE_OK;
}

/* Whether a mailbox that has a type, or would get one, is in use as a mail folder. A master of an earlier version lets
 * mail into one that has a type, and copies the prefix to folders created below it. Salvage adds messages as well, but
 * those are DAV resources. */
static bool is_used_for_mail(struct repairing *r)
{
	struct buffer first = { 0 };
	struct message m;
	uint64_t last = 0;
	const bool is_imported = !r->has_foreign_head &&
	                         bytes_to_u64(present_value(r, BYTES_LIT(IMPORT_USER), BYTES_LIT(IMPORT_LAST_UID)),
	                                      IMPORT_UID_MAX, &last);
	bool is;

	/* Such a master also drops digit rights, which can turn ordinary entries into a prefix. */
	if (r->head != NULL && type_in_head(r) == MAILBOX_MAIL)
		return true;
	if (!first_message_from(r, (uint32_t)last + 1, &m))
		return !is_imported;
	/* A job can be a received mail, for which an earlier version takes the type from an imported outbox. */
	if (is_scheduling_job(r, m.uid))
		return false;
	is = mailbox_is_mail(r->mailbox->acl) || (read_start(r, &m, &first) && !is_dav_resource(buffer_bytes(&first)));
	buffer_fini(&first);
	return is;
}

/* ---- annotation names ---- */

/* An empty VALUE removes it. */
static void add_repair(struct repairing *r, struct bytes user, struct bytes name, struct bytes value)
{
	r->changes = arena_grow(r->arena, r->changes, r->count, &r->cap, sizeof(*r->changes));
	r->changes[r->count++] = (struct attribute_change){ .user = arena_copy(r->arena, user),
		                                            .name = arena_copy(r->arena, name),
		                                            .value = arena_copy(r->arena, value),
		                                            .is_set = value.n > 0 };
}

static struct bytes sent_key(const struct repairing *r, struct bytes user, struct bytes name)
{
	return bytes_of(arena_printf(r->arena, "%.*s\t%.*s", BYTES_FMT(user), BYTES_FMT(name)));
}

static struct bytes sent_name(const struct repairing *r, enum mailbox_type type, const struct csync_value *annotation)
{
	struct buffer name = { 0 };

	imported_entry_name(type, csync_get_text(annotation, "USERID"), csync_get_text(annotation, "ENTRY"), &name);
	return arena_adopt(r->arena, &name);
}

/* Names that differ only in case were merged into one, so each of those gets its value from the head. */
static void repair_sent_names(struct repairing *r, enum mailbox_type type)
{
	const struct csync_value *first = csync_at(csync_get(r->head, "ANNOTATIONS"), 0);
	struct map spellings = { 0 }, absent = { 0 }; /* by the name in lower case: a count; whether one is missing */

	for (const struct csync_value *v = first; v != NULL; v = v->next) {
		const struct bytes user = csync_get_text(v, "USERID"), name = sent_name(r, type, v);
		const struct bytes key = sent_key(r, user, chars_lower(r->arena, name));

		(void)map_put(&r->sent, sent_key(r, user, name), r);
		(void)map_put(&spellings, key, (void *)((uintptr_t)map_get(&spellings, key) + 1));
		if (present_value(r, user, name).n == 0 && csync_get_text(v, "VALUE").n > 0)
			(void)map_put(&absent, key, r);
	}
	for (const struct csync_value *v = first; v != NULL; v = v->next) {
		const struct bytes user = csync_get_text(v, "USERID"), name = sent_name(r, type, v);
		const struct bytes lower = chars_lower(r->arena, name), value = present_value(r, user, lower);
		const struct bytes key = sent_key(r, user, lower);

		if (value.n == 0)
			continue;
		if (map_get(&absent, key) != NULL)
			add_repair(r, user, name,
			           (uintptr_t)map_get(&spellings, key) > 1 ? csync_get_text(v, "VALUE") : value);
		if (map_put(&r->sent, key, r) == NULL)
			add_repair(r, user, lower, BYTES_NONE);
	}
	map_fini(&spellings);
	map_fini(&absent);
}

/* An annotation that was sent separately is not in the head. Standard properties have upper case only in the namespace
 * "DAV:" and in a final "URL". */
static void repair_known_name(void *arg, const struct attribute *of)
{
	const struct bytes dav = BYTES_LIT(DAV_ENTRIES "<dav:>");
	const struct bytes url = BYTES_LIT(DAV_ENTRIES "<urn:ietf:params:xml:ns:caldav>schedule-default-calendar-url");
	const size_t at = bytes_search(of->name, dav);
	struct repairing *r = arg;
	struct bytes name;

	if (at < of->name.n)
		name = bytes_of(arena_printf(r->arena, "%.*s" DAV_ENTRIES "<DAV:>%.*s",
		                             BYTES_FMT(bytes_sub(of->name, 0, at)),
		                             BYTES_FMT(bytes_from(of->name, at + dav.n))));
	else if (bytes_ends(of->name, url))
		name = bytes_of(arena_printf(r->arena, "%.*sURL", BYTES_FMT(bytes_sub(of->name, 0, of->name.n - 3))));
	else
		return;
	if (map_get(&r->sent, sent_key(r, of->user, of->name)) != NULL)
		return;
	if (present_value(r, of->user, name).n == 0)
		add_repair(r, of->user, name, of->value);
	add_repair(r, of->user, of->name, BYTES_NONE);
}

/* ---- the mailbox ---- */

static void plan_repair(struct repairing *r, struct type_repair *to)
{
	const struct mailbox *m = r->mailbox;
	const struct bytes anyone = BYTES_LIT("anyone");
	const enum mailbox_type type = mailbox_is_mail(m->acl) ? type_in_head(r) : mailbox_type_of(m->acl);
	const acl_rights_t of_anyone = acl_get(m->acl, anyone);
	struct buffer acl = { 0 };

	to->has_own_mail = type != MAILBOX_MAIL && !hidden_is_mailbox(m->name, m->acl) && is_used_for_mail(r);
	if (!to->has_own_mail)
		acl_write_typed(&acl, type, m->acl);
	else if (!mailbox_is_mail(m->acl) ||
	         (of_anyone != 0 && of_anyone == acl_get(csync_get_text(r->head, "ACL"), anyone)))
		acl_set(&acl, acl_entries(m->acl), anyone, 0);
	else
		buffer_add(&acl, m->acl);
	to->acl = arena_adopt(r->arena, &acl);
	repair_sent_names(r, type);
	if (type != MAILBOX_MAIL)
		store_view_each_attribute(r->view, m->id, 0, repair_known_name, r);
	to->attributes = (struct attribute_changes){ .at = r->changes, .count = r->count };
}

struct type_repair imported_type_repair(struct store_view *v, const struct mailbox *m, struct arena *a)
{
	struct repairing r = { .view = v, .mailbox = m, .arena = a };
	const struct type_repair none = { .acl = arena_copy(a, m->acl) };
	struct type_repair repair = none;
	struct csync_reader reader = { .max_bytes = 32 * ATTRIBUTE_VALUE_MAX, .reads_answers = true };
	struct cursor in, end = cursor_of(BYTES_LIT("\n"));

	if (m->object_id.n == 0 && mailbox_is_mail(m->acl))
		return none;
	in = cursor_of(present_value(&r, BYTES_LIT(IMPORT_USER), BYTES_LIT(IMPORT_HEAD)));
	if (!cursor_at_end(&in) && csync_read(&reader, &in) == CSYNC_MORE && csync_read(&reader, &end) == CSYNC_LINE)
		r.head = reader.line.first;
	r.has_foreign_head = r.head != NULL && !bytes_equal(csync_get_text(r.head, "UNIQUEID"), m->object_id);
	if (r.has_foreign_head)
		r.head = NULL;
	if (r.head != NULL || !mailbox_is_mail(m->acl))
		plan_repair(&r, &repair);
	map_fini(&r.sent);
	csync_reader_fini(&reader);
	return store_view_has_failed(v) || r.needs_archive ? none : repair;
}
