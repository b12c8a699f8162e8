/* CREATE (RFC 3501 section 6.3.3; RFC 6154 section 3). */
#include <string.h>

#include "account_history.h"
#include "answer.h"
#include "dispatch.h"
#include "mail_mailbox.h"
#include "placement.h"
#include "registry.h"
#include "site_wait.h"

/* RFC 8474 section 4.1; where the mailbox is gone again already the answer does without. */
static void add_mailbox_id(struct session *s)
{
	struct buffer internal = { 0 };
	struct mailbox m;
	struct store_view *v = backend_view(s->backend, NULL);

	if (v != NULL && s->state != SESSION_ENDING &&
	    names_to_internal(&s->user.names, s->cmd->c.mailbox, &internal, NULL) &&
	    store_view_mailbox(v, buffer_bytes(&internal), &m, NULL) == STORE_OK) {
		buffer_add_str(answer_code(s->cmd), "MAILBOXID (");
		mail_mailbox_id(s->user.server, &m, answer_code(s->cmd));
		buffer_add_u8(answer_code(s->cmd), ')');
	}
	store_view_close(&v);
	buffer_fini(&internal);
}

/* The directory makes an account for each new INBOX, unless the cluster keeps none. */
static bool has_account_arrived(const struct mail_user *u, struct bytes inbox)
{
	struct registry_txn *t = registry_read();
	struct account account;
	const bool has = !accounts_are_kept(t) ||
	                 (history_holder(t, u->server->cfg, inbox, &account) && account.state != ACCOUNT_EMPTY);

	registry_end(&t);
	return has;
}

/* The mailbox exists even if the wait for its account has failed. */
static void answer_created(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;

	(void)answer_ok(s->cmd, r->error.code == MAIL_OK ? "made" : "made; the user's account follows later");
	add_mailbox_id(s);
	session_resume(s, CMD_DONE);
}

static void mailbox_created(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;
	const struct bytes *name = s->cmd->state;

	if (r->error.code != MAIL_OK)
		answer_change(c, r);
	else if (names_is_user_root(*name))
		site_wait(&s->user, has_account_arrived, *name, answer_created);
	else
		answer_created(c, r);
}

enum cmd_step cmd_create(struct session *s, struct command *cmd)
{
	struct mail_new_mailbox m = { .special_use = cmd->c.special_use,
		                      .is_private = cmd->c.is_private,
		                      .with_parents = !cmd->c.is_private &&
		                                      imap_is_like_cyrus(s->backend->cfg, s->features) };

	if (!placement_is_here(s->user.server, cmd->c.partition, &m.partition))
		return answer_no(cmd, "CANNOT", "no such server or partition here; a frontend reaches other servers");
	if (!session_name(s, cmd, cmd->c.mailbox, &m.name))
		return CMD_DONE;
	cmd->state = memcpy(arena_alloc(&cmd->arena, sizeof(m.name)), &m.name, sizeof(m.name));
	mail_create(&s->user, &m, mailbox_created);
	return CMD_WANT_COMMIT;
}
