/* XSCRIPTS inbox, for `roost sieve list`: each script is told as "* XSCRIPT name text ACTIVE|STORED". */
#include "answer.h"
#include "dispatch.h"
#include "imap_writer.h"
#include "view_scripts.h"

static enum store_result tell_scripts(struct session *s, struct store_view *v, mailbox_id_t inbox)
{
	struct buffer out = { 0 };
	struct view_scripts it;

	for (store_view_scripts(v, inbox, &it); view_scripts_next(&it);) {
		buffer_add_str(&out, "* XSCRIPT ");
		imap_write_string(&out, it.name, false);
		buffer_add_u8(&out, ' ');
		imap_write_string(&out, it.text, false);
		buffer_add_str(&out, it.is_active ? " ACTIVE\r\n" : " STORED\r\n");
	}
	session_write(s, buffer_bytes(&out));
	buffer_fini(&out);
	return view_scripts_end(&it);
}

enum cmd_step cmd_xscripts(struct session *s, struct command *cmd)
{
	struct store_view *v;
	struct bytes inbox;
	struct mailbox m;
	struct fault why;
	enum store_result result;

	if (!s->identity.is_admin)
		return answer_no(cmd, "NOPERM", "only administrators may do that");
	if (!session_name(s, cmd, cmd->c.mailbox, &inbox) || (v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	result = store_view_mailbox(v, inbox, &m, &why);
	if (result == STORE_OK)
		result = tell_scripts(s, v, m.id);
	store_view_close(&v);
	return answer_store_result(s, cmd, result, true);
}
