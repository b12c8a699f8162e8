/* ID (RFC 2971). What the client says of itself goes to the log, at debug. */
#include "answer.h"
#include "backend_private.h"
#include "dispatch.h"
#include "log.h"
#include "login_ticket.h"
#include "policy.h"
#include "version.h"

enum cmd_step cmd_id(struct session *s, struct command *cmd)
{
	/* The identity's is_proxy would include frontend_accounts, which must not influence the age of tickets. */
	if (cmd->c.word_count == 2 && bytes_equal_str(cmd->c.words[0], TICKET_CLOCK_FIELD) &&
	    s->state != SESSION_NOT_AUTHED && auth_is_proxy(s->backend->cfg, bytes_of(s->identity.authcid)))
		ticket_clock_learn(cmd->c.words[1]);
	else if (cmd->c.word_count >= 2)
		log_event(LOG_DEBUG, "imap.client.named", LOG_U64("conn", s->client.id),
		          LOG_BYTES("key", cmd->c.words[0]), LOG_BYTES("value", cmd->c.words[1]));
	session_write_str(s, "* ID (\"name\" \"Roost\" \"version\" \"");
	session_write_str(s, roost_version);
	session_write_str(s, "\")\r\n");
	return answer_ok(cmd, "done");
}
