/* fe_accounts_part.c - the row of the recurring work on accounts. */
#include "fe_accounts_part.h"

#include "account_placer.h"
#include "fe_part.h"
#include "fe_recheck.h"

const struct fe_part fe_accounts_part = {
	.processes = FE_IN_BOTH,
	FE_NEEDS(&fe_sources_part),
	FE_JOBS(&account_placer_job, &fe_recheck_job),
};
