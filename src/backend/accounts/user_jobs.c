/* user_jobs.c - the open jobs, on the first shard's loop. A part that could not be done is begun again, after pauses
 * that grow. */
#include "user_jobs.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "catch_up.h"
#include "change.h"
#include "clock.h"
#include "move_leftovers.h"
#include "move_out.h"
#include "move_purge.h"
#include "move_removal.h"
#include "move_source.h"
#include "move_target.h"
#include "option_words.h"
#include "store.h"
#include "user_part.h"

#define TICK_MS 250
#define WAIT_MS 60000 /* as long as a command waits */
#define MAX_FINISHED 1000
#define FIRST_PAUSE_MS 500
#define LAST_PAUSE_MS 30000
#define LAST_MOVE_PAUSE_MS 2000 /* people wait, and clients may */

struct user_jobs {
	struct backend *backend;
	struct loop *loop;
	char *server;        /* lower-cased */
	struct map all;      /* struct open_job by id */
	struct map finished; /* a set of the ids of recent moves that were reversed */
	struct list waiters;
	unsigned round; /* of the directory's lists: what is not in one is done */
	struct timer *ticker;
	bool is_stopping;
	bool is_sweeping, wants_sweep; /* of what moves have left that are over */
	struct move_purge purge;
};

struct open_job {
	enum user_job_kind kind;
	char *id, *from, *to, *missing, *down;
	uint64_t change; /* its number in the log of changes; 0: it has none */
	bool purges, is_running;
	char *source, *target, *note, *options; /* of a move */
	bool is_moved;
	bool is_closing;  /* of a move to here: its present attempt has been allowed to freeze */
	size_t omissions; /* of this server's part */
	unsigned round;
	uint64_t again_ms, pause_ms; /* its part is begun then */
};

struct waiter {
	struct list in_jobs;
	struct user_jobs *jobs;
	struct loop *loop; /* of who waits */
	char *id, *missing, *failure;
	bool are_down;
	size_t omissions;
	uint64_t deadline_ms;
	user_job_fn *fn;
	void *arg;
};

static void free_job(struct open_job *o)
{
	free(o->id);
	free(o->from);
	free(o->to);
	free(o->missing);
	free(o->down);
	free(o->source);
	free(o->target);
	free(o->note);
	free(o->options);
	free(o);
}

/* ---- waiters ---- */

static void waiter_called(void *arg)
{
	struct waiter *w = arg;

	w->fn(w->arg, w->missing, w->are_down, w->failure, w->omissions);
	free(w->id);
	free(w->missing);
	free(w->failure);
	free(w);
}

static void answer_waiter(struct waiter *w, const char *missing, bool are_down)
{
	list_remove(&w->in_jobs);
	w->missing = must_strdup(missing);
	w->are_down = are_down;
	loop_post(w->loop, waiter_called, w);
}

/* O is over and was not done. */
static void answer_failure(struct user_jobs *j, const struct open_job *o)
{
	LIST_EACH(at, &j->waiters)
	{
		struct waiter *w = LIST_OBJECT(at, struct waiter, in_jobs);

		if (strcmp(w->id, o->id) != 0)
			continue;
		w->failure = must_strdup(o->note[0] != '\0' ? o->note : "it was given up");
		answer_waiter(w, "", false);
	}
}

static void look_at_waiters(struct user_jobs *j)
{
	uint64_t now = clock_mono_ms();

	for (struct list *at = j->waiters.next, *next; at != &j->waiters; at = next) {
		struct waiter *w = LIST_OBJECT(at, struct waiter, in_jobs);
		const struct open_job *o = map_get(&j->all, bytes_of(w->id));

		next = at->next;
		if (o != NULL)
			w->omissions = o->omissions;
		if (o == NULL)
			answer_waiter(w, "", false);
		else if (strcmp(o->missing, o->down) == 0 || now >= w->deadline_ms || j->is_stopping)
			answer_waiter(w, o->missing, strcmp(o->missing, o->down) == 0);
	}
}

static void wait_here(void *arg)
{
	struct waiter *w = arg;

	list_push(&w->jobs->waiters, &w->in_jobs);
	look_at_waiters(w->jobs);
}

