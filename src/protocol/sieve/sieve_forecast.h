/* sieve_forecast.h - finds the commands and tests of a script that will fail or have no effect at a delivery, without a
 * message. Pure: the host answers the same questions as in a run. */
#ifndef ROOST_SIEVE_SIEVE_FORECAST_H
#define ROOST_SIEVE_SIEVE_FORECAST_H

#include "sieve.h"

enum sieve_filing { SIEVE_FILING_WORKS, SIEVE_FILING_NO_MAILBOX, SIEVE_FILING_NO_RIGHT };

struct sieve_forecast {
	const struct sieve_input *input; /* its address, options, host and argument are used; the host is complete */
	/* What would become of ACTION, which is a SIEVE_FILE. It receives the input's argument. */
	enum sieve_filing (*try_filing)(void *arg, const struct sieve_action *action);
	bool creates_mailboxes; /* also without :create */
	bool has_mta, allows_forwarding;
	/* Receives each finding once: "NAME: line 3: ...". TEXT is borrowed. */
	void (*found)(void *found_arg, const char *text);
	void *found_arg;
};

/* Examine the user's script NAME and those that it includes. Rules that can never run are ignored, and so are the
 * errors that sieve_check() finds. A limit counts as exceeded only by actions that follow each other without a
 * condition. */
void sieve_forecast(const struct sieve_forecast *f, struct bytes name);

#endif
