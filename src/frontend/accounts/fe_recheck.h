/* fe_recheck.h - notices users who were deleted, disabled or replaced in LDAP or SQL, which report no changes.
 *
 * Once in each account_cache_s, a *round* looks up the accounts that have a session at this frontend, an API token, or
 * a record in RECHECK_RECORDS. It asks about a few at a time, so logins do not queue behind it. sources_recheck()
 * records a loss in the registry. The round also ends the local sessions itself, because the directory may be down.
 * Such an account is looked up again until its loss is recorded. */
#ifndef ROOST_FRONTEND_FE_RECHECK_H
#define ROOST_FRONTEND_FE_RECHECK_H

/* Its ARG is the frontend (runner.h). It does nothing without a source. */
extern struct runner_job fe_recheck_job;

#endif