void user_jobs_wait(struct user_jobs *j, const char *id, user_job_fn *fn, void *arg)
{
	struct waiter *w = must_calloc(1, sizeof(*w));

	*w = (struct waiter){ .jobs = j,
		              .loop = loop_current(),
		              .id = must_strdup(id),
		              .deadline_ms = clock_mono_ms() + WAIT_MS,
		              .fn = fn,
		              .arg = arg };
	loop_post(j->loop, wait_here, w);
}

/* ---- this server's part ---- */

struct running {
	struct user_jobs *jobs;
	char *id;
	struct member_directory_request request;
	char *from;
	size_t omissions;
};

static uint64_t last_pause_ms(const struct open_job *o)
{
	return o->kind == USER_JOB_MOVE ? LAST_MOVE_PAUSE_MS : LAST_PAUSE_MS;
}

static void run_over(struct running *r, bool is_reported)
{
	struct open_job *o = map_get(&r->jobs->all, bytes_of(r->id));

	if (o != NULL) {
		o->is_running = o->is_closing = false;
		/* Once it is reported the directory's word follows; if that is lost, the part is looked at again. */
		o->pause_ms = is_reported || o->pause_ms * 2 > last_pause_ms(o) ? last_pause_ms(o) : o->pause_ms * 2;
		o->again_ms = clock_mono_ms() + o->pause_ms;
	}
	free(r->id);
	free(r->from);
	free(r);
}

static void reported(void *arg)
{
	struct running *r = arg;

	run_over(r, r->request.outcome == MUPDATE_OUTCOME_OK);
}

static void part_over(void *arg, enum user_part_result result)
{
	struct running *r = arg;
	struct open_job *o = map_get(&r->jobs->all, bytes_of(r->id));

	if (o != NULL && r->omissions > 0) {
		o->omissions += r->omissions;
		look_at_waiters(r->jobs);
	}
	if (result != USER_PART_DONE) {
		run_over(r, false);
		return;
	}
	r->request = (struct member_directory_request){
		.verb = MEMBER_USER_DONE, .name = bytes_of(r->from), .acl = bytes_of(r->id), .done = reported, .arg = r
	};
	backend_call_directory(r->jobs->backend, &r->request);
}

static void report_applied(void *running)
{
	part_over(running, USER_PART_DONE);
}

static void moved_out(void *arg, enum user_part_result result)
{
	struct running *r = arg;
	struct open_job *o = map_get(&r->jobs->all, bytes_of(r->id));

	if (result == USER_PART_DONE)
		move_removal_start(r->jobs->backend, bytes_of(r->from), PARTITION_NONE, part_over, r);
	else
		run_over(r, false);
	/* After the commit clients may wait for the next step. */
	if (result != USER_PART_DONE && o != NULL && o->is_moved)
		o->again_ms = clock_mono_ms() + TICK_MS;
}

static bool waits_for(const struct open_job *o, const char *server)
{
	return bytes_has_word(bytes_of(o->missing), bytes_of(server));
}

/* Whether mailboxes are on their way here that neither their old server nor this one can change. */
static bool has_closing_move(const struct user_jobs *j)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	while (map_next(&j->all, &it, &key, &value)) {
		const struct open_job *o = value;

		if (strcmp(o->target, j->server) == 0 && waits_for(o, j->server) && (o->is_closing || o->is_moved))
			return true;
	}
	return false;
}

bool user_jobs_begin_freeze(struct user_jobs *j, const char *id)
{
	struct open_job *move = map_get(&j->all, bytes_of(id));
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	if (move == NULL ||
	    !catch_up_may_move(j->backend->catch_up, bytes_of(move->from), catch_up_cursor(j->backend->catch_up)))
		return false;
	while (map_next(&j->all, &it, &key, &value)) {
		const struct open_job *o = value;

		if (o->kind != USER_JOB_MOVE && (waits_for(o, move->source) || waits_for(o, move->target)))
			return false;
	}
	move->is_closing = true;
	return true;
}

bool user_jobs_is_changing(const struct user_jobs *j, struct bytes mailbox)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	while (map_next(&j->all, &it, &key, &value)) {
		const struct open_job *o = value;

		if (o->kind != USER_JOB_MOVE && (names_is_in_tree(mailbox, bytes_of(o->from)) ||
		                                 (o->to[0] != '\0' && names_is_in_tree(mailbox, bytes_of(o->to)))))
			return true;
	}
	return false;
}

/* Whether the target is Cyrus, whose part the source has yet to do. */
static bool acts_for_target(const struct open_job *o)
{
	return option_words_find(bytes_of(o->options), "foreign").n > 0 && waits_for(o, o->target);
}

