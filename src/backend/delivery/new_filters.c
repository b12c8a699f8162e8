/* new_filters.c - sends the chosen lessons (lesson_choice.h) to the filters whose records (filter_state.h) do not list
 * this server.
 *
 * A filter itself records the end of its training, so a master stores nothing. After a failover or a failure the
 * training begins again, and Rspamd ignores the messages that it knows.
 *
 * A frontend can always claim that its filter is empty, and that yields only reported mail. Kept mail also needs a time
 * that no frontend can write: when its host has joined, or when the site was restored. It is mail from before that
 * time, and is sent only shortly after it, so repeated claims gain next to nothing. */
#include "new_filters.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "alloc.h"
#include "clock.h"
#include "filter_state.h"
#include "json.h"
#include "json_get.h"
#include "lesson_choice.h"
#include "log.h"
#include "outbox_private.h"
#include "registry.h"
#include "role.h"
#include "roster_query.h"
#include "storage_adoption.h"

#define NEW_HOST_S (2 * 3600)
#define LESSON_PAUSE_MS 100
#define TRAINING_RETRY_MS 10000
#define LESSON_RETRY_MS 1000
#define MAX_SKIPPED_LESSONS 5
/* A frontend that keeps asking, or keeps failing, waits twice as long each time. */
#define PROMPT_TRAININGS 4
#define MAX_TRAINING_PAUSE_MS (3600 * 1000)
#define TRAININGS_FORGOTTEN_MS (6 * 3600 * 1000)

struct pupil {
	const char *frontend, *filter_id;
	int64_t kept_before; /* as for lesson_choice_make() */
	bool is_ready, is_learning;
	size_t taught, skipped;
};

struct pupil_list {
	const struct backend *backend;
	struct registry_txn *txn;
	struct arena arena;
	struct pupil *at;
	size_t count, cap;
};

struct training_history {
	char *trained_id; /* until the frontend's record shows the end of that training; else NULL */
	unsigned count;
	uint64_t began_ms;
};

static struct map training_histories; /* by frontend */
static atomic_bool was_training_on;   /* in the last run */

static bool is_filter_mail(const struct backend *b, const char *choice)
{
	return bytes_equal_str(bytes_of(config_string(b->cfg, "spam_new_filter_mail")), choice);
}

/* This server's name as filters store it. */
static const char *trainer_name(const struct backend *b, struct arena *a)
{
	char *name = arena_str(a, bytes_of(b->server));

	for (char *p = name; *p != '\0'; p++)
		*p = ascii_is_alnum((uint8_t)*p) || *p == '.' || *p == '-' ? (char)ascii_lower((uint8_t)*p) : '_';
	return name;
}

/* False: the plan has a host for FRONTEND that has yet to join. *JOINED_R is 0 if the time is unknown. */
static bool has_pupil_joined(struct pupil_list *list, const char *frontend, uint64_t *joined_r)
{
	const json_t *plan = registry_peek(list->txn, SITE_RECORDS, BYTES_LIT(SITE_HOSTS_RECORD)), *host, *report;
	size_t i;

	*joined_r = 0;
	json_array_foreach (json_object_get(plan, "hosts"), i, host) {
		if (!bytes_equal_str(json_get_bytes(host, "frontend"), frontend))
			continue;
		report = registry_peek(list->txn, HOST_RECORDS,
		                       bytes_of(arena_printf(&list->arena, "%" PRIu64, json_get_number(host, "id"))));
		if (!bytes_equal(json_get_bytes(report, "key"), json_get_bytes(host, "key")))
			return false;
		*joined_r = json_get_number(report, "joined");
	}
	return true;
}

static int64_t kept_mail_limit(const struct pupil_list *list, uint64_t joined)
{
	const uint64_t now = (uint64_t)clock_wall_s(), restored = adoption_restored_at(adoption_record(list->txn));
	const uint64_t since = MAX(joined, restored);

	return is_filter_mail(list->backend, "kept") && since > now - NEW_HOST_S && since < now + NEW_HOST_S
	               ? (int64_t)since
	               : 0;
}

