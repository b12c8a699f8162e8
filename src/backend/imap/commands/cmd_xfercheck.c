/* XFERCHECK mailbox, for `roost user move`: what a move to Cyrus would leave out is told as "* XFERCHECK LOST text",
 * what stands in its way as "* XFERCHECK REFUSED text". */
#include <stdlib.h>

#include "alloc.h"
#include "answer.h"
#include "cyrus_fit.h"
#include "dispatch.h"
#include "imap_writer.h"

struct fit_asking {
	const struct backend *backend;
	struct buffer root, out;
	struct fault why;
	bool is_ok;
};

static void write_misfit(void *arg, bool refuses, const char *text)
{
	buffer_add_str(arg, refuses ? "* XFERCHECK REFUSED " : "* XFERCHECK LOST ");
	imap_write_string(arg, bytes_of(text), false);
	buffer_add_str(arg, "\r\n");
}

static void check_fit_on_pool(void *arg)
{
	struct fit_asking *a = arg;

	a->is_ok = cyrus_fit_check(a->backend, buffer_bytes(&a->root), write_misfit, &a->out, &a->why);
}

static void fit_checked(struct client *c, void *arg)
{
	struct session *s = (struct session *)c;
	struct fit_asking *a = arg;

	if (c != NULL && s->cmd != NULL) {
		session_write(s, buffer_bytes(&a->out));
		session_resume(s, a->is_ok ? answer_ok(s->cmd, "checked") : answer_fault(s, s->cmd, &a->why));
	}
	buffer_fini(&a->root);
	buffer_fini(&a->out);
	free(a);
}

enum cmd_step cmd_xfercheck(struct session *s, struct command *cmd)
{
	struct fit_asking *a;
	struct bytes root;

	if (!s->identity.is_admin)
		return answer_no(cmd, "NOPERM", "only administrators may do that");
	if (!session_name(s, cmd, cmd->c.mailbox, &root))
		return CMD_DONE;
	a = must_calloc(1, sizeof(*a));
	a->backend = s->backend;
	buffer_add(&a->root, root);
	client_work(&s->client, check_fit_on_pool, fit_checked, a);
	return CMD_WANT_COMMIT;
}
