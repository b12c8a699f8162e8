/* fe_imap_replies.c - read what servers answer to the commands of operations. */
#include "fe_imap_replies.h"

#include <string.h>

#include "fe_imap.h"
#include "imap_lex.h"

bool fe_take_listed(struct fe_imap *s, struct bytes response, struct bytes what, struct bytes *attributes_r,
                    struct bytes *name_r)
{
	struct cursor c = cursor_of(bytes_trim(response));
	struct bytes sep;
	struct fault why;

	*name_r = BYTES_NONE;
	if (!cursor_take_nocase(&c, what))
		return false;
	*attributes_r = bytes_sub(cursor_rest(&c), 0, bytes_find(cursor_rest(&c), ')'));
	c.p += attributes_r->n;
	if (!cursor_take(&c, ')') || !cursor_take(&c, ' ') || !imap_take_nstring(&c, &s->cmd.arena, &sep, &why) ||
	    !cursor_take(&c, ' ') || !imap_take_astring(&c, &s->cmd.arena, name_r, &why))
		*name_r = BYTES_NONE;
	return true;
}

static bool is_mail_name(struct fe_imap *s, struct bytes external)
{
	struct arena a = { 0 };
	struct place place = { .acl = BYTES_NONE };
	struct bytes name = fe_internal_name(&s->names, external, &a);
	bool is_mail;

	while (name.n > 0 && locations_find(fe_imap_locations(s), name, &a, &place) != LOCATIONS_FOUND)
		name = names_above(name);
	is_mail = mailbox_is_mail(place.acl);
	arena_fini(&a);
	return is_mail;
}

bool fe_is_hidden_lsub(struct fe_imap *s, struct bytes response)
{
	struct bytes attributes, name;

	return fe_take_listed(s, response, BYTES_LIT("* LSUB ("), &attributes, &name) && !is_mail_name(s, name);
}

bool fe_take_lsub(struct fe_imap *s, struct bytes response, struct bytes *external_r)
{
	struct bytes attributes, name;

	*external_r = BYTES_NONE;
	if (!fe_take_listed(s, response, BYTES_LIT("* LSUB ("), &attributes, &name))
		return false;
	if (bytes_search(attributes, BYTES_LIT("\\Noselect")) == attributes.n && is_mail_name(s, name))
		*external_r = name;
	return true;
}

static bool number_behind(struct bytes in, const char *word, uint32_t *v_r)
{
	size_t at = bytes_search(in, bytes_of(word));
	struct bytes rest = bytes_from(in, at + strlen(word));
	size_t n = 0;
	uint64_t v;

	if (at == in.n)
		return false;
	while (n < rest.n && ascii_is_digit(rest.p[n]))
		n++;
	if (!bytes_to_u64(bytes_sub(rest, 0, n), UINT32_MAX, &v))
		return false;
	*v_r = (uint32_t)v;
	return true;
}

bool fe_is_fetch(struct bytes response)
{
	struct imap_response r;

	return imap_response_parse(response, &r) && r.is_untagged &&
	       (bytes_starts_nocase(r.rest, BYTES_LIT("FETCH (")) ||
	        bytes_starts_nocase(r.rest, BYTES_LIT("UIDFETCH (")));
}

bool fe_take_uid(struct bytes response, uint32_t *uid_r)
{
	return fe_is_fetch(response) && bytes_search(response, BYTES_LIT("FLAGS ")) == response.n &&
	       number_behind(response, "(UID ", uid_r);
}

const char *fe_failure_text(struct fe_imap *s, const struct imap_response *r)
{
	return arena_str(&s->cmd.arena, bytes_trim(r->rest));
}
