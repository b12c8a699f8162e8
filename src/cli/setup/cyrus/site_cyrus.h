/* site_cyrus.h - what setup adds to the hosts' files while a Cyrus cluster is admitted (docs/reference/cyrus-site.md).
 *
 * The state is in the site's settings: cyrus_account, cyrus_hosts, and a members- line for each backend. The rules of
 * setup_private.h apply, and without that state, the functions add nothing. */
#ifndef ROOST_CLI_SITE_CYRUS_H
#define ROOST_CLI_SITE_CYRUS_H

#include "setup_private.h"

#define MEMBERS_KEY_PREFIX "members-"
/* Cyrus's passwords at the mupdate servers and at the backends. They are not in passwords/, because
 * `roost setup new-secrets` would lock Cyrus out. */
#define CYRUS_DIRECTORY_PASSWORD "private/cyrus-directory"
#define CYRUS_BACKEND_PASSWORD "private/cyrus-backends"

/* The account that Cyrus's servers use among each other, or NULL if no cluster is admitted. */
const char *site_cyrus_account(struct setup *s);
const struct setup_list *site_cyrus_servers(struct setup *s);
/* The addresses from which Cyrus logs in at the daemon of FILE, each after a space. */
const char *site_cyrus_addresses(struct setup *s, enum site_file file);
/* The password in the file NAME, which is one of the two above. */
const char *site_cyrus_password(struct setup *s, const char *name, struct fault *why);
/* Append the key that keeps a frontend from placing new users on Cyrus. */
void site_cyrus_add_serverlist(struct setup *s, struct buffer *text);
/* Append the lines for the users_file of the mupdate servers, and for that of the members of SERVER. */
bool site_cyrus_add_directory_accounts(struct setup *s, struct buffer *text, struct fault *why);
bool site_cyrus_add_backend_account(struct setup *s, const char *server, struct buffer *text, struct fault *why);

#endif
