/* move_jobs.c - one connection to the mupdate server, which is asked for the next moves whenever others are over. */
#include "move_jobs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "alloc.h"
#include "clock.h"
#include "command.h"
#include "job_note.h"
#include "job_watch.h"
#include "kept_mail.h"
#include "location.h"
#include "names.h"
#include "option_words.h"
#include "registry_remote.h"

#define TELL_MS 2000        /* between two lines about one that is under way */
#define STEPS_PER_MOVE 1000 /* in the progress of a command */
#define ROUNDS_MOST 5       /* of a drain: meanwhile somebody may have got new mailboxes there */

struct move_visit {
	struct job_watch watch;
	struct fault *why;

	struct move_wishes *wishes;
	size_t next, running, at_once, failed;

	const char *cancelled; /* the root; or NULL */
	struct buffer id;      /* its job's */
};

/* TEXT with the first ROOT in it decoded to UTF-8. The caller frees it. */
static char *decode_root_in(struct bytes text, const char *root)
{
	const size_t at = bytes_search(text, bytes_of(root));
	struct buffer decoded = { 0 };
	char *result;

	buffer_add(&decoded, bytes_sub(text, 0, at));
	if (at < text.n) {
		names_mutf7_to_utf8(bytes_of(root), &decoded);
		buffer_add(&decoded, bytes_from(text, at + strlen(root)));
	}
	result = bytes_to_str(buffer_bytes(&decoded));
	buffer_fini(&decoded);
	return result;
}

void move_wishes_add(struct move_wishes *w, const char *root, const char *source, const char *target)
{
	w->at = must_grow(w->at, w->count, &w->room, sizeof(*w->at));
	w->at[w->count++] = (struct move_wish){ .root = must_strdup(root),
		                                .label = decode_root_in(bytes_of(root), root),
		                                .source = source == NULL ? NULL : must_strdup(source),
		                                .target = must_strdup(target) };
}

void move_wishes_fini(struct move_wishes *w)
{
	for (size_t i = 0; i < w->count; i++) {
		free(w->at[i].root);
		free(w->at[i].label);
		free(w->at[i].source);
		free(w->at[i].target);
		free(w->at[i].failure);
		free(w->at[i].damaged);
		free(w->at[i].job);
		free(w->at[i].early_end);
	}
	free(w->at);
}

char *move_job_progress(const struct user_job_line *job)
{
	const double mb = 1048576;
	const char *separator = job->note.n > 0 ? "; " : "";

	if (job->total == 0)
		return must_printf("begun%s%.*s", separator, BYTES_FMT(job->note));
	return must_printf("%.1f of %.1f MB copied%s%.*s", (double)job->copied / mb, (double)job->total / mb, separator,
	                   BYTES_FMT(job->note));
}

char *move_job_target(const struct user_job_line *job)
{
	struct bytes partition = option_words_find(job->options, "partition");

	/* After a move to another server the directory names a partition that nobody may have asked for. */
	if (partition.n == 0 || (job->is_moved && !bytes_equal(job->source, job->target)))
		return bytes_to_str(job->target);
	return must_printf("%.*s!%.*s", BYTES_FMT(job->target), BYTES_FMT(partition));
}

static void begin_more(struct move_visit *v);

/* The size of a move is unknown until it has begun, so all moves count the same. The last step is the commit. */
static void report_progress(const struct move_visit *v)
{
	uint64_t done = 0;

	for (const struct move_wish *w = v->wishes->at; w < v->wishes->at + v->next; w++) {
		if (w->state == MOVE_OVER)
			done += STEPS_PER_MOVE;
		else if (w->total > 0)
			done += (w->copied < w->total ? w->copied : w->total) * (STEPS_PER_MOVE - 1) / w->total;
	}
	command_progress(done, v->wishes->count * STEPS_PER_MOVE);
}

/* W's source has nothing of it any more: it was moved, or deleted, since somebody looked. */
static void pass_over(struct move_visit *v, struct move_wish *w)
{
	w->state = MOVE_OVER;
	v->running--;
	begin_more(v);
}

