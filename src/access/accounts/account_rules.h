/* account_rules.h - an account's out-of-office reply and forwarding, which apply beside the user's Sieve script
 * (docs/reference/sieve.md). Any thread. */
#ifndef ROOST_ACCOUNTS_ACCOUNT_RULES_H
#define ROOST_ACCOUNTS_ACCOUNT_RULES_H

#include "account.h"

#define MAX_VACATION_SUBJECT 500 /* bytes */
#define MAX_VACATION_TEXT 8192
#define MAX_VACATION_HTML 32768
#define MAX_FORWARD_ADDRESSES 10

struct vacation {
	bool is_enabled;
	const char *subject; /* empty: it is derived from the message */
	const char *text;
	const char *html;       /* an alternative to TEXT; may be empty */
	bool is_text_generated; /* the user has given none, or only HTML */
	uint64_t start, end;    /* seconds since 1970, or 0. END is not included */
};

struct forwarding {
	const char *addresses[MAX_FORWARD_ADDRESSES];
	size_t count; /* 0: it is off */
	bool keeps_copy;
};

/* RECORD may be NULL. The strings are borrowed from it. */
struct vacation vacation_from_record(const json_t *record);
struct forwarding forwarding_from_record(const json_t *record);
/* The strings may be those of RECORD. */
void vacation_to_record(const struct vacation *v, json_t *record);
void forwarding_to_record(const struct forwarding *f, json_t *record);

/* In any letter case. */
bool forwarding_has_address(const struct forwarding *f, const char *address);

/* It ignores line ends and the spaces around a text, which a form in a browser may change. */
bool vacation_is_same_text(struct bytes a, struct bytes b);
/* Replace the text. If that changes it, the HTML is dropped, because it would still have the old message. */
void vacation_set_text(struct vacation *v, const char *text);

/* Whether mail that arrives at NOW is answered. */
bool vacation_is_active(const struct vacation *v, uint64_t now);
/* False with WHY: V must not be stored at NOW. */
bool vacation_check(const struct vacation *v, uint64_t now, struct fault *why);

#endif
