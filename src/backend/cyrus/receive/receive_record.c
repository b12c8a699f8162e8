/* receive_record.c - records and annotations as the store wants them. */
#include "new_message.h"
#include "receiver_private.h"

#include "cyrus_ids.h"
#include "imap_flags.h"

#define CYRUS_ENTRY "/vendor/cmu/cyrus-imapd/"
/* Fields of Cyrus's index that travel as annotations. */
#define CYRUS_INDEX_FIELDS "savedate createdmodseq thrid basethrid internaldate.nsec"
#define RECORD_TIME_MIN (-62135596800) /* the start of the year 1 */
#define RECORD_TIME_MAX 253402300799   /* the end of the year 9999 */

static void read_record_flags(const struct csync_value *list, struct arena *a, struct import_message *p)
{
	struct bytes *keywords = arena_array(a, list->count, sizeof(*keywords));

	p->keywords = keywords;
	for (const struct csync_value *v = list->first; v != NULL; v = v->next) {
		const uint32_t bit = imap_flag_of(v->text);

		p->of.flags |= bit;
		if (bytes_equal_nocase_str(v->text, "\\Expunged"))
			p->is_expunged = true;
		else if (bit == 0)
			keywords[p->keyword_count++] = arena_copy(a, v->text);
	}
}

/* Users whose names begin with '-' hold Roost's own records. */
static bool add_annotation(struct receiver *r, const struct csync_value *map, struct bytes name, bool is_set,
                           struct change_list *to)
{
	const struct csync_value *given = csync_get(map, "VALUE");
	const struct bytes user = csync_get_text(map, "USERID");
	const struct bytes value = is_set && given != NULL && given->kind == CSYNC_TEXT ? given->text : BYTES_NONE;

	if (!bytes_starts(csync_get_text(map, "ENTRY"), BYTES_LIT("/")) || bytes_starts(user, BYTES_LIT("-")) ||
	    user.n > MAILBOX_NAME_MAX || user.n + name.n > ATTRIBUTE_USER_AND_NAME_MAX || name.n > ATTRIBUTE_NAME_MAX ||
	    value.n > ATTRIBUTE_VALUE_MAX)
		return receiver_refuse(r, NO_BAD, "an annotation cannot have that name, user or size: %.*s",
		                       BYTES_FMT(name));
	change_list_add(to, arena_copy(to->arena, user), arena_copy(to->arena, name), arena_copy(to->arena, value));
	return true;
}

bool receive_metadata(struct receiver *r, const struct csync_value *map, enum mailbox_type type, bool is_set,
                      struct change_list *to)
{
	struct buffer name = { 0 };

	imported_entry_name(type, csync_get_text(map, "USERID"), csync_get_text(map, "ENTRY"), &name);
	return add_annotation(r, map, receiver_keep(r, &name), is_set, to);
}

static bool read_record_annotations(struct receiver *r, struct arena *a, struct import_message *p, uint64_t *thread_r)
{
	const struct bytes own = BYTES_LIT(CYRUS_ENTRY);
	struct change_list changes = { .arena = a };

	for (const struct csync_value *v = csync_at(csync_get(r->reader.record, "ANNOTATIONS"), 0); v != NULL;
	     v = v->next) {
		const struct bytes entry = csync_get_text(v, "ENTRY");

		if (bytes_equal_str(entry, CYRUS_ENTRY "savedate"))
			p->of.savedate = (int64_t)head_number(v, "VALUE");
		if (bytes_equal_str(entry, CYRUS_ENTRY "thrid"))
			*thread_r = cyrus_thread_read(csync_get_text(v, "VALUE"));
		if (bytes_starts(entry, own) && bytes_has_word(BYTES_LIT(CYRUS_INDEX_FIELDS), bytes_from(entry, own.n)))
			continue;
		if (!add_annotation(r, v, entry, true, &changes))
			return false;
	}
	p->attributes = change_all(&changes);
	return true;
}

static bool read_record_body(struct receiver *r, struct arena *a, struct import_message *p, bool keeps_ids,
                             uint64_t thread)
{
	const struct spooled *m = spool_find(&r->spool, csync_get_text(r->reader.record, "GUID"));
	const struct message_form form = { .keeps_line_ends = true,
		                           .has_cyrus_ids = keeps_ids,
		                           .cyrus_thread = thread };
	struct fault why;

	if (m == NULL)
		return true;
	if (m->size != p->of.size)
		return p->is_expunged ||
		       receiver_refuse(r, NO_BAD, "UID %u: SIZE is not that of its message", p->of.uid);
	if (!spool_read(&r->spool, m, a, &p->body, &why))
		return receiver_refuse(r, NO_FAILED, "%s", why.what);
	p->has_body = true;
	p->structure = new_message_prepare(&r->backend->mail, p->body, &form, a).structure;
	return true;
}

/* `roost import` also sends dates before 1970, which Cyrus cannot store. */
static bool read_record_date(const struct csync_value *map, int64_t *date_r)
{
	const struct bytes text = csync_get_text(map, "INTERNALDATE");
	const bool is_negative = bytes_starts(text, BYTES_LIT("-"));
	uint64_t seconds;

	if (!bytes_to_u64(bytes_from(text, is_negative), is_negative ? -RECORD_TIME_MIN : RECORD_TIME_MAX, &seconds))
		return false;
	*date_r = is_negative ? -(int64_t)seconds : (int64_t)seconds;
	return true;
}

bool receive_record(struct receiver *r, struct arena *a, bool keeps_ids, struct import_message *p)
{
	const struct csync_value *map = r->reader.record, *flags = csync_get(map, "FLAGS");
	uint64_t uid, modseq, size, thread = 0;
	int64_t date;

	*p = (struct import_message){ .changed = (int64_t)head_number(map, "LAST_UPDATED") };
	if (flags == NULL || !csync_get_number(map, "UID", IMPORT_UID_MAX, &uid) ||
	    !csync_get_number(map, "MODSEQ", IMPORT_MODSEQ_MAX, &modseq) || !read_record_date(map, &date) ||
	    !csync_get_number(map, "SIZE", UINT32_MAX, &size))
		return receiver_refuse(
			r, NO_BAD,
			"the record before byte %llu needs a valid UID, MODSEQ, FLAGS, INTERNALDATE and SIZE",
			(unsigned long long)r->reader.offset);
	p->of = (struct message){
		.uid = (uint32_t)uid, .modseq = modseq > 0 ? modseq : 1, .internaldate = date, .size = (uint32_t)size
	};
	read_record_flags(flags, a, p);
	return read_record_annotations(r, a, p, &thread) && read_record_body(r, a, p, keeps_ids, thread);
}