static bool add_pupil(void *arg, struct bytes name, const json_t *record)
{
	struct pupil_list *list = arg;
	struct roster *roster = list->backend->role->roster;
	const json_t *tokens = registry_peek(list->txn, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD));
	const char *frontend = arena_str(&list->arena, name);
	const struct bytes id = json_get_bytes(record, "id");
	struct services at;
	uint64_t joined;
	bool has_joined;

	if (!filter_state_is_word(id) || json_get_flag(record, "kept") || json_get_text(tokens, frontend)[0] == '\0' ||
	    bytes_has_word(json_get_bytes(record, "trained_by"), bytes_of(trainer_name(list->backend, &list->arena))) ||
	    !roster_may_have(roster, bytes_of(arena_printf(&list->arena, "/%s", frontend))))
		return true;
	has_joined = has_pupil_joined(list, frontend, &joined);
	list->at = must_grow(list->at, list->count, &list->cap, sizeof(*list->at));
	list->at[list->count++] = (struct pupil){ .frontend = frontend,
		                                  .filter_id = arena_str(&list->arena, id),
		                                  .kept_before = kept_mail_limit(list, joined),
		                                  .is_ready = has_joined && roster_frontend_is_up(roster, name, &at) };
	return true;
}

static void find_pupils(const struct backend *b, struct pupil_list *list_r)
{
	*list_r = (struct pupil_list){ .backend = b, .txn = registry_read() };
	if (!is_filter_mail(b, "none"))
		registry_list(list_r->txn, FILTER_RECORDS, BYTES_NONE, BYTES_NONE, add_pupil, list_r);
	registry_end(&list_r->txn);
}

static void pupil_list_fini(struct pupil_list *list)
{
	free(list->at);
	arena_fini(&list->arena);
}

void new_filters_status_json(struct backend *b, struct buffer *to)
{
	struct buffer names = { 0 };
	struct pupil_list list;

	if (!backend_may_serve(b))
		return;
	find_pupils(b, &list);
	for (size_t i = 0; i < list.count; i++) {
		if (list.at[i].is_ready)
			buffer_addf(&names, "%s%s", names.n > 0 ? " " : "", list.at[i].frontend);
	}
	if (names.n > 0)
		json_key_string(to, "learning_filters", buffer_bytes(&names));
	buffer_fini(&names);
	pupil_list_fini(&list);
}

struct training_run {
	struct task *task;
	struct pupil_list pupils;
	struct fault failure; /* of the last filter that has failed */
	bool has_failure;
};

static struct training_history *history_of_pupil(const struct pupil *p)
{
	struct training_history *h = map_get(&training_histories, bytes_of(p->frontend));

	if (h == NULL)
		(void)map_put(&training_histories, bytes_of(p->frontend), h = must_calloc(1, sizeof(*h)));
	if (clock_mono_ms() > h->began_ms + TRAININGS_FORGOTTEN_MS)
		h->count = 0;
	return h;
}

static bool is_training_due(const struct training_history *h)
{
	return h->count < PROMPT_TRAININGS ||
	       clock_mono_ms() >= h->began_ms + MIN((uint64_t)TRAINING_RETRY_MS << MIN(h->count - PROMPT_TRAININGS, 16),
	                                            MAX_TRAINING_PAUSE_MS);
}

static bool is_training_cancelled(void *task)
{
	return !task_may_continue(task);
}

static enum attempt send_to_pupil(struct training_run *run, const struct pupil *p, struct filter_request request)
{
	request.is_cancelled = is_training_cancelled;
	request.arg = run->task;
	return outbox_send_to_filter(run->task->backend, p->frontend, &request, &run->failure);
}

/* KIND is "begin" or "end". A failure ends P's part in this run. */
static bool send_training_mark(struct training_run *run, struct pupil *p, const char *kind)
{
	const struct filter_request request = {
		.kind = kind,
		.filter_id = p->filter_id,
		.body = bytes_of(trainer_name(run->task->backend, &run->pupils.arena)),
	};

	p->is_learning = send_to_pupil(run, p, request) == ATTEMPT_DONE;
	run->has_failure |= !p->is_learning;
	return p->is_learning;
}

/* A message on which a working filter fails twice is left out, because it would prevent the training for ever. */
static void teach_pupil(struct training_run *run, struct pupil *p, const struct chosen_lesson *lesson,
                        struct bytes text)
{
	const struct filter_request request = { .kind = lesson->is_spam ? "spam" : "ham",
		                                .order = (uint64_t)lesson->savedate << 32,
		                                .body = text };

	if (lesson->is_kept && lesson->savedate >= p->kept_before)
		return;
	for (int attempts = 0; attempts < 2; attempts++) {
		if (send_to_pupil(run, p, request) == ATTEMPT_DONE) {
			p->taught++;
			return;
		}
		if (!task_sleep(run->task, LESSON_RETRY_MS) || !send_training_mark(run, p, "begin"))
			return;
	}
	if (++p->skipped > MAX_SKIPPED_LESSONS) {
		p->is_learning = false;
		run->has_failure = true;
	}
}

