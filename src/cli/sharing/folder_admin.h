/* folder_admin.h - what the commands on folders and rights share: folder names, the directory's list, and an
 * administrator's IMAP connection to a frontend. Blocks. */
#ifndef ROOST_CLI_FOLDER_ADMIN_H
#define ROOST_CLI_FOLDER_ADMIN_H

#include "cluster_pages.h"
#include "command.h"
#include "imap_client.h"
#include "names.h"

/* clang-format off */
#define OPTION_FOLDER_OWNER \
	{ .name = "--user", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY, \
	  .help = "The folders are this user's, such as `INBOX` or `Work/Plans`. By default they are shared folders, or " \
	          "have complete names such as `user/fred/Work`." }
/* clang-format on */

/* It and all results are in the command's arena. */
struct folder_admin {
	const struct args *args;
	struct arena *arena;
	struct imap_client *imap; /* NULL until the first command */
	struct buffer acl;        /* of the last folder_get_acl() */
};

struct folder {
	struct bytes name; /* internal; first, for order_bytes() */
	struct bytes server, acl;
};

struct folder_list {
	struct folder *at; /* sorted by name */
	size_t count, cap;
};

struct folder_admin *folder_admin_new(const struct args *a);

/* The internal name of the folder that the operator calls TYPED. The command has OPTION_FOLDER_OWNER. */
bool folder_parse(struct folder_admin *f, const char *typed, struct bytes *name_r, struct fault *why);
/* The complete name of the folder NAME, in UTF-8. */
const char *folder_display(struct folder_admin *f, struct bytes name);
const char *folder_letters(struct folder_admin *f, acl_rights_t rights);

/* The mailboxes for which FILTER returns true. It also gets those that are not for mail. */
typedef bool folder_filter_fn(void *arg, struct bytes name, struct bytes acl);
bool folder_find(struct folder_admin *f, struct cluster_page *page, folder_filter_fn *filter, void *arg,
                 struct folder_list *list_r, struct fault *why);
/* ROOT and the folders below it. False with WHY also if there are none. */
bool folder_find_tree(struct folder_admin *f, struct bytes root, struct folder_list *list_r, struct fault *why);

/* The folder NAME as an argument of an IMAP command, and any other TEXT. */
const char *folder_argument(struct folder_admin *f, struct bytes name);
const char *folder_quote(struct folder_admin *f, struct bytes text);
/* Run "VERB NAME REST" at a frontend. REST may be NULL. A refusal names the folder. */
bool folder_run(struct folder_admin *f, const char *verb, struct bytes name, const char *rest, struct fault *why);
/* The same, and FN receives the untagged responses. */
bool folder_query(struct folder_admin *f, const char *verb, struct bytes name, const char *rest, imap_values_fn *fn,
                  void *arg, struct fault *why);
/* Replace the entry of IDENTIFIER. Without RIGHTS it is removed. */
bool folder_set_rights(struct folder_admin *f, struct bytes name, const char *identifier, acl_rights_t rights,
                       struct fault *why);
/* Sets f->acl. */
bool folder_get_acl(struct folder_admin *f, struct bytes name, struct fault *why);

#endif
