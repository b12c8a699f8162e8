/* SUBSCRIBE and UNSUBSCRIBE of any name that can be one (RFC 3501 section 6.3.6: it need not be there). */
#include "answer.h"
#include "dispatch.h"
#include "log.h"
#include "mail_mailbox.h"

static void subscribed(struct client *c, const struct mail_result *r)
{
	if (r->error.code == MAIL_OK)
		log_event(LOG_DEBUG,
		          r->intent->op == INTENT_SUBSCRIBE ? "imap.mailbox.subscribed" : "imap.mailbox.unsubscribed",
		          LOG_BYTES("user", r->intent->subscribe.user), LOG_BYTES("mbox", r->intent->subscribe.name));
	answer_change(c, r);
}

enum cmd_step cmd_subscribe(struct session *s, struct command *cmd)
{
	struct bytes internal;

	if (!session_name(s, cmd, cmd->c.mailbox, &internal))
		return CMD_DONE;
	mail_subscribe(&s->user, internal, cmd->c.verb == IMAP_SUBSCRIBE, subscribed);
	return CMD_WANT_COMMIT;
}
