/* mailboxes_handlers.c - the methods of this folder. */
#include "folder_methods.h"
#include "jmap_handlers.h"
#include "principal_methods.h"
#include "share_notices.h"

const struct call_handler jmap_mailboxes_handlers[] = {
	{ "Mailbox/get", jmap_get, &jmap_mailbox_type, 0 },
	{ "Mailbox/changes", jmap_changes, &jmap_mailbox_type, 0 },
	{ "Mailbox/query", jmap_query, &jmap_mailbox_type, 0 },
	{ "Mailbox/queryChanges", jmap_query_changes, &jmap_mailbox_type, 0 },
	{ "Mailbox/set", folder_set, &jmap_mailbox_type, 0 },
	{ "Principal/get", principal_get, NULL, CALL_PERSONAL },
	{ "Principal/changes", principal_changes, NULL, CALL_PERSONAL },
	{ "Principal/query", principal_query, NULL, CALL_PERSONAL },
	{ "Principal/queryChanges", principal_query_changes, NULL, CALL_PERSONAL },
	{ "Principal/set", principal_set, NULL, CALL_PERSONAL },
	{ "ShareNotification/get", jmap_get, &jmap_share_notification_type, CALL_PERSONAL },
	{ "ShareNotification/changes", jmap_changes, &jmap_share_notification_type, CALL_PERSONAL },
	{ "ShareNotification/query", jmap_query, &jmap_share_notification_type, CALL_PERSONAL },
	{ "ShareNotification/queryChanges", jmap_query_changes, &jmap_share_notification_type, CALL_PERSONAL },
	{ "ShareNotification/set", jmap_set, &jmap_share_notification_type, CALL_PERSONAL },
	{ 0 },
};
