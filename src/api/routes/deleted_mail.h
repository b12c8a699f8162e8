/* deleted_mail.h - lists and restores one user's expunged messages and deleted folders, for administrators and for the
 * user. Mail of an earlier user of the same name is never included. */
#ifndef ROOST_API_DELETED_MAIL_H
#define ROOST_API_DELETED_MAIL_H

#include "api.h"

#define DELETED_MESSAGE_TYPE \
	"{id:string folder:string from:string|null subject:string|null date:time|null received:time deleted:time " \
	"bytes:integer}"
#define DELETED_FOLDER_TYPE "{id:string folder:string title:string|null deleted:time messages:integer bytes:integer}"
#define RESTORED_MESSAGES_TYPE "{restored:integer}"
#define RESTORED_FOLDERS_TYPE "{folders:[{folder:string restored_as:string messages:integer}]}"

/* clang-format off */
#define DELETED_IDS_INPUT \
	{ .name = "ids", .type = "[string]", .flags = API_REQUIRED, \
	  .help = "The ids from the list, of at most 1,000 messages or 100 folders." }
/* clang-format on */

/* The internal name of the INBOX of route_user(); NULL after api_fail(). */
const char *deleted_mail_inbox(struct api_call *call);

/* These are handlers, for the user of route_user(). The lists are pages, with the latest deletion first.
 * A route of the role API_USER cannot restore more than the quota allows. */
json_t *deleted_messages_list(struct api_call *call);
json_t *deleted_messages_restore(struct api_call *call);
json_t *deleted_folders_list(struct api_call *call);
json_t *deleted_folders_restore(struct api_call *call);

#endif
