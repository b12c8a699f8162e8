/* collection_actions.h - what the subcommands of `roost calendar` and `roost addressbook` do. Each prints its result,
 * or returns false with WHY. */
#ifndef ROOST_CLI_COLLECTION_ACTIONS_H
#define ROOST_CLI_COLLECTION_ACTIONS_H

#include "collection_remote.h"

typedef bool collection_action_fn(struct collection_remote *r, struct fault *why);

/* collection_change.c */
collection_action_fn collection_action_list, collection_action_create, collection_action_set, collection_action_delete,
	collection_action_share, collection_action_unshare, collection_action_feed;
/* collection_rewind.c */
collection_action_fn collection_action_rewind;
/* Repeat collection_remote_call() while its response has `more`. Returns the last one, with the sums of the counts. */
json_t *collection_call_until_done(struct collection_remote *r, const char *action, json_t *arguments,
                                   struct fault *why);
/* collection_files.c. An import also fails, after its report, if anything was refused. */
collection_action_fn collection_action_import, collection_action_export;
/* Import the content of an .ics or .vcf file, replacing even newer items, and print nothing. */
bool collection_import_text(struct collection_remote *r, struct bytes file, struct fault *why);

#endif
