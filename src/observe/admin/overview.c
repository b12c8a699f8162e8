/* overview.c - a thread that asks all daemons, judges, and writes every form of the result. It starts when it is first
 * needed, and works only while somebody wants to know.
 *
 * Prometheus reads every daemon's metrics, and if each then asked all others the traffic would grow with the square of
 * their number. So for metrics only the mupdate server asks. The others judge their own facts and the roster, and ask
 * only while the roster has somebody missing: it alone cannot tell a dead daemon from a broken connection. */
#include "overview.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "gather.h"
#include "health_hosts.h"
#include "health_report.h"
#include "status_page.h"
#include "thread.h"

#define FRESH_MS 1000     /* readers within this time share one round */
#define ROUND_MS 10000    /* between rounds for metrics, */
#define SCRAPED_MS 150000 /* which go on for so long after they were read */
#define MAX_READINGS 8    /* of a roster that keeps changing */

struct overview_waiter {
	struct loop *loop;
	loop_fn *fn;
	void *arg;
};

struct overview {
	const struct admin_source *source;
	pthread_mutex_t *source_lock;
	pthread_t thread;

	pthread_mutex_t lock; /* guards what follows; taken after SOURCE_LOCK */
	pthread_cond_t wake;
	struct gather *gather; /* NULL: there is no thread */
	struct buffer forms[OVERVIEW_FORMS];
	uint64_t made_ms; /* 0: never */
	uint64_t scraped_until_ms;
	struct overview_waiter *waiting;
	size_t waiting_count;
	bool is_stopped;
};

/* False: the roster changed while the status was read, so the two may contradict each other. */
static bool read_roster_and_status(const struct admin_source *s, struct buffer *roster, struct buffer *status)
{
	struct buffer later = { 0 };
	bool is_unchanged;

	buffer_clear(roster);
	buffer_clear(status);
	s->daemon.roster_json(s->daemon.arg, roster);
	s->status_json(s->arg, status);
	s->daemon.roster_json(s->daemon.arg, &later);
	is_unchanged = bytes_equal(buffer_bytes(roster), buffer_bytes(&later));
	buffer_fini(&later);
	return is_unchanged;
}

/* The roster with this daemon's own status. Under SOURCE_LOCK. */
static json_t *own_facts(const struct admin_source *s)
{
	struct buffer roster = { 0 }, status = { 0 };
	json_t *facts, *daemon;
	size_t i;

	for (i = 0; i < MAX_READINGS; i++) {
		if (read_roster_and_status(s, &roster, &status))
			break;
	}
	facts = json_loadb((const char *)roster.p, roster.n, 0, NULL);
	json_array_foreach (json_object_get(facts, "daemons"), i, daemon) {
		if (json_get_flag(daemon, "self"))
			(void)gather_note(daemon, buffer_bytes(&status));
	}
	buffer_fini(&status);
	buffer_fini(&roster);
	return facts;
}

json_t *overview_roster(struct overview *o)
{
	struct buffer text = { 0 };
	json_t *roster;

	o->source->daemon.roster_json(o->source->daemon.arg, &text);
	roster = json_loadb((const char *)text.p, text.n, 0, NULL);
	buffer_fini(&text);
	return roster;
}

static json_t *probe_and_read_own_facts(void *arg)
{
	struct overview *o = arg;
	json_t *facts;

	(void)pthread_mutex_lock(o->source_lock);
	if (o->source->probe != NULL)
		o->source->probe(o->source->arg);
	facts = own_facts(o->source);
	(void)pthread_mutex_unlock(o->source_lock);
	return facts;
}

json_t *overview_gather(struct overview *o, struct gather *g)
{
	return gather_status(g, probe_and_read_own_facts, o);
}

static void write_forms(json_t *facts, struct buffer forms[OVERVIEW_FORMS])
{
	struct health h;
	json_t *report;
	char *text;

	health_judge(facts, &h);
	status_page_write(&h, clock_wall_s(), &forms[OVERVIEW_PAGE]);
	health_report_text(&h, &forms[OVERVIEW_TEXT]);
	health_report_metrics(&h, &forms[OVERVIEW_METRICS]);
	report = health_report_json(&h);
	if (h.host_count > 0)
		(void)json_object_set_new(report, "hosts", health_hosts_json(&h));
	text = json_dumps(report, 0);
	buffer_addf(&forms[OVERVIEW_JSON], "%s\n", text != NULL ? text : "{}");
	free(text);
	json_decref(report);
	health_fini(&h);
}

static void resume_waiting(struct overview *o)
{
	for (size_t i = 0; i < o->waiting_count; i++)
		loop_post(o->waiting[i].loop, o->waiting[i].fn, o->waiting[i].arg);
	o->waiting_count = 0;
}

