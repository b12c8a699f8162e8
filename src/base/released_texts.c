/* released_texts.c - the sentences of Roost 0.5.0 by which other processes decide. They never change, and
 * tests/lint/test_sentences.py checks them against that release's sources. */
#include "released_texts.h"

/* A reply must begin with the text, so a user's words later in it cannot match. */
static const struct released_error {
	const char *start;
	enum cause cause;
} released_errors[] = {
	{ "no space left", CAUSE_DISK_FULL },
	{ "the server's disk is full", CAUSE_DISK_FULL },
	{ "the mail store has a problem", CAUSE_STORE_FAILED },
	{ "a message is damaged", CAUSE_DAMAGED },
	{ "logins cannot be checked now", CAUSE_TICKET },
	{ "the ticket has expired", CAUSE_TICKET },
	{ "the ticket is missing, altered, or made with another ticket_key", CAUSE_TICKET },
	/* IMAP has this text for every transient fault of a read, of which only the archive's can last. */
	{ "try again later", CAUSE_ARCHIVE },
	{ "archived mail cannot be read now", CAUSE_ARCHIVE },
	{ "a message is in the archive", CAUSE_ARCHIVE },
	{ "the archive cannot be reached", CAUSE_ARCHIVE },
	{ "the directory ", CAUSE_DIRECTORY },
	{ "the groups are not known yet", CAUSE_DIRECTORY },
	{ "this server has not received the ", CAUSE_DIRECTORY },
	{ "this server's copy of the ", CAUSE_DIRECTORY },
	{ "it has not received the user's account yet", CAUSE_DIRECTORY },
	{ "the change is not confirmed: ", CAUSE_DIRECTORY },
	{ "the user's addresses cannot be checked now", CAUSE_DIRECTORY },
	{ "the user's groups are not known yet", CAUSE_LOOKUP },
	{ "the user's name cannot be looked up", CAUSE_LOOKUP },
	{ "the recipient's groups cannot be looked up", CAUSE_LOOKUP },
	{ "too few copies of the message can be stored", CAUSE_FEW_COPIES },
	{ "the mailbox is not ready", CAUSE_NOT_READY },
	{ "the mailbox cannot be made now", CAUSE_NOT_READY },
	{ "the account's mail is being indexed", CAUSE_NOT_READY },
	{ "the server's entries are being migrated", CAUSE_NOT_READY },
	{ "the global scripts are being migrated", CAUSE_NOT_READY },
	{ "scripts cannot be stored until all members", CAUSE_NOT_READY },
	{ "too many messages at ", CAUSE_MEMORY_LIMIT },
	{ "your domain has too much data in transit", CAUSE_MEMORY_LIMIT },
	/* Today's backends also send it without a name, because they do not know yet that the client is a frontend. */
	{ "too many connections", CAUSE_CONNECTION_LIMIT },
	{ "you have too much data in transit", CAUSE_USER_LIMIT },
	{ "this user has too many connections", CAUSE_USER_LIMIT },
	{ "too many changes", CAUSE_USER_LIMIT },
	{ "this command has crashed the server before", CAUSE_SUSPECT },
	{ "this message has crashed the server before", CAUSE_SUSPECT },
	{ "This request has crashed the server before", CAUSE_SUSPECT },
	{ "[XNOTMASTER] the mailbox is at another server now", CAUSE_MOVING },
	{ "your INBOX is being moved", CAUSE_MOVING },
	{ "it was changed meanwhile", CAUSE_CONFLICT },
	{ "the account is being changed", CAUSE_CONFLICT },
};

enum cause released_cause_of(struct bytes text)
{
	for (size_t i = 0; i < sizeof(released_errors) / sizeof(released_errors[0]); i++) {
		if (bytes_starts(text, bytes_of(released_errors[i].start)))
			return released_errors[i].cause;
	}
	return CAUSE_UNNAMED;
}

