/* dovecot_auth.c - parses commands, and escapes the parameters of replies. */
#include "dovecot_auth.h"

#define ESCAPE 1

static bool next_number(struct bytes *line, uint64_t *number_r)
{
	return bytes_to_u64(bytes_cut(line, '\t'), UINT32_MAX, number_r);
}

/* The response is the last parameter that counts. An MTA may pass on a tab from its client there, and what follows must
 * not be able to name another address. */
static void parse_parameters(struct bytes line, struct dovecot_auth_command *c)
{
	while (line.n > 0) {
		const struct bytes field = bytes_cut(&line, '\t');

		if (bytes_starts(field, BYTES_LIT("rip=")))
			c->client = bytes_from(field, 4);
		if (bytes_starts(field, BYTES_LIT("resp="))) {
			c->response = bytes_from(field, 5);
			return;
		}
	}
}

bool dovecot_auth_parse(struct bytes line, struct dovecot_auth_command *command_r)
{
	static const char *const verbs[] = { [DOVECOT_VERSION] = "VERSION",
		                             [DOVECOT_CPID] = "CPID",
		                             [DOVECOT_AUTH] = "AUTH",
		                             [DOVECOT_CONT] = "CONT",
		                             [DOVECOT_CANCEL] = "CANCEL" };
	const struct bytes word = bytes_cut(&line, '\t');
	struct dovecot_auth_command *c = command_r;

	*c = (struct dovecot_auth_command){ 0 };
	while (!bytes_equal_str(word, verbs[c->verb])) {
		if (c->verb == DOVECOT_CANCEL)
			return false;
		c->verb++;
	}
	if (c->verb == DOVECOT_VERSION)
		return next_number(&line, &c->major) && next_number(&line, &c->minor);
	if (!next_number(&line, &c->id))
		return false;
	if (c->verb == DOVECOT_CONT)
		c->response = bytes_cut(&line, '\t');
	if (c->verb != DOVECOT_AUTH)
		return true;
	c->mechanism = bytes_cut(&line, '\t');
	parse_parameters(line, c);
	return c->mechanism.n > 0;
}

/* 0: C needs no escape. */
static uint8_t escape_of(uint8_t c)
{
	return c == '\0' ? '0' : c == ESCAPE ? '1' : c == '\t' ? 't' : c == '\r' ? 'r' : c == '\n' ? 'n' : 0;
}

void dovecot_auth_write_parameter(struct buffer *to, const char *name, struct bytes value)
{
	buffer_addf(to, "\t%s=", name);
	for (size_t i = 0; i < value.n; i++) {
		const uint8_t escape = escape_of(value.p[i]);

		if (escape != 0)
			buffer_add_u8(to, ESCAPE);
		buffer_add_u8(to, escape != 0 ? escape : value.p[i]);
	}
}