static void report_damaged_move(struct move_visit *v, const struct move_wish *w)
{
	struct fault why;

	if (v->wishes->count > 1 && !v->wishes->is_quiet)
		printer_text(v->wishes->out, "%s has damaged messages: %s\n", w->label, w->damaged);
	(void)fault_set(
		&why, FAULT_OPERATOR,
		"messages without a good copy were moved with their damage: %s; `roost verify` on %s lists them all",
		w->damaged, w->target);
	command_fail_at_end(&why);
}

/* W is over; TEXT: why it was not made, empty: it was. */
static void end_wish(struct move_visit *v, struct move_wish *w, struct bytes text)
{
	w->state = MOVE_OVER;
	v->running--;
	if (text.n > 0)
		w->failure = decode_root_in(text, w->root);
	else
		v->wishes->moved++;
	if (text.n > 0 && v->failed++ == 0)
		(void)fault_set(v->why, FAULT_CLIENT, "%s", w->failure);
	if (text.n > 0 && v->wishes->count > 1 && !v->wishes->is_quiet)
		printer_text(v->wishes->out, "%s stays: %s\n", w->label, w->failure);
	else if (text.n == 0 && !v->wishes->is_quiet)
		printer_text(v->wishes->out, "%s is on %s\n", w->label, w->target);
	if (text.n == 0 && w->damaged != NULL)
		report_damaged_move(v, w);
	(void)fflush(stdout);
	begin_more(v);
}

/* JOB is over. Until the directory has answered with the id, it may be an earlier move of the same tree. */
static void note_job_end(struct move_visit *v, struct move_wish *w, const struct user_job_line *job, struct bytes text)
{
	if (w->state == MOVE_OPEN) {
		end_wish(v, w, text);
		return;
	}
	free(w->job);
	free(w->early_end);
	w->job = bytes_to_str(job->id);
	w->early_end = bytes_to_str(text);
}

struct asked {
	struct move_visit *visit;
	struct move_wish *wish;
};

static void answered(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct asked a = *(struct asked *)arg;

	free(arg);
	if (directory_call_is_over(&a.visit->watch.call) || a.wish->state != MOVE_ASKED)
		return;
	/* A refusal does not matter if an earlier job has just moved the tree to the same place. */
	if (a.wish->early_end != NULL &&
	    (outcome == MUPDATE_OUTCOME_OK ? bytes_equal_str(text, a.wish->job) : a.wish->early_end[0] == '\0')) {
		end_wish(a.visit, a.wish, bytes_of(a.wish->early_end));
	} else if (outcome == MUPDATE_OUTCOME_OK) {
		free(a.wish->job);
		a.wish->job = bytes_to_str(text);
		a.wish->state = MOVE_OPEN;
	} else if (a.wish->source != NULL && bytes_starts(text, BYTES_LIT("[NONEXISTENT]"))) {
		pass_over(a.visit, a.wish);
	} else if (outcome != MUPDATE_OUTCOME_LOST) { /* a loss ends the call */
		end_wish(a.visit, a.wish, job_text_without_code(text));
	}
}

static void ask(struct move_visit *v, struct move_wish *w)
{
	struct buffer options = { 0 };
	struct bytes args[3] = { bytes_of(w->root), bytes_of(w->root) };
	struct asked *a = must_alloc(sizeof(*a));
	const struct location to = location_of(bytes_of(w->target));

	option_words_add(&options, "move", to.server);
	if (to.partition.n > 0)
		option_words_add(&options, "partition", to.partition);
	if (w->source != NULL)
		option_words_add(&options, "source", bytes_of(w->source));
	args[2] = buffer_bytes(&options);
	*a = (struct asked){ v, w };
	w->state = MOVE_ASKED;
	v->running++;
	if (!directory_call_send(&v->watch.call, (struct directory_command){ "XUSER", args, 3 }, answered, a))
		free(a);
	buffer_fini(&options);
}

