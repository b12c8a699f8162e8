/* cmd_xfollow.c - brings a user's subscriptions up to date before they are used (mail_follow.h).
 *
 * A frontend does that with XFOLLOW, at each server that has shared folders of the user, and then at their home. A
 * client that is connected directly gets the same for the folders of this server. */
#include "answer.h"
#include "dispatch.h"
#include "mail_follow.h"

static void folders_found(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;
	struct buffer out = { 0 };

	if (r->error.code == MAIL_OK) {
		buffer_addf(&out, "* XFOLLOW {%zu}\r\n", mail_follow_list(r).n);
		buffer_add(&out, mail_follow_list(r));
		buffer_add_str(&out, "\r\n");
		session_send(s, &out);
	}
	answer_change(c, r);
}

/* The words are the scope, the name, the expected number and the list. */
static bool read_follow_request(const struct imap_command *c, struct follow_request *r)
{
	uint64_t expected;

	if (c->word_count != 4 || !bytes_to_u64(c->words[2], FOLLOW_COUNT_UNKNOWN, &expected))
		return false;
	*r = (struct follow_request){ .name = c->words[1], .list = c->words[3], .expected = (uint32_t)expected };
	if (bytes_equal_str(c->words[0], "all"))
		return r->name.n == 0;
	if (bytes_equal_str(c->words[0], "subscribe"))
		r->scope = FOLLOW_SUBSCRIBE;
	else if (bytes_equal_str(c->words[0], "unsubscribe"))
		r->scope = FOLLOW_UNSUBSCRIBE;
	return r->scope != FOLLOW_ALL && r->name.n > 0;
}

enum cmd_step cmd_xfollow(struct session *s, struct command *cmd)
{
	const struct imap_command *c = &cmd->c;
	struct follow_request request;

	if (!s->identity.is_proxy)
		return answer_bad(cmd, "only frontends may");
	if (c->word_count < 2 || c->words[1].n > NAMES_MAX)
		return answer_bad(cmd, "expected a scope and a name");
	if (c->word_count == 2 && bytes_equal_str(c->words[0], "find"))
		mail_follow_find(&s->user, c->words[1], folders_found);
	else if (read_follow_request(c, &request))
		mail_follow(&s->user, &request, answer_change);
	else
		return answer_bad(cmd, "expected a scope, a name, a number and a list");
	return CMD_WANT_COMMIT;
}

/* After a failure the command uses the subscriptions as they are. */
static void begin_after_following(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;

	if (s->state == SESSION_ENDING)
		session_resume(s, CMD_DONE);
	else
		session_resume(s, dispatch_handler(s->cmd->c.verb)(s, s->cmd));
}

static bool names_own_mailbox(const struct session *s, struct command *cmd)
{
	struct buffer internal = { 0 };
	const bool is_valid = names_to_internal(&s->user.names, cmd->c.mailbox, &internal, NULL);
	const bool is_own = is_valid && names_is_owner(&s->user.names, buffer_bytes(&internal), s->user.names.user);

	buffer_fini(&internal);
	return is_own;
}

bool session_begins_following(struct session *s, struct command *cmd)
{
	const struct follow_request request = { .scope = FOLLOW_ALL, .expected = FOLLOW_COUNT_UNKNOWN };
	const enum imap_verb verb = cmd->c.verb;

	if (verb != IMAP_LSUB && verb != IMAP_LIST && verb != IMAP_UNSUBSCRIBE)
		return false;
	if (s->identity.is_proxy || s->identity.is_admin || config_switch(s->backend->cfg, "cyrus_behaviour"))
		return false;
	if (verb == IMAP_UNSUBSCRIBE ? names_own_mailbox(s, cmd) : !imap_command_reads_subscriptions(&cmd->c))
		return false;
	mail_follow(&s->user, &request, begin_after_following);
	return true;
}
