/* entry.c - what all entries have in common: a fixed header, and parts that several types may have. The fields of a
 * type stand between, in a fixed order; its row writes and reads them.
 *
 * There is one form of each entry: what is read and written again is the same bytes. */
#include "entry.h"

#include <string.h>

#include "entry_event.h"
#include "entry_row.h"

#define LIST_MAX (1u << 24)

const struct entry_row *entry_row(enum entry_type type)
{
#define POINT_TO_ROW(type, number, row, parts) [number] = &(row),
	static const struct entry_row *const rows[] = { ENTRY_TYPES(POINT_TO_ROW) };

	return (size_t)type < sizeof(rows) / sizeof(rows[0]) ? rows[type] : NULL;
}

void entry_sums(struct bytes body, struct buffer *to)
{
	if (body.n <= ENTRY_BLOCK)
		return;
	for (; body.n > 0; body = bytes_from(body, ENTRY_BLOCK))
		buffer_add_u64le(to, entry_hash(bytes_sub(body, 0, ENTRY_BLOCK)));
}

bool entry_blocks_are_whole(struct bytes sums, uint64_t first, struct bytes b)
{
	struct cursor c = cursor_of(bytes_from(sums, first > sums.n / 8 ? sums.n : (size_t)first * 8));
	uint64_t sum;

	for (; b.n > 0; b = bytes_from(b, ENTRY_BLOCK)) {
		if (!cursor_u64le(&c, &sum) || sum != entry_hash(bytes_sub(b, 0, ENTRY_BLOCK)))
			return false;
	}
	return true;
}

static void write_given(struct buffer *b, const struct entry *e)
{
	buffer_add_u32le(b, (uint32_t)e->given_count);
	for (size_t i = 0; i < e->given_count; i++) {
		buffer_add_u32le(b, e->given[i].at);
		buffer_add_bytes32(b, e->given[i].user);
		buffer_add_bytes32(b, e->given[i].name);
		buffer_add_bytes32(b, e->given[i].value);
	}
}

static void write_operation(struct buffer *b, const struct entry_operation *o)
{
	buffer_add(b, bytes_make(o->id.session, SESSION_ID_SIZE));
	buffer_add_u32le(b, o->id.number);
	buffer_add_u32le(b, o->id.command);
	buffer_add_u8(b, o->id.step);
	buffer_add_u64le(b, (uint64_t)o->time);
	buffer_add_bytes32(b, o->answer);
}

static bool is_stub_entry(const struct entry *e)
{
	return e->type == ENTRY_APPEND && e->append.stub.size > 0;
}

void entry_write(struct buffer *to, const struct entry *e)
{
	const struct entry_row *row = entry_row(e->type);
	size_t start = to->n;
	struct bytes head;

	buffer_add_u32le(to, ENTRY_MAGIC);
	buffer_add_u32le(to, 0);
	buffer_add_u32le(to, (uint32_t)e->body.n);
	buffer_add_u8(to, (uint8_t)e->type);
	buffer_add_u8(to, (uint8_t)((e->time != 0 ? ENTRY_PART_TIME : 0) | (e->given_count > 0 ? ENTRY_PART_GIVEN : 0) |
	                            (e->operation.id.number != 0 ? ENTRY_PART_OPERATION : 0) |
	                            (row != NULL && row->own_parts != NULL ? row->own_parts(e) : 0)));
	buffer_add_u16le(to, is_stub_entry(e) ? ENTRY_IS_STUB : e->event.n > 0 ? ENTRY_HAS_EVENT : 0);
	buffer_add_u64le(to, e->lsn);
	buffer_add_u64le(to, e->epoch);
	buffer_add_u64le(to, e->committed);
	buffer_add_u64le(to, 0);
	if (row != NULL)
		row->write(to, e);
	if (e->given_count > 0)
		write_given(to, e);
	if (e->time != 0)
		buffer_add_u64le(to, (uint64_t)e->time);
	if (e->operation.id.number != 0)
		write_operation(to, &e->operation);
	if (e->event.n > 0)
		buffer_add_bytes32(to, e->event);
	buffer_set_u32le(to, start + 4, (uint32_t)(to->n - start));
	head = bytes_from(buffer_bytes(to), start);
	buffer_set_u64le(to, start + 40, entry_checksum(head));
}

bool entry_read_time(struct cursor *c, int64_t *v_r)
{
	uint64_t v;

	if (!cursor_u64le(c, &v))
		return false;
	*v_r = (int64_t)v;
	return true;
}

bool entry_read_count(struct cursor *c, size_t least, struct entry *e)
{
	uint32_t count;

	/* A count of more members than there is room for is a lie, and must not become memory. */
	if (!cursor_u32le(c, &count) || count > LIST_MAX || count > cursor_left(c) / least)
		return false;
	e->count = count;
	return true;
}

bool entry_has_mailbox(const struct entry *e)
{
	return e->mailbox > 0;
}

bool entry_is_name(struct bytes name)
{
	return name.n > 0 && bytes_find(name, '\0') == name.n;
}

