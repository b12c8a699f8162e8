/* sieve_edit.c - editheader (RFC 5293). The index is changed; an action that needs the header writes it. */
#include "sieve_run_private.h"
#include "site_fields.h"

static size_t size_of_field(const struct sieve_field *f)
{
	return (size_t)(f->body.p - f->name.p) + f->body.n + 2;
}

static bool run_addheader(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes name = sieve_string(r, n->at[0]), value = sieve_string(r, n->at[1]), text;
	struct sieve_header *h = sieve_header_of(r, 0);
	struct sieve_field f = { .is_added = true };
	struct buffer b = { 0 };

	if (!sieve_spend(r, 30 + value.n))
		return false;
	if (is_site_field(name))
		return true;
	sieve_write_field(&b, name, value);
	text = sieve_settle(r, &b);
	r->is_edited = true;
	r->size += text.n;
	return mime_next_field(&text, &f.name, &f.body) &&
	       sieve_header_insert(r, h, HAS_TAG(n, LAST) ? h->count : 0, f);
}

static bool is_to_delete(struct sieve_match *m, struct sieve_field *f)
{
	m->is_found = m->node->keys == NULL;
	return m->is_found || sieve_match_offer(m, sieve_field_text(m->run, f));
}

static bool run_deleteheader(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes name = sieve_string(r, n->at[0]);
	struct sieve_header *h = sieve_header_of(r, 0);
	const struct sieve_field *chosen = sieve_field_chosen(r, h, (struct sieve_list){ &name, 1 }, n);
	struct sieve_match m = sieve_match_begin(r, n);
	size_t kept = 0;

	/* Loops are found by these. */
	if (chosen == NULL || words_have(BYTES_LIT("Received Auto-Submitted " REDIRECT_FIELD), name))
		return true;
	for (size_t i = 0; i < h->count && sieve_spend(r, name.n / 16); i++) {
		struct sieve_field *f = &h->fields[i];

		if ((HAS_TAG(n, INDEX) ? f == chosen : bytes_equal_nocase(f->name, name)) && is_to_delete(&m, f)) {
			r->is_edited = true;
			r->size -= size_of_field(f) < r->size ? size_of_field(f) : r->size;
		} else {
			h->fields[kept++] = *f;
		}
	}
	h->count = kept;
	return true;
}

const struct sieve_row sieve_edit_rows[] = {
	{ "addheader", SHAPE_COMMAND, EXT(EDITHEADER), "hs", 0, TAG(LAST), run_addheader },
	{ "deleteheader", SHAPE_COMMAND, EXT(EDITHEADER), "h?K", TAGS_MATCH & ~TAG(COUNT), TAGS_INDEX,
	  run_deleteheader },
	{ 0 },
};
