/* XFILE, by which the master of another server files a message for one of its users' scripts (outbox_file.h), or
 * searches for the INBOX that a job came from (outbox_inbox.h). */
#include "answer.h"
#include "dispatch.h"
#include "filter_private.h"
#include "outbox_file.h"
#include "outbox_inbox.h"
#include "server_addresses.h"

/* In the arena of SUB, as it outlives a session that goes. */
struct xfiling {
	struct submission *sub;
	struct bytes words[XFILE_WORDS];
	struct bytes inbox; /* found by a search */
	enum attempt result;
	struct fault why;
};

static void answer_xfile(struct session *s, enum attempt result, const struct fault *why)
{
	if (result == ATTEMPT_DONE)
		session_resume(s, answer_ok(s->cmd, "filed"));
	else if (result == ATTEMPT_NO_MAILBOX) /* not NONEXISTENT, at which an outbox would give up */
		session_resume(s, answer_no(s->cmd, "TRYCREATE", why->what));
	else
		session_resume(s, answer_no(s->cmd, result == ATTEMPT_REFUSED ? "CANNOT" : "UNAVAILABLE", why->what));
}

static void xfile_committed(struct client *c, struct submission *sub)
{
	struct fault why;

	answer_xfile((struct session *)c, outbox_file_result(sub->request.answer.result, &why), &why);
}

/* loop_fn on a pool thread. */
static void prepare_xfile(void *arg)
{
	struct xfiling *x = arg;

	x->result = outbox_file_prepare(backend_of(x->sub->shard), x->words, &x->sub->arena, &x->sub->intent, &x->why);
}

static void xfile_prepared(struct client *c, void *arg)
{
	struct session *s = (struct session *)c;
	struct xfiling *x = arg;
	const bool is_awaited = c != NULL && s->cmd != NULL;

	if (is_awaited && x->result == ATTEMPT_DONE) {
		client_submit(c, x->sub, xfile_committed);
		return;
	}
	if (is_awaited)
		answer_xfile(s, x->result, &x->why);
	submission_free(x->sub);
}

/* loop_fn on a pool thread. */
static void search_xfile_inbox(void *arg)
{
	struct xfiling *x = arg;

	x->result = outbox_inbox_find_here(backend_of(x->sub->shard), x->words, &x->sub->arena, &x->inbox, &x->why);
}

static void xfile_inbox_searched(struct client *c, void *arg)
{
	struct session *s = (struct session *)c;
	struct xfiling *x = arg;
	struct arena *a = &x->sub->arena;

	if (c != NULL && s->cmd != NULL && x->result == ATTEMPT_DONE)
		session_resume(s, answer_ok(s->cmd, arena_str(a, filter_hex(a, x->inbox))));
	else if (c != NULL && s->cmd != NULL)
		session_resume(s, answer_no(s->cmd, x->result == ATTEMPT_NO_MAILBOX ? "NONEXISTENT" : "UNAVAILABLE",
		                            x->why.what));
	submission_free(x->sub);
}

enum cmd_step cmd_xfile(struct session *s, struct command *cmd)
{
	struct backend *b = s->backend;
	const bool is_search = cmd->c.word_count == INBOX_WORDS;
	char address[SERVICE_ADDRESS_MAX + 1];
	struct submission *sub;
	struct xfiling *x;

	if (!s->identity.is_admin && !server_addresses_find(b->server_addresses, s->identity.authcid, address))
		return answer_no(cmd, "NOPERM", "only servers of the murder file messages");
	if (!is_search && cmd->c.word_count != XFILE_WORDS)
		return answer_bad(cmd, "XFILE takes an id, a user, a mailbox, flags, a date and a message");
	sub = submission_new(&s->client);
	(void)imap_input_hold(&s->input, 0); /* the input is freed once it is copied */
	if (!inflight_set(&b->mail.inflight, &sub->share, is_search ? 0 : cmd->c.words[XFILE_MESSAGE].n)) {
		(void)answer_no(cmd, "LIMIT", sub->share.refusal);
		submission_free(sub);
		return CMD_DONE;
	}
	x = arena_zalloc(&sub->arena, sizeof(*x));
	x->sub = sub;
	for (size_t i = 0; i < cmd->c.word_count; i++)
		x->words[i] = arena_copy(&sub->arena, cmd->c.words[i]);
	if (is_search)
		client_work(&s->client, search_xfile_inbox, xfile_inbox_searched, x);
	else
		client_work(&s->client, prepare_xfile, xfile_prepared, x);
	return CMD_WANT_COMMIT;
}
