/* salvage_archived.c - the index knows where the message is after a rewrite or a recall. The reference also has its
 * earlier place, because the original may be expunged meanwhile. */
#include "salvage_archived.h"

#include "archive_read.h"
#include "body.h"
#include "entry.h"
#include "store_core.h"
#include "store_repair.h"
#include "store_view.h"

struct bytes salvage_archived_reference(const struct body_location *l, struct arena *a)
{
	struct buffer b = { 0 };

	buffer_add_u64le(&b, l->body.body);
	buffer_add_u64le(&b, l->body.hash);
	buffer_add_u32le(&b, l->body.size);
	buffer_add_bytes32(&b, l->body.place);
	if (l->body.place.n > 0)
		archive_object_write(&b, &l->record.object);
	return arena_adopt(a, &b);
}

static bool find_copied_body(struct store *s, const struct archived_body *b, struct body_handle *h_r, struct fault *why)
{
	struct store_view *v = store_view_open(s, why);
	const bool is_found = v != NULL && body_find(v, b->body, h_r, why) == BODY_OK;

	store_view_close(&v);
	return is_found && (h_r->hash == b->hash || fault_set(why, FAULT_OPERATOR, "the original message is gone"));
}

bool salvage_archived_read(struct store *s, struct bytes reference, struct buffer *to, struct fault *why)
{
	struct cursor c = cursor_of(reference);
	struct archive_read r = { 0 };
	struct body_handle h;

	if (!cursor_u64le(&c, &r.body.body) || !cursor_u64le(&c, &r.body.hash) || !cursor_u32le(&c, &r.body.size) ||
	    !cursor_bytes32(&c, ARCHIVE_PLACE_MAX, &r.body.place) ||
	    (r.body.place.n > 0 && !archive_object_read(&c, &r.object)))
		return fault_set(why, FAULT_OPERATOR, "a salvaged item is malformed");
	if (find_copied_body(s, &r.body, &h, why))
		return body_read_blocking(&h, BODY_ALL, to, why) == BODY_OK;
	r.size = r.body.size;
	return r.body.place.n > 0 && store_read_archived(s, &r, true, to, why);
}

bool salvage_archived_structure(struct store *s, struct bytes reference, struct buffer *to)
{
	struct cursor c = cursor_of(reference);
	struct buffer raw = { 0 };
	struct arena a = { 0 };
	struct entry_header h;
	struct entry e;
	struct journal_pin pin;
	lsn_t body;
	bool ok;

	if (!store_enter_reader(s, &pin, NULL))
		return false;
	ok = cursor_u64le(&c, &body) && store_entry_read(s, body, &raw, NULL) == STORE_OK &&
	     entry_header_read(buffer_bytes(&raw), &h) &&
	     entry_read(bytes_sub(buffer_bytes(&raw), 0, h.head_size), BYTES_NONE, false, &a, &e, NULL) &&
	     e.type == ENTRY_APPEND;
	store_leave_reader(s, &pin);
	if (ok)
		buffer_add(to, e.append.structure);
	arena_fini(&a);
	buffer_fini(&raw);
	return ok;
}
