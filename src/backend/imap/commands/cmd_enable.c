/* cmd_enable.c - ENABLE (RFC 5161): unknown words are ignored; what is told is what this command enabled. */
#include "answer.h"
#include "dispatch.h"
#include "last_login.h"

enum cmd_step cmd_enable(struct session *s, struct command *cmd)
{
	struct buffer line = { 0 };
	unsigned features = 0;

	for (size_t i = 0; i < cmd->c.word_count; i++)
		features |= imap_feature_of(cmd->c.words[i]);
	if (!s->identity.is_proxy)
		features &= ~(unsigned)(IMAP_F_RESUME | IMAP_F_LOGIN | IMAP_F_USER_NAMES);
	if (!s->identity.is_admin || s->selected != NULL)
		features &= ~(unsigned)IMAP_F_OWNER_SEEN;
	if ((features & ~s->features & IMAP_F_LOGIN) != 0)
		last_login_note(s->backend, bytes_of(s->identity.user));
	buffer_add_str(&line, "* ENABLED");
	imap_write_features(&line, features & ~s->features);
	session_send_line(s, &line);
	/* A frontend sends it before its client's FETCH or STORE, whose numbers an EXPUNGE would shift. */
	cmd->is_quiet = true;
	session_enable(s, features);
	return answer_ok(cmd, "done");
}
