/* undump_read.c - the list of UNDUMP: a quota, then names with files or lists. Messages come in any order, so all files
 * go to the spool. */
#include "undump.h"

/* Cyrus derives these from the messages. */
#define DERIVED_FILES "cyrus.cache cyrus.squat cyrus.dav DAV"

struct csync_value *dump_put(struct arena *a, struct csync_value *to, const char *key, enum csync_kind kind)
{
	struct csync_value *v = arena_alloc(a, sizeof(*v));

	*v = (struct csync_value){ .kind = kind, .key = bytes_of(key) };
	if (to != NULL) {
		v->next = to->first;
		to->first = v;
		to->count++;
	}
	return v;
}

void dump_put_text(struct arena *a, struct csync_value *to, const char *key, struct bytes text)
{
	dump_put(a, to, key, CSYNC_TEXT)->text = arena_copy(a, text);
}

bool dump_refuse(struct receiver *r, const struct dump *d, const char *why)
{
	return receiver_refuse(r, "IMAP_MAILBOX_BADFORMAT", "%.*s: %s", BYTES_FMT(d->name), why);
}

static bool refuse_dump_item(struct receiver *r, struct dump *d, struct bytes name, const char *why)
{
	return dump_refuse(r, d, arena_printf(&r->arena, "%.*s: %s", BYTES_FMT(name), why));
}

void dump_drop_files(struct dump *d)
{
	map_fini(&d->files);
	arena_fini(&d->arena);
	d->is_waiting = false;
}

bool dump_file(struct receiver *r, struct dump *d, struct bytes name, size_t max, struct bytes *file_r)
{
	const struct spooled *file = spool_find(&r->spool, bytes_of(map_get(&d->files, name)));
	struct fault why = { .what = "it is too large" };

	*file_r = BYTES_LIT("");
	return file == NULL || (file->size <= max && spool_read(&r->spool, file, &d->arena, file_r, &why)) ||
	       refuse_dump_item(r, d, name, why.what);
}

static bool is_known_dump_file(const struct dump *d, struct bytes name)
{
	uint64_t uid;

	if (bytes_ends(name, BYTES_LIT(".")))
		return bytes_to_u64(bytes_sub(name, 0, name.n - 1), UINT32_MAX, &uid);
	if (bytes_has_word(BYTES_LIT("SEEN SUBS MBOXKEY"), name) || bytes_starts(name, BYTES_LIT("SIEVE-")) ||
	    bytes_starts(name, BYTES_LIT("SIEVED-")))
		return names_is_user_root(d->name) || names_is_deleted(d->name, NULL, NULL);
	return bytes_has_word(BYTES_LIT("cyrus.header cyrus.index cyrus.expunge"), name);
}

static bool spool_dump_event(struct receiver *r, struct dump *d, struct bytes name, struct fault *why)
{
	if (r->event == CSYNC_FILE_DATA)
		return spool_add(&r->spool, r->reader.data, why);
	if (r->event == CSYNC_FILE_END) {
		char *guid = arena_alloc(&d->arena, 2 * GUID_SIZE + 1);

		if (!spool_end_any(&r->spool, guid, why))
			return false;
		return map_put(&d->files, name, guid) == NULL || fault_set(why, FAULT_CLIENT, "it was sent twice");
	}
	if (name.n > NAMES_MAX || !is_known_dump_file(d, name))
		return fault_set(why, FAULT_CLIENT, "no such file is known");
	if (d->files.n == SPOOL_MESSAGES_MAX)
		return fault_set(why, FAULT_LIMIT, "a mailbox has at most %d files", SPOOL_MESSAGES_MAX);
	return spool_begin(&r->spool, r->reader.file_size, why);
}

static bool add_dump_limit(struct receiver *r, struct dump *d, struct bytes resource, struct bytes limit)
{
	uint64_t n;

	if (d->quota == NULL) {
		d->quota = dump_put(&d->arena, NULL, NULL, CSYNC_MAP);
		dump_put_text(&d->arena, d->quota, "ROOT", name_for_cyrus(r, d->name));
	}
	dump_put_text(&d->arena, d->quota, arena_str(&d->arena, resource), limit);
	return (!bytes_equal_nocase_str(resource, "ROOT") &&
	        (bytes_equal_str(limit, "-1") || bytes_to_u64(limit, INT64_MAX, &n))) ||
	       refuse_dump_item(r, d, resource, "it is no valid quota");
}

/* "A-fred/comment" (time value type). Returns the size of the value. */
static size_t add_dump_annotation(struct dump *d, const struct csync_value *item)
{
	struct csync_value *map = dump_put(&d->arena, d->annotations, NULL, CSYNC_MAP);
	const struct bytes name = bytes_from(item->key, 2), value = csync_text(csync_at(item, 1));

	dump_put_text(&d->arena, map, "USERID", bytes_sub(name, 0, bytes_find(name, '/')));
	dump_put_text(&d->arena, map, "ENTRY", bytes_from(name, bytes_find(name, '/')));
	dump_put_text(&d->arena, map, "VALUE", value);
	return value.n;
}

static bool read_dump_lists(struct receiver *r, struct dump *d)
{
	const struct csync_value *quota = csync_at(csync_at(&r->reader.line, 3), 0);
	size_t annotation_bytes = 0;

	if (quota == NULL || r->reader.line.count != 4)
		return dump_refuse(r, d, "UNDUMP takes a name and one list");
	d->annotations = dump_put(&d->arena, NULL, NULL, CSYNC_LIST);
	if (quota->kind != CSYNC_NIL && !add_dump_limit(r, d, BYTES_LIT("STORAGE"), quota->text))
		return false;
	for (const struct csync_value *item = quota->next; item != NULL; item = item->next) {
		if (bytes_starts(item->key, BYTES_LIT("A-")) && item->count == 3) {
			annotation_bytes += add_dump_annotation(d, item);
			continue;
		}
		if (!bytes_equal_str(item->key, "X-QUOTA") || item->count % 2 != 0)
			return refuse_dump_item(r, d, item->key, "it is no file, annotation or quota");
		for (const struct csync_value *v = item->first; v != NULL; v = v->next->next) {
			if (!add_dump_limit(r, d, v->text, v->next->text))
				return false;
		}
	}
	return d->index.annotation_bytes <= annotation_bytes ||
	       dump_refuse(r, d, "its messages have annotations, which UNDUMP leaves out; use sync_client");
}

bool dump_read(struct receiver *r, struct dump *d)
{
	struct bytes header, index, expunge;
	struct fault why;

	for (; r->event != CSYNC_LINE; (void)receiver_read(r)) {
		const struct bytes name = r->reader.file_guid;

		if (r->event == CSYNC_BAD || r->event == CSYNC_RECORD)
			return dump_refuse(r, d, "UNDUMP takes a list of files");
		if (!bytes_has_word(BYTES_LIT(DERIVED_FILES), name) && !spool_dump_event(r, d, name, &why))
			return refuse_dump_item(r, d, name, why.what);
	}
	if (!dump_file(r, d, BYTES_LIT("cyrus.header"), RECEIVER_LINE_MAX, &header) ||
	    !dump_file(r, d, BYTES_LIT("cyrus.index"), ENTRY_BODY_MAX, &index) ||
	    !dump_file(r, d, BYTES_LIT("cyrus.expunge"), ENTRY_BODY_MAX, &expunge))
		return false;
	if (!cyrus_header_read(header, &d->arena, &d->header, &why) ||
	    !cyrus_index_read(index, expunge, &d->arena, &d->index, &why))
		return dump_refuse(r, d, why.what);
	return read_dump_lists(r, d);
}
