/* sieve_fields.c - the tests of RFC 5228 on the message, with subaddress (RFC 5233), index (RFC 5260) and :mime (RFC
 * 5703). */
#include "sieve_run_private.h"

#include "subaddress.h"

/* As sieve_match_offer(), for the values in F. */
typedef bool offer_fn(struct sieve_match *m, struct sieve_field *f);

/* NAME is the :user of ADDRESS, or is empty if that is not known. */
static bool offer_address(struct sieve_match *m, struct bytes address, struct bytes name, bool needs_domain)
{
	const struct sieve_input *in = m->run->in;
	const struct sieve_node *n = m->node;
	struct bytes local;

	if ((n->tags & TAGS_ADDRESS_PART & ~TAG(ALL)) == 0)
		return sieve_match_offer(m, address);
	if (!sieve_spend(m->run, address.n / 16))
		return true;
	local = bytes_sub(address, 0, bytes_rfind(address, '@'));
	if (local.n == address.n && needs_domain)
		return false;
	if (HAS_TAG(n, DOMAIN))
		return sieve_match_offer(m, bytes_from(address, local.n + 1));
	if (name.n == 0)
		name = subaddress_guess_name(address, in->delimiters, subaddress_name(in->address));
	if (HAS_TAG(n, DETAIL))
		return name.n < local.n && sieve_match_offer(m, bytes_from(local, name.n + 1));
	return sieve_match_offer(m, HAS_TAG(n, USER) ? name : local);
}

static bool offer_addresses(struct sieve_match *m, struct sieve_field *f)
{
	struct sieve_list all = sieve_field_addresses(m->run, f);

	for (size_t i = 0; i < all.count; i++) {
		if (offer_address(m, all.at[i], BYTES_NONE, true))
			return true;
	}
	return false;
}

static bool offer_text(struct sieve_match *m, struct sieve_field *f)
{
	return sieve_match_offer(m, sieve_field_text(m->run, f));
}

static bool offer_parameters(struct sieve_match *m, struct sieve_field *f)
{
	struct sieve_list names = sieve_strings(m->run, sieve_tagged(m->node, TAG_PARAM));
	bool is_over = false;

	for (size_t i = 0; i < names.count && !is_over && sieve_spend(m->run, 30 + 2 * f->body.n + names.at[i].n);
	     i++) {
		struct cursor rest = cursor_of(f->body);
		struct arena scratch = { 0 };
		struct buffer decoded = { 0 };
		struct mime_params params;
		struct bytes value;

		mime_take_params(&rest, &scratch, &params);
		value = mime_param(&params, arena_str(&scratch, names.at[i]), &scratch);
		if (value.p != NULL) {
			charset_decode_header(value, &decoded);
			is_over = sieve_match_offer(m, sieve_settle(m->run, &decoded));
		}
		arena_fini(&scratch);
	}
	return is_over;
}

static bool offer_type(struct sieve_match *m, struct sieve_field *f)
{
	struct cursor c = cursor_of(f->body);
	struct bytes type, subtype = BYTES_NONE;
	struct buffer both = { 0 };

	if (!sieve_spend(m->run, 8 + f->body.n / 2) ||
	    !words_have(BYTES_LIT("Content-Type Content-Disposition"), f->name))
		return sieve_match_offer(m, BYTES_NONE);
	mime_skip_cfws(&c);
	type = mime_take_token(&c);
	mime_skip_cfws(&c);
	if (cursor_take(&c, '/')) {
		mime_skip_cfws(&c);
		subtype = mime_take_token(&c);
	}
	if (!HAS_TAG(m->node, CONTENTTYPE) || subtype.n == 0)
		return sieve_match_offer(m, HAS_TAG(m->node, SUBTYPE) ? subtype : type);
	buffer_addf(&both, "%.*s/%.*s", BYTES_FMT(type), BYTES_FMT(subtype));
	return sieve_match_offer(m, sieve_settle(m->run, &both));
}

