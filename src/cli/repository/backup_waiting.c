/* backup_waiting.c - the reports arrive on the threads of transfers, about once a minute. */
#include "backup_waiting.h"

#include "backup_round.h"
#include "log.h"
#include "object_store.h"
#include "registry_remote.h"

static const struct config *waiting_config;
static const json_t *waiting_job;

static bool record_waiting_run(void *text, struct registry_txn *t, struct fault *why)
{
	if (backup_run_is_current(t, waiting_job))
		(void)json_object_set_new(registry_edit(t, BACKUP_RUN_RECORDS,
		                                        bytes_of(json_get_text(waiting_job, "server"))),
		                          "waiting", backup_record_text(text));
	return true;
}

static void report_waiting_job(const struct fault *what)
{
	struct fault report = *what, ignored;

	log_set_level(LOG_WARNING); /* other warnings of this process would repeat the daemon's */
	log_event(LOG_WARNING, "backup.run.waiting", LOG_FAULT(what));
	log_set_level(LOG_ERROR);
	if (json_object_get(waiting_job, "server") != NULL && json_object_get(waiting_job, "test") == NULL)
		(void)registry_remote_note(waiting_config, record_waiting_run, report.what, &ignored);
}

void backup_waiting_report(const struct config *c, const json_t *job)
{
	waiting_config = c;
	waiting_job = job;
	object_store_report_waiting(report_waiting_job);
}
