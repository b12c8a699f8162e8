/* parcel_form.c - parcels as bytes. */
#include "parcel_form.h"

#include <string.h>

#include "index.h"
#include "index_operation.h"
#include "index_seen.h"
#include "order.h"
#include "quota.h"

#define MAGIC 0x31435052u    /* "RPC1" */
#define POSITION 0x31505052u /* "RPP1" */
#define HASHED_FROM 16
#define SIZE_OF_ARCHIVED (1u << 31) /* added to the size of a message */

/* How many members a list has, each of at least LEAST bytes. */
static bool read_count(struct cursor *c, size_t least, size_t *count_r)
{
	uint32_t count;

	if (!cursor_u32le(c, &count) || count > cursor_left(c) / least)
		return false;
	*count_r = count;
	return true;
}

static bool read_rows(struct cursor *c, struct arena *a, struct parcel_rows *r)
{
	if (!read_count(c, 8, &r->count))
		return false;
	r->at = arena_array(a, r->count, sizeof(*r->at));
	for (size_t i = 0; i < r->count; i++) {
		if (!cursor_bytes32(c, KV_KEY_MAX, &r->at[i].key) ||
		    !cursor_bytes32(c, ENTRY_HEAD_MAX, &r->at[i].value))
			return false;
	}
	return true;
}

/* "user NUL name", as attributes have it. */
static bool are_attributes(const struct parcel_rows *r)
{
	for (size_t i = 0; i < r->count; i++) {
		const struct bytes key = r->at[i].key;
		const size_t end = bytes_find(key, '\0');
		const struct bytes name = bytes_from(key, end + 1 < key.n ? end + 1 : key.n);

		if (name.n == 0 || bytes_find(name, '\0') < name.n || end + name.n > ATTRIBUTE_USER_AND_NAME_MAX)
			return false;
	}
	return true;
}

/* Names behind a user's, in a key that begins with PREFIX bytes. */
static bool are_names(const struct parcel_rows *r, size_t prefix)
{
	for (size_t i = 0; i < r->count; i++) {
		const struct bytes name = r->at[i].key;

		if (name.n == 0 || bytes_find(name, '\0') < name.n || name.n > KV_KEY_MAX - prefix)
			return false;
	}
	return true;
}

static bool are_readers(const struct parcel_rows *r)
{
	for (size_t i = 0; i < r->count; i++) {
		if (!index_is_seen_row(&r->at[i]))
			return false;
	}
	return true;
}

static bool is_name_of_tree(struct bytes name, struct bytes root)
{
	return name.n > 0 && bytes_find(name, '\0') == name.n && bytes_starts(name, root) &&
	       (name.n == root.n || name.p[root.n] == '.');
}

static bool read_limits(struct cursor *c, struct arena *a, struct parcel_head *h)
{
	if (!read_count(c, 5, &h->limit_count))
		return false;
	h->limits = arena_array(a, h->limit_count, sizeof(*h->limits));
	for (size_t i = 0; i < h->limit_count; i++) {
		if (!cursor_bytes32(c, MAILBOX_NAME_MAX, &h->limits[i].root) ||
		    !is_name_of_tree(h->limits[i].root, h->root) || !quota_limits_read(c, &h->limits[i].limits))
			return false;
	}
	return true;
}

static bool read_names(struct cursor *c, struct arena *a, struct parcel_head *h)
{
	if (!read_count(c, 8 + 4 + 4 + 4, &h->name_count))
		return false;
	h->names = arena_array(a, h->name_count, sizeof(*h->names));
	for (size_t i = 0; i < h->name_count; i++) {
		struct parcel_name *n = &h->names[i];

		if (!cursor_u64le(c, &n->id) || n->id <= (i == 0 ? 0 : h->names[i - 1].id) ||
		    !cursor_u32le(c, &n->uidvalidity) || !cursor_bytes32(c, MAILBOX_NAME_MAX, &n->name) ||
		    !is_name_of_tree(n->name, h->root) || !cursor_bytes32(c, OBJECT_ID_MAX, &n->object_id) ||
		    n->object_id.n == 0)
			return false;
	}
	return true;
}

