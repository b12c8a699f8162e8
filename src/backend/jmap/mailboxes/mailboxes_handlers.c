/* mailboxes_handlers.c - the methods of this folder. */
#include "folder_methods.h"
#include "jmap_handlers.h"
#include "principal_methods.h"
#include "share_notices.h"

const struct jmap_handler jmap_mailboxes_handlers[] = {
	{ "Mailbox/get", jmap_get, &jmap_mailbox_type, false },
	{ "Mailbox/changes", jmap_changes, &jmap_mailbox_type, false },
	{ "Mailbox/query", jmap_query, &jmap_mailbox_type, false },
	{ "Mailbox/queryChanges", jmap_query_changes, &jmap_mailbox_type, false },
	{ "Mailbox/set", folder_set, &jmap_mailbox_type, false },
	{ "Principal/get", principal_get, NULL, true },
	{ "Principal/changes", principal_changes, NULL, true },
	{ "Principal/query", principal_query, NULL, true },
	{ "Principal/queryChanges", principal_query_changes, NULL, true },
	{ "Principal/set", principal_set, NULL, true },
	{ "ShareNotification/get", jmap_get, &jmap_share_notification_type, true },
	{ "ShareNotification/changes", jmap_changes, &jmap_share_notification_type, true },
	{ "ShareNotification/query", jmap_query, &jmap_share_notification_type, true },
	{ "ShareNotification/queryChanges", jmap_query_changes, &jmap_share_notification_type, true },
	{ "ShareNotification/set", jmap_set, &jmap_share_notification_type, true },
	{ NULL, NULL, NULL, false },
};
