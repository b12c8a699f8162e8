/* rule_rows.h - the scope that a subcommand of `roost rule` works on, and the rules that it prints. */
#ifndef ROOST_CLI_RULE_ROWS_H
#define ROOST_CLI_RULE_ROWS_H

#include "command.h"
#include "mail_rules.h"

/* clang-format off */
#define OPTIONS_OF_RULE_SCOPE \
	{ .name = "--site", .excludes = "--user", .help = "Use the rules of the site, which apply to all domains." }, \
	{ .name = "--domain", .value = "DOMAIN", .flags = OPTION_ONCE | OPTION_NOT_EMPTY, .excludes = "--site", \
	  .help = "Use the rules of this domain." }, \
	{ .name = "--user", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY, .excludes = "--domain", \
	  .help = "Use this user's own list of senders." }
/* clang-format on */

/* The texts are in the command's arena. */
struct rule_scope {
	enum { SCOPE_OF_ALL, SCOPE_OF_SITE, SCOPE_OF_DOMAIN, SCOPE_OF_USER } kind;
	struct bytes name;    /* SITE_SCOPE, the normalized domain, or the user's name */
	struct bytes account; /* the user's id */
};

/* Read the options of A. False with WHY: there is no such domain or user. An update then depends on its existence. */
bool rule_scope_find(const struct args *a, struct registry_txn *t, struct rule_scope *scope_r, struct fault *why);
/* The same for a DOMAIN that is not in the options. */
bool rule_scope_find_domain(const struct args *a, struct registry_txn *t, const char *domain,
                            struct rule_scope *scope_r, struct fault *why);
/* daemon_features_check() for a FEATURE whose records are rules, which the directory must also know. */
bool rule_check_feature(const struct config *config, const char *feature, const char *what, struct fault *why);
/* The same for the rules of the site and of domains. */
bool rule_check_daemons(const struct config *config, struct fault *why);

struct rule_row {
	struct rule_scope scope;
	enum sender_action action; /* SENDER_UNLISTED: VALUE is a refused kind of attachment, or a footer's domain */
	struct bytes value;
	const json_t *networks;  /* NULL: it has none */
	const char *no_effect;   /* NULL, or the reason why the rule does not work */
	const char *last_client; /* NULL, or the address from which the sender's unconfirmed mail came last */
};

/* Set ARGS, and leave the rest zero. */
struct rule_rows {
	const struct args *args;
	struct rule_row *at;
	size_t count, cap;
};

/* These copy their arguments. */
void rule_rows_add_sender(struct rule_rows *rows, const struct rule_scope *scope, struct bytes entry,
                          const struct sender_rule *rule);
void rule_rows_add_kind(struct rule_rows *rows, const struct rule_scope *scope, struct bytes kind);
/* Print the list "rules". As text, the reasons of those without effect follow the table. */
void rule_rows_print(const struct rule_rows *rows);
void rule_rows_print_warnings(const struct rule_rows *rows);

/* rule_effects.c. Both set NO_EFFECT where it applies. They ask the cluster, and ignore its failures. */

/* For the rules that need a filter which some host lacks. */
void rule_rows_check_filters(struct rule_rows *rows);
/* For allowed senders for whose mail to their rule's scope nothing has vouched. */
void rule_rows_check_senders(struct rule_rows *rows);

#endif
