/* metadata_cyrus.c - some of Cyrus's entries are computed. Most that make Cyrus act are only stored. */
#include "metadata_cyrus.h"

#define CYRUS_ENTRY "/shared/vendor/cmu/cyrus-imapd/"

enum { COMPUTED_PARTITION, COMPUTED_SERVER, COMPUTED_SIZE, COMPUTED_UNIQUEID, COMPUTED_COUNT };

static const char *const computed_entries[COMPUTED_COUNT] = {
	[COMPUTED_PARTITION] = CYRUS_ENTRY "partition",
	[COMPUTED_SERVER] = CYRUS_ENTRY "server",
	[COMPUTED_SIZE] = CYRUS_ENTRY "size",
	[COMPUTED_UNIQUEID] = CYRUS_ENTRY "uniqueid",
};

static const struct {
	const char *name, *instead;
} idle_entries[] = {
	{ CYRUS_ENTRY "expire", "Roost does not expire mail: expunge what SEARCH BEFORE finds" },
	{ CYRUS_ENTRY "news2mail", "Roost serves no news" },
	{ CYRUS_ENTRY "pop3showafter", "POP3 shows the whole INBOX: move old mail to a folder" },
	{ CYRUS_ENTRY "shutdown", "stop the daemon, or use roost failover or roost session end" },
	{ CYRUS_ENTRY "sieve", "only a shared folder runs this script: activate a user's script with ManageSieve" },
	{ CYRUS_ENTRY "squat", "search_index decides for all mailboxes whether they are indexed" },
};

static size_t computed_entry_of(struct bytes name)
{
	size_t i = 0;

	while (i < COMPUTED_COUNT && !bytes_equal_str(name, computed_entries[i]))
		i++;
	return i;
}

const char *metadata_cyrus_name(size_t i)
{
	return i < COMPUTED_COUNT ? computed_entries[i] : NULL;
}

bool metadata_cyrus_value(const struct mail_user *u, struct store_view *v, mailbox_id_t mailbox, struct bytes name,
                          struct buffer *to)
{
	const struct bytes server = bytes_of(u->server->name);
	const size_t which = computed_entry_of(name);
	struct mailbox m;

	/* STATUS tells size and id only with the right r, which GETMETADATA does not need. */
	if (which == COMPUTED_COUNT || mailbox == 0 || store_view_mailbox_by_id(v, mailbox, &m, NULL) != STORE_OK ||
	    (!u->names.is_admin && !mail_may(u, MAY_READ, m.name, m.acl)))
		return false;
	if (which == COMPUTED_SIZE)
		buffer_add_u64(to, m.bytes);
	else if (which == COMPUTED_UNIQUEID)
		mail_mailbox_id(u->server, &m, to);
	else
		buffer_add(to, which == COMPUTED_SERVER ? server : m.partition);
	return true;
}

const char *metadata_cyrus_advice(const struct mail_server *s, struct bytes internal, struct bytes name)
{
	size_t offset;

	if (bytes_equal_str(name, METADATA_FOLDER_SCRIPT) && internal.n > 0 &&
	    names_owner_level(internal, &offset).n == 0)
		return store_set_level(s->stores) < STORE_LEVEL_FOLDER_SCRIPTS
		               ? "the script will run once all members of this server are upgraded"
		               : NULL;
	for (size_t i = 0; i < sizeof(idle_entries) / sizeof(idle_entries[0]); i++) {
		if (bytes_equal_str(name, idle_entries[i].name))
			return idle_entries[i].instead;
	}
	return NULL;
}

bool metadata_cyrus_is_computed(struct bytes name)
{
	return computed_entry_of(name) < COMPUTED_COUNT;
}
