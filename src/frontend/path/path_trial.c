/* path_trial.c - finds out within seconds whether this host accepts mail from its users.
 *
 * The rounds are too rare and too patient to decide which host gets the service address. `roost setup watch-address`
 * therefore requests a *trial* when it has a reason, and reads the result in the status. A trial is not reported as a
 * problem, and none runs without a request. */
#include <stdio.h>

#include "clock.h"
#include "json.h"
#include "path_private.h"
#include "thread.h"

#define TRIAL_PAUSE_MS 1000 /* requests need no login, so earlier ones are ignored */

/* Returns the number of successive failures. */
static uint64_t run_one_trial(struct mail_path *p, const char *list, bool greets_ports)
{
	struct path_trial *t = &p->trial;
	struct fault why;
	const bool has_passed = path_round_try(p, list, greets_ports, &why);
	uint64_t failures;

	(void)pthread_mutex_lock(&p->lock);
	failures = t->failures = has_passed ? 0 : t->failures + 1;
	(void)snprintf(t->why, sizeof(t->why), "%s", has_passed ? "" : why.what);
	(void)pthread_mutex_unlock(&p->lock);
	return failures;
}

/* A first failure is confirmed immediately. */
static void *run_trial(void *arg)
{
	struct mail_path *p = arg;
	const char *list = config_string(p->fe->config, "mail_programs_file");

	if (list != NULL && run_one_trial(p, list, p->trial.greets_ports) == 1)
		(void)run_one_trial(p, list, true);
	(void)pthread_mutex_lock(&p->lock);
	p->trial.is_running = false;
	p->trial.next_ms = clock_mono_ms() + TRIAL_PAUSE_MS;
	(void)pthread_mutex_unlock(&p->lock);
	return NULL;
}

void path_trial_join(struct mail_path *p)
{
	if (p->trial.has_thread)
		(void)pthread_join(p->trial.thread, NULL);
	p->trial.has_thread = false;
}

/* With the lock held. After a failure, the rounds already follow each other quickly. */
static void request_early_round(struct mail_path *p)
{
	if (p->round == NULL)
		return;
	for (size_t i = 0; i < p->round->count; i++) {
		if (p->round->parts[i].failing_since_ms != 0)
			return;
	}
	p->wants_round = true;
	(void)pthread_cond_broadcast(&p->changed);
}

void mail_path_begin_trial(struct frontend *fe, bool is_thorough)
{
	struct mail_path *p = fe->mail_path;
	struct path_trial *t = &p->trial;

	if (!p->has_list || p->is_stopping)
		return;
	(void)pthread_mutex_lock(&p->lock);
	if (!t->is_running && clock_mono_ms() >= t->next_ms) {
		path_trial_join(p);
		t->greets_ports = is_thorough || t->failures > 0;
		t->has_thread = thread_start(&t->thread, "mail-trial", run_trial, p, NULL);
		t->is_running = t->has_thread;
		if (is_thorough)
			request_early_round(p);
	}
	(void)pthread_mutex_unlock(&p->lock);
}

void mail_path_count_client(struct mail_path *p)
{
	p->trial.clients++;
}

void path_trial_json(const struct mail_path *p, struct buffer *to)
{
	json_key(to, "trial");
	buffer_add_u8(to, '{');
	json_key_u64(to, "clients", p->trial.clients);
	json_key_u64(to, "failures", p->trial.failures);
	if (p->trial.failures > 0)
		json_key_string(to, "why", bytes_of(p->trial.why));
	buffer_add_u8(to, '}');
}
