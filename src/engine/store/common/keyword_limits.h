/* keyword_limits.h - the reasons of the limits on keywords, for which JMAP has an error of its own. Pure. */
#ifndef ROOST_STORE_KEYWORD_LIMITS_H
#define ROOST_STORE_KEYWORD_LIMITS_H

enum keyword_limit {
	KEYWORD_LIMIT_OF_MAILBOX,
	KEYWORD_LIMIT_OF_SLOTS,
	KEYWORD_LIMIT_OF_LEVEL,
	KEYWORD_LIMIT_OF_SETS,
	KEYWORD_LIMIT_OF_ACCOUNT,
};

/* The static reason for a struct limit_hit. */
const char *keyword_limit_reason(enum keyword_limit limit);
/* Whether REASON, which may be NULL, is a result of that function. */
bool is_keyword_limit_reason(const char *reason);

#endif
