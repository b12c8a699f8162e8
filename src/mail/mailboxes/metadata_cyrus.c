/* metadata_cyrus.c - some of Cyrus's entries are computed. Most that make Cyrus act are only stored. */
#include "metadata_cyrus.h"

#include <stdio.h>
#include <sys/param.h>
#include <time.h>

#include "clock.h"
#include "mail_metadata.h"
#include "utc.h"

#define CYRUS_ENTRY "/shared/vendor/cmu/cyrus-imapd/"

enum {
	COMPUTED_LASTUPDATE,
	COMPUTED_PARTITION,
	COMPUTED_SERVER,
	COMPUTED_SIZE,
	COMPUTED_UNIQUEID,
	COMPUTED_COUNT,
	/* These can be set, and have a value until they are. */
	PRESET_DUPLICATEDELIVER = COMPUTED_COUNT,
	PRESET_POP3NEWUIDL,
	PRESET_SHAREDSEEN,
	SHOWN_COUNT
};

static const char *const shown_entries[SHOWN_COUNT] = {
	[COMPUTED_LASTUPDATE] = CYRUS_ENTRY "lastupdate", [COMPUTED_PARTITION] = CYRUS_ENTRY "partition",
	[COMPUTED_SERVER] = CYRUS_ENTRY "server",         [COMPUTED_SIZE] = CYRUS_ENTRY "size",
	[COMPUTED_UNIQUEID] = CYRUS_ENTRY "uniqueid",     [PRESET_DUPLICATEDELIVER] = CYRUS_ENTRY "duplicatedeliver",
	[PRESET_POP3NEWUIDL] = CYRUS_ENTRY "pop3newuidl", [PRESET_SHAREDSEEN] = CYRUS_ENTRY "sharedseen",
};

static const struct {
	const char *name, *instead;
} idle_entries[] = {
	{ CYRUS_ENTRY "duplicatedeliver", "duplicatesuppression decides for all mailboxes" },
	{ CYRUS_ENTRY "expire", "Roost does not expire mail: expunge what SEARCH BEFORE finds" },
	{ CYRUS_ENTRY "news2mail", "Roost serves no news" },
	{ CYRUS_ENTRY "pop3newuidl", "uidl_format decides for all mailboxes" },
	{ CYRUS_ENTRY "pop3showafter", "POP3 shows the whole INBOX: move old mail to a folder" },
	{ CYRUS_ENTRY "shutdown", "stop the daemon, or use roost failover or roost session end" },
	{ CYRUS_ENTRY "sieve", "only a shared folder runs this script: activate a user's script with ManageSieve" },
	{ CYRUS_ENTRY "squat", "search_index decides for all mailboxes whether they are indexed" },
};

static size_t shown_entry_of(struct bytes name)
{
	size_t i = 0;

	while (i < SHOWN_COUNT && !bytes_equal_str(name, shown_entries[i]))
		i++;
	return i;
}

const char *metadata_cyrus_name(size_t i)
{
	return i < SHOWN_COUNT ? shown_entries[i] : NULL;
}

/* When the last message of M was stored; 0: it has none. The index is read forwards, from ever earlier UIDs. */
static int64_t last_stored(struct store_view *v, const struct mailbox *m)
{
	struct message last = { 0 }, next;
	struct view_messages it;

	for (uint64_t span = 16; m->exists > 0 && last.uid == 0 && span / 2 < m->uidnext + 16ull; span *= 2) {
		store_view_messages(v, m->id, span < m->uidnext ? (uint32_t)(m->uidnext - span) : 1, &it);
		while (view_messages_next(&it, &next))
			last = next;
		view_messages_end(&it);
	}
	return last.savedate != 0 ? last.savedate : last.internaldate;
}

/* 0: it is not known. Other readers of the mailbox NAME must not learn when its owner logs in. */
static int64_t last_login_of_owner(const struct mail_user *u, struct store_view *v, struct bytes name)
{
	const bool may_know = names_administers(&u->names, name) || names_is_owner(&u->names, name, u->names.user);
	struct buffer owner = { 0 };
	const bool has_owner = names_owner(&u->names, name, &owner);
	const struct attribute of = { .user = buffer_bytes(&owner), .name = BYTES_LIT(LAST_LOGIN_ATTRIBUTE) };
	char text[UTC_TEXT] = "";
	struct bytes value;
	struct tm time = { 0 };

	if (may_know && has_owner && store_view_attribute(v, 0, &of, &value, NULL) == STORE_OK)
		(void)snprintf(text, sizeof(text), "%.*s", BYTES_FMT(value));
	buffer_fini(&owner);
	return strptime(text, UTC_READABLE, &time) != NULL ? timegm(&time) : 0;
}

/* Cyrus shows when its index was last written, and scripts delete the accounts in which that was long ago. Roost keeps
 * no time of a change of flags or of an expunge, so the owner's last login stands in for those. */
static int64_t last_update(const struct mail_user *u, struct store_view *v, const struct mailbox *m)
{
	const int64_t now = (int64_t)clock_wall_s(), created = m->uidvalidity;
	const int64_t stored = last_stored(v, m), login = last_login_of_owner(u, v, m->name);
	const int64_t latest = stored > login ? stored : login;

	return MIN(MAX(latest, created), now);
}

static void add_last_update(const struct mail_user *u, struct store_view *v, const struct mailbox *m, struct buffer *to)
{
	char text[UTC_TEXT];

	utc_text(last_update(u, v, m), "%e-%b-%Y %H:%M:%S +0000", text);
	buffer_add_str(to, text);
}

static bool add_preset(struct store_view *v, mailbox_id_t mailbox, size_t which, struct buffer *to)
{
	const struct attribute of = { .name = bytes_of(shown_entries[which]) };
	struct bytes value;

	if (store_view_attribute(v, mailbox, &of, &value, NULL) != STORE_NO_MAILBOX)
		return false;
	buffer_add_str(to, which == PRESET_POP3NEWUIDL ? "true" : "false");
	return true;
}

bool metadata_cyrus_value(const struct mail_user *u, struct store_view *v, mailbox_id_t mailbox, struct bytes name,
                          struct buffer *to)
{
	const struct bytes server = bytes_of(u->server->name);
	const size_t which = shown_entry_of(name);
	struct mailbox m;

	if (which == SHOWN_COUNT || mailbox == 0)
		return false;
	if (which >= COMPUTED_COUNT)
		return add_preset(v, mailbox, which, to);
	/* STATUS tells size and id only with the right r, which GETMETADATA does not need. */
	if (store_view_mailbox_by_id(v, mailbox, &m, NULL) != STORE_OK ||
	    (!u->names.is_admin && !mail_may(u, MAY_READ, m.name, m.acl)))
		return false;
	if (which == COMPUTED_LASTUPDATE)
		add_last_update(u, v, &m, to);
	else if (which == COMPUTED_SIZE)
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
	return shown_entry_of(name) < COMPUTED_COUNT;
}
