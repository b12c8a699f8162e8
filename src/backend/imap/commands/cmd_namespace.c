/* cmd_namespace.c - NAMESPACE (RFC 2342): the prefixes that names.h maps. */
#include "answer.h"
#include "dispatch.h"

enum cmd_step cmd_namespace(struct session *s, struct command *cmd)
{
	struct buffer line = { 0 };

	buffer_add_str(&line, "* NAMESPACE ");
	names_write_namespace(&s->user.names, &line);
	session_send_line(s, &line);
	return answer_ok(cmd, "done");
}
