/* groups.h - who is in which group, for "group:" entries in lists of rights: from `groups_file`, from the system
 * (`auth_mech: unix`), or from LDAP (`auth_mech: pts`). The registry's groups (group.h) count in addition.
 *
 * The file is in memory. The others may take long to answer, so a thread of their own asks them, one user after the
 * other, and the answers are remembered: whoever asks here is answered at once, by what is known. What is older than
 * `ptscache_timeout` is asked for again in the background. Where nobody can be asked, what was known
 * last goes on to count, and the log says so. A user whose groups are unknown gets no rights from any group, and is
 * subject to the denials of all.
 *
 * Capitals in names count as in user_name.h. All functions but open and close: any thread. */
#ifndef ROOST_GROUPS_GROUPS_H
#define ROOST_GROUPS_GROUPS_H

#include "acl.h"
#include "config.h"
#include "fault.h"

struct groups;

/* Whether groups can be had by CONFIG. */
bool groups_check(const struct config *config, struct fault *why);
/* Whether the keys of the source are well formed and its files are readable. Makes no connection. A daemon starts
 * nevertheless, with a warning: most mail does not depend on them. */
bool groups_check_source(const struct config *config, struct fault *why);
/* NULL with WHY: the file cannot be read, no thread can be started. */
struct groups *groups_open(const struct config *config, struct fault *why);
/* Sets *G to NULL; NULL is allowed. Does not wait for who does not answer. */
void groups_close(struct groups **g);

/* Whether USER's groups are known, or nobody can say now. Else they are asked for: ask here again. */
bool groups_are_known(struct groups *g, struct bytes user);
/* Read `groups_file` again if it has changed or was refused last time. G may be NULL. */
void groups_refresh(struct groups *g);
/* For those who look at lists of rights; lent for the life of G. NULL for NULL. */
const struct acl_groups *groups_for_rights(struct groups *g);

enum groups_name {
	GROUPS_NAME_FOUND,
	GROUPS_NAME_NONE,        /* no entry, or one without the attribute */
	GROUPS_NAME_AMBIGUOUS,   /* several entries or values */
	GROUPS_NAME_PENDING,     /* call again later */
	GROUPS_NAME_UNAVAILABLE, /* WHY is set */
};
/* Whether `ldap_user_attribute` is set. G may be NULL. */
bool groups_have_canonical_names(const struct groups *g);
/* If so: set NAME_R to that attribute of LOGIN's entry. Answers older than `ptscache_timeout` are not used.
 * With IS_PROVEN no password of that name will be checked, so an alias is verified again while LDAP is up. */
enum groups_name groups_canonical_name(struct groups *g, struct bytes login, bool is_proven, struct buffer *name_r,
                                       struct fault *why);

/* The values of one search in LDAP. */
#define GROUPS_MAX_RESULT_BYTES (4u << 20)

/* A search in LDAP; BASE and FILTER may name the user as `ldap_filter` does. */
struct groups_search {
	const char *base, *attribute, *filter;
};
/* As groups_check_source(), for WHAT, which is configured in KEY. */
bool groups_search_check(const struct config *config, const char *key, const struct groups_search *what,
                         struct fault *why);
/* Append the values that it finds to VALUES, each with a TAB behind it. A user need not have a base of their own. It
 * has a connection of its own, and blocks for at most `ldap_timeout` a step. False with WHY, whose kind is
 * FAULT_TRANSIENT only if no server has answered. */
bool groups_search(const struct config *config, const struct groups_search *what, struct bytes user,
                   struct buffer *values, struct fault *why);

struct login_message;
/* In a login process: look up the WIRE_GROUPS request M. It blocks, and uses no cache, because the frontend has one. */
bool groups_answer_frontend(struct groups *g, const struct login_message *m, struct buffer *to, struct fault *why);

#endif
