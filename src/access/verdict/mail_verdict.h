/* mail_verdict.h - the one function that decides whether a recipient gets a message, gets it as spam, or refuses it,
 * and why (docs/reference/spam.md). The frontend asks it at the port, the backend at the delivery, and `roost rule
 * test` about a message that has not been sent. Any thread. */
#ifndef ROOST_VERDICT_MAIL_VERDICT_H
#define ROOST_VERDICT_MAIL_VERDICT_H

#include "mail_rules.h"
#include "map.h"
#include "message_facts.h"

enum mail_outcome { MAIL_ACCEPTED, MAIL_JUNK, MAIL_REFUSED };

/* The texts are borrowed. Each may be empty. */
struct mail_recipient {
	struct bytes user;    /* the name of an account */
	struct bytes folder;  /* or the internal name of a shared folder; with neither, the mail leaves the site */
	struct bytes address; /* that the sender has used, if it is the site's */
};

/* One rule. It is absent if VALUE is empty. */
struct cited_rule {
	bool is_of_user;
	struct bytes owner; /* that user's name, or a scope */
	struct bytes value; /* the sender, or the kind of attachment */
};

/* The texts last as long as the judge's arena, its facts and the recipient. */
struct mail_verdict {
	enum mail_outcome outcome;
	enum mail_reason reason;
	struct cited_rule rule;      /* the one that has decided */
	struct cited_rule unvouched; /* it would have allowed the author, had anything vouched for the message */
	struct bytes detail;         /* the extension, the virus, or the network that has vouched */
	bool is_too_late;            /* it is spam only because it could not be refused */
	bool is_unforwarded;         /* it is spam for an outside address, which therefore gets nothing */
};

/* Judges one message. Set the first three members, and leave the rest zero. It must not move. */
struct mail_judge {
	const struct config *config;
	const struct message_facts *facts;
	struct arena *arena;

	struct map *scopes; /* each scope's result, which all its recipients share */
};

struct mail_verdict mail_verdict_decide(struct mail_judge *judge, struct registry_txn *t,
                                        const struct mail_recipient *recipient);
/* SMTP has one answer for all recipients. If the message is accepted all the same, this turns a refusal into spam. */
void mail_verdict_keep(struct mail_verdict *v);

/* V is for an outside address of an alias, which forwards no spam. An alias without a mailbox refuses it. */
void mail_verdict_for_forwarding(struct mail_verdict *v, bool has_mailbox);

/* verdict_text.c */

const char *mail_outcome_name(enum mail_outcome outcome);
/* "site", "user" or a domain. Empty if RULE is absent. */
struct bytes cited_rule_scope(const struct cited_rule *rule);
/* The outcome and its reason as a sentence without a period, in A. It may contain a stranger's text. */
struct bytes mail_verdict_sentence(const struct mail_verdict *v, struct arena *a);

#endif
