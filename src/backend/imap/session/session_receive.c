/* session_receive.c - X-REPLICATION: commands of Cyrus's replication go to the receiver before they are framed, since
 * they have a grammar of their own and no bound. */
#include "session_private.h"

#include <string.h>

#include "receiver.h"
#include "words.h"

#define RECEIVED_START_MAX 96 /* bytes of a tag and a verb */

/* Not a frontend that speaks for an administrator. */
bool session_may_replicate(const struct session *s)
{
	const struct identity *id = &s->identity;

	return id->is_proxy ? !id->is_restricted && strcmp(id->user, id->authcid) == 0 : id->is_admin;
}

static void session_received(struct client *c, bool is_over)
{
	if (is_over)
		session_bye((struct session *)c, "the command cannot be read");
	else
		session_run((struct session *)c);
}

/* Cyrus begins with SETQUOTA under a fixed tag, with a '+' before the root that is not there yet. */
static bool is_of_undump(const struct session *s, struct bytes verb)
{
	const struct bytes start = bytes_sub(conn_input(s->client.conn), 0, RECEIVED_START_MAX);

	if (bytes_starts(start, BYTES_LIT("Q01 SETQUOTA {")))
		return bytes_starts(bytes_from(start, bytes_find(start, '}') - 1), BYTES_LIT("+}\r\n+"));
	return words_have(BYTES_LIT("LOCALCREATE UNDUMP LOCALDELETE"), verb) ||
	       (receiver_has_dumps(s->receiver) && words_have(BYTES_LIT("GETACL SETACL"), verb));
}

bool session_receive(struct session *s)
{
	struct bytes verb = bytes_sub(conn_input(s->client.conn), 0, RECEIVED_START_MAX);

	if (s->state == SESSION_NOT_AUTHED || s->input.framer.is_skipping || !session_may_replicate(s))
		return false;
	verb = bytes_sub(verb, 0, bytes_find(verb, '\n'));
	verb = bytes_from(verb, bytes_find(verb, ' ') + 1);
	verb = bytes_trim(bytes_sub(verb, 0, bytes_find(verb, ' ')));
	if (words_have(BYTES_LIT("LOGOUT UNAUTHENTICATE"), verb))
		return receiver_leave(s->receiver);
	if (!words_have(BYTES_LIT("SYNCGET SYNCAPPLY SYNCRESTART MUPDATEPUSH"), verb) && !is_of_undump(s, verb))
		return false;
	if (s->receiver == NULL)
		s->receiver = receiver_new(&s->client, true, session_received);
	s->input.framer = (struct imap_framer){ 0 };
	conn_want(s->client.conn, 0);
	receiver_begin(s->receiver);
	return true;
}
