/* event_script.c - the entry of a mailbox overrides that of the server. */
#include "event_script.h"

#include "map.h"
#include "registry.h"
#include "site_table.h"

/* The names that administrators have set are few, and stay in memory so that they outlive any view. */
static struct bytes lasting_name(struct bytes name)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	static struct map names;
	char *kept;

	(void)pthread_mutex_lock(&lock);
	kept = map_get(&names, name);
	if (kept == NULL) {
		kept = bytes_to_str(name);
		(void)map_put(&names, name, kept);
	}
	(void)pthread_mutex_unlock(&lock);
	return bytes_of(kept);
}

static enum store_result read_site_entry(struct bytes *value_r)
{
	struct registry_txn *t = registry_read();
	struct buffer value = { 0 };
	const bool is_found = site_table_get(t, &site_metadata, BYTES_LIT(METADATA_EVENT_SCRIPT), &value) == SITE_FOUND;

	if (is_found)
		*value_r = value.n > 0 ? lasting_name(buffer_bytes(&value)) : BYTES_NONE;
	registry_end(&t);
	buffer_fini(&value);
	return is_found ? STORE_OK : STORE_NO_MAILBOX;
}

static enum store_result read_script_entry(struct store_view *v, mailbox_id_t mailbox, struct bytes *value_r)
{
	const struct attribute of = { .name = BYTES_LIT(METADATA_EVENT_SCRIPT) };

	if (mailbox == 0 && site_metadata_is_migrated())
		return read_site_entry(value_r);
	return store_view_attribute(v, mailbox, &of, value_r, NULL);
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
