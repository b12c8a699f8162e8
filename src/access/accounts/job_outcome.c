/* job_outcome.c - the record has no names and no reason, so a purge leaves it alone. */
#include "job_outcome.h"

#include <string.h>

static const char *const outcome_words[] = { [JOB_OUTCOME_DONE] = "done", [JOB_OUTCOME_GIVEN_UP] = "given-up" };

enum job_outcome job_outcome_read(struct registry_txn *t, struct bytes id)
{
	const char *word = registry_text(registry_get(t, JOB_OUTCOME_RECORDS, id), "outcome");

	if (strcmp(word, outcome_words[JOB_OUTCOME_DONE]) == 0)
		return JOB_OUTCOME_DONE;
	return strcmp(word, outcome_words[JOB_OUTCOME_GIVEN_UP]) == 0 ? JOB_OUTCOME_GIVEN_UP : JOB_OUTCOME_UNKNOWN;
}

void job_outcome_store(struct registry_txn *t, struct bytes id, enum job_outcome outcome)
{
	if (outcome != JOB_OUTCOME_UNKNOWN)
		registry_set_text(registry_edit(t, JOB_OUTCOME_RECORDS, id), "outcome",
		                  bytes_of(outcome_words[outcome]));
}
