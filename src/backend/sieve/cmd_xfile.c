/* XFILE, by which the master of another server files a message for one of its users' scripts (outbox_file.h). */
#include "answer.h"
#include "dispatch.h"
#include "outbox_file.h"
#include "server_addresses.h"

/* In the arena of SUB, as it outlives a session that goes. */
struct xfiling {
	struct submission *sub;
	struct bytes words[XFILE_WORDS];
	enum attempt result;
	struct fault why;
};

static void answer_xfile(struct session *s, enum attempt result, const struct fault *why)
{
	if (result == ATTEMPT_DONE)
		session_resume(s, answer_ok(s->cmd, "filed"));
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

	x->result = outbox_file_prepare(x->sub->shard->backend, x->words, &x->sub->arena, &x->sub->intent, &x->why);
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

enum cmd_step cmd_xfile(struct session *s, struct command *cmd)
{
	struct backend *b = s->client.backend;
	char address[SERVICE_ADDRESS_MAX + 1];
	struct submission *sub;
	struct xfiling *x;

	if (!s->identity.is_admin && !server_addresses_find(b->server_addresses, s->identity.authcid, address))
		return answer_no(cmd, "NOPERM", "only servers of the murder file messages");
	if (cmd->c.word_count != XFILE_WORDS)
		return answer_bad(cmd, "XFILE takes an id, a user, a mailbox, flags, a date and a message");
	sub = submission_new(&s->client);
	(void)imap_input_hold(&s->input, 0); /* the input is freed once it is copied */
	if (!inflight_set(&b->inflight, &sub->share, cmd->c.words[XFILE_MESSAGE].n)) {
		(void)answer_no(cmd, "LIMIT", sub->share.refusal);
		submission_free(sub);
		return CMD_DONE;
	}
	x = arena_zalloc(&sub->arena, sizeof(*x));
	x->sub = sub;
	for (size_t i = 0; i < XFILE_WORDS; i++)
		x->words[i] = arena_copy(&sub->arena, cmd->c.words[i]);
	client_work(&s->client, prepare_xfile, xfile_prepared, x);
	return CMD_WANT_COMMIT;
}
