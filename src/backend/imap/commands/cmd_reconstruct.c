/* RECONSTRUCT and DUMP, which Cyrus's tools send. A mailbox has no files of its own that could be rebuilt or sent. */
#include "access.h"
#include "answer.h"
#include "dispatch.h"

enum cmd_step cmd_reconstruct(struct session *s, struct command *cmd)
{
	(void)s;
	return answer_no(cmd, "CANNOT", "use roost verify to check a member, and roost rebuild for its index");
}

enum cmd_step cmd_dump(struct session *s, struct command *cmd)
{
	const struct access_answer no = access_dump_refusal(&s->user.names);

	return answer_no(cmd, no.code, no.text);
}