static bool read_tree(struct cursor *c, struct arena *a, struct parcel_head *h)
{
	h->tree = cursor_rest(c);
	if (!read_limits(c, a, h) || !read_names(c, a, h) || !cursor_bytes32(c, MAILBOX_NAME_MAX, &h->user) ||
	    bytes_find(h->user, '\0') < h->user.n || !read_rows(c, a, &h->subscriptions) ||
	    !read_rows(c, a, &h->attributes))
		return false;
	return are_names(&h->subscriptions, h->user.n + 1) && are_names(&h->attributes, 8 + 4 + h->user.n + 1) &&
	       (h->user.n > 0 || h->subscriptions.count + h->attributes.count == 0);
}

static bool read_message(struct cursor *c, struct arena *a, const struct parcel_head *h, struct parcel_message *m)
{
	uint8_t is_kept;
	uint32_t uid;
	struct bytes record;

	if (!cursor_u8(c, &is_kept) || is_kept > 1 || !cursor_u32le(c, &uid) || uid == 0 || uid == UINT32_MAX ||
	    !cursor_bytes32(c, 4096, &record) || !cursor_u32le(c, &m->body) || m->body > h->body_count ||
	    !read_rows(c, a, &m->attributes) || !are_attributes(&m->attributes))
		return false;
	m->is_kept = is_kept != 0;
	return index_read_message(record, uid, &m->of, m->is_kept ? &m->expunged : NULL);
}

static bool read_messages(struct cursor *c, struct arena *a, struct parcel_head *h)
{
	if (!read_count(c, 1 + 4 + 4 + 4 + 4, &h->message_count))
		return false;
	h->messages = arena_array(a, h->message_count, sizeof(*h->messages));
	for (size_t i = 0; i < h->message_count; i++) {
		struct parcel_message *m = &h->messages[i];

		*m = (struct parcel_message){ 0 };
		if (!read_message(c, a, h, m) || (m->body != 0 && m->of.size != h->bodies[m->body - 1].size))
			return false;
	}
	return true;
}

static bool read_gone(struct cursor *c, struct arena *a, struct parcel_head *h)
{
	if (!read_count(c, 4 + 8, &h->gone_count))
		return false;
	h->gone = arena_array(a, h->gone_count, sizeof(*h->gone));
	for (size_t i = 0; i < h->gone_count; i++) {
		if (!cursor_u32le(c, &h->gone[i].uid) || h->gone[i].uid == 0 || !cursor_u64le(c, &h->gone[i].modseq))
			return false;
	}
	return true;
}

static bool read_delivered(struct cursor *c, struct arena *a, struct parcel_head *h)
{
	if (!read_count(c, 4 + 4 + 8, &h->delivered_count))
		return false;
	h->delivered = arena_array(a, h->delivered_count, sizeof(*h->delivered));
	for (size_t i = 0; i < h->delivered_count; i++) {
		struct parcel_delivered *d = &h->delivered[i];
		uint64_t time;

		if (!cursor_bytes32(c, OP_ID_MAX, &d->id) || d->id.n == 0 || !cursor_u32le(c, &d->uid) || d->uid == 0 ||
		    !cursor_u64le(c, &time))
			return false;
		d->time = (int64_t)time;
	}
	return true;
}

static bool read_kept(struct cursor *c, struct arena *a, struct parcel_head *h)
{
	uint8_t has_kept;

	if (!cursor_u8(c, &has_kept) || !read_count(c, 4, &h->kept_count))
		return false;
	h->has_kept = has_kept != 0;
	h->kept = arena_array(a, h->kept_count, sizeof(*h->kept));
	for (size_t i = 0; i < h->kept_count; i++) {
		if (!cursor_u32le(c, &h->kept[i]) || (i > 0 && h->kept[i] <= h->kept[i - 1]))
			return false;
	}
	return true;
}

