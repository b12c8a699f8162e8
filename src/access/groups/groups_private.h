/* groups_private.h - where groups come from. */
#ifndef ROOST_GROUPS_GROUPS_PRIVATE_H
#define ROOST_GROUPS_GROUPS_PRIVATE_H

#include "groups.h"
#include "groups_problems.h"

/* Somebody who is asked about one user at a time, always on the same thread; he may take long. */
struct groups_source {
	const char *name;                           /* for the log */
	void *(*open)(const struct config *config); /* may be NULL, together with CLOSE */
	/* Append the names of USER's groups to NAMES, each with a TAB behind it; somebody unknown has none. False with
	 * WHY: there is no answer; FAULT_OPERATOR if that will last until something is changed. If some
	 * groups were found nevertheless, NAMES has them and ends in GROUPS_PARTIAL; otherwise it stays empty. */
	bool (*find)(void *own, struct bytes user, struct buffer *names, struct fault *why);
	/* The same for an account that is bound to the LDAP entry with KEY (source_account.h). May be NULL. */
	bool (*find_bound)(void *own, struct bytes user, struct bytes key, struct buffer *names, struct fault *why);
	void (*close)(void *own);
	bool (*is_up)(void *own);          /* NULL: every failure is one user's */
	config_check_fn *check;            /* may be NULL */
	const struct groups_source *names; /* of canonical login names; may be NULL */
	bool is_for_logins;                /* find() appends one name without a TAB, nothing, or GROUPS_AMBIGUOUS */
};
#define GROUPS_PARTIAL "\n"
#define GROUPS_AMBIGUOUS "\t"

/* groups_relay.c: LDAP, through the login process. */
extern const struct groups_source groups_relayed;
enum groups_question { ASK_GROUPS, ASK_CANONICAL_NAME, ASK_IS_UP };

extern const struct groups_source groups_system;
#ifdef HAVE_LDAP
extern const struct groups_source groups_ldap;
#endif

/* groups_file.c: one group a line, "NAME: USER USER ..."; '#' starts a comment line. It is read again when it has
 * changed; a file that cannot be read then leaves the old content in use. */
struct groups_file;
struct groups_file *groups_file_open(const struct config *config, const char *path, struct fault *why);
void groups_file_close(struct groups_file **f);
void groups_file_refresh(struct groups_file *f);
bool groups_file_has(struct groups_file *f, struct bytes group, struct bytes user);
/* Append USER's groups, each with a TAB behind it. */
void groups_file_list(struct groups_file *f, struct bytes user, struct buffer *to);

#endif
