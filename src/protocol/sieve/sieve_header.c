/* sieve_header.c - the index of a header. It is made at the first question, and each field is decoded at most once. */
#include <string.h>

#include "arena_grow.h"
#include "sieve_run_private.h"

#define USUAL_FIELDS 48 /* of a message: room for them is made at once */

bool sieve_header_insert(struct sieve_state *r, struct sieve_header *h, size_t at, struct sieve_field f)
{
	if (!sieve_spend(r, 4 + (h->count - at) / 2) ||
	    (h->count == h->cap && !sieve_reserve(r, (2 * h->cap + 8) * sizeof(f))))
		return false;
	h->fields = arena_grow(r->arena, h->fields, h->count, &h->cap, sizeof(f));
	memmove(&h->fields[at + 1], &h->fields[at], (h->count - at) * sizeof(f));
	h->fields[at] = f;
	h->count++;
	return true;
}

struct sieve_header *sieve_header_of(struct sieve_state *r, size_t part)
{
	struct sieve_header *h = part == 0 ? &r->header : &r->parts[part].header;
	struct bytes text, name, body;

	if (h->is_indexed)
		return h;
	h->is_indexed = true;
	if (part == 0) {
		text = mime_header_of(r->in->message);
		h->cap = USUAL_FIELDS;
		h->fields = arena_alloc(r->arena, h->cap * sizeof(*h->fields));
	} else {
		text = bytes_sub(r->in->message, r->parts[part].mime->header_off, r->parts[part].mime->header_len);
	}
	sieve_spend(r, text.n / 16);
	while (sieve_is_ok(r) && mime_next_field(&text, &name, &body))
		sieve_header_insert(r, h, h->count, (struct sieve_field){ .name = name, .body = body });
	return h;
}

struct sieve_field *sieve_field_next(struct sieve_state *r, struct sieve_header *h, struct bytes name,
                                     struct sieve_field *after)
{
	if (after == NULL && !r->reads_recipient)
		r->reads_recipient = words_have(r->in->recipient_fields, name);
	/* The walk through all fields is paid for at its start. */
	if (!sieve_spend(r, after == NULL ? h->count / 8 : 0) || name.n == 0 || h->count == 0)
		return NULL;
	for (struct sieve_field *f = after == NULL ? h->fields : after + 1, *end = h->fields + h->count; f < end; f++) {
		if (f->name.n == name.n && (f->name.p[0] | 0x20) == (name.p[0] | 0x20) && sieve_spend(r, name.n / 8) &&
		    bytes_equal_nocase(f->name, name))
			return f;
	}
	return NULL;
}

/* The field NUMBER, from 1, among NAMES in their order. NULL: there are only *COUNT_R. */
static struct sieve_field *numbered_field(struct sieve_state *r, struct sieve_header *h, struct sieve_list names,
                                          uint64_t number, uint64_t *count_r)
{
	*count_r = 0;
	for (size_t i = 0; i < names.count; i++) {
		for (struct sieve_field *f = NULL; (f = sieve_field_next(r, h, names.at[i], f)) != NULL;) {
			if (++*count_r == number)
				return f;
		}
	}
	return NULL;
}

struct sieve_field *sieve_field_chosen(struct sieve_state *r, struct sieve_header *h, struct sieve_list names,
                                       const struct sieve_node *n)
{
	uint64_t number = HAS_TAG(n, INDEX) ? sieve_tagged(n, TAG_INDEX)->number : 1, count;

	if (HAS_TAG(n, LAST)) {
		numbered_field(r, h, names, 0, &count);
		if (number > count)
			return NULL;
		number = count + 1 - number;
	}
	return numbered_field(r, h, names, number, &count);
}

struct bytes sieve_field_text(struct sieve_state *r, struct sieve_field *f)
{
	struct buffer decoded = { 0 };

	if (f->text.p != NULL)
		return f->text;
	f->text = bytes_trim(f->body);
	if (bytes_find(f->text, '\n') < f->text.n && sieve_reserve(r, f->text.n))
		f->text = mime_unfold(f->text, r->arena);
	if ((!bytes_is_ascii(f->text) || bytes_search(f->text, BYTES_LIT("=?")) < f->text.n) &&
	    sieve_spend(r, 20 + 4 * f->text.n)) {
		charset_decode_header(f->text, &decoded);
		f->text = sieve_settle(r, &decoded);
	}
	return f->text;
}

struct bytes sieve_first_text(struct sieve_state *r, struct bytes name)
{
	struct sieve_field *f = sieve_field_next(r, sieve_header_of(r, 0), name, NULL);

	return f != NULL && sieve_spend(r, f->body.n / 4) ? sieve_field_text(r, f) : BYTES_NONE;
}

/* mime_address_fn: each behind its length. The names of groups are left out. */
static void collect_address(struct buffer *to, const struct mime_address *a)
{
	if (a->host.p == NULL || a->mailbox.p == NULL)
		return;
	buffer_add_u32le(to, (uint32_t)(a->mailbox.n + (a->host.n > 0) + a->host.n));
	buffer_add(to, a->mailbox);
	if (a->host.n > 0)
		buffer_add_u8(to, '@');
	buffer_add(to, a->host);
}

struct sieve_list sieve_field_addresses(struct sieve_state *r, struct sieve_field *f)
{
	struct buffer b = { 0 };
	struct bytes packed, one, *all;
	size_t count = 0;

	if (f->addresses.at != NULL || !sieve_spend(r, 20 + 2 * f->body.n))
		return f->addresses;
	mime_each_address(f->body, collect_address, &b);
	packed = sieve_settle(r, &b);
	for (struct cursor c = cursor_of(packed); cursor_bytes32(&c, packed.n, &one);)
		count++;
	sieve_reserve(r, count * sizeof(*all));
	f->addresses.at = all = arena_array(r->arena, count, sizeof(*all));
	for (struct cursor c = cursor_of(packed); cursor_bytes32(&c, packed.n, &one);)
		all[f->addresses.count++] = one;
	return f->addresses;
}

void sieve_header_write(struct sieve_state *r, struct buffer *to, sieve_omit_fn *omits)
{
	const struct sieve_header *h = sieve_header_of(r, 0);

	for (size_t i = 0; i < h->count && sieve_spend(r, 2); i++) {
		const struct sieve_field *f = &h->fields[i];

		if (omits != NULL && omits(r, f->name))
			continue;
		buffer_add(to, bytes_make(f->name.p, (size_t)(f->body.p - f->name.p) + f->body.n));
		buffer_add_str(to, "\r\n");
	}
	buffer_add_str(to, "\r\n");
}