static bool is_applied(const struct user_jobs *j, const struct open_job *o)
{
	return o->change != 0 && o->change <= catch_up_cursor(j->backend->catch_up);
}

/* A move to Cyrus has no Roost target that would check this. */
static bool may_give_away(const struct user_jobs *j, const struct open_job *o)
{
	const struct catch_up *c = j->backend->catch_up;

	return o->is_moved || catch_up_may_move(c, bytes_of(o->from), catch_up_cursor(c));
}

/* A server that gives mailboxes away has nothing to do for it but to answer, until the other serves them. */
static bool has_part(const struct user_jobs *j, const struct open_job *o)
{
	uint64_t level = store_set_level(j->backend->stores);

	if (!waits_for(o, j->server))
		return false;
	if (is_applied(j, o))
		return true;
	if (o->kind != USER_JOB_MOVE)
		return o->change == 0 && level >= STORE_LEVEL_USER && !has_closing_move(j);
	return strcmp(o->target, j->server) == 0 ? level >= STORE_LEVEL_ARRIVE && !j->is_sweeping
	       : acts_for_target(o)              ? may_give_away(j, o)
	                                         : o->is_moved && !waits_for(o, o->target);
}

static bool is_due(const struct user_jobs *j, const struct open_job *o)
{
	return !o->is_running && clock_mono_ms() >= o->again_ms && has_part(j, o) && backend_may_serve(j->backend);
}

static void start_part(struct user_jobs *j, const struct open_job *o, struct running *r)
{
	const struct user_job_line line = { .kind = o->kind,
		                            .id = bytes_of(o->id),
		                            .from = bytes_of(o->from),
		                            .source = bytes_of(o->source),
		                            .target = bytes_of(o->target),
		                            .options = bytes_of(o->options),
		                            .is_moved = o->is_moved };
	const struct user_order order = { .from_root = line.from, .to_root = bytes_of(o->to), .purges = o->purges };

	if (is_applied(j, o))
		loop_post(j->loop, report_applied, r);
	else if (o->kind != USER_JOB_MOVE)
		user_part_start(j->backend, &order, &r->omissions, part_over, r);
	else if (strcmp(o->target, j->server) == 0)
		move_target_start(j->backend, &line, part_over, r);
	else if (acts_for_target(o))
		move_out_start(j->backend, &line, moved_out, r);
	else
		move_removal_start(j->backend, bytes_of(o->from), PARTITION_NONE, part_over, r);
}

/* ---- what moves have left that are over ---- */

/* TARGET NULL: to any server. */
static bool has_move(const struct user_jobs *j, struct bytes root, const char *target)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	while (map_next(&j->all, &it, &key, &value)) {
		const struct open_job *o = value;

		if (o->kind == USER_JOB_MOVE && bytes_equal_str(root, o->from) &&
		    (target == NULL || strcmp(o->target, target) == 0))
			return true;
	}
	return false;
}

bool user_jobs_is_moving(const struct user_jobs *j, struct bytes root)
{
	return has_move(j, root, NULL);
}

bool user_jobs_is_arriving(const struct user_jobs *j, struct bytes root)
{
	return has_move(j, root, j->server);
}

static bool is_arriving(void *jobs, struct bytes root)
{
	return user_jobs_is_arriving(jobs, root);
}

static void look(struct user_jobs *j);

static void swept(void *arg)
{
	struct user_jobs *j = arg;

	j->is_sweeping = false;
	look(j); /* there may be more, and who had to wait for it */
}

static void sweep_if_due(struct user_jobs *j)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	/* A change may show that what has arrived is complete. */
	if (!j->wants_sweep || j->is_sweeping || !backend_may_serve(j->backend) ||
	    !catch_up_is_idle(j->backend->catch_up))
		return;
	while (map_next(&j->all, &it, &key, &value)) {
		if (((struct open_job *)value)->is_running)
			return;
	}
	j->wants_sweep = false;
	if (store_set_level(j->backend->stores) < STORE_LEVEL_ARRIVE)
		return;
	j->is_sweeping = true;
	move_leftovers_remove(j->backend, is_arriving, swept, j);
}

