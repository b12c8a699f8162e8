/* mail_path.c - the thread that runs the rounds, and decides which failures are reported.
 *
 * A program that restarts fails briefly, so a failure is reported only when a later round confirms it. Until then the
 * part is unknown, and rounds follow each other more quickly. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "fe_mx.h"
#include "fe_part.h"
#include "lesson_port.h"
#include "log.h"
#include "outcomes.h"
#include "path_certificate.h"
#include "path_private.h"
#include "role.h"
#include "thread.h"

#define PATH_MIN_TIMEOUT_MS 5000
#define PATH_MAX_TIMEOUT_MS 15000
#define PATH_MIN_RETRY_MS 500
#define PATH_MAX_RETRY_MS 10000

static uint64_t path_interval_ms(const struct mail_path *p)
{
	return config_number(p->fe->config, "mail_probe_interval_s") * 1000;
}

uint64_t path_timeout_ms(const struct mail_path *p)
{
	return MAX(PATH_MIN_TIMEOUT_MS, MIN(path_interval_ms(p) / 4, PATH_MAX_TIMEOUT_MS));
}

bool path_is_stopping(void *arg)
{
	const struct mail_path *p = arg;

	return p->is_stopping;
}

static const struct path_part *same_part_in(const struct path_round *r, const struct path_part *part)
{
	for (size_t i = 0; r != NULL && i < r->count; i++) {
		const struct path_part *other = &r->parts[i];

		if (strcmp(other->name, part->name) == 0 && strcmp(other->address, part->address) == 0 &&
		    strcmp(other->server, part->server) == 0)
			return other;
	}
	return NULL;
}

/* A part that has never passed gets longer, because the host may be booting. */
static void confirm_failure(const struct mail_path *p, struct path_part *part, const struct path_part *before,
                            uint64_t began_ms)
{
	const bool has_failed_before = before != NULL && before->failing_since_ms != 0 && before->epoch == part->epoch;
	const uint64_t patience_ms = path_interval_ms(p) / (part->has_ever_passed ? 4 : 1);

	part->failing_since_ms = has_failed_before ? before->failing_since_ms : began_ms;
	if (!has_failed_before || (before->state != PATH_FAILED && began_ms - part->failing_since_ms < patience_ms))
		part->state = PATH_UNKNOWN;
}

static void compare_with_last_round(const struct mail_path *p, struct path_round *r)
{
	for (struct path_part *part = r->parts; part < r->parts + r->count; part++) {
		const struct path_part *before = same_part_in(p->round, part);
		const bool was_failed = before != NULL && before->state == PATH_FAILED;

		part->has_ever_passed = part->state == PATH_PASSED || (before != NULL && before->has_ever_passed);
		if (part->state == PATH_FAILED)
			confirm_failure(p, part, before, r->began_ms);
		if (part->state == PATH_FAILED && !was_failed)
			log_event(LOG_WARNING, "frontend.path.failed", LOG_STR("part", part->name),
			          LOG_STR("server", part->server), LOG_STR("why", part->why));
		else if (part->state == PATH_PASSED && was_failed)
			log_event(LOG_INFO, "frontend.path.recovered", LOG_STR("part", part->name),
			          LOG_STR("server", part->server));
	}
}

/* While probes are known to stay in Postfix's queue, more of them would only fill it. */
static uint64_t pause_after_round(const struct mail_path *p, const struct path_round *r, uint64_t *retry_ms)
{
	enum path_state worst = PATH_PASSED;

	for (size_t i = 0; i < r->count; i++)
		worst = MAX(worst, r->parts[i].state);
	/* Postfix may be the next to get the new limit. */
	if (path_size_is_mismatched(p, r))
		worst = MAX(worst, PATH_UNKNOWN);
	*retry_ms = worst == PATH_PASSED ? 0 : MAX(PATH_MIN_RETRY_MS, MIN(2 * *retry_ms, PATH_MAX_RETRY_MS));
	if (worst == PATH_PASSED || (worst == PATH_FAILED && r->has_lost_probe))
		return path_interval_ms(p);
	return MIN(*retry_ms, path_interval_ms(p));
}

/* NULL: the key is not set, or the file does not exist. With a virus scanner, a round reports a missing file. */
static const char *find_program_list(struct mail_path *p)
{
	const char *list = config_string(p->fe->config, "mail_programs_file");
	const bool is_missing = list == NULL || (access(list, F_OK) != 0 && errno == ENOENT);

	p->has_list = !is_missing || path_scans_for_viruses(p->fe->config);
	return p->has_list ? list : NULL;
}