/* A frontend of 0.5.0 counts each temporary error against the master, unless it contains one of these. */
static const char *const released_excuses[] = {
	"max_inflight)", "(max_connections",   "(LimitNOFILE)",  "cannot be looked up",
	"is not ready",  "cannot be made now", "the archive",    "the directory",
	"the groups",    "too many changes",   "mupdate server",
};

const char *released_frontend_hint(enum cause cause, struct bytes text)
{
	if (cause_scope(cause) != CAUSE_OF_SITE)
		return "";
	for (size_t i = 0; i < sizeof(released_excuses) / sizeof(released_excuses[0]); i++) {
		if (bytes_search(text, bytes_of(released_excuses[i])) < text.n)
			return "";
	}
	return cause == CAUSE_ARCHIVE ? " (the archive is not available)" : " (a part of the site is not ready)";
}

enum released_place { RELEASED_AS_ALL, RELEASED_AS_END, RELEASED_AS_PART };

static const struct released_sentence {
	const char *text;
	enum released_place place;
} released_sentences[] = {
	[RELEASED_NOT_PRIVILEGED] = { " is not in privileged_networks", RELEASED_AS_END },
	[RELEASED_DIRECTORY_NOT_MASTER] = { "another member is the master, or none is on record yet", RELEASED_AS_ALL },
	[RELEASED_DIRECTORY_CANNOT_WRITE] = { "the directory cannot write now", RELEASED_AS_ALL },
	[RELEASED_NAME_EXISTS] = { "mailbox already exists", RELEASED_AS_ALL },
	[RELEASED_NAME_ELSEWHERE] = { "mailbox is elsewhere", RELEASED_AS_ALL },
	[RELEASED_ACCOUNTS_NOT_YET] = { "not yet", RELEASED_AS_ALL },
	[RELEASED_UNKNOWN_COMMAND] = { "unknown command", RELEASED_AS_PART },
	[RELEASED_FRONTENDS_ONLY] = { "only frontends run", RELEASED_AS_PART },
	[RELEASED_PARENT_NOT_MAIL] = { "above it is not for mail", RELEASED_AS_PART },
	[RELEASED_NO_GROUP] = { "there is no such group", RELEASED_AS_ALL },
	[RELEASED_NO_MAILBOX] = { "no such mailbox", RELEASED_AS_ALL },
	[RELEASED_NO_QUOTA_ROOT] = { "no such quota root", RELEASED_AS_ALL },
	[RELEASED_NO_DOMAIN] = { "no such domain", RELEASED_AS_ALL },
	[RELEASED_MAILBOX_EXISTS] = { "there is a mailbox of that name", RELEASED_AS_ALL },
	[RELEASED_SCRIPT_EXISTS] = { "there is a script of that name", RELEASED_AS_ALL },
	[RELEASED_ENTRY_READ_ONLY] = { "the entry is read-only", RELEASED_AS_ALL },
	[RELEASED_INBOX_STAYS] = { "an INBOX is not deleted", RELEASED_AS_ALL },
	[RELEASED_OVER_QUOTA] = { "over quota", RELEASED_AS_ALL },
	[RELEASED_DOES_NOT_EXIST] = { "does not exist", RELEASED_AS_END },
	[RELEASED_EMPTY_MEMBER] = { "roost: this member of etcd has no data\n", RELEASED_AS_ALL },
	[RELEASED_SIGNAL_FROM_OUTSIDE] = { "signal from outside", RELEASED_AS_ALL },
};
static_assert(sizeof(released_sentences) / sizeof(released_sentences[0]) == RELEASED_TEXT_COUNT, "each needs a row");

bool released_text_is(struct bytes text, enum released_text which)
{
	const struct released_sentence *s = &released_sentences[which];

	if (which == RELEASED_ANY)
		return true;
	if (s->place == RELEASED_AS_END)
		return bytes_ends(text, bytes_of(s->text));
	if (s->place == RELEASED_AS_PART)
		return bytes_search(text, bytes_of(s->text)) < text.n;
	return bytes_equal_str(text, s->text);
}
