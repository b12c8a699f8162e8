/* job_outcome.c - the registry keeps the key of a removed record, so the outcomes share a fixed number of records. They
 * have no names and no reason, so a purge leaves them alone. */
#include "job_outcome.h"

#include "words.h"

#define KEY_DIGITS 3

static const char *const outcome_words[] = { [JOB_OUTCOME_DONE] = "done", [JOB_OUTCOME_GIVEN_UP] = "given-up" };

static struct bytes outcomes_near(struct registry_txn *t, struct bytes id)
{
	return bytes_of(json_get_text(registry_get(t, JOB_OUTCOME_RECORDS, bytes_sub(id, 0, KEY_DIGITS)), "jobs"));
}

static struct bytes find_outcome(struct bytes outcomes, struct bytes id)
{
	struct bytes word;

	while (words_next(&outcomes, &word)) {
		if (bytes_equal(bytes_sub(word, 0, bytes_find(word, '=')), id))
			return bytes_from(word, id.n + 1);
	}
	return BYTES_NONE;
}

enum job_outcome job_outcome_read(struct registry_txn *t, struct bytes id)
{
	const struct bytes word = find_outcome(outcomes_near(t, id), id);

	if (bytes_equal_str(word, outcome_words[JOB_OUTCOME_DONE]))
		return JOB_OUTCOME_DONE;
	return bytes_equal_str(word, outcome_words[JOB_OUTCOME_GIVEN_UP]) ? JOB_OUTCOME_GIVEN_UP : JOB_OUTCOME_UNKNOWN;
}

void job_outcome_store(struct registry_txn *t, struct bytes id, enum job_outcome outcome)
{
	struct bytes earlier = outcomes_near(t, id), word;
	struct buffer jobs = { 0 };

	if (outcome == JOB_OUTCOME_UNKNOWN)
		return;
	buffer_addf(&jobs, "%.*s=%s", BYTES_FMT(id), outcome_words[outcome]);
	for (size_t count = 1; count < JOB_OUTCOMES_PER_RECORD && words_next(&earlier, &word); count++)
		buffer_addf(&jobs, " %.*s", BYTES_FMT(word));
	registry_set_text(registry_edit(t, JOB_OUTCOME_RECORDS, bytes_sub(id, 0, KEY_DIGITS)), "jobs",
	                  buffer_bytes(&jobs));
	buffer_fini(&jobs);
}