static bool offer_fields(struct sieve_match *m, struct sieve_header *h, struct sieve_list names, offer_fn *offer)
{
	struct sieve_field *f = NULL;

	if (HAS_TAG(m->node, INDEX)) {
		f = sieve_field_chosen(m->run, h, names, m->node);
		return f != NULL && offer(m, f);
	}
	for (size_t i = 0; i < names.count; i++) {
		while ((f = sieve_field_next(m->run, h, names.at[i], f)) != NULL) {
			if (offer(m, f))
				return true;
		}
	}
	return false;
}

/* The first of the parts whose headers N looks at. */
static size_t tested_parts(struct sieve_state *r, const struct sieve_node *n, size_t *end_r)
{
	size_t first = HAS_TAG(n, MIME) ? r->part : 0;

	*end_r = HAS_TAG(n, ANYCHILD) ? sieve_parts_end(r, first) : first + 1;
	return first;
}

static bool test_fields(struct sieve_state *r, const struct sieve_node *n, offer_fn *offer)
{
	struct sieve_list names = sieve_strings(r, n->at[0]);
	struct sieve_match m = sieve_match_begin(r, n);
	size_t end, part = tested_parts(r, n, &end);

	while (part < end && sieve_is_ok(r) && !offer_fields(&m, sieve_header_of(r, part), names, offer))
		part++;
	return sieve_match_end(&m);
}

static bool run_header(struct sieve_state *r, const struct sieve_node *n)
{
	if (HAS_TAG(n, PARAM))
		return test_fields(r, n, offer_parameters);
	return test_fields(r, n, (n->tags & TAGS_MIME_OPTION) != 0 ? offer_type : offer_text);
}

static bool run_address(struct sieve_state *r, const struct sieve_node *n)
{
	return test_fields(r, n, offer_addresses);
}

static bool run_exists(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_list names = sieve_strings(r, n->at[0]);
	size_t end;

	for (size_t part = tested_parts(r, n, &end); part < end && sieve_is_ok(r); part++) {
		size_t i = 0;

		while (i < names.count && sieve_field_next(r, sieve_header_of(r, part), names.at[i], NULL) != NULL)
			i++;
		if (i == names.count)
			return true;
	}
	return false;
}

/* Cyrus's part "auth" is accepted, and has no value. */
static bool run_envelope(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_list parts = sieve_strings(r, n->at[0]);
	struct sieve_match m = sieve_match_begin(r, n);

	for (size_t i = 0; i < parts.count && !m.is_found && sieve_spend(r, 2); i++) {
		const bool is_recipient = bytes_equal_nocase_str(parts.at[i], "to");
		struct bytes address = is_recipient ? r->in->recipient : r->in->sender;

		r->reads_recipient |= is_recipient;
		if (bytes_equal_nocase_str(parts.at[i], "auth"))
			continue;
		if (address.n > 0)
			offer_address(&m, address, is_recipient ? r->in->recipient_name : BYTES_NONE, false);
		else if (!HAS_TAG(n, COUNT))
			sieve_match_offer(&m, address);
	}
	return sieve_match_end(&m);
}

static bool run_size(struct sieve_state *r, const struct sieve_node *n)
{
	return HAS_TAG(n, OVER) ? r->size > n->at[0]->number : r->size < n->at[0]->number;
}

#define TAGS_PARTS (TAG(MIME) | TAG(ANYCHILD))

const struct sieve_row sieve_field_rows[] = {
	{ "header", SHAPE_TEST, 0, "SK", TAGS_MATCH | TAGS_INDEX | TAGS_PARTS | TAGS_MIME_OPTION, 0, run_header },
	{ "address", SHAPE_TEST, 0, "SK", TAGS_MATCH | TAGS_INDEX | TAGS_PARTS | TAGS_ADDRESS_PART, 0, run_address },
	{ "exists", SHAPE_TEST, 0, "S", TAGS_PARTS, 0, run_exists },
	{ "envelope", SHAPE_TEST, EXT(ENVELOPE), "EK", TAGS_MATCH | TAGS_ADDRESS_PART, 0, run_envelope },
	{ "size", SHAPE_TEST, 0, "n", TAG(OVER) | TAG(UNDER), 0, run_size },
	{ 0 },
};
