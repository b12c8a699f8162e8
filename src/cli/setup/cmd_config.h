/* cmd_config.h - `roost config check` and `roost config convert`: all about a file, without starting a daemon. */
#ifndef ROOST_VERBS_VERB_CONFIG_H
#define ROOST_VERBS_VERB_CONFIG_H

#include "config.h"

/* A role that a file can be checked for. */
struct config_role {
	const char *name;
	void (*examine)(const struct config *c, struct fault_list *to);
	void (*examine_host)(const struct config *c, struct fault_list *to);
	const char *keys; /* a file that sets these is meant for this role */
	bool has_partitions;
};

/* ROLES ends with a NULL name. Returns the exit status. */
int verb_config(int argc, char **argv, const struct config_role *roles);
/* The row of ROLES for NAME, or NULL. */
const struct config_role *verb_config_role(const struct config_role *roles, const char *name);
/* Print all problems of C, which config_examine() has read, to standard error as VERB's. Returns their number. ROLE:
 * NULL for any. */
size_t verb_config_tell_problems(const char *verb, const struct config *c, const struct config_role *role);

#endif
