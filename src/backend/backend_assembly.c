/* backend_assembly.c - lists the core's recurring work and calls, and joins them with those of the wings. */
#include "backend_assembly.h"

#include <assert.h>

#include "admins_with_mail.h"
#include "deleted_users_call.h"
#include "domain_data_call.h"
#include "forwarding_watch.h"
#include "hidden_mail.h"
#include "mailbox_survey.h"
#include "mailbox_walk.h"
#include "move_purge.h"
#include "new_filters.h"
#include "queue_copy_calls.h"
#include "quota_warnings.h"
#include "readmit_call.h"
#include "script_forecast_call.h"
#include "registry_journal.h"
#include "registry_survey.h"
#include "user_data_call.h"
#include "user_remains_sweep.h"
#include "user_usage_call.h"

/* Jobs that no other code refers to have no header. */
extern struct background_job renewal;
extern struct background_job folder_expiry;
extern struct background_job type_conversion;
extern struct background_job job_search;
extern struct background_job script_watch;
extern struct background_job domain_usage;
extern struct background_job quota_setter;
extern struct background_job site_migration;
extern struct background_job provisioner;
extern struct background_job open_renames;

static struct background_job *const core_jobs[] = {
	&mailbox_survey,   /* lists the mailboxes that a new master has to visit */
	&registry_survey,  /* lists the records that it has to compare */
	&mailbox_walk,     /* calls the visitors of the other jobs */
	&move_purge,       /* removes the copies that moves leave behind */
	&renewal,          /* parses old mail again */
	&folder_expiry,    /* empties Trash and Junk */
	&quota_warnings,   /* warns users whose quota is nearly full */
	&type_conversion,  /* repairs the types of mailboxes from Cyrus */
	&job_search,       /* finds stored jobs */
	&script_watch,     /* finds scripts that cannot run */
	&forwarding_watch, /* lists the users who forward to too many addresses */
	&hidden_mail,      /* lists the unswitched users who have received mail */
	&new_filters,      /* trains new spam filters */
	&domain_usage,     /* counts and publishes the usage of domains */
	&admins_with_mail, /* lists the administrators of domains who have mail */
	&quota_setter,     /* sets quotas from LDAP and SQL */
	&site_migration,   /* copies global scripts and metadata to the registry */
	&registry_journal, /* copies the registry to the journal */
	&provisioner,      /* creates the mailboxes of new accounts */
	&open_renames,     /* reports the outcome of interrupted renames of shared folders */
	&remains_sweep,    /* returns or discards the remains of deleted users */
	NULL,
};

static const struct call_handler *const core_calls[] = {
	domain_data_calls, user_data_calls,       user_usage_calls, deleted_users_calls,
	readmit_calls,     script_forecast_calls, queue_copy_calls, NULL,
};

static const struct backend_wing core_row = { .calls = core_calls, .jobs = core_jobs, .checks = backend_checks };

static void add_backend_row(struct backend_assembly *a, const struct backend_wing *row)
{
	for (size_t i = 0; row->calls != NULL && row->calls[i] != NULL; i++) {
		a->calls[a->call_count++] = row->calls[i];
		assert(a->call_count < BACKEND_MAX_ROWS);
	}
	for (size_t i = 0; row->jobs != NULL && row->jobs[i] != NULL; i++) {
		a->jobs[a->job_count++] = row->jobs[i];
		assert(a->job_count < BACKEND_MAX_ROWS);
	}
	for (size_t i = 0; row->checks != NULL && row->checks[i] != NULL; i++) {
		a->checks[a->check_count++] = row->checks[i];
		assert(a->check_count < BACKEND_MAX_ROWS);
	}
}

void backend_assemble(struct backend_assembly *a, const struct role_class *class,
                      const struct backend_wing *const *wings)
{
	*a = (struct backend_assembly){ .class = *class };
	a->class.checks = a->checks;
	add_backend_row(a, &core_row);
	for (size_t i = 0; wings[i] != NULL; i++)
		add_backend_row(a, wings[i]);
}
