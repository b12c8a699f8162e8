/* event_script.c - the entry of a mailbox overrides that of the server. */
#include "event_script.h"

static enum store_result read_script_entry(struct store_view *v, mailbox_id_t mailbox, struct bytes *value_r)
{
	const struct attribute of = { .name = BYTES_LIT(METADATA_EVENT_SCRIPT) };
	struct fault why;

	return store_view_attribute(v, mailbox, &of, value_r, &why);
}

struct event_script event_script_of(const struct mail_server *s, struct store_view *v, const struct mailbox *m)
{
	struct event_script script = { .is_global = false };
	enum store_result result = read_script_entry(v, m->id, &script.name);
	size_t offset;

	if (result == STORE_NO_MAILBOX) {
		result = read_script_entry(v, 0, &script.name);
		script.is_global = script.is_inherited = true;
	}
	if (result != STORE_OK || !s->driver->runs_event_scripts(s))
		return (struct event_script){ .name = BYTES_NONE };
	script.is_global = script.is_global || names_owner_level(m->name, &offset).n == 0;
	return script;
}
