/* fe_accounts_part.c - the row of the recurring work on accounts. */
#include "fe_accounts_part.h"

#include "account_placer.h"
#include "fe_part.h"
#include "fe_recheck.h"
#include "separation.h"

static bool begin_accounts(struct frontend *fe, struct fault *why)
{
	if (!has_login_process(fe->config))
		fe->placer = account_placer_new(fe);
	return true;
}

static void start_rechecks(struct frontend *fe)
{
	if (!is_login_process(fe->config))
		fe_recheck_start(fe);
}

static void stop_accounts(struct frontend *fe)
{
	fe_recheck_stop();
	account_placer_stop(fe->placer);
}

static void close_accounts(struct frontend *fe)
{
	account_placer_free(&fe->placer);
}

const struct fe_part fe_accounts_part = {
	.processes = FE_IN_BOTH,
	FE_NEEDS(&fe_sources_part),
	.begin = begin_accounts,
	.started = start_rechecks,
	.stop = stop_accounts,
	.close = close_accounts,
};
