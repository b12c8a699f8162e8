/* confirmed_time.c - the record is { "time_us": N }. The time also serves as the number of the confirmation. */
#include "confirmed_time.h"

#include "clock.h"
#include "registry.h"
#include "time_trust.h"

#define CONFIRMED_RECORD BYTES_LIT("confirmed")

void confirmed_time_set(struct registry_txn *t)
{
	registry_set_number(registry_edit(t, CLOCK_RECORDS, CONFIRMED_RECORD), "time_us", (uint64_t)clock_wall_us());
}

static void apply_confirmed_time(void *arg, struct bytes name)
{
	struct registry_txn *t = registry_read();
	const uint64_t time_us = json_get_number(registry_get(t, CLOCK_RECORDS, CONFIRMED_RECORD), "time_us");

	(void)arg;
	(void)name;
	registry_end(&t);
	if (time_us != 0)
		time_trust_confirm(time_us, (int64_t)(time_us / 1000000));
}

void confirmed_time_watch(void)
{
	registry_watch(CLOCK_RECORDS, apply_confirmed_time, NULL);
}