static void look(struct user_jobs *j)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	while (!j->is_stopping && map_next(&j->all, &it, &key, &value)) {
		struct open_job *o = value;
		struct running *r;

		if (!is_due(j, o))
			continue;
		o->is_running = true;
		r = must_calloc(1, sizeof(*r));
		r->jobs = j;
		r->id = must_strdup(o->id);
		r->from = must_strdup(o->from);
		start_part(j, o, r);
	}
	look_at_waiters(j);
	if (!backend_may_serve(j->backend))
		move_out_break_off(j->backend);
	sweep_if_due(j);
	move_purge_if_wanted(&j->purge, j->backend);
	if (!move_source_tick(j->backend->move_source) && j->ticker != NULL && j->all.n == 0)
		timer_stop(j->ticker);
}

static void tick(void *arg)
{
	look(arg);
}

/* ---- jobs and changes ---- */

static struct open_job *job_of_change(const struct user_jobs *j, uint64_t number)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	while (map_next(&j->all, &it, &key, &value)) {
		if (((struct open_job *)value)->change == number)
			return value;
	}
	return NULL;
}

bool user_jobs_next_change(const struct user_jobs *j, uint64_t number, struct arena *a, struct change *change_r)
{
	const struct open_job *first = NULL;
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	while (map_next(&j->all, &it, &key, &value)) {
		const struct open_job *o = value;

		if (o->kind != USER_JOB_MOVE && o->change > number && waits_for(o, j->server) &&
		    (first == NULL || o->change < first->change))
			first = o;
	}
	if (first != NULL)
		*change_r = (struct change){ .number = first->change,
			                     .kind = first->to[0] != '\0' ? CHANGE_RENAME : CHANGE_DELETE,
			                     .account = "",
			                     .mailbox = arena_str(a, bytes_of(first->from)),
			                     .new_mailbox = arena_str(a, bytes_of(first->to)),
			                     .job = arena_str(a, bytes_of(first->id)),
			                     .options = arena_str(a, bytes_of(first->options)) };
	return first != NULL;
}

bool user_jobs_are_known(const struct user_jobs *j)
{
	return j->round > 0;
}

enum job_state user_jobs_state_of(const struct user_jobs *j, const struct change *change)
{
	const struct open_job *o = job_of_change(j, change->number);

	if (o == NULL)
		o = map_get(&j->all, bytes_of(change->job));
	/* What a move has just brought here must not be judged before the registry has that move. */
	if (!user_jobs_are_known(j) || has_closing_move(j))
		return JOB_BLOCKS;
	if (change->kind == CHANGE_MOVE && o != NULL && waits_for(o, j->server))
		return JOB_BLOCKS;
	if (change->kind == CHANGE_MOVE)
		return map_get(&j->finished, bytes_of(change->job)) != NULL ? JOB_FINISHED : JOB_NONE;
	if (store_set_level(j->backend->stores) < STORE_LEVEL_USER)
		return JOB_BLOCKS;
	return o != NULL && waits_for(o, j->server) ? JOB_OPEN : JOB_NONE;
}

void user_jobs_add_omissions(struct user_jobs *j, uint64_t change, size_t omissions)
{
	struct open_job *o = job_of_change(j, change);

	if (o != NULL && omissions > 0) {
		o->omissions += omissions;
		look_at_waiters(j);
	}
}

/* A move to Cyrus that was reversed ends with the mailboxes still here. */
static void note_finished(struct user_jobs *j, const struct open_job *o)
{
	if (j->finished.n >= MAX_FINISHED)
		map_fini(&j->finished);
	(void)map_put(&j->finished, bytes_of(o->id), j);
}

/* ---- what the directory tells ---- */

struct told {
	struct user_jobs *jobs;
	struct open_job *job; /* NULL: these were all */
};

static void drop_job(struct user_jobs *j, const char *id)
{
	struct open_job *o = map_take(&j->all, bytes_of(id));

	if (o == NULL)
		return;
	if (o->kind == USER_JOB_MOVE) {
		move_source_over(j->backend->move_source, bytes_of(id));
		if (strcmp(o->target, j->server) == 0)
			move_source_serve(j->backend->move_source, bytes_of(o->from));
		j->wants_sweep = j->purge.is_wanted = true;
	}
	free_job(o);
}