static bool read_mailbox(struct cursor *c, struct arena *a, struct parcel_head *h)
{
	uint8_t is_complete, has_rest; /* 2: it starts again */
	struct mailbox ignored;

	if (!cursor_u64le(c, &h->source) || h->source == 0 || !cursor_bytes32(c, 4096, &h->position) ||
	    !cursor_u8(c, &is_complete) || !cursor_bytes32(c, ENTRY_HEAD_MAX, &h->record) ||
	    !index_read_mailbox(h->record, &ignored) || !read_messages(c, a, h) || !read_gone(c, a, h) ||
	    !read_delivered(c, a, h) || !cursor_u8(c, &has_rest) || !read_rows(c, a, &h->attributes) ||
	    !are_attributes(&h->attributes) || !read_rows(c, a, &h->readers) || !are_readers(&h->readers) ||
	    !read_kept(c, a, h))
		return false;
	h->has_rest = has_rest != 0;
	h->is_complete = is_complete == 1;
	h->starts_again = is_complete == 2;
	return true;
}

static bool read_answers(struct cursor *c, struct arena *a, struct parcel_head *h)
{
	if (!read_rows(c, a, &h->answers))
		return false;
	for (size_t i = 0; i < h->answers.count; i++) {
		if (h->answers.at[i].key.n != SESSION_ID_SIZE || !operation_is_record(h->answers.at[i].value))
			return false;
	}
	return true;
}

static bool read_body_location(struct cursor *c, struct parcel_body *b)
{
	b->size &= ~SIZE_OF_ARCHIVED;
	return archive_object_read(c, &b->object) && archive_claim_read(c, &b->claim) && b->claim.holder != 0 &&
	       cursor_bytes32(c, ARCHIVE_PLACE_MAX, &b->place) &&
	       archive_place_read(b->place, b->size, &(struct archive_place){ 0 });
}

static bool read_sizes(struct cursor *c, struct arena *a, struct parcel_head *h)
{
	if (!read_count(c, 4 + 8 + 8, &h->body_count))
		return false;
	h->bodies = arena_array(a, h->body_count, sizeof(*h->bodies));
	for (size_t i = 0; i < h->body_count; i++) {
		h->bodies[i] = (struct parcel_body){ 0 };
		if (!cursor_u32le(c, &h->bodies[i].size) || !cursor_u64le(c, &h->bodies[i].hash) ||
		    !cursor_u64le(c, &h->bodies[i].structure_hash) ||
		    ((h->bodies[i].size & SIZE_OF_ARCHIVED) != 0 && !read_body_location(c, &h->bodies[i])) ||
		    h->bodies[i].size > ENTRY_BODY_MAX)
			return false;
	}
	return true;
}

/* The head as bytes, with its hash checked. */
static bool cut_head(struct cursor *in, struct bytes *head_r)
{
	const struct bytes all = cursor_rest(in);
	struct cursor c = *in;
	uint32_t magic, size;
	uint64_t hash;

	return cursor_u32le(&c, &magic) && magic == MAGIC && cursor_u32le(&c, &size) && size >= HASHED_FROM &&
	       size <= all.n && cursor_u64le(&c, &hash) &&
	       hash == entry_hash(bytes_sub(all, HASHED_FROM, size - HASHED_FROM)) && cursor_bytes(in, size, head_r);
}

bool parcel_read_head(struct cursor *in, struct arena *a, struct parcel_head *h, struct fault *why)
{
	struct bytes head;
	struct cursor c;
	uint8_t kind;
	bool ok;

	*h = (struct parcel_head){ 0 };
	if (!cut_head(in, &head))
		return fault_set(why, FAULT_CLIENT, "not a parcel, or it was damaged on its way");
	c = cursor_of(bytes_from(head, 8));
	ok = cursor_u64le(&c, &h->own) && cursor_u64le(&c, &h->serial) && cursor_u64le(&c, &h->previous) &&
	     cursor_u32le(&c, &h->records) && cursor_u8(&c, &kind) && cursor_bytes32(&c, MAILBOX_NAME_MAX, &h->root) &&
	     h->root.n > 0 && read_sizes(&c, a, h);
	if (!ok)
		return fault_set(why, FAULT_CLIENT, "a parcel whose head is malformed");
	h->kind = kind;
	if (kind == PARCEL_TREE)
		ok = read_tree(&c, a, h);
	else if (kind == PARCEL_MAILBOX)
		ok = read_mailbox(&c, a, h);
	else
		ok = kind == PARCEL_ANSWERS && read_answers(&c, a, h);
	return (ok && cursor_at_end(&c)) ||
	       fault_set(why, FAULT_CLIENT, "a parcel of kind %u that is malformed at byte %zu", kind,
	                 head.n - cursor_left(&c));
}