static bool is_any_pupil_learning(const struct pupil_list *list)
{
	for (size_t i = 0; i < list->count; i++) {
		if (list->at[i].is_learning)
			return true;
	}
	return false;
}

static bool teach_chosen_lessons(struct training_run *run, const struct lesson_choice *choice)
{
	struct buffer text = { 0 };
	bool ok = true;

	for (size_t i = 0; ok && i < choice->count && is_any_pupil_learning(&run->pupils); i++) {
		buffer_clear(&text);
		ok = lesson_choice_read(run->task, &choice->lessons[i], BODY_ALL, &text);
		for (size_t k = 0; text.n > 0 && k < run->pupils.count; k++) {
			if (run->pupils.at[k].is_learning)
				teach_pupil(run, &run->pupils.at[k], &choice->lessons[i], buffer_bytes(&text));
		}
		ok = ok && task_sleep(run->task, LESSON_PAUSE_MS);
	}
	buffer_fini(&text);
	return ok;
}

static bool is_pupil_trained(const struct pupil *p)
{
	return bytes_equal_str(bytes_of(history_of_pupil(p)->trained_id), p->filter_id);
}

static void forget_confirmed_trainings(const struct pupil_list *list)
{
	MAP_EACH (entry, &training_histories) {
		struct training_history *h = entry.value;
		bool is_pupil = false;

		for (size_t i = 0; i < list->count; i++)
			is_pupil = is_pupil || bytes_equal_str(entry.key, list->at[i].frontend);
		if (!is_pupil) {
			free(h->trained_id);
			h->trained_id = NULL;
		}
	}
}

static void begin_training(struct training_run *run, struct pupil *p)
{
	struct training_history *h = history_of_pupil(p);

	if (!p->is_ready || is_pupil_trained(p))
		return;
	if (!is_training_due(h)) {
		(void)fault_set(&run->failure, FAULT_TRANSIENT, "%s: its training has begun %u times, and now pauses",
		                p->frontend, h->count);
		run->has_failure = true;
	} else if (send_training_mark(run, p, "begin")) {
		h->count++;
		h->began_ms = clock_mono_ms();
		log_event(LOG_INFO, "outbox.training.began", LOG_STR("frontend", p->frontend));
	}
}

static void end_training(struct training_run *run, struct pupil *p)
{
	struct training_history *h = history_of_pupil(p);

	if (!p->is_learning || !send_training_mark(run, p, "end"))
		return;
	free(h->trained_id);
	h->trained_id = must_strdup(p->filter_id);
	log_event(LOG_INFO, "outbox.training.ended", LOG_STR("frontend", p->frontend), LOG_U64("count", p->taught));
}

static void report_training_failure(const struct training_run *run)
{
	outbox_note_learning(run->task->backend->outbox, LEARNER_NEW_FILTERS,
	                     run->has_failure && task_may_continue(run->task) ? &run->failure : NULL);
}

static bool train_new_filters(struct task *t)
{
	struct training_run run = { .task = t };
	struct lesson_choice choice = { 0 };
	int64_t kept_before = 0;
	bool is_done = true;

	was_training_on = !is_filter_mail(t->backend, "none");
	find_pupils(t->backend, &run.pupils);
	forget_confirmed_trainings(&run.pupils);
	for (size_t i = 0; i < run.pupils.count; i++) {
		begin_training(&run, &run.pupils.at[i]);
		if (run.pupils.at[i].is_learning)
			kept_before = MAX(kept_before, run.pupils.at[i].kept_before);
	}
	report_training_failure(&run);
	if (is_any_pupil_learning(&run.pupils) && lesson_choice_make(t, kept_before, &choice) &&
	    teach_chosen_lessons(&run, &choice)) {
		for (size_t i = 0; i < run.pupils.count; i++)
			end_training(&run, &run.pupils.at[i]);
	}
	for (size_t i = 0; i < run.pupils.count; i++)
		is_done = is_done && is_pupil_trained(&run.pupils.at[i]);
	report_training_failure(&run);
	free(choice.lessons);
	pupil_list_fini(&run.pupils);
	return is_done;
}

/* A reload may have turned the training on. */
static uint64_t new_filters_interval_ms(const struct backend *b)
{
	return background_term() != 0 && !was_training_on && !is_filter_mail(b, "none") ? TRAINING_RETRY_MS : 0;
}

struct background_job new_filters = {
	.name = "new-filters",
	.run = train_new_filters,
	.retry_ms = TRAINING_RETRY_MS,
	.on_new_term = true,
	.on_records = FILTER_RECORDS,
	.interval_ms = new_filters_interval_ms,
};