static void begin_more(struct move_visit *v)
{
	while (v->next < v->wishes->count && v->running < v->at_once)
		ask(v, &v->wishes->at[v->next++]);
	report_progress(v);
	if (v->running > 0 || directory_call_is_over(&v->watch.call))
		return;
	if (v->failed > 0 && v->wishes->count > 1)
		(void)fault_set(v->why, FAULT_CLIENT, "%zu of %zu could not be moved, see above; run it again",
		                v->failed, v->wishes->count);
	directory_call_end(&v->watch.call, v->failed == 0 ? DIRECTORY_OK : DIRECTORY_REFUSED);
}

static bool user_job_is_taken_back(const struct user_job_line *job)
{
	return option_words_find(job->options, "back").n > 0;
}

static bool is_about(const struct move_wish *w, const struct user_job_line *job)
{
	const struct location to = location_of(bytes_of(w->target));

	if (w->state == MOVE_OPEN)
		return bytes_equal_str(job->id, w->job);
	return w->state == MOVE_ASKED && !user_job_is_taken_back(job) && bytes_equal_str(job->from, w->root) &&
	       location_same_server(job->target, to.server) &&
	       (to.partition.n == 0 || bytes_equal(to.partition, option_words_find(job->options, "partition")));
}

static void tell(struct printer *out, struct move_wish *w, const struct user_job_line *job)
{
	uint64_t now = clock_mono_ms();
	bool waits = job->down.n > 0 || job->note.n > 0;
	char *progress;

	if (now < w->told_ms + TELL_MS && (!waits || w->is_told))
		return;
	w->told_ms = now;
	w->is_told = waits;
	progress = move_job_progress(job);
	printer_text(out, "%s: %s%s%.*s\n", w->label, progress, job->down.n > 0 ? "; down: " : "",
	             BYTES_FMT(job->down));
	free(progress);
	(void)fflush(stdout);
}

static void on_wish(struct move_visit *v, struct move_wish *w, const struct user_job_line *job)
{
	const bool names_damage = bytes_starts(job->note, BYTES_LIT(JOB_NOTE_DAMAGED));

	if (names_damage) {
		free(w->damaged);
		w->damaged = decode_root_in(job_text_without_code(job->note), w->root);
	}
	if (user_job_is_taken_back(job) || (job->missing.n == 0 && !job->is_moved)) {
		note_job_end(v, w, job,
		             job->note.n > 0 && !names_damage ? job->note : BYTES_LIT("the move was given up"));
	} else if (job->missing.n == 0) {
		note_job_end(v, w, job, BYTES_NONE);
	} else if (job->is_moved && bytes_equal(job->missing, job->down)) {
		(void)fprintf(v->wishes->is_quiet || v->wishes->out->is_json ? stderr : stdout,
		              "%.*s is down, and will do its part automatically when it is back\n",
		              BYTES_FMT(job->down));
		note_job_end(v, w, job, BYTES_NONE);
	} else if (!job->is_moved) {
		w->copied = job->copied;
		w->total = job->total;
		report_progress(v);
		if (!v->wishes->is_quiet)
			tell(v->wishes->out, w, job);
	}
}

/* JOB was under way before this command: who only wants the mailboxes to leave their server waits for it, wherever they
 * go. */
static void adopt(struct move_wishes *w, const struct user_job_line *job)
{
	for (size_t i = 0; i < w->count; i++) {
		if (w->at[i].source != NULL && bytes_equal_str(job->from, w->at[i].root) &&
		    bytes_equal_nocase_str(job->source, w->at[i].source)) {
			free(w->at[i].target);
			w->at[i].target = move_job_target(job);
		}
	}
}

static void on_user_job(void *arg, const struct user_job_line *job)
{
	struct move_visit *v = arg;

	if (job->kind != USER_JOB_MOVE)
		return;
	if (v->cancelled != NULL && bytes_equal_str(job->from, v->cancelled)) {
		buffer_clear(&v->id);
		buffer_add(&v->id, job->id);
	}
	if (v->wishes != NULL && !v->watch.has_listed)
		adopt(v->wishes, job);
	for (size_t i = 0; v->wishes != NULL && i < v->next; i++) {
		if (is_about(&v->wishes->at[i], job)) {
			directory_call_set_timeout(&v->watch.call, JOB_QUIET_MS);
			on_wish(v, &v->wishes->at[i], job);
			return;
		}
	}
}