static bool are_apart(const struct parcel_head *h, struct arena *a)
{
	struct bytes *names = arena_array(a, h->name_count, sizeof(*names));

	for (size_t i = 0; i < h->name_count; i++)
		names[i] = h->names[i].name;
	order_sort(names, h->name_count, sizeof(*names), order_bytes);
	for (size_t i = 1; i < h->name_count; i++) {
		if (bytes_equal(names[i - 1], names[i]))
			return false;
	}
	return true;
}

/* The list behind the messages, which a batch has only if some of them were damaged at the source. */
static bool read_damaged_bodies(struct cursor *c, struct parcel_head *h)
{
	size_t count;

	if (cursor_at_end(c))
		return true;
	if (!read_count(c, 4 + 4 + 8, &count) || count == 0)
		return false;
	while (count-- > 0) {
		struct parcel_body *b;
		uint32_t number, found;
		uint64_t hash;

		if (!cursor_u32le(c, &number) || number >= h->body_count || !cursor_u32le(c, &found) ||
		    !cursor_u64le(c, &hash))
			return false;
		b = &h->bodies[number];
		b->bytes = bytes_sub(b->bytes, 0, found);
		b->is_damaged = true;
		if (b->place.n > 0 || b->size < 2 || entry_hash(b->bytes) != hash)
			return false;
	}
	return cursor_at_end(c);
}

bool parcel_read(struct bytes parcel, struct arena *a, struct bytes *head_r, struct parcel_head *h, struct fault *why)
{
	struct cursor c = cursor_of(parcel);

	if (!parcel_read_head(&c, a, h, why))
		return false;
	if (!are_apart(h, a))
		return fault_set(why, FAULT_CLIENT, "a parcel with two mailboxes of one name");
	*head_r = bytes_sub(parcel, 0, parcel.n - cursor_left(&c));
	for (size_t i = 0; i < h->body_count; i++) {
		struct parcel_body *b = &h->bodies[i];

		if (!cursor_bytes32(&c, STRUCTURE_MAX, &b->structure) ||
		    !cursor_bytes(&c, b->place.n > 0 ? 0 : b->size, &b->bytes))
			return fault_set(why, FAULT_CLIENT, "a parcel that ends in a message");
	}
	if (!read_damaged_bodies(&c, h))
		return fault_set(why, FAULT_CLIENT, "there is something behind a parcel");
	for (size_t i = 0; i < h->body_count; i++) {
		const struct parcel_body *b = &h->bodies[i];

		if ((b->place.n == 0 && !b->is_damaged && entry_hash(b->bytes) != b->hash) ||
		    entry_hash(b->structure) != b->structure_hash)
			return fault_set(why, FAULT_CLIENT, "a message was damaged on its way");
	}
	return true;
}

uint32_t parcel_records(struct bytes head)
{
	struct cursor c = cursor_of(bytes_from(head, HASHED_FROM + 16));
	uint32_t records;

	return head.n > HASHED_FROM + 16 && cursor_u32le(&c, &records) ? records : 0;
}

