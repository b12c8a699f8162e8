/* site_move.h - `roost setup move`, which gives a site's own names and senders another of its domains
 * (docs/domains.md). The rules of setup_private.h apply. */
#ifndef ROOST_CLI_SETUP_SITE_MOVE_H
#define ROOST_CLI_SETUP_SITE_MOVE_H

#include "setup_private.h"

/* What the operator has typed. */
struct site_move_request {
	const char *domain;
	const char *public_name;    /* NULL: the present one, moved into DOMAIN */
	const char *dropped_domain; /* NULL: the earlier names stay */
	bool is_forced;
};

/* The names of the site after the move. */
struct site_move_target {
	const char *domain, *public_name;
	const char *outside_names[SETUP_LIST_MAX]; /* of each host of the plan */
	const char *mx_names;                      /* words */
	const char *former_names;                  /* words: the value of former_mx_hosts */
};

/* site_move_names.c */

/* Choose the names for the plan in S, which is not changed. */
bool site_move_choose_names(struct setup *s, const struct site_move_request *r, struct site_move_target *t_r,
                            struct fault *why);
/* Whether the plan has T's names and domain already. */
bool site_move_is_complete(struct setup *s, const struct site_move_target *t);
/* Give the plan in S the names of T. */
void site_move_set_names(struct setup *s, const struct site_move_target *t);

/* site_move_checks.c */

/* Whether all hosts can follow, and the site could sign and receive mail as T. It prints what is missing. */
bool site_move_check(struct setup *s, const struct site_move_request *r, const struct site_move_target *t,
                     struct fault *why);
/* Whether the site can do without its names in DOMAIN. It prints the records that still have them. */
bool site_move_check_drop(struct setup *s, const struct site_move_request *r, const char *domain, struct fault *why);
/* Whether one of the site's public certificates has NAME. */
bool site_move_has_certificate(struct setup *s, const char *name);

/* site_move_advice.c */

/* Print the command that gets a public certificate for T. */
void site_move_print_certbot(const struct site_move_target *t);
/* Print the result of the move, and what only people can do. DROPPED is a domain, or NULL. */
void site_move_print_advice(struct setup *s, const struct site_move_target *t, const char *dropped);

/* site_move_steps.c: OPTIONS has only what the command line sets. */

bool site_move(const struct setup *options, const struct site_move_request *r, struct fault *why);

#endif
