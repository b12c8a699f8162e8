/* domain_content.h - finds and erases everything that the cluster stores under a domain's name.
 *
 * The next owner of that name must inherit nothing, so the domain's record is removed last. A plain deletion leaves
 * deleted mail, which only the cluster's administrators can restore. A purge first marks the record, which suspends the
 * domain and refuses new users and aliases, and ends when every server has shown that nothing is left. It stores no
 * position: a repetition erases whatever it still finds. Blocks. */
#ifndef ROOST_CLI_DOMAINS_DOMAIN_CONTENT_H
#define ROOST_CLI_DOMAINS_DOMAIN_CONTENT_H

#include "domain.h"
#include "registry_remote.h"

enum domain_content_kind {
	DOMAIN_CONTENT_USERS,
	DOMAIN_CONTENT_ALIASES,
	DOMAIN_CONTENT_TARGETS, /* of other domains' aliases */
	DOMAIN_CONTENT_GROUPS,
	DOMAIN_CONTENT_FOLDERS,
	DOMAIN_CONTENT_DELETED,
	DOMAIN_CONTENT_RIGHTS,
	DOMAIN_CONTENT_JOBS,
	DOMAIN_CONTENT_KINDS,
};

struct domain_content {
	const struct config *config;
	struct arena *arena;
	struct registry_remote *registry;
	struct bytes domain; /* normalized */
	const char *id;      /* its domain_id() when the command began */
	bool is_purge;       /* this command is a purge, or follows an unfinished one */

	/* The surveys add to this. */
	struct {
		uint64_t count;
		const char *example;
	} found[DOMAIN_CONTENT_KINDS];
};

/* All functions return false with WHY. */

/* domain_records.c */
/* A registry_update_fn. It fails if another command has deleted the domain, whose name may have a new owner. */
bool domain_check_unchanged(void *content, struct registry_txn *t, struct fault *why);
bool domain_records_survey(struct domain_content *c, struct fault *why);
/* Erase the users, also deleted ones, the aliases and the groups. */
bool domain_records_erase(struct domain_content *c, struct fault *why);
/* Remove the records that do not prevent a deletion, such as tokens, and then the domain itself. */
bool domain_records_remove(struct domain_content *c, struct fault *why);

/* domain_mailboxes.c. Both continue after a server has failed. */
bool domain_mailboxes_survey(struct domain_content *c, struct fault *why);
bool domain_mailboxes_erase(struct domain_content *c, struct fault *why);

#endif
