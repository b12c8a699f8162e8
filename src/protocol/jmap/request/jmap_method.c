/* jmap_method.c - RFC 8620, 8621, 9425 (quota), 9661 (sieve), 9404 (blob), 9007 (mdn), 9670 (principals) and 9610
 * (contacts). */
#include "jmap_method.h"

#define CAPABILITY_NAMES \
	"core mail mail:share submission vacationresponse quota sieve blob mdn principals principals:owner contacts websocket webpush-vapid"

static const struct jmap_method known_methods[] = {
	{ "Core/echo", JMAP_URN "core", false, true },
	{ "Blob/copy", JMAP_URN "core", true, false },
	{ "PushSubscription/get", JMAP_URN "core", false, true },
	{ "PushSubscription/set", JMAP_URN "core", true, true },
	{ "Mailbox/get", JMAP_URN "mail", false, false },
	{ "Mailbox/changes", JMAP_URN "mail", false, false },
	{ "Mailbox/query", JMAP_URN "mail", false, false },
	{ "Mailbox/queryChanges", JMAP_URN "mail", false, false },
	{ "Mailbox/set", JMAP_URN "mail", true, false },
	{ "Thread/get", JMAP_URN "mail", false, false },
	{ "Thread/changes", JMAP_URN "mail", false, false },
	{ "Email/get", JMAP_URN "mail", false, false },
	{ "Email/changes", JMAP_URN "mail", false, false },
	{ "Email/query", JMAP_URN "mail", false, false },
	{ "Email/queryChanges", JMAP_URN "mail", false, false },
	{ "Email/set", JMAP_URN "mail", true, false },
	{ "Email/copy", JMAP_URN "mail", true, false },
	{ "Email/import", JMAP_URN "mail", true, false },
	{ "Email/parse", JMAP_URN "mail", false, false },
	{ "SearchSnippet/get", JMAP_URN "mail", false, false },
	{ "Identity/get", JMAP_URN "submission", false, false },
	{ "Identity/changes", JMAP_URN "submission", false, false },
	{ "Identity/set", JMAP_URN "submission", true, false },
	{ "EmailSubmission/get", JMAP_URN "submission", false, false },
	{ "EmailSubmission/changes", JMAP_URN "submission", false, false },
	{ "EmailSubmission/query", JMAP_URN "submission", false, false },
	{ "EmailSubmission/queryChanges", JMAP_URN "submission", false, false },
	{ "EmailSubmission/set", JMAP_URN "submission", true, false },
	{ "VacationResponse/get", JMAP_URN "vacationresponse", false, false },
	{ "VacationResponse/set", JMAP_URN "vacationresponse", true, false },
	{ "Quota/get", JMAP_URN "quota", false, false },
	{ "Quota/changes", JMAP_URN "quota", false, false },
	{ "Quota/query", JMAP_URN "quota", false, false },
	{ "Quota/queryChanges", JMAP_URN "quota", false, false },
	{ "SieveScript/get", JMAP_URN "sieve", false, false },
	{ "SieveScript/changes", JMAP_URN "sieve", false, false },
	{ "SieveScript/query", JMAP_URN "sieve", false, false },
	{ "SieveScript/queryChanges", JMAP_URN "sieve", false, false },
	{ "SieveScript/set", JMAP_URN "sieve", true, false },
	{ "SieveScript/validate", JMAP_URN "sieve", false, false },
	{ "Blob/upload", JMAP_URN "blob", true, false },
	{ "Blob/get", JMAP_URN "blob", false, false },
	{ "Blob/lookup", JMAP_URN "blob", false, false },
	{ "MDN/send", JMAP_URN "mdn", true, false },
	{ "MDN/parse", JMAP_URN "mdn", false, false },
	{ "Principal/get", JMAP_URN "principals", false, false },
	{ "Principal/changes", JMAP_URN "principals", false, false },
	{ "Principal/query", JMAP_URN "principals", false, false },
	{ "Principal/queryChanges", JMAP_URN "principals", false, false },
	{ "Principal/set", JMAP_URN "principals", true, false },
	{ "ShareNotification/get", JMAP_URN "principals", false, false },
	{ "ShareNotification/changes", JMAP_URN "principals", false, false },
	{ "ShareNotification/query", JMAP_URN "principals", false, false },
	{ "ShareNotification/queryChanges", JMAP_URN "principals", false, false },
	{ "ShareNotification/set", JMAP_URN "principals", true, false },
	{ "AddressBook/get", JMAP_URN "contacts", false, false },
	{ "AddressBook/changes", JMAP_URN "contacts", false, false },
	{ "AddressBook/set", JMAP_URN "contacts", true, false },
	{ "ContactCard/get", JMAP_URN "contacts", false, false },
	{ "ContactCard/changes", JMAP_URN "contacts", false, false },
	{ "ContactCard/query", JMAP_URN "contacts", false, false },
	{ "ContactCard/queryChanges", JMAP_URN "contacts", false, false },
	{ "ContactCard/set", JMAP_URN "contacts", true, false },
	{ "ContactCard/copy", JMAP_URN "contacts", true, false },
};

const struct jmap_method *jmap_method_find(struct bytes name)
{
	for (size_t i = 0; i < sizeof(known_methods) / sizeof(known_methods[0]); i++) {
		if (bytes_equal_str(name, known_methods[i].name))
			return &known_methods[i];
	}
	return NULL;
}

bool jmap_is_capability(struct bytes uri)
{
	const struct bytes prefix = BYTES_LIT(JMAP_URN), name = bytes_from(uri, prefix.n);

	if (bytes_equal_str(uri, JMAP_TICKET_CAPABILITY))
		return true;
	return bytes_starts(uri, prefix) && bytes_find(name, ' ') == name.n &&
	       bytes_has_word(BYTES_LIT(CAPABILITY_NAMES), name);
}