/* Its key in the index must fit. */
bool entry_is_attribute(struct bytes user, struct bytes name)
{
	return entry_is_name(name) && bytes_find(user, '\0') == user.n &&
	       user.n + name.n <= ATTRIBUTE_USER_AND_NAME_MAX;
}

/* The least bytes of one: a name is not empty. */
#define GIVEN_LEAST (4 + 4 + 4 + 1 + 4)

/* There is one form of each entry: none at all are not written. */
static bool read_given(struct cursor *c, struct arena *a, const struct entry_row *row, struct entry *e)
{
	mailbox_id_t mailbox;
	uint32_t count, uid;

	if (!cursor_u32le(c, &count) || count == 0 || count > cursor_left(c) / GIVEN_LEAST)
		return false;
	e->given_count = count;
	e->given = arena_array(a, count, sizeof(*e->given));
	for (size_t i = 0; i < count; i++) {
		struct entry_given *g = &e->given[i];

		if (!cursor_u32le(c, &g->at) || !row->made(e, g->at, &mailbox, &uid) ||
		    !cursor_bytes32(c, MAILBOX_NAME_MAX, &g->user) ||
		    !cursor_bytes32(c, ATTRIBUTE_NAME_MAX, &g->name) ||
		    !cursor_bytes32(c, ATTRIBUTE_VALUE_MAX, &g->value) || !entry_is_attribute(g->user, g->name))
			return false;
	}
	return true;
}

static bool read_operation(struct cursor *c, struct entry_operation *o)
{
	struct bytes session;

	if (!cursor_bytes(c, SESSION_ID_SIZE, &session) || !cursor_u32le(c, &o->id.number) || o->id.number == 0 ||
	    !cursor_u32le(c, &o->id.command) || !cursor_u8(c, &o->id.step) || !entry_read_time(c, &o->time) ||
	    !cursor_bytes32(c, OPERATION_ANSWER_MAX, &o->answer))
		return false;
	memcpy(o->id.session, session.p, SESSION_ID_SIZE);
	return true;
}

static bool read_event(struct cursor *c, struct entry *e)
{
	mailbox_id_t mailbox;
	modseq_t modseq;

	return imap_event_place(e, &mailbox, &modseq) && cursor_bytes32(c, ATTRIBUTE_VALUE_MAX, &e->event) &&
	       e->event.n > 0;
}

/* What stands behind the header, and whether a master may have written it. */
static bool read_data(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	const struct entry_row *row = entry_row(h->type);

	/* There is one form of each entry: a time of 0 is not written. */
	return row->read(c, a, h, e) && (!h->has_given || read_given(c, a, row, e)) &&
	       (!h->has_time || (entry_read_time(c, &e->time) && e->time != 0)) &&
	       (!h->has_operation || read_operation(c, &e->operation)) && (!h->has_event || read_event(c, e)) &&
	       cursor_at_end(c) && (h->body_size == 0 || (entry_parts(h->type) & ENTRY_PART_BODY) != 0) &&
	       (row->check == NULL || row->check(e));
}

static bool body_is_whole(const struct entry *e)
{
	if (e->type != ENTRY_APPEND || is_stub_entry(e))
		return true;
	if (e->append.compressed.size > 0)
		return entry_hash(e->body) == e->append.compressed.hash;
	return entry_hash(e->body) == e->append.body_hash &&
	       (e->append.sums.n == 0 || entry_blocks_are_whole(e->append.sums, 0, e->body));
}

uint32_t entry_message_size(const struct entry *e)
{
	if (is_stub_entry(e))
		return e->append.stub.size;
	return e->append.compressed.size > 0 ? e->append.compressed.size : (uint32_t)e->body.n;
}

bool entry_read(struct bytes head, struct bytes body, bool check_body, struct arena *a, struct entry *e_r,
                struct fault *why)
{
	struct entry_header h;
	struct cursor c;

	memset(e_r, 0, sizeof(*e_r));
	if (!entry_head_is_whole(head) || !entry_header_read(head, &h))
		return fault_set(why, FAULT_OPERATOR, "an entry's checksum is wrong");
	e_r->type = h.type;
	e_r->lsn = h.lsn;
	e_r->epoch = h.epoch;
	e_r->committed = h.committed;
	e_r->body = body;
	c = cursor_of(bytes_from(head, ENTRY_HEADER));
	if (!read_data(&c, a, &h, e_r))
		return fault_set(why, FAULT_OPERATOR, "entry %llu is malformed", (unsigned long long)h.lsn);
	if (h.type == ENTRY_LEVEL && e_r->level > STORE_FORMAT_LEVEL)
		return fault_set(why, FAULT_OPERATOR, STORE_LEVEL_UNKNOWN, (unsigned long long)e_r->level,
		                 STORE_FORMAT_LEVEL);
	if (check_body && (body.n != h.body_size || !body_is_whole(e_r)))
		return fault_set(why, FAULT_OPERATOR, "the body of entry %llu has a wrong checksum",
		                 (unsigned long long)h.lsn);
	return true;
}

bool entry_check(struct bytes head, struct bytes body, bool check_body, struct fault *why)
{
	struct arena a = { 0 };
	struct entry e;
	const bool ok = entry_read(head, body, check_body, &a, &e, why);

	arena_fini(&a);
	return ok;
}
