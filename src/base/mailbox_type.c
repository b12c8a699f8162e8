/* mailbox_type.c - the table of types. */
#include "mailbox_type.h"

#define PREFIX_START "-type:"
#define PREFIX_END "\t\t-anyone\tlrswipkxtean\t"
/* Deleted, intermediate, legacy directories, moving, remote, reserved. */
#define CYRUS_STATES BYTES_LIT("dilmrz")

static const struct {
	const char *name, *letter;
} mailbox_types[MAILBOX_TYPES] = {
	[MAILBOX_MAIL] = { "mail", "e" },
	[MAILBOX_CALENDAR] = { "calendar", "c" },
	[MAILBOX_ADDRESSBOOK] = { "addressbook", "a" },
	[MAILBOX_COLLECTION] = { "collection", "b" },
	[MAILBOX_JMAP_NOTIFICATIONS] = { "jmap-notifications", "j" },
	[MAILBOX_JMAP_PUSH] = { "jmap-push", "p" },
	[MAILBOX_JMAP_SUBMISSIONS] = { "jmap-submissions", "s" },
	[MAILBOX_NEWS] = { "news", "n" },
	[MAILBOX_SIEVE] = { "sieve", "f" },
};

const char *mailbox_type_name(enum mailbox_type type)
{
	return mailbox_types[type].name;
}

/* Removes the prefix from *ACL, if it has one. */
static enum mailbox_type take_type_prefix(struct bytes *acl)
{
	struct bytes name;

	if (!bytes_starts(*acl, BYTES_LIT(PREFIX_START)))
		return MAILBOX_MAIL;
	name = bytes_sub(*acl, 0, bytes_find(*acl, '\t'));
	for (enum mailbox_type type = MAILBOX_MAIL + 1; type < MAILBOX_TYPES; type++) {
		if (bytes_equal_str(bytes_from(name, sizeof(PREFIX_START) - 1), mailbox_types[type].name) &&
		    bytes_starts(bytes_from(*acl, name.n), BYTES_LIT(PREFIX_END))) {
			*acl = bytes_from(*acl, name.n + sizeof(PREFIX_END) - 1);
			return type;
		}
	}
	return MAILBOX_MAIL;
}

enum mailbox_type mailbox_type_of(struct bytes acl)
{
	return take_type_prefix(&acl);
}

bool mailbox_is_mail(struct bytes acl)
{
	return mailbox_type_of(acl) == MAILBOX_MAIL;
}

struct bytes acl_entries(struct bytes acl)
{
	while (take_type_prefix(&acl) != MAILBOX_MAIL)
		continue;
	return acl;
}

void acl_write_typed(struct buffer *to, enum mailbox_type type, struct bytes acl)
{
	if (type != MAILBOX_MAIL)
		buffer_addf(to, PREFIX_START "%s" PREFIX_END, mailbox_types[type].name);
	buffer_add(to, acl_entries(acl));
}

bool mailbox_type_from_cyrus(struct bytes letters, enum mailbox_type *type_r)
{
	*type_r = MAILBOX_MAIL;
	for (size_t i = 0; i < letters.n; i++) {
		enum mailbox_type type = MAILBOX_MAIL;

		while (type < MAILBOX_TYPES && (uint8_t)mailbox_types[type].letter[0] != letters.p[i])
			type++;
		if (type == MAILBOX_TYPES && bytes_find(CYRUS_STATES, letters.p[i]) == CYRUS_STATES.n)
			return false;
		if (type != MAILBOX_TYPES && type != MAILBOX_MAIL)
			*type_r = type;
	}
	return true;
}

struct bytes mailbox_type_for_cyrus(enum mailbox_type type)
{
	return bytes_of(mailbox_types[type].letter);
}
