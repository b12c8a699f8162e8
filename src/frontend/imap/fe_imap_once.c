/* fe_imap_once.c - changes take effect once, however often they are sent.
 *
 * Before a command that changes something its server is told an id: the session's, and a number that grows
 * (XOPERATION). The server keeps it with the effect and the answer. If it is lost before it has answered, the command
 * goes to the next master under the same id, and that one does it, or answers as the first one would have.
 *
 * A server remembers only a session's newest command. So commands that are under way together (fe_imap_ahead.h) go in
 * lanes: servers take each lane for a separate session, with one command at a time. */
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"

void fe_once_open_lane(struct fe_imap *s, struct fe_command *cmd)
{
	cmd->change = ++s->changes;
	cmd->lane = (uint8_t)(1 + cmd->change % FE_LANES);
}

bool fe_once_tell(struct fe_imap *s, struct imap_link *l, struct fe_command *cmd)
{
	uint8_t first = 0;

	if (!l->does_once)
		return cmd->change == 0;
	if (s->key[0] == '\0')
		fe_choose_id(s->key);
	if (cmd->change == 0)
		cmd->change = ++s->changes;
	/* Lanes differ in the first byte: servers find expired ids by their neighbours, and need them scattered. */
	(void)bytes_read_hex(bytes_make(s->key, 2), &first, 1); /* the key is hexadecimal */
	conn_writef(l->base.conn, "FO XOPERATION %02x%s %llu\r\n", (unsigned)(first ^ cmd->lane), s->key + 2,
	            (unsigned long long)cmd->change);
	return true;
}
