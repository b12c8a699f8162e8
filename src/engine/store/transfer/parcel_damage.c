/* parcel_damage.c - a damaged message is sent with the bytes that can be read, and the target stores a placeholder. */
#include "parcel_damage.h"

#include <string.h>

#include "archive_verify.h"
#include "store_archived.h"
#include "store_damage.h"

struct parcel_damage parcel_source_damage(const struct parcel_source *p)
{
	return p->damage;
}

void parcel_source_accept_damage(struct parcel_source *p)
{
	number_set_add(&p->accepted, p->damage.body);
}

bool parcel_damage_is_accepted(struct parcel_source *p, struct bytes mailbox, uint32_t uid, lsn_t body)
{
	if (number_set_has(&p->accepted, body))
		return true;
	p->damage = (struct parcel_damage){ arena_copy(&p->arena, mailbox), uid, body };
	return false;
}

static void pad_with_zeros(struct buffer *to, size_t end)
{
	const size_t n = end - to->n;

	if (n > 0)
		memset(buffer_reserve(to, n), 0, n);
	to->n = end;
}

/* A packed message shares its compressed blocks with others, so only its intact parts are available. */
static void read_intact_parts(const struct body_handle *body, struct buffer *to)
{
	const size_t start = to->n;
	size_t end = start;
	struct fault ignored;

	for (uint64_t off = 0; off < body->size; off += BODY_BLOCK) {
		pad_with_zeros(to, start + (size_t)off);
		if (body_read_local(body, (struct body_range){ off, BODY_BLOCK }, to, &ignored) == BODY_OK)
			end = to->n;
	}
	to->n = end;
}

void parcel_damage_add_body(const struct body_handle *body, size_t number, struct buffer *parcel,
                            struct parcel_list *rows)
{
	const size_t start = parcel->n;
	size_t found;

	store_read_damaged(body->store, body->id, parcel);
	if (parcel->n == start)
		read_intact_parts(body, parcel);
	found = parcel->n - start < body->size ? parcel->n - start : body->size;
	parcel->n = start + found;
	pad_with_zeros(parcel, start + body->size);
	buffer_add_u32le(&rows->b, (uint32_t)number);
	buffer_add_u32le(&rows->b, (uint32_t)found);
	buffer_add_u64le(&rows->b, entry_hash(bytes_sub(buffer_bytes(parcel), start, found)));
	rows->count++;
}

/* Such a message is not sent as damaged: the move would give up an object that a backup or a mount can bring back. */
enum parcel_next parcel_damage_check_archive(const struct body_handle *body, struct fault *why)
{
	struct archive *archive = store_archive(body->store);
	enum archive_verdict verdict = ARCHIVE_UNREACHABLE;
	struct number_set damaged = { 0 };
	struct body_location l;
	struct arena a = { 0 };
	struct fault cause;

	if (archive != NULL && store_locate_body(body->store, body->id, true, &a, &l) && l.copy == 0)
		verdict = archive_verify(archive, &l.record.object, &l.body, 1, &cause);
	arena_fini(&a);
	if (verdict == ARCHIVE_INTACT || verdict == ARCHIVE_UNREACHABLE)
		return PARCEL_FAILED;
	(void)fault_set(why, FAULT_OPERATOR, "%s",
	                verdict == ARCHIVE_NO_KEY
	                        ? "the archive's key is missing"
	                        : "the archive has no good copy: run `roost restore --archive` there");
	number_set_add(&damaged, body->id);
	store_name_damaged(body->store, &damaged, why);
	number_set_fini(&damaged);
	return PARCEL_NOT_ARCHIVED;
}
