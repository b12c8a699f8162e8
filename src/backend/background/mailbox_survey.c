/* mailbox_survey.c - the keys are tagged ids. A master visits what the pass finds without waiting for its end. */
#include "mailbox_survey.h"

#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "mailbox_walk.h"
#include "view_others.h"
#include "view_scripts.h"

#define PASS_STEP_MS 10 /* in one view */
#define PASS_PAUSE_MS 20
#define PASS_RETRY_MS 200

static struct survey surveyed_mailboxes = { .job = &mailbox_survey,
	                                    .max_items = SIZE_MAX,
	                                    .lock = PTHREAD_MUTEX_INITIALIZER };

enum asked_jobs { ASK_URGENT = 1, ASK_OTHERS = 2 };

static bool mailbox_has_work(const struct survey_reader *r, mailbox_id_t id, uint32_t what, unsigned asked)
{
	struct mailbox m;
	const enum store_result result = store_view_mailbox_by_id(r->view, id, &m, NULL);
	bool has = result != STORE_OK && result != STORE_NO_MAILBOX;

	for (struct background_job *const *job = background_jobs(); result == STORE_OK && !has && *job != NULL; job++) {
		if ((*job)->has_work != NULL && (asked & ((*job)->visits_all ? ASK_OTHERS : ASK_URGENT)) != 0)
			has = (*job)->has_work(r, &m, what);
	}
	return has || survey_reader_has_failed(r);
}

static mailbox_id_t surveyed_id(struct bytes key)
{
	mailbox_id_t id;

	memcpy(&id, key.p, sizeof(id));
	return id;
}

static bool listed_mailbox_has_work(const struct survey_reader *r, struct bytes key, uint32_t what)
{
	return mailbox_has_work(r, surveyed_id(key), what, ASK_URGENT | ASK_OTHERS);
}

static mailbox_id_t next_of_all_mailboxes(const struct backend *b, struct store_view *v, mailbox_id_t after)
{
	for (size_t i = partition_of(after); i < b->stores->count; i++, after = 0) {
		const mailbox_id_t id = store_view_next_mailbox(view_numbered(v, i), untagged(after));

		if (id != 0)
			return tagged(i, id);
	}
	return 0;
}

/* A mailbox that cannot be judged is listed, so that it does not hide the work of those after it. */
static bool pass_over_mailboxes(struct task *t, uint64_t pass, enum asked_jobs asked)
{
	struct survey_reader r;
	mailbox_id_t id = 0;

	do {
		const uint64_t until_ms = clock_mono_ms() + PASS_STEP_MS;

		if (!survey_pass_lasts(&surveyed_mailboxes, pass) || !survey_reader_open(t, &r))
			return false;
		do {
			id = asked == ASK_URGENT ? store_view_next_with_attributes(r.view, id)
			                         : next_of_all_mailboxes(t->backend, r.view, id);
			if (id != 0 && mailbox_has_work(&r, id, MAILBOX_UNSEEN, asked))
				mailbox_walk_examine(id, MAILBOX_UNSEEN);
		} while (id != 0 && clock_mono_ms() < until_ms && !survey_reader_has_failed(&r));
		if (!survey_reader_close(&r) && id == 0)
			return fault_set(&t->why, FAULT_OPERATOR, "the mailboxes cannot be listed");
	} while (id != 0 && task_sleep(t, PASS_PAUSE_MS));
	return id == 0;
}

static bool read_work_basis(struct task *t)
{
	struct survey_reader r;
	uint64_t basis = 0;

	if (!survey_reader_open(t, &r))
		return false;
	for (struct background_job *const *job = background_jobs(); *job != NULL; job++) {
		if ((*job)->work_basis != NULL)
			basis = basis * 31 + (*job)->work_basis(&r);
	}
	survey_set_basis(&surveyed_mailboxes, basis);
	return survey_reader_close(&r) || fault_set(&t->why, FAULT_OPERATOR, "the global scripts cannot be read");
}

static bool survey_mailboxes(struct task *t)
{
	uint64_t pass;

	if (!read_work_basis(t))
		return false;
	if (survey_begin_pass(&surveyed_mailboxes, &pass)) {
		if (!pass_over_mailboxes(t, pass, ASK_URGENT) || !pass_over_mailboxes(t, pass, ASK_OTHERS))
			return false;
		mailbox_walk_restart(); /* the visitors' earlier findings may be obsolete */
		survey_end_pass(&surveyed_mailboxes, pass);
	}
	return survey_review(&surveyed_mailboxes, t, listed_mailbox_has_work);
}

static void load_mailbox_survey(struct backend *b)
{
	survey_load(&surveyed_mailboxes, b);
}

static void save_mailbox_survey(struct backend *b)
{
	survey_save(&surveyed_mailboxes, b);
}

struct background_job mailbox_survey = {
	.name = "mailbox-survey",
	.init = load_mailbox_survey,
	.fini = save_mailbox_survey,
	.run = survey_mailboxes,
	.retry_ms = PASS_RETRY_MS,
	.runs_on_replicas = true,
};

void mailbox_survey_note(mailbox_id_t id, uint32_t what)
{
	if (id != 0)
		survey_note(&surveyed_mailboxes, bytes_make(&id, sizeof(id)), what);
	else if ((what & STORE_CHANGE_SCRIPTS) != 0)
		background_wake(&mailbox_survey, 0);
}

void mailbox_survey_note_commit(size_t partition, const struct store_changes *changes)
{
	if (changes == NULL)
		survey_reset(&surveyed_mailboxes);
	for (size_t i = 0; changes != NULL && i < changes->n; i++) {
		const struct store_change c = changes->of[i];

		if (c.what != 0 && c.mailbox <= STORE_CHANGE_OF_SERVER)
			mailbox_survey_note(c.mailbox == STORE_CHANGE_OF_SERVER ? 0 : tagged(partition, c.mailbox),
			                    c.what);
	}
}

bool mailbox_survey_list(struct store_changes *list_r)
{
	struct map items = { 0 };
	const bool is_complete = survey_list(&surveyed_mailboxes, &items);

	*list_r = (struct store_changes){ .of = items.n > 0 ? must_calloc(items.n, sizeof(*list_r->of)) : NULL };
	MAP_EACH (item, &items)
		list_r->of[list_r->n++] = (struct store_change){ surveyed_id(item.key),
			                                         (uint32_t)(uintptr_t)item.value };
	map_fini(&items);
	return is_complete;
}

bool mailbox_survey_is_complete(void)
{
	return survey_is_complete(&surveyed_mailboxes);
}
