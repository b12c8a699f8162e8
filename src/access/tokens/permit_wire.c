/* permit_wire.c - writes and reads the permit of a session. */
#include "cursor.h"
#include "permit.h"

static void add_ticket_text(struct buffer *to, const char *text)
{
	buffer_add(to, bytes_of(text));
	buffer_add_u8(to, 0);
}

static bool read_ticket_text(struct cursor *c, const char **text_r)
{
	struct bytes text;

	*text_r = (const char *)c->p;
	return cursor_bytes(c, bytes_find(cursor_rest(c), 0) + 1, &text);
}

static void add_ticket_party(struct buffer *to, const struct permit_party *party)
{
	add_ticket_text(to, party->name);
	add_ticket_text(to, party->account);
	buffer_add_varint(to, party->mark);
	buffer_add_u8(to, party->roles);
	buffer_add_u32le(to, party->suspensions);
}

static bool read_ticket_party(struct cursor *c, struct permit_party *party)
{
	const char *account;

	if (!read_ticket_text(c, &party->name) || !read_ticket_text(c, &account))
		return false;
	permit_set_account(party, bytes_of(account));
	return cursor_varint(c, &party->mark) && cursor_u8(c, &party->roles) && cursor_u32le(c, &party->suspensions);
}

void permit_write(const struct permit *p, struct buffer *to)
{
	buffer_add_varint(to, p->ticket_us);
	buffer_add_varint(to, p->token_ends_s);
	if (p->sends_serial) {
		add_ticket_text(to, "");
		buffer_add_varint(to, p->serial);
	}
	add_ticket_text(to, credential_name(p->kind));
	add_ticket_text(to, p->id);
	add_ticket_text(to, p->login);
	buffer_add_u64le(to, p->secret);
	add_ticket_party(to, &p->holder);
	if (p->user.name != NULL)
		add_ticket_party(to, &p->user);
}

struct permit *permit_read(struct bytes text)
{
	struct cursor c = cursor_of(text);
	struct permit p = { .form = PERMIT_SESSION };
	const char *credential;

	if (!cursor_varint(&c, &p.ticket_us) || !cursor_varint(&c, &p.token_ends_s) ||
	    !read_ticket_text(&c, &credential))
		return NULL;
	p.issued_us = p.ticket_us;
	p.sends_serial = credential[0] == '\0';
	if (p.sends_serial && (!cursor_varint(&c, &p.serial) || !read_ticket_text(&c, &credential)))
		return NULL;
	if (!credential_by_name(bytes_of(credential), &p.kind) || !read_ticket_text(&c, &p.id) ||
	    !read_ticket_text(&c, &p.login) || !cursor_u64le(&c, &p.secret) || !read_ticket_party(&c, &p.holder))
		return NULL;
	return cursor_at_end(&c) || read_ticket_party(&c, &p.user) ? permit_copy(&p) : NULL;
}