/* NEWS, which is given, is what is known of that job from now on. */
static void take_news(struct user_jobs *j, struct open_job *news)
{
	struct open_job *old = map_take(&j->all, bytes_of(news->id));

	news->pause_ms = FIRST_PAUSE_MS;
	if (old != NULL) {
		news->is_running = old->is_running;
		news->is_closing = old->is_closing;
		news->omissions = old->omissions;
		news->again_ms = old->again_ms;
		news->pause_ms = old->pause_ms;
		free_job(old);
	}
	news->round = j->round;
	(void)map_put(&j->all, bytes_of(news->id), news);
	if (news->missing[0] != '\0')
		return;
	if (news->kind == USER_JOB_MOVE &&
	    (!news->is_moved || option_words_find(bytes_of(news->options), "back").n > 0))
		answer_failure(j, news);
	if (news->kind == USER_JOB_MOVE && option_words_find(bytes_of(news->options), "back").n > 0)
		note_finished(j, news);
	drop_job(j, news->id);
}

static void end_round(struct user_jobs *j)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	while (map_next(&j->all, &it, &key, &value)) {
		if (((struct open_job *)value)->round != j->round)
			drop_job(j, ((struct open_job *)value)->id);
	}
	j->round++;
	j->wants_sweep = j->purge.is_wanted = true;
}

static void told_here(void *arg)
{
	struct told *t = arg;
	struct user_jobs *j = t->jobs;

	if (t->job != NULL)
		take_news(j, t->job);
	else
		end_round(j);
	free(t);
	if (j->all.n > 0 && !j->is_stopping) {
		if (j->ticker == NULL)
			j->ticker = timer_new(j->loop, tick, j);
		timer_start(j->ticker, TICK_MS, TICK_MS);
	}
	look(j);
	catch_up_note_jobs(j->backend->catch_up);
}

static void tell(struct user_jobs *j, struct open_job *job)
{
	struct told *t = must_alloc(sizeof(*t));

	*t = (struct told){ j, job };
	loop_post(j->loop, told_here, t);
}

void user_jobs_told(struct user_jobs *j, const struct user_job_line *line)
{
	struct open_job *o = must_calloc(1, sizeof(*o));

	/* At once: frontends hear of it at the same time. */
	if (line->kind == USER_JOB_MOVE && line->missing.n > 0 && bytes_equal_str(line->source, j->server))
		move_source_told(j->backend->move_source, line);
	else if (line->kind == USER_JOB_MOVE && bytes_equal_str(line->target, j->server))
		move_target_told(j->backend, line);
	else if (line->kind != USER_JOB_MOVE && line->missing.n > 0)
		move_source_returns(j->backend->move_source, line->from);
	*o = (struct open_job){ .kind = line->kind,
		                .source = bytes_to_str(line->source),
		                .target = bytes_to_str(line->target),
		                .note = bytes_to_str(line->note),
		                .options = bytes_to_str(line->options),
		                .is_moved = line->is_moved,
		                .id = bytes_to_str(line->id),
		                .from = bytes_to_str(line->from),
		                .to = bytes_to_str(line->to),
		                .missing = bytes_to_str(line->missing),
		                .down = bytes_to_str(line->down),
		                .purges = bytes_equal_str(option_words_find(line->options, "purge"), "1") };
	(void)bytes_to_u64(option_words_find(line->options, "change"), UINT64_MAX, &o->change);
	tell(j, o);
}

static void look_here(void *arg)
{
	look(arg);
}

void user_jobs_serve(struct user_jobs *j)
{
	loop_post(j->loop, look_here, j);
}

void user_jobs_all_told(struct user_jobs *j)
{
	tell(j, NULL);
}

/* ---- life ---- */

struct user_jobs *user_jobs_new(struct backend *b)
{
	struct user_jobs *j = must_calloc(1, sizeof(*j));

	j->backend = b;
	j->loop = b->shards[0].loop;
	j->server = must_strdup(b->server);
	for (char *p = j->server; *p != '\0'; p++)
		*p = (char)ascii_lower((uint8_t)*p);
	list_init(&j->waiters);
	return j;
}

static void stop_here(void *arg)
{
	struct user_jobs *j = arg;

	j->is_stopping = true;
	move_out_break_off(j->backend);
	timer_free(&j->ticker);
	look_at_waiters(j);
}

void user_jobs_stop(struct user_jobs *j)
{
	loop_post(j->loop, stop_here, j);
}

void user_jobs_free(struct user_jobs **jp)
{
	struct user_jobs *j = *jp;
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	if (j == NULL)
		return;
	*jp = NULL;
	while (map_next(&j->all, &it, &key, &value))
		free_job(value);
	map_fini(&j->all);
	map_fini(&j->finished);
	free(j->server);
	free(j);
}
