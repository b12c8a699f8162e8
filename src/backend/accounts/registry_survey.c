/* registry_survey.c - a key is noted when either side changes it, and a pass reads both sides. */
#include "registry_survey.h"

#include "registry.h"
#include "registry_backup.h"
#include "registry_journal.h"
#include "store_records.h"

#define MAX_SURVEYED_KEYS 200000
#define SURVEY_STEP_BYTES (128u << 10)
#define SURVEY_PAUSE_MS 10

static struct survey surveyed_records = { .job = &registry_survey,
	                                  .max_items = MAX_SURVEYED_KEYS,
	                                  .lock = PTHREAD_MUTEX_INITIALIZER };

void registry_survey_note(struct bytes key)
{
	survey_note(&surveyed_records, key, 1);
}

static void note_surveyed_keys(struct bytes lines)
{
	while (lines.n > 0) {
		const struct bytes key = bytes_cut(&lines, '\n');

		if (!bytes_starts(key, BYTES_LIT(REMAINS_USER)))
			registry_survey_note(key);
	}
}

void registry_survey_note_commit(const struct store_changes *changes)
{
	if (changes == NULL)
		survey_reset(&surveyed_records);
	else
		note_surveyed_keys(buffer_bytes(&changes->records));
}

bool registry_survey_list(struct map *to)
{
	return survey_list(&surveyed_records, to);
}

static bool record_has_work(const struct survey_reader *r, struct bytes key, uint32_t bits)
{
	return registry_backup_is_newer(r->view, r->registry, key) || registry_journal_has_work(r, key);
}

struct record_pass {
	struct buffer last; /* of the registry's keys */
	bool has_read_registry;
	unsigned bucket; /* the journal's next one */
};

/* Returns whether more follows. */
static bool advance_record_pass(const struct survey_reader *r, struct record_pass *p)
{
	struct buffer text = { 0 };
	struct registry_line line;
	bool has_more = true;

	if (p->has_read_registry) {
		has_more = registry_backup_list_newer(r->view, r->registry, &p->bucket, &text);
		note_surveyed_keys(buffer_bytes(&text));
	} else {
		p->has_read_registry = !registry_export(r->registry, BYTES_NONE, buffer_bytes(&p->last),
		                                        SURVEY_STEP_BYTES, &text, &p->last);
		for (struct bytes lines = buffer_bytes(&text); registry_batch_next(&lines, &line);) {
			if (registry_journal_has_work(r, line.key))
				registry_survey_note(line.key);
		}
	}
	buffer_fini(&text);
	return has_more;
}

static bool pass_over_records(struct task *t, uint64_t pass)
{
	struct record_pass p = { 0 };
	struct survey_reader r;
	bool has_more = true, ok = true;

	while (ok && has_more && survey_pass_lasts(&surveyed_records, pass) && survey_reader_open(t, &r)) {
		has_more = advance_record_pass(&r, &p);
		ok = (survey_reader_close(&r) || fault_set(&t->why, FAULT_OPERATOR, "a record cannot be read")) &&
		     (!has_more || task_sleep(t, SURVEY_PAUSE_MS));
	}
	buffer_fini(&p.last);
	return ok && !has_more;
}

static bool survey_records(struct task *t)
{
	uint64_t pass;

	if (survey_begin_pass(&surveyed_records, &pass)) {
		if (!pass_over_records(t, pass))
			return false;
		survey_end_pass(&surveyed_records, pass);
	}
	return survey_review(&surveyed_records, t, record_has_work);
}

static void load_registry_survey(struct backend *b)
{
	survey_load(&surveyed_records, b);
}

static void save_registry_survey(struct backend *b)
{
	survey_save(&surveyed_records, b);
}

struct background_job registry_survey = {
	.name = "registry-survey",
	.init = load_registry_survey,
	.fini = save_registry_survey,
	.run = survey_records,
	.runs_on_replicas = true,
};
