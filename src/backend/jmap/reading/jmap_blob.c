/* jmap_blob.c - the first letter of an id selects the source. A part is a range of another blob, decoded. */
#include <string.h>

#include <openssl/sha.h>

#include "contact_blob.h"
#include "email_text.h"
#include "json.h"
#include "reading_private.h"
#include "view_scripts.h"

static enum blob_result find_email_body(struct call *c, struct bytes id, struct body_handle *h_r)
{
	struct email_finder f = { .call = c, .ledger = jmap_ledger(c) };
	enum blob_result result;
	struct message m;
	uint32_t email;

	if (f.ledger == NULL)
		return BLOB_FAILED;
	email = ledger_find_email(f.ledger, id);
	if (email == 0)
		return BLOB_NOT_FOUND;
	f.view = call_view(c);
	result = f.view != NULL ? email_finder_get(&f, email, &m) : BLOB_FAILED;
	if (result == BLOB_FOUND)
		result = jmap_body_of(c, f.view, &m, h_r);
	email_finder_end(&f);
	return result;
}

static enum blob_result read_email_blob(struct call *c, struct bytes id, struct blob_slice *s)
{
	const bool had_ledger = jmap_has_ledger(c);
	struct body_handle own = { 0 }, *h = s->message != NULL ? s->message : &own;
	const enum blob_result result = h->id != 0 ? BLOB_FOUND : find_email_body(c, id, h);

	if (!had_ledger)
		jmap_close_ledger(c);
	if (result != BLOB_FOUND)
		return result;
	s->size = h->size;
	return jmap_body_read(c, h, s->range, s->to);
}

static enum blob_result read_script_blob(struct call *c, struct bytes hex, struct blob_slice *s)
{
	uint8_t wanted[SHA256_DIGEST_LENGTH], digest[SHA256_DIGEST_LENGTH];
	enum blob_result result = BLOB_NOT_FOUND;
	struct view_scripts it;
	struct store_view *v;
	struct mailbox inbox;

	if (!c->is_owner || !bytes_read_hex(hex, wanted, sizeof(wanted)))
		return BLOB_NOT_FOUND;
	v = call_view(c);
	if (v == NULL)
		return BLOB_FAILED;
	if (store_view_mailbox(v, c->root, &inbox, NULL) == STORE_OK) {
		store_view_scripts(v, inbox.id, &it);
		while (result == BLOB_NOT_FOUND && view_scripts_next(&it)) {
			if (memcmp(SHA256(it.text.p, it.text.n, digest), wanted, sizeof(wanted)) != 0)
				continue;
			buffer_add(s->to, bytes_sub(it.text, s->range.off, s->range.len));
			s->size = it.text.n;
			result = BLOB_FOUND;
		}
		if (view_scripts_end(&it) != STORE_OK && !call_fail(c, "serverFail", "the scripts cannot be read"))
			result = BLOB_FAILED;
	}
	store_view_close(&v);
	return result;
}

static enum blob_result read_part_blob(struct call *c, const struct email_part_id *part, struct blob_slice *s)
{
	struct buffer entity = { 0 }, content = { 0 };
	struct blob_slice whole = { .range = { part->offset, part->size }, .to = &entity, .work = s->work };
	enum blob_result result = blob_read_slice(c, part->container, &whole);

	if (result == BLOB_FOUND && blob_ends_before(whole.size, whole.range))
		result = BLOB_NOT_FOUND;
	if (result == BLOB_FOUND)
		(void)email_decode_entity(buffer_bytes(&entity), &content);
	buffer_fini(&entity);
	buffer_add(s->to, bytes_sub(buffer_bytes(&content), s->range.off, s->range.len));
	s->size = content.n;
	buffer_fini(&content);
	return result;
}

static enum blob_result read_card_blob(struct call *c, struct bytes id, struct blob_slice *s)
{
	struct buffer content = { 0 };
	const enum blob_result result = contact_blob_read(c, id, &content, s->work);

	buffer_add(s->to, bytes_sub(buffer_bytes(&content), s->range.off, s->range.len));
	s->size = content.n;
	buffer_fini(&content);
	return result;
}

enum blob_result blob_read_slice(struct call *c, struct bytes id, struct blob_slice *s)
{
	const size_t before = s->to->n;
	enum blob_result result = BLOB_NOT_FOUND;
	struct email_part_id part;

	id = jmap_resolve_id(c, id);
	if (!jmap_is_id(id))
		return BLOB_NOT_FOUND;
	if (id.p[0] == BLOB_OF_EMAIL)
		result = read_email_blob(c, bytes_from(id, 1), s);
	else if (id.p[0] == BLOB_OF_UPLOAD)
		result = upload_read(c, id, s);
	else if (id.p[0] == BLOB_OF_SCRIPT)
		result = read_script_blob(c, bytes_from(id, 1), s);
	else if (id.p[0] == BLOB_OF_CARD)
		result = read_card_blob(c, bytes_from(id, 1), s);
	else if (email_part_id_read(id, &part))
		result = read_part_blob(c, &part, s);
	*s->work += s->to->n - before;
	return result;
}

bool blob_ends_before(uint64_t size, struct body_range range)
{
	return size < range.off + (range.len == BODY_ALL.len ? 0 : range.len);
}

enum blob_result blob_read_counted(struct call *c, struct bytes id, struct buffer *to, uint64_t *work)
{
	return blob_read_slice(c, id, &(struct blob_slice){ .range = BODY_ALL, .to = to, .work = work });
}

enum blob_result jmap_blob_read(struct call *c, struct bytes id, struct buffer *to)
{
	return blob_read_counted(c, id, to, &c->blob_bytes);
}

bool reading_may_continue(struct call *c, uint64_t work, size_t size)
{
	if (atomic_load(&c->task.is_abandoned))
		return call_fail(c, "serverUnavailable", "the call was abandoned");
	if (size > JMAP_MAX_RESPONSE_BYTES)
		return call_fail(c, "requestTooLarge", "the response would have more than %u bytes: ask for less",
		                 JMAP_MAX_RESPONSE_BYTES);
	if (work > JMAP_MAX_READ_BYTES)
		return call_fail(c, "requestTooLarge", "the call would read more than %u bytes: ask for less",
		                 JMAP_MAX_READ_BYTES);
	return call_charge(c, CALL_MEMORY_RESPONSE, size);
}

void reading_add_id(struct buffer *to, struct bytes id)
{
	json_sep(to);
	json_add_text(to, id);
}