/* Called with the lock, which it lets go meanwhile. */
static void make_round(struct overview *o)
{
	struct buffer forms[OVERVIEW_FORMS] = { { 0 } };
	json_t *facts;

	(void)pthread_mutex_unlock(&o->lock);
	facts = overview_gather(o, o->gather);
	write_forms(facts, forms);
	json_decref(facts);
	(void)pthread_mutex_lock(&o->lock);
	for (size_t i = 0; i < OVERVIEW_FORMS; i++) {
		buffer_fini(&o->forms[i]);
		o->forms[i] = forms[i];
	}
	o->made_ms = clock_mono_ms();
	resume_waiting(o);
}

static bool is_younger(const struct overview *o, uint64_t ms)
{
	return o->made_ms != 0 && clock_mono_ms() - o->made_ms < ms;
}

static void *make_rounds(void *arg)
{
	struct overview *o = arg;

	(void)pthread_mutex_lock(&o->lock);
	while (!o->is_stopped) {
		const struct timespec soon = clock_deadline(FRESH_MS);
		bool is_scraped = clock_mono_ms() < o->scraped_until_ms;

		if (o->waiting_count > 0 || (is_scraped && !is_younger(o, ROUND_MS)))
			make_round(o);
		else if (is_scraped)
			(void)pthread_cond_timedwait(&o->wake, &o->lock, &soon);
		else
			(void)pthread_cond_wait(&o->wake, &o->lock);
	}
	resume_waiting(o);
	(void)pthread_mutex_unlock(&o->lock);
	return NULL;
}

/* Under the lock. False: there is no thread to wake. */
static bool wake_thread(struct overview *o)
{
	if (o->gather == NULL && !o->is_stopped) {
		o->gather = gather_new();
		if (!thread_start(&o->thread, "overview", make_rounds, o, NULL))
			gather_free(&o->gather);
	}
	(void)pthread_cond_signal(&o->wake);
	return o->gather != NULL && !o->is_stopped;
}

bool overview_await(struct overview *o, loop_fn *fn, void *arg)
{
	bool waits;

	(void)pthread_mutex_lock(&o->lock);
	waits = !is_younger(o, FRESH_MS) && wake_thread(o);
	if (waits) {
		o->waiting = must_realloc(o->waiting, o->waiting_count + 1, sizeof(*o->waiting));
		o->waiting[o->waiting_count++] = (struct overview_waiter){ loop_current(), fn, arg };
	}
	(void)pthread_mutex_unlock(&o->lock);
	return waits;
}

bool overview_read(struct overview *o, enum overview_form form, struct buffer *to)
{
	bool has_one;

	(void)pthread_mutex_lock(&o->lock);
	has_one = !o->is_stopped && is_younger(o, 2 * ROUND_MS);
	if (has_one)
		buffer_add(to, buffer_bytes(&o->forms[form]));
	(void)pthread_mutex_unlock(&o->lock);
	return has_one;
}

void overview_metrics(struct overview *o, struct buffer *to)
{
	json_t *facts = own_facts(o->source);
	struct health h;
	bool asks_all;

	health_judge(facts, &h);
	asks_all = h.mupdate->is_self;
	HEALTH_EACH (d, h.daemons, h.daemon_count)
		asks_all = asks_all || d->life == HEALTH_DOWN;
	(void)pthread_mutex_lock(&o->lock);
	if (asks_all && clock_mono_ms() >= o->scraped_until_ms && !is_younger(o, FRESH_MS))
		o->made_ms = 0; /* that round may show an earlier outage */
	o->scraped_until_ms = asks_all && wake_thread(o) ? clock_mono_ms() + SCRAPED_MS : 0;
	(void)pthread_mutex_unlock(&o->lock);
	if (!asks_all || !overview_read(o, OVERVIEW_METRICS, to))
		health_report_metrics(&h, to);
	health_fini(&h);
	json_decref(facts);
}

struct overview *overview_new(const struct admin_source *source, pthread_mutex_t *source_lock)
{
	struct overview *o = must_calloc(1, sizeof(*o));

	o->source = source;
	o->source_lock = source_lock;
	(void)pthread_mutex_init(&o->lock, NULL);
	thread_cond_init(&o->wake);
	return o;
}

void overview_stop(struct overview *o)
{
	if (o == NULL)
		return;
	(void)pthread_mutex_lock(&o->lock);
	o->is_stopped = true;
	(void)pthread_cond_signal(&o->wake);
	(void)pthread_mutex_unlock(&o->lock);
	if (o->gather == NULL)
		return;
	gather_cancel(o->gather);
	(void)pthread_join(o->thread, NULL);
}

void overview_free(struct overview **op)
{
	struct overview *o = *op;

	if (o == NULL)
		return;
	gather_free(&o->gather);
	for (size_t i = 0; i < OVERVIEW_FORMS; i++)
		buffer_fini(&o->forms[i]);
	free(o->waiting);
	(void)pthread_cond_destroy(&o->wake);
	(void)pthread_mutex_destroy(&o->lock);
	free(o);
	*op = NULL;
}