/* Returns the time until the next one. */
static uint64_t run_and_publish_round(struct mail_path *p, uint64_t *retry_ms)
{
	const char *list = find_program_list(p);
	/* Neither an invalid certificate nor a broken network prevents a round, which reports them. */
	const bool is_ready = !role_is_draining(p->fe->role) &&
	                      (frontend_allows(p->fe, GATE_READY) || outcomes_is_cut_off(p->fe->outcomes));
	struct path_round *r = list != NULL && is_ready ? path_round_run(p, list) : NULL, *old;
	struct fault ignored;

	/* This notices a filter that has lost its training. The round itself reports one that is down. */
	if (r != NULL) {
		(void)lesson_port_check_filter(p->fe->config, NULL, &p->is_stopping, &ignored);
		path_compare_certificates(p, r);
		path_read_renewals(p, r);
	}
	if (p->is_stopping) {
		path_round_free(&r);
		return 0;
	}
	if (r != NULL)
		compare_with_last_round(p, r);
	(void)pthread_mutex_lock(&p->lock);
	old = p->round;
	p->round = r;
	p->wanted_ms = clock_mono_ms();
	(void)pthread_mutex_unlock(&p->lock);
	path_round_free(&old);
	if (r == NULL)
		return list != NULL ? PATH_MIN_RETRY_MS : path_interval_ms(p);
	return pause_after_round(p, r, retry_ms);
}

/* Returns whether a round or the end has been requested. */
static bool wait_for_request(struct mail_path *p, uint64_t wait_ms, uint64_t *retry_ms)
{
	const struct timespec until = clock_deadline(wait_ms);
	bool is_requested;

	(void)pthread_mutex_lock(&p->lock);
	while (!p->wants_round && !p->is_stopping && pthread_cond_timedwait(&p->changed, &p->lock, &until) == 0)
		continue;
	is_requested = p->wants_round || p->is_stopping;
	if (p->wants_round)
		*retry_ms = 0;
	p->wants_round = false;
	(void)pthread_mutex_unlock(&p->lock);
	return is_requested;
}

/* While a certificate is being deployed, the MTA is asked again soon, without further probes. */
static void pause_between_rounds(struct mail_path *p, uint64_t pause_ms, uint64_t *retry_ms)
{
	const uint64_t end_ms = clock_mono_ms() + pause_ms;
	uint64_t left_ms, wait_ms;

	do {
		uint64_t now_ms;

		path_observe_certificate(p);
		now_ms = clock_mono_ms();
		left_ms = end_ms > now_ms ? end_ms - now_ms : 0;
		wait_ms = fe_mx_awaits_mta() ? MIN(left_ms, PATH_MIN_RETRY_MS) : left_ms;
	} while (!wait_for_request(p, wait_ms, retry_ms) && wait_ms < left_ms);
}

static void *run_rounds(void *arg)
{
	struct mail_path *p = arg;
	uint64_t retry_ms = 0;

	while (!p->is_stopping)
		pause_between_rounds(p, run_and_publish_round(p, &retry_ms), &retry_ms);
	return NULL;
}

static bool mail_path_begin(struct frontend *fe, struct fault *why)
{
	struct mail_path *p = must_calloc(1, sizeof(*p));

	p->fe = fe;
	p->wanted_ms = clock_mono_ms();
	list_init(&p->probes);
	(void)pthread_mutex_init(&p->lock, NULL);
	thread_cond_init(&p->changed);
	fe->mail_path = p;
	return true;
}

/* If the thread cannot be started, the status reports that the rounds are overdue. */
/* Begin a round now, if the configuration asks for rounds. */
static void mail_path_start(struct frontend *fe)
{
	struct mail_path *p = fe->mail_path;

	if (p->is_stopping || find_program_list(p) == NULL)
		return;
	(void)pthread_mutex_lock(&p->lock);
	p->wants_round = p->has_thread;
	p->wanted_ms = clock_mono_ms();
	(void)pthread_cond_broadcast(&p->changed);
	(void)pthread_mutex_unlock(&p->lock);
	if (!p->has_thread)
		p->has_thread = thread_start(&p->thread, "mail-path", run_rounds, p, NULL);
}

static void look_for_new_certificate(struct frontend *fe)
{
	if (fe_mx_awaits_mta())
		mail_path_start(fe);
}

/* No round begins after this, and the running one is cancelled. */
static void mail_path_stop(struct frontend *fe)
{
	struct mail_path *p = fe->mail_path;

	(void)pthread_mutex_lock(&p->lock);
	p->is_stopping = true;
	(void)pthread_cond_broadcast(&p->changed);
	(void)pthread_mutex_unlock(&p->lock);
}

static void mail_path_close(struct frontend *fe)
{
	struct mail_path *p = fe->mail_path;

	if (p->has_thread)
		(void)pthread_join(p->thread, NULL);
	path_trial_join(p);
	path_round_free(&p->round);
	(void)pthread_cond_destroy(&p->changed);
	(void)pthread_mutex_destroy(&p->lock);
	free(p);
}

const struct fe_part mail_path_part = {
	.processes = FE_IN_FRONTEND,
	FE_CHECKS(path_check_scanner_config),
	.begin = mail_path_begin,
	.started = mail_path_start,
	.reloaded = mail_path_start,
	.retire = mail_path_stop,
	.stop = mail_path_stop,
	.close = mail_path_close,
	.status_json = mail_path_json,
	.metrics = mail_path_metrics,
	.begin_trial = mail_path_begin_trial,
	.certificates_reloaded = look_for_new_certificate,
	.receive_probe = mail_path_receive,
};
