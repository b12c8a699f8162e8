/* background_rows.c - the table of all recurring work of a backend (background.h). */
#include "mailbox_survey.h"
#include "mailbox_walk.h"
#include "move_purge.h"
#include "quota_warnings.h"
#include "registry_journal.h"
#include "registry_survey.h"
#include "user_remains_sweep.h"

/* Jobs that no other code refers to have no header. */
extern struct background_job renewal;
extern struct background_job upload_expiry;
extern struct background_job folder_expiry;
extern struct background_job type_conversion;
extern struct background_job push_search;
extern struct background_job job_search;
extern struct background_job leaver_count;
extern struct background_job meeting_sweep;
extern struct background_job script_watch;
extern struct background_job domain_usage;
extern struct background_job quota_setter;
extern struct background_job site_migration;
extern struct background_job provisioner;

struct background_job *const background_rows[] = {
	&mailbox_survey,   /* lists the mailboxes that a new master has to visit */
	&registry_survey,  /* lists the records that it has to compare */
	&mailbox_walk,     /* calls the visitors of the other jobs */
	&move_purge,       /* removes the copies that moves leave behind */
	&renewal,          /* parses old mail again */
	&upload_expiry,    /* deletes old JMAP uploads */
	&folder_expiry,    /* empties Trash and Junk */
	&quota_warnings,   /* warns users whose quota is nearly full */
	&type_conversion,  /* repairs the types of mailboxes from Cyrus */
	&push_search,      /* finds push subscriptions */
	&job_search,       /* finds stored jobs */
	&leaver_count,     /* summarizes the deleted users for the next job */
	&meeting_sweep,    /* lets meetings follow deleted users and calendars */
	&script_watch,     /* finds scripts that cannot run */
	&domain_usage,     /* counts and publishes the usage of domains */
	&quota_setter,     /* sets quotas from LDAP and SQL */
	&site_migration,   /* copies global scripts and metadata to the registry */
	&registry_journal, /* copies the registry to the journal */
	&provisioner,      /* creates the mailboxes of new accounts */
	&remains_sweep,    /* returns or discards the remains of deleted users */
	NULL,
};
