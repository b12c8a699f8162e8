/* sync_token.c - a token is "data:,UIDVALIDITY-MODSEQ", as in Cyrus, with two optional parts.
 *
 * "-BASE-UID" follows in the token of an incomplete answer. ".IMPORTED" follows in an imported collection once the
 * modseq differs from Cyrus's last one. An import removes resources without tombstones, so it has to invalidate every
 * token except the one that Cyrus would give now. */
#include "collection_private.h"
#include "cursor.h"
#include "import.h"

#define TOKEN_PREFIX "data:,"

static bool take_token_number(struct cursor *c, uint64_t max, uint64_t *value_r)
{
	const uint8_t *start = c->p;

	while (!cursor_at_end(c) && ascii_is_digit(*c->p))
		c->p++;
	return bytes_to_u64(bytes_make(start, (size_t)(c->p - start)), max, value_r);
}

/* The HIGHESTMODSEQ in Cyrus's last description of M; 0 if it was not imported. */
static modseq_t modseq_at_cyrus(struct store_view *v, const struct mailbox *m)
{
	const struct bytes key = BYTES_LIT(" HIGHESTMODSEQ ");
	const struct bytes head = collection_value(v, m->id, 0, IMPORT_USER, BYTES_LIT("head"));
	struct cursor c = cursor_of(bytes_from(head, bytes_search(head, key) + key.n));
	uint64_t modseq;

	return !cursor_at_end(&c) && take_token_number(&c, UINT64_MAX, &modseq) ? modseq : 0;
}

struct bytes sync_token_text(struct store_view *v, const struct mailbox *m, struct sync_position at, struct arena *a)
{
	const modseq_t imported = modseq_at_cyrus(v, m);
	const char *page = at.uid == 0 ? "" : arena_printf(a, "-%llu-%u", (unsigned long long)at.base, at.uid);
	const char *import = imported == 0 || (at.uid == 0 && at.modseq == imported)
	                             ? ""
	                             : arena_printf(a, ".%llu", (unsigned long long)imported);

	return bytes_of(arena_printf(a, "%u-%llu%s%s", m->uidvalidity, (unsigned long long)at.modseq, page, import));
}

struct bytes sync_token_of(struct store_view *v, const struct mailbox *m, struct sync_position at, struct arena *a)
{
	const struct bytes text = sync_token_text(v, m, at, a);

	return bytes_of(arena_printf(a, TOKEN_PREFIX "%.*s", BYTES_FMT(text)));
}

bool sync_token_parse(struct bytes token, uint64_t *uidvalidity_r, struct sync_position *at, modseq_t *imported_r)
{
	struct cursor c = cursor_of(token);
	uint64_t uid = 0;

	*at = (struct sync_position){ 0 };
	*imported_r = 0;
	if (!cursor_take_nocase(&c, BYTES_LIT(TOKEN_PREFIX)) || !take_token_number(&c, UINT32_MAX, uidvalidity_r) ||
	    !cursor_take(&c, '-') || !take_token_number(&c, UINT64_MAX, &at->modseq))
		return false;
	if (cursor_take(&c, '-') && !(take_token_number(&c, UINT64_MAX, &at->base) && cursor_take(&c, '-') &&
	                              take_token_number(&c, UINT32_MAX - 1, &uid)))
		return false;
	at->uid = (uint32_t)uid;
	return (!cursor_take(&c, '.') || take_token_number(&c, UINT64_MAX, imported_r)) && cursor_at_end(&c);
}

bool sync_token_read(struct store_view *v, const struct mailbox *m, struct bytes token, struct sync_position *at_r,
                     struct mail_error *e)
{
	const modseq_t at_cyrus = modseq_at_cyrus(v, m);
	uint64_t uidvalidity, floor;
	modseq_t imported, known, complete;

	if (!sync_token_parse(token, &uidvalidity, at_r, &imported))
		return mail_fail(e, MAIL_CANNOT, "the sync token is malformed");
	if (uidvalidity != m->uidvalidity)
		return mail_fail(e, MAIL_CANNOT, "the sync token is of another collection");
	known = at_r->base > at_r->modseq ? at_r->base : at_r->modseq;
	if (known > m->highestmodseq || known <= m->resync_modseq)
		return mail_fail(e, MAIL_CANNOT, "the sync token is of changes that may have been lost");
	if (imported != at_cyrus && (imported != 0 || at_r->uid != 0 || at_r->modseq != at_cyrus))
		return mail_fail(e, MAIL_CANNOT, "the sync token is older than the import from Cyrus");
	complete = at_r->uid != 0 && at_r->modseq > at_r->base ? known - 1 : known;
	if (bytes_to_u64(collection_value(v, m->id, 0, COLLECTION_USER, BYTES_LIT(DAV_FLOOR)), UINT64_MAX, &floor) &&
	    complete < floor && complete < m->highestmodseq)
		return mail_fail(e, MAIL_CANNOT, "the sync token is too old");
	return true;
}