uint64_t parcel_write_head(struct buffer *to, const struct parcel_head *h, struct bytes data)
{
	const size_t start = to->n;
	uint64_t own;

	buffer_add_u32le(to, MAGIC);
	buffer_add_u32le(to, 0);
	buffer_add_u64le(to, 0);
	buffer_add_u64le(to, h->serial);
	buffer_add_u64le(to, h->previous);
	buffer_add_u32le(to, h->records);
	buffer_add_u8(to, (uint8_t)h->kind);
	buffer_add_bytes32(to, h->root);
	buffer_add_u32le(to, (uint32_t)h->body_count);
	for (size_t i = 0; i < h->body_count; i++) {
		buffer_add_u32le(to, h->bodies[i].size | (h->bodies[i].place.n > 0 ? SIZE_OF_ARCHIVED : 0));
		buffer_add_u64le(to, h->bodies[i].hash);
		buffer_add_u64le(to, h->bodies[i].structure_hash);
		if (h->bodies[i].place.n == 0)
			continue;
		archive_object_write(to, &h->bodies[i].object);
		archive_claim_write(to, h->bodies[i].claim);
		buffer_add_bytes32(to, h->bodies[i].place);
	}
	buffer_add(to, data);
	own = entry_hash(bytes_from(buffer_bytes(to), start + HASHED_FROM));
	buffer_set_u32le(to, start + 4, (uint32_t)(to->n - start));
	buffer_set_u64le(to, start + 8, own);
	return own;
}

/* ---- positions ---- */

void parcel_write_place(struct buffer *to, const struct parcel_place *p)
{
	buffer_add_u32le(to, p->next_uid);
	buffer_add_u32le(to, p->changed_uid);
	buffer_add_u64le(to, p->changed);
	buffer_add_u32le(to, p->pass_uid);
	buffer_add_u64le(to, p->pass);
	buffer_add_u64le(to, p->delivered);
	buffer_add_u64le(to, p->rest);
	buffer_add_u64le(to, p->record);
	buffer_add_u64le(to, p->kept);
	buffer_add_u64le(to, p->resync);
}

bool parcel_read_place(struct bytes b, struct parcel_place *p)
{
	struct cursor c = cursor_of(b);

	return cursor_u32le(&c, &p->next_uid) && cursor_u32le(&c, &p->changed_uid) && cursor_u64le(&c, &p->changed) &&
	       cursor_u32le(&c, &p->pass_uid) && cursor_u64le(&c, &p->pass) && cursor_u64le(&c, &p->delivered) &&
	       cursor_u64le(&c, &p->rest) && cursor_u64le(&c, &p->record) && cursor_u64le(&c, &p->kept) &&
	       cursor_u64le(&c, &p->resync);
}

void parcel_write_position(struct buffer *to, uint64_t serial, uint64_t last, uint64_t tree)
{
	buffer_add_u32le(to, POSITION);
	buffer_add_u64le(to, serial);
	buffer_add_u64le(to, last);
	buffer_add_u64le(to, tree);
}

void parcel_write_position_of(struct buffer *to, mailbox_id_t source, struct bytes place)
{
	buffer_add_u64le(to, source);
	buffer_add_bytes32(to, place);
}

bool parcel_read_position(struct bytes b, struct arena *a, struct parcel_position *p)
{
	struct cursor c = cursor_of(b);
	uint32_t magic;

	*p = (struct parcel_position){ 0 };
	if (b.n == 0)
		return true;
	if (!cursor_u32le(&c, &magic) || magic != POSITION || !cursor_u64le(&c, &p->serial) ||
	    !cursor_u64le(&c, &p->last) || !cursor_u64le(&c, &p->tree))
		return false;
	p->places = arena_array(a, cursor_left(&c) / 12 + 1, sizeof(*p->places));
	while (!cursor_at_end(&c)) {
		struct parcel_place *at = &p->places[p->count];
		struct bytes place;

		/* A mailbox of which nothing has come yet has none. */
		*at = (struct parcel_place){ .next_uid = 1 };
		if (!cursor_u64le(&c, &at->id) || (p->count > 0 && at->id <= at[-1].id) ||
		    !cursor_bytes32(&c, 4096, &place) || (place.n > 0 && !parcel_read_place(place, at)))
			return false;
		p->count++;
	}
	return true;
}