static void cancel_answered(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct move_visit *v = arg;

	if (directory_call_is_over(&v->watch.call))
		return;
	if (outcome != MUPDATE_OUTCOME_OK)
		(void)fault_set(v->why, FAULT_CLIENT, "%.*s",
		                BYTES_FMT(outcome == MUPDATE_OUTCOME_LOST ? BYTES_LIT("the mupdate server was lost")
		                                                          : job_text_without_code(text)));
	directory_call_end(&v->watch.call, outcome == MUPDATE_OUTCOME_OK ? DIRECTORY_OK : DIRECTORY_REFUSED);
}

static void cancel(struct move_visit *v)
{
	const struct bytes args[] = { bytes_of(v->cancelled), buffer_bytes(&v->id), BYTES_NONE };

	if (v->id.n == 0) {
		(void)fault_set(v->why, FAULT_CLIENT, "%s is not being moved", v->cancelled);
		directory_call_end(&v->watch.call, DIRECTORY_REFUSED);
	} else {
		(void)directory_call_send(&v->watch.call, (struct directory_command){ "XUSERDONE", args, 3 },
		                          cancel_answered, v);
	}
}

static void on_user_jobs(void *arg)
{
	struct move_visit *v = arg;

	/* A directory of level 3 lists only other jobs, so the watch times out. */
	if (v->watch.has_listed || directory_link_level(v->watch.call.link) < MUPDATE_LEVEL_MOVES)
		return;
	v->watch.has_listed = true;
	if (v->cancelled != NULL) {
		cancel(v);
		return;
	}
	directory_call_set_timeout(&v->watch.call, JOB_QUIET_MS);
	begin_more(v);
}

static const struct mupdate_client_events events = { .on_user_job = on_user_job, .on_user_jobs = on_user_jobs };

static bool visit(struct move_visit *v, const struct config *config)
{
	const enum directory_outcome outcome = job_watch_run(&v->watch, config, "move users", &events, v, v->why);

	if (outcome == DIRECTORY_LATE)
		return fault_set(v->why, FAULT_TRANSIENT,
		                 "no progress has been reported for a long time; moves that have started continue: see "
		                 "`roost user jobs`");
	if (outcome == DIRECTORY_LOST)
		return fault_set(
			v->why, FAULT_TRANSIENT,
			"the connection to the mupdate server was lost; moves that have started continue: run it "
			"again, or see `roost user jobs`");
	return outcome == DIRECTORY_OK;
}

bool move_jobs_run(const struct config *config, struct move_wishes *w, size_t at_once, struct fault *why)
{
	struct move_visit v = { .why = why, .wishes = w, .at_once = at_once };
	const bool ok = w->count == 0 || visit(&v, config);

	if (v.failed < v.next && v.running == 0)
		kept_mail_follow(config, w);
	/* A job waits only for backends, but the API shows a user's server from the frontend's copy of the accounts. */
	if (ok && w->moved > 0)
		registry_remote_wait_once(config);
	return ok;
}

bool move_jobs_drain(const struct config *config, const char *name, size_t round, struct move_wishes *w, size_t at_once,
                     struct fault *why)
{
	if (w->count == 0)
		printer_text(w->out, "%s has no mailboxes\n", name);
	else if (round == ROUNDS_MOST)
		return fault_set(why, FAULT_TRANSIENT, "%s keeps getting new mailboxes: run it again", name);
	else
		printer_text(w->out, "%s: %zu users and shared names to move\n", name, w->count);
	return move_jobs_run(config, w, at_once, why);
}

bool move_job_cancel(const struct config *config, const char *root, struct fault *why)
{
	struct move_visit v = { .why = why, .cancelled = root };
	bool ok = visit(&v, config);

	buffer_fini(&v.id);
	return ok;
}
