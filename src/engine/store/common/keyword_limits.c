/* keyword_limits.c - the reasons are recognized by their addresses, so they can be reworded. */
#include "keyword_limits.h"

#include <stddef.h>

static const char *const keyword_limit_reasons[] = {
	[KEYWORD_LIMIT_OF_MAILBOX] = "the mailbox has too many keywords",
	[KEYWORD_LIMIT_OF_SLOTS] = "the mailbox and its expunged messages have too many keywords",
	[KEYWORD_LIMIT_OF_LEVEL] =
		"the mailbox has too many keywords for the server's format level; upgrade all its members",
	[KEYWORD_LIMIT_OF_SETS] = "the combinations of keywords in the mailbox need too many bytes",
	[KEYWORD_LIMIT_OF_ACCOUNT] = "the account's combinations of keywords have too many bytes",
};

const char *keyword_limit_reason(enum keyword_limit limit)
{
	return keyword_limit_reasons[limit];
}

bool is_keyword_limit_reason(const char *reason)
{
	for (size_t i = 0; i < sizeof(keyword_limit_reasons) / sizeof(keyword_limit_reasons[0]); i++) {
		if (reason == keyword_limit_reasons[i])
			return true;
	}
	return false;
}
