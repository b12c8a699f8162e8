/* account_ending.c - the marks are fields of the account's record, so raising them takes no further key. */
#include "account_ending.h"

#include "clock.h"

static const char *const ending_fields[] = {
	[ENDS_SESSIONS] = "sessions_ended",
	[ENDS_SUBSCRIPTIONS] = "subscriptions_ended",
	[ENDS_TOKENS] = "tokens_ended",
};

void account_raise_mark(json_t *record, const char *field)
{
	const uint64_t now_us = (uint64_t)clock_wall_us(), mark = json_get_number(record, field);

	registry_set_number(record, field, now_us > mark ? now_us : mark + 1);
}

void account_end_access(struct registry_txn *t, const struct account *a, unsigned endings)
{
	for (unsigned bit = ENDS_SESSIONS; bit <= ENDS_TOKENS; bit <<= 1) {
		if ((endings & bit) != 0)
			account_raise_mark(account_edit(t, a), ending_fields[bit]);
	}
}

uint64_t account_ending_mark(const struct account *a, enum account_ending ending)
{
	return json_get_number(a->record, ending_fields[ending]);
}
