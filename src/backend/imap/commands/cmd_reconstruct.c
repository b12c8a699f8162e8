/* RECONSTRUCT mailbox [RECURSIVE], which cyradm sends. A mailbox has no files of its own that could be rebuilt. */
#include "answer.h"
#include "dispatch.h"

enum cmd_step cmd_reconstruct(struct session *s, struct command *cmd)
{
	(void)s;
	return answer_no(cmd, "CANNOT", "use roost verify to check a member, and roost rebuild for its index");
}
